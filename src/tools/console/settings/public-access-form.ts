// The form for Block Public Access. The user confirms every block that is lifted.

import type { S3Caller } from '../session.ts';
import { parseStrictXml, textIn, xml } from '../xml.ts';
import { switchField, type SettingForm } from './form-model.ts';
import { loadSetting } from './stored-setting.ts';

export const BLOCK_LABELS = {
  BlockPublicPolicy: 'Refuse new public policies',
  RestrictPublicBuckets: 'Ignore an existing public policy',
  BlockPublicAcls: 'Refuse new public ACLs',
  IgnorePublicAcls: 'Ignore existing public ACLs',
};
const BLOCKS = Object.entries(BLOCK_LABELS);

/** The names of the blocks that are on. */
export async function blocksOf(session: S3Caller, bucket: string): Promise<readonly string[]> {
  const { text } = await loadSetting(session, { bucket }, PUBLIC_ACCESS_FORM);
  const { children } = text === '' ? PUBLIC_ACCESS_FORM.empty : parseStrictXml(text);
  return children.filter((block) => block.text === 'true').map(({ name }) => name);
}

export const PUBLIC_ACCESS_FORM: SettingForm = {
  title: 'Public access',
  subresource: 'publicAccessBlock',
  absentCode: 'NoSuchPublicAccessBlockConfiguration',
  empty: xml('PublicAccessBlockConfiguration'),
  fields: BLOCKS.map(([name, label]) => switchField(label, name, 'true', 'false')),
  warningsOf: (before, after) => {
    const lifted = BLOCKS.filter(
      ([name]) => textIn(before, name) === 'true' && textIn(after, name) !== 'true',
    );
    const labels = lifted.map(([, label]) => `"${label}"`).join(' and ');
    return lifted.length === 0 ? [] : [`Without ${labels}, objects may become accessible without a key.`];
  },
};
