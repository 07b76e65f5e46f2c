// `predastore key` creates, lists, shows, restricts and revokes S3 access keys at run time.

import { mayBeOperatorKey, OPERATOR_ACCOUNT } from '../../../auth/operator-keys.ts';
import { policyWithScope, replicatorPolicy, type KeyScope } from '../../../auth/policy/key-scope.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import { messageOf } from '../../../base/core/errors.ts';
import { readPrivateText } from '../../../base/platform/text-file.ts';
import type { KEY } from '../declarations/key.ts';
import type { Input } from '../input.ts';
import { misuse, notFound, report } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { accountLabels, type AccountLabel } from './account-names.ts';
import { changeSetting, NONE, type Values } from './change-setting.ts';
import type { ClusterAccess } from './cluster-access.ts';
import { NodeCalls, allPages, withCalls } from './node-calls.ts';
import { policyWord, readPolicyFile } from './policy-file.ts';
import { findPublicEndpoint } from './public-endpoint.ts';
import { keptKeyLines, warnOfSilentNodes } from './revocation-notes.ts';
import { warnOfStoppedSchedules } from './stopped-schedules.ts';
import { exportLine } from './shell-lines.ts';
import { timeIn, timeWords } from '../values/times.ts';

type Flags = Input<typeof KEY>['flags'];
type Key = ReplyOf<'AdminListKeys'>['keys'][number];
type Limits = Partial<KeyScope> & { readonly policy?: string; readonly expires?: string };

const ADMIN_WARNING = [
  "predastore: warning: this is an administrator's key. It can manage the cluster and create keys for every account.",
  'For an application, revoke it and run: predastore user add NAME --bucket BUCKET',
];

export function key(input: Input<typeof KEY>): Promise<number> {
  const { flags, subcommand, args } = input;
  return withCalls(input, async (calls, access) => {
    const account = flags.account ?? access.config?.credentials[0]?.accountId;
    const asked = { ...input, id: args[0] ?? '', account, access, label: await accountLabels(calls) };
    if (subcommand !== 'list' && subcommand !== 'add') await checkAccount(calls, input);
    await { list, add: create, show, limit, remove: revoke }[subcommand](calls, asked);
    if (subcommand === 'limit' || subcommand === 'remove') await warnOfStoppedSchedules(calls);
    return 0;
  });
}

interface Asked {
  readonly flags: Flags;
  readonly cluster: string | undefined;
  readonly id: string;
  readonly account: string | undefined;
  readonly access: ClusterAccess;
  readonly label: AccountLabel;
}

/** The id alone selects a key, so the nodes would also change one of another account than --account. */
async function checkAccount(
  calls: NodeCalls,
  { flags, subcommand, args: [id = ''] }: Input<typeof KEY>,
): Promise<void> {
  if (flags.account === undefined) return;
  const [found] = (await calls.askAny('AdminListKeys', { access_key_id: id })).keys;
  if (found === undefined || found.account === flags.account) return;
  const problem = `the key ${id} belongs to account ${found.account}, not to ${flags.account}`;
  if (subcommand !== 'show') throw misuse(`${problem}. Correct --account, or omit it.`);
  printMessage(`predastore: warning: ${problem}`);
}

async function create(calls: NodeCalls, { flags, account, access, label }: Asked): Promise<void> {
  if (account === undefined) throw misuse('the account is missing: pass --account ACCOUNT');
  const asked = newLimitsIn(flags);
  requireAdminChoice(flags, account, asked.policy);
  const { name, id, 'secret-file': secretFile } = flags;
  const request = {
    account,
    ...(name !== undefined && { name }),
    ...(id !== undefined && { access_key_id: id }),
    ...(secretFile !== undefined && { secret_access_key: readPrivateText(secretFile) }),
  };
  // First, so that a failure cannot lose the secret.
  const { notes = [], ...endpoint } = (await findPublicEndpoint(access, calls)) ?? { endpoint: undefined };
  const made = await calls.askAny('AdminCreateKey', { ...request, ...asked });
  report(flags, { ...made, ...endpoint }, [
    exportLine('AWS_ACCESS_KEY_ID', made.access_key_id),
    exportLine('AWS_SECRET_ACCESS_KEY', made.secret_access_key),
  ]);
  // Print this to standard error, because a shell evaluates standard output.
  if (flags.json !== true)
    printMessage(`${describe(made, label)}. The secret is shown only once.`, ...expiryLines(flags, made));
  if (flags.json !== true && endpoint.endpoint !== undefined)
    printMessage(`The endpoint is ${endpoint.endpoint}.`, ...notes);
  if (made.is_admin === true) printMessage(...ADMIN_WARNING);
}

