// `predastore user` adds, shows and removes the IAM users of applications.

import { ACCOUNT_ID_PATTERN } from '../../../base/core/ids.ts';
import { counted } from '../../../cluster/health/phrases.ts';
import { SECRET_REPEAT_MINUTES, USER_BUCKETS_MAX } from '../../../contracts/accounts.ts';
import { VERSION_5 } from '../../../contracts/cluster-version.ts';
import { IAM_NAME } from '../../../contracts/iam.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import type { USER } from '../declarations/account.ts';
import type { Input } from '../input.ts';
import { CommandError, EXIT, misuse, notFound, report } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { tableLines } from '../table.ts';
import { accountLabels, type AccountLabel } from './account-names.ts';
import { changeSetting, type Comparison } from './change-setting.ts';
import { clientEndpointOf, clientSettingsOf, formatOf, FORMATS } from './client-settings.ts';
import { allPages, withCalls, type NodeCalls } from './node-calls.ts';
import { existingCaFile } from './public-endpoint.ts';
import { keptKeyLines, warnOfSilentNodes } from './revocation-notes.ts';
import { warnOfStoppedSchedules } from './stopped-schedules.ts';

type User = ReplyOf<'AdminRemoveUser'>;
type Flags = Input<typeof USER>['flags'];
type Filter = Omit<RequestOf<'AdminUsers'>, 'after'>;
type Named = Filter & { readonly name: string };

const NAME_CHARACTERS_MAX = 64;

export function user(input: Input<typeof USER>): Promise<number> {
  const { flags, subcommand, args } = input;
  const { account } = flags;
  if (account !== undefined && !ACCOUNT_ID_PATTERN.test(account))
    throw misuse(`--account takes a name or twelve digits, not "${account}"`);
  const filter = account === undefined ? {} : { account };
  if (subcommand === 'list') return withCalls(input, (calls) => list(calls, flags, filter));
  const [name = ''] = args;
  if (name.length > NAME_CHARACTERS_MAX || !new RegExp(`^${IAM_NAME}$`).test(name))
    throw misuse(`the name of a user has up to ${NAME_CHARACTERS_MAX} letters, digits and _+=,.@-`);
  if (subcommand === 'add') return add(input, { ...filter, name });
  const act = subcommand === 'show' ? show : remove;
  return withCalls(input, (calls) => act(calls, flags, { ...filter, name }));
}

function add(input: Input<typeof USER>, named: Named): Promise<number> {
  const { flags } = input;
  const { bucket: buckets = [], update = false, 'new-key': newKey = false } = flags;
  if (buckets.length === 0 || buckets.length > USER_BUCKETS_MAX)
    throw misuse(`user add needs --bucket NAME, at most ${USER_BUCKETS_MAX} times`);
  const writes = accessIn(flags);
  const format = formatOf(flags.format ?? 'shell');
  return withCalls(input, async (calls, access) => {
    const request = {
      ...named,
      buckets,
      ...writes,
      update,
      new_key: newKey,
    };
    // First, so that a failure cannot lose the secret.
    const endpoint = await clientEndpointOf(access, calls);
    const added = await changeSetting(input, {
      read: async () => (update ? listUsers(calls, named) : undefined),
      write: () => calls.askAny('AdminAddUser', request),
      compare: (namesakes, reply) => comparisonOf(namesakes, reply.user),
    });
    if (update && !added.is_new_user) await warnOfStoppedSchedules(calls);
    if (update && added.is_new_user)
      printMessage(
        `predastore: warning: there was no user ${named.name} to update, so it was created. If the name is wrong: predastore user remove ${named.name} --account ${added.user.account}`,
      );
    warnOfGrants(added, 'this user also has that access, even if it was meant for an earlier one');
    const { secret_access_key: secret } = added;
    if (secret === undefined) return reportWithoutSecret(flags, added);
    const settings = clientSettingsOf(endpoint, { ...added, secret_access_key: secret });
    report(flags, { ...added, ...settings }, FORMATS[format](settings, existingCaFile(access)));
    if (flags.json === true) return EXIT.ok;
    // Print this to standard error, because a shell evaluates standard output.
    const label = await accountLabels(calls);
    const existing = buckets.find((bucket) => !added.created_buckets.includes(bucket));
    const isImplied = named.account === undefined && existing !== undefined;
    const owner = label(added.user.account);
    const notes = [
      ...(isImplied
        ? [
            `The bucket ${existing} already exists and belongs to account ${owner}, so the user is in that account and can read what the bucket holds.`,
          ]
        : []),
      ...additionNotes(added, label),
      ...endpoint.notes,
    ];
    printMessage(...notes);
    return EXIT.ok;
  });
}

function comparisonOf(namesakes: readonly User[], { name, account, scope }: User): Comparison {
  const before = namesakes.find((one) => one.account === account)?.scope;
  return {
    subject: `the user ${name}`,
    before: { '--bucket': before?.buckets, '--read-only': before?.read_only },
    after: { '--bucket': scope?.buckets, '--read-only': scope?.read_only },
    command: ['user', 'add', name],
    options: { '--update': true, '--account': account },
  };
}

/** Empty without either flag, so that an update keeps what the user has. */
function accessIn({ 'read-only': readOnly, 'read-write': readWrite }: Flags): { read_only?: boolean } {
  if (readOnly !== true) return readWrite === true ? { read_only: false } : {};
  return { read_only: true };
}

