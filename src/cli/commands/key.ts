// `predastore key` creates, lists, shows, restricts and revokes S3 access keys at run time.

import { policyWithScope, type KeyScope } from '../../auth/policy/key-scope.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { isS3Error } from '../../contracts/s3-errors.ts';
import { isPredastoreError, messageOf, PredastoreError } from '../../core/errors.ts';
import { BUCKET_POLICY_BYTES_MAX } from '../../core/limits.ts';
import { systemClock } from '../../platform/clock.ts';
import { openTextFile, readPrivateText, textIn } from '../../platform/text-file.ts';
import { ACCESS_HELP, ACCESS_OPTIONS, clusterAccess } from './cluster-access.ts';
import { parseLine, say, type Command } from './command.ts';
import { NodeCalls } from './node-calls.ts';
import { exportLine } from './shell-lines.ts';

const OPTIONS = {
  ...ACCESS_OPTIONS,
  account: { type: 'string' },
  name: { type: 'string' },
  bucket: { type: 'string', multiple: true },
  'read-only': { type: 'boolean' },
  'read-write': { type: 'boolean' },
  replication: { type: 'boolean' },
  'no-replication': { type: 'boolean' },
  policy: { type: 'string' },
  expires: { type: 'string' },
  id: { type: 'string' },
  'secret-file': { type: 'string' },
  json: { type: 'boolean' },
} as const;

type Values = ReturnType<typeof parseLine<typeof OPTIONS>>['values'];
type Key = ReplyOf<'AdminListKeys'>['keys'][number];
type Limits = Partial<KeyScope> & { readonly policy?: string; readonly expires?: string };

const HELP = `key create prints shell exports for the new key. The secret is shown only once.
  --account DIGITS    owner account; default: the account of the first key in the configuration
  --name TEXT         descriptive name
  --bucket NAME       restrict the key to this bucket; repeatable; '*' means all
  --read-only         allow only reads
  --read-write        the default; with key limit, lets a read-only key write
  --replication       the key may write replicas for another site; --no-replication undoes it
  --policy FILE       an IAM policy, instead of the four flags above; "none" removes the policy
  --expires WHEN      30d, 12h, 2027-01-31, or "never"
  --id ID --secret-file FILE   import an existing key
  --json              print JSON
key limit ID takes --bucket, --read-only, --read-write, --replication, --policy and --expires, and leaves
other settings unchanged. To replace a policy from a file, give --bucket with --read-only or --read-write.
Changes take effect at once on every node. These commands do not affect keys in the configuration file.

${ACCESS_HELP}`;

export const key: Command = {
  parameters: '[list|create|show ID|limit ID|revoke ID] [CLUSTER]',
  summary: 'create, list, restrict or revoke S3 access keys',
  details: HELP,
  run: async (args) => {
    const { values, positionals } = parseLine(args, OPTIONS);
    const [word = 'list', ...rest] = positionals;
    const action = Object.hasOwn(ACTIONS, word) ? ACTIONS[word] : undefined;
    // `predastore key 3node`, as the other commands have it.
    const { act, takesId } = action ?? LIST;
    const names = action === undefined ? positionals : rest;
    const id = takesId ? names.shift() : '';
    if (id === undefined) throw slip(`missing key ID. Usage: predastore key ${word} ID [CLUSTER]`);
    const access = clusterAccess(values, names);
    const calls = await NodeCalls.connect(access);
    try {
      const account = values.account ?? access.config?.credentials[0]?.accountId;
      await act(calls, { values, id, account });
      return 0;
    } finally {
      await calls.close();
    }
  },
};

interface Asked {
  readonly values: Values;
  readonly id: string;
  readonly account: string | undefined;
}

interface Action {
  readonly takesId: boolean;
  readonly act: (calls: NodeCalls, asked: Asked) => Promise<void>;
}

const LIST: Action = { takesId: false, act: list };
const ACTIONS: Readonly<Record<string, Action>> = {
  list: LIST,
  create: { takesId: false, act: create },
  show: { takesId: true, act: show },
  limit: { takesId: true, act: limit },
  revoke: { takesId: true, act: revoke },
};

async function create(calls: NodeCalls, { values, account }: Asked): Promise<void> {
  if (account === undefined) throw slip('the account is missing: pass --account DIGITS');
  const { name, id, 'secret-file': secretFile } = values;
  const request = {
    account,
    ...(name !== undefined && { name }),
    ...(id !== undefined && { access_key_id: id }),
    ...(secretFile !== undefined && { secret_access_key: readPrivateText(secretFile) }),
  };
  const made = await sendLimits(
    limitsIn(values),
    (limits) => calls.askAny('AdminCreateKey', { ...request, ...limits }),
    () => Promise.resolve(''),
  );
  if (values.json === true) {
    print(made);
    return;
  }
  say(exportLine('AWS_ACCESS_KEY_ID', made.access_key_id));
  say(exportLine('AWS_SECRET_ACCESS_KEY', made.secret_access_key));
  // Not among the lines that a shell is to read.
  process.stderr.write(`${describe(made)}. The secret is shown only once.\n`);
}

async function list(calls: NodeCalls, { values }: Asked): Promise<void> {
  const keys: Key[] = [];
  let after: string | undefined;
  do {
    const page = await calls.askAny('AdminListKeys', after === undefined ? {} : { after });
    keys.push(...page.keys);
    after = page.next;
  } while (after !== '');
  if (values.json === true) print(keys);
  else if (keys.length === 0) say('no keys other than those in the configuration file');
  else for (const one of keys) say(`${one.access_key_id}  ${describe(one)}`);
}

