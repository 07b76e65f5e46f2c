// `predastore kms` manages the KMS keys that encrypt objects (SSE-KMS).

import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { PredastoreError } from '../../core/errors.ts';
import { ACCESS_HELP, ACCESS_OPTIONS, clusterAccess } from './cluster-access.ts';
import { parseLine, say, type Command } from './command.ts';
import { definedFields } from '../../service/handler.ts';
import { bytesText } from '../store/progress.ts';
import { erasureLines, withErasure, type ListedKey } from './kms-erasure.ts';
import { NodeCalls } from './node-calls.ts';

type Request = RequestOf<'AdminKms'>;
type Key = ReplyOf<'AdminKms'>['keys'][number];
type Use = Omit<ReplyOf<'AdminKmsUse'>, 'arn' | 'next'>;

const OPTIONS = {
  ...ACCESS_OPTIONS,
  account: { type: 'string' },
  alias: { type: 'string' },
  description: { type: 'string' },
  days: { type: 'string' },
  'vault-key': { type: 'string' },
  guard: { type: 'string' },
  json: { type: 'boolean' },
} as const;
/** The action that each subcommand requests. */
const ACTIONS: ReadonlyMap<string, Request['action']> = new Map([
  ['list', undefined],
  ['create', 'create'],
  ['describe', undefined],
  ['show', undefined],
  ['rotate', 'rotate'],
  ['disable', 'disable'],
  ['enable', 'enable'],
  ['delete', 'delete'],
  ['restore', 'restore'],
]);
const DELETION = `Until then the key is disabled, and \`predastore kms restore\` cancels the deletion. Afterwards its
objects are unreadable and the nodes erase the key; \`predastore kms list\` shows when that is complete.
Erasure does not reach:
  - your backups and snapshots, and disks of removed nodes: with the cluster key they still decrypt
  - replicas at other sites, which have their own keys and stay readable
  - blocks that the file system has freed or an SSD has remapped, swap and core dumps
  - damaged or old-format views, damaged metadata copies, and NATS stores that were moved aside
NATS servers outside the storage nodes are truncated, but their files are not checked.`;
const WITHOUT_KEY: ReadonlySet<string> = new Set(['list', 'create']);
/** These first count what is encrypted under the key. */
const COUNTING: ReadonlySet<string> = new Set(['describe', 'show', 'delete']);

export const kms: Command = {
  parameters: '[list|create|describe KEY|rotate KEY|disable KEY|enable KEY|delete KEY|restore KEY] [CLUSTER]',
  summary: 'manage the KMS keys for server-side encryption (SSE-KMS)',
  details: `  --account DIGITS      owner account; default: the account of the first key in the configuration
  --alias NAME          create: an alias, used as alias/NAME
  --description TEXT    create: a description
  --vault-key NAME      create: the transit key in Vault that wraps the key (also --guard)
  --days N              delete: the waiting period, 7 to 30 days; default 30
  --json                print JSON
KEY is an id, an ARN, or an alias of the account. rotate gives new objects a new secret; old ones stay
readable. describe (or show) and delete count what is encrypted under the key.
DELETE MAKES EVERY OBJECT UNDER THE KEY PERMANENTLY UNREADABLE. During the waiting period the key is
disabled, so that you notice what still needs it, and restore cancels the deletion. For a deleted key, list
and describe show whether every node has erased it from its files.

${ACCESS_HELP}`,
  run: async (args) => {
    const { values, positionals } = parseLine(args, OPTIONS);
    const { word, key, names } = askedIn(positionals);
    const access = clusterAccess(values, names);
    const calls = await NodeCalls.connect(access);
    try {
      const defaultAccount = word === 'list' ? undefined : access.config?.credentials[0]?.accountId;
      const account = values.account ?? defaultAccount;
      const asJson = values.json === true;
      const use = COUNTING.has(word) ? await useOf(calls, key, account) : undefined;
      if (use !== undefined && !asJson) say(useText(use));
      const asked = requestOf({ ...values, account }, word, key);
      const keys = await withErasure(calls, await allPages(calls, asked), asked);
      print(use === undefined ? keys : keys.map((one) => ({ ...one, use })), asJson);
      if (word === 'delete' && !asJson) say(DELETION);
      return 0;
    } finally {
      await calls.close();
    }
  },
};

