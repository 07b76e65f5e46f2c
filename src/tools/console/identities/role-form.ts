// The form that creates or changes a role: what its sessions may do, and who may assume it.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { copyable, note, openForm } from '../dialog.ts';
import { h } from '../dom.ts';
import { indentedJson, nameText } from '../format.ts';
import { withoutCommands, type Session } from '../session.ts';
import { noteAccessChange } from './access-notes.ts';
import { accountField } from './account-field.ts';
import { alternatives, field, partsOf, PLAIN, requiredInput, type Fields } from '../form-parts.ts';

export type Role = ReplyOf<'AdminListRoles'>['roles'][number];
type Change = Omit<RequestOf<'AdminSetRole'>, 'account' | 'name'>;

export const HOUR_S = 3600;

export async function openNewRole(session: Session, reload: () => void): Promise<void> {
  const [account, { providers }] = await Promise.all([
    accountField(session),
    session.admin('AdminListOidcProviders', {}),
  ]);
  const name = h('input', {
    ...PLAIN,
    required: true,
    maxlength: '64',
    autofocus: true,
    'data-errors': 'name EntityAlreadyExists',
  });
  const trust = alternatives(
    'Who may assume it',
    ['Access keys', trustedKeys()],
    ...(providers.length === 0
      ? []
      : [['Users or workloads of a provider', trustedProvider(providers)] as const]),
    ['As a trust policy says', policyField('Trust policy', 'trust_policy', '')],
  );
  const parts = [generalFields(undefined), permissionFields(undefined), trust];
  const fields = [
    field('Name', name, 'letters, digits and _+=,.@-'),
    account.content,
    parts.map(({ content }) => content),
  ];
  openForm('New role', 'Create role', fields, async () => {
    const { warnings } = await session.admin('AdminCreateRole', {
      account: account.value(),
      name: name.value.trim(),
      ...changeOf(parts),
    });
    return () => showWarnings(warnings, reload);
  });
}

export async function openRole(session: Session, { account, name }: Role, reload: () => void): Promise<void> {
  const [role] = (await session.admin('AdminListRoles', { account, name })).roles;
  if (role === undefined) throw new Error(`The role ${name} was deleted.`);
  const trust = policyField('Trust policy', 'trust_policy', role.trust_policy ?? '');
  const parts = [generalFields(role), permissionFields(role), trust];
  const fields = [copyable('ARN', role.arn), parts.map(({ content }) => content)];
  openForm(`Change ${name}`, 'Save changes', fields, async () => {
    const { warnings } = await session.admin('AdminSetRole', { account, name, ...changeOf(parts) });
    return () => {
      noteAccessChange(session, 'The role was updated on every node.');
      showWarnings(warnings, reload);
    };
  });
}

function showWarnings(warnings: readonly string[], reload: () => void): void {
  for (const warning of warnings)
    note(`The role was saved with a warning. ${nameText(withoutCommands(warning))}`, 'bad');
  reload();
}

function changeOf(parts: readonly Fields<Change>[]): Change {
  return parts.reduce<Change>((change, { value }) => ({ ...change, ...value() }), {});
}

function generalFields(role: Role | undefined): Fields<Change> {
  const description = h('input', { maxlength: '1000', autocomplete: 'off', value: role?.description });
  const hours = String((role?.max_session_seconds ?? HOUR_S) / HOUR_S);
  const longest = h('input', {
    type: 'number',
    required: true,
    min: '1',
    max: '12',
    step: 'any',
    value: hours,
  });
  return {
    content: [field('Description', description), field('Longest session, in hours', longest)],
    value: () => ({
      description: description.value,
      max_session_seconds: Math.round(longest.valueAsNumber * HOUR_S),
    }),
  };
}

/**
 * An unchanged policy is not sent. Setting a trust policy again would make it admit a new key or role that
 * has the name of a deleted one.
 */
function policyField(label: string, member: 'policy' | 'trust_policy', stored: string): Fields<Change> {
  const text = h(
    'textarea',
    { ...PLAIN, rows: '12', required: true, 'data-errors': member },
    indentedJson(stored),
  );
  const value = (): Change => (text.value === text.defaultValue ? {} : { [member]: text.value.trim() });
  return { content: field(label, text), value };
}

function permissionFields(role: Role | undefined): Fields<Change> {
  const custom = policyField('Policy', 'policy', role?.policy ?? '');
  const scope = role?.scope;
  if (role !== undefined && scope === undefined) return custom;
  const buckets = requiredInput(scope === undefined ? '' : scope.buckets.join(' ') || '*', 'buckets');
  const readOnly = h('input', { type: 'checkbox', checked: scope?.read_only });
  const simple = {
    content: [
      field('Buckets', buckets, 'names, separated by spaces; * for all'),
      h('label', { class: 'check' }, readOnly, 'Read-only'),
    ],
    value: (): Change => ({ buckets: partsOf(buckets.value, /[\s,]/), read_only: readOnly.checked }),
  };
  return alternatives('Permissions', ['Whole buckets', simple], ['As a policy says', custom]);
}

function trustedKeys(): Fields<Change> {
  const keys = requiredInput('', 'trust.keys');
  return {
    content: field('Access key IDs', keys, "separated by spaces; a user's key stands for that user"),
    value: () => ({ trust: { keys: partsOf(keys.value, /[\s,]/) } }),
  };
}

function trustedProvider(providers: ReplyOf<'AdminListOidcProviders'>['providers']): Fields<Change> {
  const options = providers.map(({ arn, issuer, account }) =>
    h('option', { value: arn }, `${nameText(issuer)} (${account})`),
  );
  const provider = h('select', {}, options);
  const lines = (member: string): HTMLTextAreaElement =>
    h('textarea', { ...PLAIN, rows: '2', 'data-errors': member });
  const [groupLines, subjectLines] = [lines('trust.groups'), lines('trust.subjects')];
  const value = (): Change => {
    const [groups, subjects] = [partsOf(groupLines.value, /\n/), partsOf(subjectLines.value, /\n/)];
    const admitted = { ...(groups.length > 0 && { groups }), ...(subjects.length > 0 && { subjects }) };
    return { trust: { provider: provider.value, ...admitted } };
  };
  const content = [
    field('Provider', provider),
    field('Groups', groupLines, 'one on each line'),
    field('Subjects', subjectLines, 'one on each line; * is a wildcard'),
  ];
  return { content, value };
}