/** Without --update the caller expects a key, and must not go on with none or with the one it had before. */
function reportWithoutSecret(flags: Flags, added: ReplyOf<'AdminAddUser'>): number {
  const state = `user ${added.user.name} is ${accessText(added.user)}`;
  const hidden = `The secret of its key ${added.access_key_id} is not shown, because the key is older than ${SECRET_REPEAT_MINUTES} minutes. For another key, add --new-key.`;
  if (flags.update !== true) throw new CommandError(EXIT.failed, `the existing ${state}. ${hidden}`);
  if (flags.json === true) report(flags, added, []);
  else printMessage(`The ${state}. ${hidden}`);
  return EXIT.ok;
}

function warnOfGrants({ granting_buckets: buckets }: Pick<User, 'granting_buckets'>, effect: string): void {
  if (buckets === undefined) return;
  printMessage(
    `Warning: the bucket policy of ${buckets.join(', ')} grants access to the user's name, so ${effect}. If that is not wanted, remove the statement with aws s3api put-bucket-policy.`,
  );
}

function additionNotes(added: ReplyOf<'AdminAddUser'>, label: AccountLabel): readonly string[] {
  const { name, account, access_key_ids: ids } = added.user;
  const older = ids.filter((id) => id !== added.access_key_id);
  return [
    ...added.created_buckets.map((bucket) => `Created the bucket ${bucket}.`),
    `${added.is_new_user ? 'Created' : 'Found'} the user ${name} in account ${label(account)}: ${accessText(added.user)}, no admin rights.`,
    ...(added.is_new_user
      ? []
      : [added.is_new_key ? 'This is a new key.' : 'This is the same key as before.']),
    ...older.map((id) => `It also has the key ${id}. Once nothing uses it: predastore key remove ${id}`),
  ];
}

async function list(calls: NodeCalls, flags: Flags, filter: Filter): Promise<number> {
  const users = await listUsers(calls, filter);
  const none = 'No users. To add one: predastore user add NAME --bucket BUCKET';
  report(flags, { users }, users.length === 0 ? [none] : tableOf(users, await accountLabels(calls)));
  return EXIT.ok;
}

async function show(calls: NodeCalls, flags: Flags, named: Named): Promise<number> {
  const label = await accountLabels(calls);
  const found = await onlyUser(calls, named, label);
  report(flags, found, tableOf([found], label));
  return EXIT.ok;
}

function tableOf(users: readonly User[], label: AccountLabel): readonly string[] {
  const rows = users.map((one) => [
    one.name,
    label(one.account),
    one.expires === undefined ? accessText(one) : `${accessText(one)}, expires ${one.expires}`,
    one.access_key_ids.join(' ') || 'none',
  ]);
  return tableLines([['USER', 'ACCOUNT', 'ACCESS', 'KEYS'], ...rows]);
}

async function onlyUser(calls: NodeCalls, named: Named, label: AccountLabel): Promise<User> {
  const { name } = named;
  const found = await listUsers(calls, named);
  const accounts = found.map(({ account }) => label(account));
  if (found.length > 1)
    throw misuse(`the accounts ${accounts.join(', ')} each have a user ${name}. Add --account.`);
  if (found[0] === undefined) throw notFound(`there is no user ${name}. See predastore user list.`);
  return found[0];
}

async function remove(calls: NodeCalls, flags: Flags, named: Named): Promise<number> {
  const label = await accountLabels(calls);
  const { account } = await onlyUser(calls, named, label);
  const removed = await calls.askAny('AdminRemoveUser', { account, name: named.name });
  const { service_accounts: services, withdrawn_grants: buckets } = removed;
  report(flags, removed, [
    `Removed the user ${removed.name} of account ${label(removed.account)} and revoked ${counted(removed.access_key_ids.length, 'key')}. Its buckets and objects stay.`,
    ...(services ? [`Also removed its service accounts: ${services.join(', ')}.`] : []),
    ...(buckets
      ? [
          `The bucket policy of ${buckets.join(', ')} no longer grants access to that name. To give it to a later user, put the policy again.`,
        ]
      : []),
    ...(removed.also_revoked ?? []).map((id) => `${id}  is revoked with its creator`),
    ...keptKeyLines(removed.keys_to_review),
  ]);
  await warnOfSilentNodes(calls);
  await warnOfStoppedSchedules(calls);
  warnOfGrants(removed, 'a later user of this name gets that access');
  if (removed.imported_key !== undefined && !(await recordsRemovals(calls)))
    printMessage(
      'Warning: the cluster records removed users only after "predastore upgrade finalize", so a later import creates this one again. Remove it at MinIO too.',
    );
  return EXIT.ok;
}

/** Whether an import will know that a user was removed. False if no node answers. */
export async function recordsRemovals(calls: NodeCalls): Promise<boolean> {
  return ((await calls.report(undefined, 'AdminStatus'))?.cluster_version ?? 0) >= VERSION_5;
}

export async function listUsers(calls: NodeCalls, filter: Filter): Promise<readonly User[]> {
  const pages = await allPages((cursor) => calls.askAny('AdminUsers', { ...filter, ...cursor }));
  return pages.flatMap((page) => page.users);
}

export function accessText({ scope, other_policies: others }: User): string {
  const parts = [
    ...(scope === undefined
      ? []
      : [`${scope.read_only ? 'read-only' : 'read-write'} in ${scope.buckets.join(' ')}`]),
    ...(others === 0 ? [] : [`${others} IAM ${others === 1 ? 'policy' : 'policies'}`]),
  ];
  return parts.join(' and ') || 'no access';
}