/** `predastore kms 3node` lists, as the other commands have it. */
function askedIn(positionals: readonly string[]): { word: string; key: string | undefined; names: string[] } {
  const [first = 'list', ...rest] = positionals;
  if (!ACTIONS.has(first)) return { word: 'list', key: undefined, names: [...positionals] };
  if (WITHOUT_KEY.has(first)) return { word: first, key: undefined, names: rest };
  const [key, ...names] = rest;
  if (key === undefined)
    throw new PredastoreError('invalid-config', `missing key. Usage: predastore kms ${first} KEY [CLUSTER]`);
  return { word: first, key, names };
}

function requestOf(
  flags: Partial<
    Record<'account' | 'alias' | 'description' | 'days' | 'guard' | 'vault-key', string | undefined>
  >,
  word: string,
  key: string | undefined,
): Request {
  const { account, alias, description, days } = flags;
  return definedFields<Request>({
    action: ACTIONS.get(word),
    key,
    account,
    alias,
    description,
    guard: flags['vault-key'] ?? flags.guard,
    days: days === undefined ? undefined : Number(days),
  });
}

async function allPages(calls: NodeCalls, asked: Request): Promise<readonly Key[]> {
  const keys: Key[] = [];
  let after = '';
  do {
    const page = await calls.askAny('AdminKms', after === '' ? asked : { ...asked, after });
    keys.push(...page.keys);
    after = page.next;
  } while (after !== '');
  return keys;
}

async function useOf(calls: NodeCalls, key = '', account: string | undefined): Promise<Use> {
  const asked = { key, ...(account !== undefined && { account }) };
  const { arn: _arn, next, ...total } = await calls.askAny('AdminKmsUse', asked);
  for (let after = next; after !== '';) {
    const page = await calls.askAny('AdminKmsUse', { ...asked, after });
    for (const name of NUMBERS) total[name] += page[name];
    after = page.next;
  }
  return total;
}

const NUMBERS = ['objects', 'bytes', 'versions', 'version_bytes', 'uploads'] as const;

function useText(use: Use): string {
  const { objects, bytes, versions, version_bytes: versionBytes, uploads, buckets } = use;
  const under = [
    ...(objects === 0 ? [] : [`${counted(objects, 'object')} of ${bytesText(bytes)}`]),
    ...(versions === 0 ? [] : [`${counted(versions, 'older version')} of ${bytesText(versionBytes)}`]),
    ...(uploads === 0 ? [] : [counted(uploads, 'open upload')]),
  ].join(', ');
  const text = under === '' ? 'nothing is under this key' : `under this key: ${under}`;
  return buckets.length === 0 ? text : `${text}\nbuckets that encrypt under it: ${buckets.join(', ')}`;
}

function counted(count: number, what: string): string {
  return `${count} ${what}${count === 1 ? '' : 's'}`;
}

function print(keys: readonly ListedKey[], asJson: boolean): void {
  if (asJson) say(JSON.stringify(keys, undefined, 2));
  else if (keys.length === 0) say('no keys yet: the first object that asks for aws:kms makes one');
  else for (const key of keys) say([lineOf(key), ...erasureLines(key)].join('\n  '));
}

function lineOf({
  key_id: id,
  account,
  alias,
  description,
  state,
  deletes,
  rotations,
  guard,
}: ListedKey): string {
  return [
    id,
    `account ${account}`,
    ...(alias === '' ? [] : [alias]),
    state === 'deleting' ? `WILL BE DELETED at ${deletes}` : state,
    ...(guard === undefined ? [] : [`Vault key ${guard}`]),
    ...(rotations === 0 ? [] : [`rotated ${rotations} times`]),
    ...(description === '' ? [] : [description]),
  ].join('  ');
}
