// The form for Block Public Access. The user confirms every block that is lifted.

import { textIn, xml } from '../xml.ts';
import { switchField, type SettingForm } from './form-model.ts';

const BLOCKS = [
  ['BlockPublicPolicy', 'Refuse new public policies'],
  ['RestrictPublicBuckets', 'Ignore an existing public policy'],
  ['BlockPublicAcls', 'Refuse new public ACLs'],
  ['IgnorePublicAcls', 'Ignore existing public ACLs'],
] as const;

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