/** The key becomes an administrator's if the command says --admin, and only then. */
function requireAdminChoice(flags: Flags, account: string, policy = ''): void {
  const hasScope = Object.keys(scopeIn(flags)).length > 0;
  const wouldBeAdmin = !hasScope && mayBeOperatorKey({ account, ...(policy !== '' && { policy }) });
  if (wouldBeAdmin === (flags.admin === true)) return;
  throw misuse(
    wouldBeAdmin
      ? "this key could manage the whole cluster. Restrict it, for example with --bucket NAME or --bucket '*', or add --admin."
      : `--admin needs the account ${OPERATOR_ACCOUNT}, and no policy that withholds predastore:Admin.`,
  );
}

async function list(calls: NodeCalls, { flags, label }: Asked): Promise<void> {
  const pages = await allPages((cursor) => calls.askAny('AdminListKeys', cursor));
  const keys = pages
    .flatMap((page) => page.keys)
    .filter(({ account }) => account === (flags.account ?? account));
  // `user list` shows the users. The JSON keeps their records, which scripts of earlier releases read.
  const lines = keys
    .filter((one) => one.is_user !== true)
    .map((one) => `${one.access_key_id}  ${describe(one, label)}`);
  report(flags, keys, lines.length === 0 ? ['no keys other than those in the configuration file'] : lines);
}

async function find(calls: NodeCalls, id: string): Promise<Key> {
  const { keys } = await calls.askAny('AdminListKeys', { access_key_id: id });
  const [found] = keys;
  if (found === undefined) throw notFound(`there is no key ${id} among the keys created at run time`);
  return found;
}

async function show(calls: NodeCalls, { flags, id, label }: Asked): Promise<void> {
  const found = await find(calls, id);
  const policy = found.limited
    ? JSON.stringify(JSON.parse(found.policy ?? ''), undefined, 2).split('\n')
    : [];
  report(flags, found, [
    `${found.access_key_id}  ${describe(found, label)}, created ${found.created}`,
    ...policy,
  ]);
}

async function limit(calls: NodeCalls, asked: Asked): Promise<void> {
  const { flags, id, label } = asked;
  const limits = limitsIn(flags);
  if (Object.keys(limits).length === 0)
    throw misuse(
      'key limit needs at least one of --bucket, --read-only, --read-write, --replication, --policy, --expires',
    );
  if (limits.policy !== undefined) {
    const { account, is_admin: isAdmin, user, is_user: isUser } = await find(calls, id);
    // The nodes refuse to limit a user or its keys, and say what to do instead.
    const isStandalone = user === undefined && isUser !== true;
    if (isStandalone && (isAdmin !== true || flags.admin === true))
      requireAdminChoice(flags, account, limits.policy);
  }
  const isSameScope = Object.keys(scopeIn(flags)).length === 0;
  // The reply does not repeat the policy. That of a replicator follows --bucket, but is no scope.
  const policyOf = ({ policy = '' }: Key, { scope }: Key): string =>
    isSameScope || scope !== undefined ? policy : policyWithScope(policy, limits);
  const changed = await changeSetting(asked, {
    read: () => find(calls, id),
    write: () => calls.askAny('AdminLimitKey', { access_key_id: id, ...limits }),
    compare: (before, after) => ({
      subject: `the key ${id}`,
      before: valuesOf(before),
      after: valuesOf({ ...after, policy: limits.policy ?? policyOf(before, after) }),
      command: [
        'key',
        'limit',
        id,
        ...(before.is_admin === true && after.is_admin !== true ? ['--admin'] : []),
      ],
      merges: true,
    }),
  });
  report(flags, changed, [`${id}  ${describe(changed, label)}`, ...expiryLines(flags, changed)]);
}

function valuesOf({ scope, limited, policy = '', expires }: Key): Values {
  return {
    ...(scope === undefined || scope.buckets.length === 0
      ? { '--policy': limited ? policyWord(policy) : NONE }
      : { '--bucket': scope.buckets, '--read-only': scope.read_only, '--replication': scope.replication }),
    '--expires': expires || 'never',
  };
}

async function revoke(calls: NodeCalls, { flags, id, label }: Asked): Promise<void> {
  const keeping = flags['keep-created'] === true && { keep_created: true };
  const ended = await calls.askAny('AdminRevokeKey', { access_key_id: id, ...keeping });
  const created = (ended.also_revoked ?? []).map((other) => `${other}  is revoked with its creator`);
  // This reply has only the internal id of a key's user, and not its name.
  const details = ended.user === undefined ? describe(ended, label) : `account ${label(ended.account)}`;
  const what = ended.created === '' ? 'was deleted earlier' : `is revoked (${details})`;
  const roles = (ended.roles_to_review ?? []).map(
    (name) => `role ${name} keeps working; if the key was leaked, check whom it trusts`,
  );
  report(flags, ended, [`${id}  ${what}`, ...created, ...keptKeyLines(ended.keys_to_review), ...roles]);
  await warnOfSilentNodes(calls);
}

