// The KMS tab, where operators manage the keys that encrypt objects (SSE-KMS).

import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { App } from './app.ts';
import { actionLink, ask, copyable, later, note, openDialog, openForm } from './dialog.ts';
import { h, type Child } from './dom.ts';
import { field, PLAIN } from './form-parts.ts';
import { bytesText, countText, dayText, nameText, timeText } from './format.ts';
import { accountField } from './identities/account-field.ts';
import { listPage } from './list-page.ts';
import { allPages } from './s3.ts';
import type { Session } from './session.ts';
import { stackedTable } from './table.ts';

type Key = ReplyOf<'AdminKms'>['keys'][number];
type Action = NonNullable<RequestOf<'AdminKms'>['action']>;

const TONES = { enabled: 'good', disabled: 'careful', deleting: 'bad', deleted: 'bad' };

export function kmsView({ session }: App): HTMLElement {
  return listPage({
    title: 'KMS keys',
    about: 'Objects that are encrypted with a KMS key (SSE-KMS) can be read only while that key is enabled.',
    action: 'New KMS key',
    create: (reload) => create(session, reload),
    list: (reload) => keyTable(session, reload),
  });
}

async function keyTable(session: Session, reload: () => void): Promise<Child> {
  const keys = (await allPages((cursor) => session.admin('AdminKms', cursor))).flatMap((page) => page.keys);
  if (keys.length === 0) return h('p', { class: 'empty' }, 'No KMS keys have been created yet.');
  const rows = keys.map((key): readonly Child[] => [
    h('div', {}, nameOf(key), h('small', {}, nameText(key.description))),
    key.account,
    h(
      'div',
      {},
      h('span', { class: `state ${TONES[key.state]}` }, key.state),
      key.state === 'deleting' ? h('small', {}, `will be deleted on ${timeText(key.deletes)}`) : undefined,
    ),
    h(
      'div',
      {},
      dayText(key.created),
      key.rotations === 0 ? undefined : h('small', {}, countText(key.rotations, 'rotation')),
    ),
    actionsOf(session, key, reload),
  ]);
  return h(
    'div',
    { class: 'card' },
    stackedTable(['Key', 'Account', 'State', 'Created', ''], rows, 'wrapping'),
  );
}

function nameOf({ alias, key_id: id }: Key): string {
  return alias === '' ? id : alias;
}

function actionsOf(session: Session, key: Key, reload: () => void): Child {
  const change = async (action: Action, result: string): Promise<void> => {
    await session.admin('AdminKms', { action, key: key.arn });
    note(result);
    reload();
  };
  const disable = async (): Promise<void> => {
    const text = `No object that is encrypted with ${nameOf(key)} can be read or written until you enable it again.`;
    if (await ask({ title: 'Disable the key?', text, action: 'Disable', isHarmful: true }))
      await change('disable', 'The key was disabled.');
  };
  const remove = actionLink('Delete', () => openDeletion(session, key, reload));
  const byState: Readonly<Record<Key['state'], Child>> = {
    enabled: [
      actionLink('Rotate', () => change('rotate', 'The key was rotated. Existing objects stay readable.')),
      actionLink('Disable', disable),
      remove,
    ],
    disabled: [actionLink('Enable', () => change('enable', 'The key was enabled.')), remove],
    deleting: actionLink('Cancel deletion', () => change('restore', 'The deletion was cancelled.')),
    deleted: undefined,
  };
  return [actionLink('Details', () => openDetails(session, key)), byState[key.state]];
}

async function create(session: Session, reload: () => void): Promise<void> {
  const account = await accountField(session);
  const alias = h('input', {
    ...PLAIN,
    maxlength: '250',
    pattern: '[\\w\\/\\-]+',
    autofocus: true,
    'data-errors': 'alias InvalidRequest',
  });
  const description = h('input', { maxlength: '8192', autocomplete: 'off' });
  const fields = [
    field('Alias', alias, 'optional; letters, digits, /, - and _'),
    field('Description', description),
    account.content,
  ];
  openForm('New KMS key', 'Create key', fields, async () => {
    const named = alias.value === '' ? {} : { alias: alias.value };
    await session.admin('AdminKms', {
      action: 'create',
      account: account.value(),
      description: description.value,
      ...named,
    });
    return reload;
  });
}

function openDetails(session: Session, key: Key): void {
  const notes = [
    ...(key.guard === undefined ? [] : [`The Vault key ${key.guard} wraps this key.`]),
    ...(key.state === 'deleted'
      ? ['The command "predastore kms list" shows whether every node has erased it.']
      : []),
  ];
  const use = later(useOf(session, key), 'Counting the objects …');
  openDialog(nameOf(key), [copyable('ARN', key.arn), notes.map((text) => h('p', {}, text)), use], 'small');
}

/** Counts first, so that the operator sees what would be lost before confirming. */
async function openDeletion(session: Session, key: Key, reload: () => void): Promise<void> {
  note('Counting the objects …');
  const use = await useOf(session, key);
  const days = h('input', { type: 'number', required: true, min: '7', max: '30', value: '30' });
  const effect =
    'The key will be disabled at once. After the waiting period, everything that is encrypted with it is unreadable forever.';
  const fields = [
    h('div', {}, use, h('p', { class: 'problem' }, effect)),
    field('Waiting period, in days', days, '7 to 30'),
  ];
  openForm(`Delete ${nameOf(key)}?`, 'Schedule deletion', fields, async () => {
    await session.admin('AdminKms', { action: 'delete', key: key.arn, days: days.valueAsNumber });
    return () => {
      note('The deletion was scheduled.');
      reload();
    };
  });
}

async function useOf(session: Session, { arn }: Key): Promise<Child> {
  const pages = await allPages((cursor) => session.admin('AdminKmsUse', { key: arn, ...cursor }));
  const sum = (name: 'objects' | 'bytes' | 'versions' | 'version_bytes' | 'uploads'): number =>
    pages.reduce((total, page) => total + page[name], 0);
  const buckets = pages.flatMap((page) => page.buckets);
  const objects = `${countText(sum('objects'), 'object')} (${bytesText(sum('bytes'))})`;
  const versions = `${countText(sum('versions'), 'older version')} (${bytesText(sum('version_bytes'))})`;
  return [
    h('p', {}, `This key encrypts ${objects}, ${versions} and ${countText(sum('uploads'), 'open upload')}.`),
    buckets.length === 0 ? undefined : h('p', {}, `It is the default key of: ${buckets.join(', ')}.`),
  ];
}
