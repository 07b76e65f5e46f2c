// The buttons that make the objects of a bucket public, and private again.

import { actionButton, ask, note, openForm } from '../dialog.ts';
import { h, type Child } from '../dom.ts';
import { field, PLAIN } from '../form-parts.ts';
import { fetchExposure, publicReadStatement } from '../public-access.ts';
import type { Rights } from '../rights.ts';
import type { Session } from '../session.ts';
import { xml, xmlText } from '../xml.ts';
import { POLICY } from './policy-editor.ts';
import { BLOCK_LABELS, blocksOf, PUBLIC_ACCESS_FORM } from './public-access-form.ts';
import { loadSetting } from './stored-setting.ts';

const POLICY_BLOCKS = ['BlockPublicPolicy', 'RestrictPublicBuckets'];

export async function publishingButton(
  session: Session,
  bucket: string,
  rights: Rights,
  onChange: () => void,
): Promise<Child> {
  if ((await fetchExposure(session, bucket)) === 'public')
    return actionButton('Make private', () => makePrivate(session, bucket, onChange));
  return rights.offer(
    actionButton('Make public …', () => openPublishing(session, bucket, onChange)),
    's3:PutBucketPolicy',
  );
}

async function openPublishing(session: Session, bucket: string, onChange: () => void): Promise<void> {
  const policy = await loadSetting(session, { bucket }, POLICY);
  // In a policy, these characters are wildcards and variables.
  const prefix = h('input', { ...PLAIN, pattern: '[^*?$]*', autofocus: true });
  const others = policy.text === '' ? '' : ' What the present policy grants to everyone takes effect, too.';
  const fields = [
    field('Key prefix', prefix, 'without *, ? and $; empty for the whole bucket'),
    h('p', { class: 'caution' }, `Anyone can then download these objects, without an access key.${others}`),
  ];
  openForm(`Make ${bucket} public`, 'Make public', fields, async () => {
    const blocks = await blocksOf(session, bucket);
    await setBlocks(
      session,
      bucket,
      blocks.filter((name) => !POLICY_BLOCKS.includes(name)),
    );
    try {
      await policy.save(withStatement(policy.text, publicReadStatement(bucket, prefix.value)));
    } catch (error) {
      await setBlocks(session, bucket, blocks);
      throw error;
    }
    return onChange;
  });
}

function withStatement(policy: string, statement: object): string {
  const document = (policy === '' ? { Version: '2012-10-17' } : JSON.parse(policy)) as {
    readonly Statement?: unknown;
  };
  const others = [document.Statement ?? []]
    .flat()
    .filter((one) => JSON.stringify(one) !== JSON.stringify(statement));
  return JSON.stringify({ ...document, Statement: [...others, statement] });
}

async function makePrivate(session: Session, bucket: string, onChange: () => void): Promise<void> {
  const text =
    'All four blocks will be turned on. The policy stays, but while it is public it admits nobody outside this account. Shared links keep working.';
  if (!(await ask({ title: 'Make the bucket private?', text, action: 'Make private' }))) return;
  await setBlocks(session, bucket, Object.keys(BLOCK_LABELS));
  note('Public access is blocked.');
  onChange();
}

async function setBlocks(session: Session, bucket: string, names: readonly string[]): Promise<void> {
  const { subresource, empty } = PUBLIC_ACCESS_FORM;
  const blocks = Object.keys(BLOCK_LABELS).map((name) => xml(name, String(names.includes(name))));
  await session.s3({
    method: 'PUT',
    bucket,
    query: { [subresource]: '' },
    body: xmlText(xml(empty.name, blocks)),
  });
}