/** A new key for replicas gets no other rights, unless --read-write asks for them. */
function newLimitsIn(flags: Flags): Limits {
  const limits = limitsIn(flags);
  const { buckets = [], read_only: readOnly, replication, ...others } = limits;
  if (replication !== true || readOnly !== undefined) return limits;
  return { ...others, policy: typedPolicy(() => replicatorPolicy(buckets)) };
}

/** A scope that is refused is a mistake on the command line. */
function typedPolicy(build: () => string): string {
  try {
    return build();
  } catch (error) {
    throw isS3Error(error) ? misuse(messageOf(error)) : error;
  }
}

function limitsIn(flags: Flags): Limits {
  const { policy: file, expires } = flags;
  const scope = scopeIn(flags);
  return {
    ...scope,
    ...(file !== undefined && { policy: policyIn(file) }),
    ...(expires !== undefined && { expires: endOf(expires) }),
  };
}

function scopeIn(flags: Flags): Partial<KeyScope> {
  const readOnly = eitherOf(flags, 'read-only', 'read-write');
  const replication = eitherOf(flags, 'replication', 'no-replication');
  return {
    ...(flags.bucket !== undefined && { buckets: flags.bucket }),
    ...(readOnly !== undefined && { read_only: readOnly }),
    ...(replication !== undefined && { replication }),
  };
}

/** True for the first of two opposite flags, false for the second, undefined for neither. */
function eitherOf(flags: Flags, on: keyof Flags, off: keyof Flags): boolean | undefined {
  if (flags[on] === true) return true;
  return flags[off] === true ? false : undefined;
}

function policyIn(file: string): string {
  if (file === NONE) return '';
  const { text, warnings } = readPolicyFile(file);
  for (const warning of warnings) printMessage(`predastore: warning: ${warning}`);
  return text;
}

/** In seconds from now. */
const LIFETIMES = { min: 0, max: 99_999 * 86_400 };

function endOf(text: string): string {
  return text === 'never' ? '' : timeIn('--expires', text, LIFETIMES);
}

/** Says in words what `--expires` has meant. */
function expiryLines(flags: Flags, { expires }: Pick<Key, 'expires'>): string[] {
  return flags.expires === undefined || expires === '' ? [] : [`It expires on ${timeWords(expires)}.`];
}

const STATUS_TEXTS = {
  inactive: 'inactive',
  deleted: "deleted, but its limits apply to its user's other keys",
  ended: 'no longer valid, because its user or role is gone or it has expired',
};

function describe(key: Omit<Key, 'policy'>, label: AccountLabel): string {
  const { account, status } = key;
  return [
    `account ${label(account)}`,
    ...(key.is_admin === true ? ['ADMINISTRATOR'] : []),
    ...(status === undefined ? [] : [STATUS_TEXTS[status]]),
    ...(key.user === undefined ? describeLimits(key) : describeOrigin(key)),
    ...(key.user === undefined && key.created_by !== undefined ? [`created by ${key.created_by}`] : []),
  ].join(', ');
}

function describeOrigin(key: Omit<Key, 'policy'>): string[] {
  const { user = '', user_name: userName, subject, created_by: creator = '', expires } = key;
  const expiry = expires === '' ? [] : [`expires ${expires}`];
  // `user add` records the user itself as the creator.
  if (userName !== undefined)
    return [`key of the user ${userName}`, ...(creator === user ? [] : [`created by ${creator}`]), ...expiry];
  const person = subject === undefined ? '' : ` (subject ${JSON.stringify(subject)})`;
  return [`created by ${creator}`, `acts as ${user}${person}`, ...expiry];
}

function describeLimits({ name, expires, limited, scope, is_user: isUser }: Omit<Key, 'policy'>): string[] {
  if (isUser === true)
    return [`the IAM user ${name} (not a key)`, ...(expires === '' ? [] : [`expires ${expires}`])];
  const unscoped = limited ? 'limited by a policy' : 'full access to its account';
  return [
    ...(name === '' ? [] : [JSON.stringify(name)]),
    scope === undefined ? unscoped : describeScope(scope),
    expires === '' ? 'never expires' : `expires ${expires}`,
  ];
}

function describeScope({ buckets, read_only: readOnly, replication }: KeyScope): string {
  return `${readOnly ? 'read-only' : 'read-write'}${replication ? ' with replication' : ''} in ${buckets.join(' ') || 'all buckets'}`;
}