async function find(calls: NodeCalls, id: string): Promise<Key> {
  const { keys } = await calls.askAny('AdminListKeys', { access_key_id: id });
  const [found] = keys;
  if (found === undefined) throw slip(`there is no key ${id} among the keys created at run time`);
  return found;
}

async function show(calls: NodeCalls, { values, id }: Asked): Promise<void> {
  const found = await find(calls, id);
  if (values.json === true) {
    print(found);
    return;
  }
  say(`${found.access_key_id}  ${describe(found)}, made ${found.created}`);
  if (found.limited) print(JSON.parse(found.policy ?? ''));
}

async function limit(calls: NodeCalls, { values, id }: Asked): Promise<void> {
  const limits = limitsIn(values);
  if (Object.keys(limits).length === 0)
    throw slip(
      'key limit needs at least one of --bucket, --read-only, --read-write, --replication, --policy, --expires',
    );
  const changed = await sendLimits(
    limits,
    (sent) => calls.askAny('AdminLimitKey', { access_key_id: id, ...sent }),
    async () => (await find(calls, id)).policy ?? '',
  );
  say(`${id}  ${describe(changed)}`);
}

/**
 * A node of an earlier version refuses a scope as an unknown field. It gets the equivalent policy instead.
 */
async function sendLimits<Reply>(
  limits: Limits,
  send: (limits: Limits) => Promise<Reply>,
  currentPolicy: () => Promise<string>,
): Promise<Reply> {
  try {
    return await send(limits);
  } catch (error) {
    if (!refusesScope(error)) throw error;
  }
  const { expires } = limits;
  return send({
    policy: policyFor(await currentPolicy(), limits),
    ...(expires !== undefined && { expires }),
  });
}

function refusesScope(error: unknown): boolean {
  const cause = isPredastoreError(error) ? error.cause : undefined;
  return isS3Error(cause) && cause.code === 'ValidationError' && cause.message.includes('unknown field');
}

function policyFor(before: string, change: Partial<KeyScope>): string {
  try {
    return policyWithScope(before, change);
  } catch (error) {
    throw isS3Error(error) ? slip(messageOf(error)) : error;
  }
}

async function revoke(calls: NodeCalls, { id }: Asked): Promise<void> {
  const ended = await calls.askAny('AdminRevokeKey', { access_key_id: id });
  say(`${id}  is revoked (${describe(ended)})`);
}

function limitsIn(values: Values): Limits {
  const { policy: file, expires } = values;
  const scope = scopeIn(values);
  if (file !== undefined && Object.keys(scope).length > 0)
    throw slip('--policy cannot be combined with --bucket, --read-only, --read-write or --replication');
  return {
    ...scope,
    ...(file !== undefined && { policy: policyIn(file) }),
    ...(expires !== undefined && { expires: endOf(expires) }),
  };
}

function scopeIn(values: Values): Partial<KeyScope> {
  const readOnly = eitherOf(values, 'read-only', 'read-write');
  const replication = eitherOf(values, 'replication', 'no-replication');
  return {
    ...(values.bucket !== undefined && { buckets: values.bucket }),
    ...(readOnly !== undefined && { read_only: readOnly }),
    ...(replication !== undefined && { replication }),
  };
}

/** True for the first of two opposite flags, false for the second, undefined for neither. */
function eitherOf(values: Values, on: keyof Values, off: keyof Values): boolean | undefined {
  if (values[off] !== true) return values[on] === true ? true : undefined;
  if (values[on] === true) throw slip(`give either --${on} or --${off}`);
  return false;
}

function policyIn(file: string): string {
  if (file === 'none') return '';
  return textIn(file, openTextFile(file, { what: 'policy', limitBytes: BUCKET_POLICY_BYTES_MAX }).decoded);
}

const SPAN = /^(\d{1,5})([dh])$/;
const HOUR_MS = 3_600_000;

function endOf(text: string): string {
  if (text === 'never') return '';
  const [, count, unit] = SPAN.exec(text) ?? [];
  if (count !== undefined)
    return new Date(systemClock.nowMs() + Number(count) * (unit === 'd' ? 24 : 1) * HOUR_MS).toISOString();
  const endMs = Date.parse(text);
  if (Number.isNaN(endMs)) throw slip(`--expires ${text}: write it like 30d, 12h or 2027-01-31`);
  return new Date(endMs).toISOString();
}

function describe({ account, name, expires, limited, scope }: Omit<Key, 'policy'>): string {
  return [
    `account ${account}`,
    ...(name === '' ? [] : [JSON.stringify(name)]),
    limited ? 'limited by a policy' : 'may do what its account may',
    ...(scope === undefined ? [] : [describeScope(scope)]),
    expires === '' ? 'does not end' : `ends ${expires}`,
  ].join(', ');
}

function describeScope({ buckets, read_only: readOnly, replication }: KeyScope): string {
  return `${readOnly ? 'read-only' : 'read-write'}${replication ? ' with replication' : ''} in ${buckets.join(' ') || 'all buckets'}`;
}

function print(value: unknown): void {
  say(JSON.stringify(value, undefined, 2));
}

function slip(message: string): PredastoreError {
  return new PredastoreError('invalid-config', message);
}
