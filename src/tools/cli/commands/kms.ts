// `predastore kms` manages the KMS keys that encrypt objects (SSE-KMS).

import { bytesText } from '../../../base/core/amounts.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { counted } from '../../../cluster/health/phrases.ts';
import { definedFields } from '../../../s3/service/handler.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import type { KMS } from '../declarations/kms.ts';
import type { Input } from '../input.ts';
import { misuse, report, say } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { accountLabels, type AccountLabel } from './account-names.ts';
import { NodeCalls, allPages, withCalls } from './node-calls.ts';
import { wholeNumberIn } from '../values/numbers.ts';

const WAITING_DAYS = { min: 7, max: 30 };

type Request = RequestOf<'AdminKms'>;
type Reply = ReplyOf<'AdminKms'>;
type Key = Reply['keys'][number];
type Use = Omit<ReplyOf<'AdminKmsUse'>, 'arn' | 'next'>;

const DELETION = `Until then the key is disabled, and \`predastore kms restore\` cancels the deletion. Afterwards its
objects are unreadable and the nodes erase the key; \`predastore kms list\` shows when that is complete.
Erasure does not reach:
  - your backups and snapshots, and disks of removed nodes: with the cluster key they still decrypt
  - replicas at other sites, which have their own keys and stay readable
  - blocks that the file system has freed or an SSD has remapped, swap and core dumps
  - files that are damaged, outdated or moved aside, which \`predastore kms list\` names
NATS servers outside the storage nodes are truncated, but their files are not checked.`;
/** A query has no action. */
const ACTIONS: Readonly<Partial<Record<Input<typeof KMS>['subcommand'], Request['action']>>> = {
  add: 'create',
  rotate: 'rotate',
  disable: 'disable',
  enable: 'enable',
  remove: 'delete',
  restore: 'restore',
};
/** These first count what is encrypted under the key. */
const COUNTING: ReadonlySet<string> = new Set(['describe', 'show', 'remove']);

export function kms(input: Input<typeof KMS>): Promise<number> {
  const { flags, subcommand, args } = input;
  return withCalls(input, async (calls, access) => {
    const defaultAccount = subcommand === 'list' ? undefined : access.config?.credentials[0]?.accountId;
    const asked = requestOf(input, flags.account ?? defaultAccount);
    await checkAccount(calls, asked, flags.account);
    const use = COUNTING.has(subcommand) ? await useOf(calls, args[0], asked.account) : undefined;
    if (use !== undefined && flags.json !== true) say(...useLines(use));
    const pages = await allPages((cursor) => calls.askAny('AdminKms', { ...asked, ...cursor }));
    const keys = await withErasure(
      calls,
      pages.flatMap((page) => page.keys),
      asked,
    );
    report(
      flags,
      keys.map((one) => ({ ...one, use })),
      linesOf(keys, await accountLabels(calls)),
    );
    if (subcommand === 'remove' && flags.json !== true) say(...DELETION.split('\n'));
    return 0;
  });
}

/** An id or an ARN alone selects a key, so the nodes would also change one outside --account. */
async function checkAccount(
  calls: NodeCalls,
  { key, action }: Request,
  account: string | undefined,
): Promise<void> {
  if (key === undefined || account === undefined) return;
  const [found] = (await calls.askAny('AdminKms', { key, account })).keys;
  if (found === undefined || found.account === account) return;
  const problem = `the key ${key} belongs to account ${found.account}, not to ${account}`;
  if (action !== undefined) throw misuse(`${problem}. Correct --account, or omit it.`);
  printMessage(`predastore: warning: ${problem}`);
}

function requestOf({ flags, subcommand, args }: Input<typeof KMS>, account: string | undefined): Request {
  const { alias, description, days } = flags;
  return definedFields<Request>({
    action: ACTIONS[subcommand],
    key: subcommand === 'list' || subcommand === 'add' ? undefined : args[0],
    account,
    alias,
    description,
    guard: flags['vault-key'],
    days: days === undefined ? undefined : wholeNumberIn('--days', days, WAITING_DAYS),
  });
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

function useLines(use: Use): readonly string[] {
  const { objects, bytes, versions, version_bytes: versionBytes, uploads, buckets } = use;
  const under = [
    ...(objects === 0 ? [] : [`${counted(objects, 'object')} of ${bytesText(bytes)}`]),
    ...(versions === 0
      ? []
      : [`${counted(versions, 'older version')} of ${bytesText(versionBytes)} (in buckets or snapshots)`]),
    ...(uploads === 0 ? [] : [counted(uploads, 'open upload')]),
  ].join(', ');
  const text = under === '' ? 'nothing is under this key' : `under this key: ${under}`;
  return buckets.length === 0 ? [text] : [text, `buckets that encrypt under it: ${buckets.join(', ')}`];
}

function linesOf(keys: readonly ListedKey[], label: AccountLabel): readonly string[] {
  if (keys.length === 0) return ['no keys yet: the first object that asks for aws:kms makes one'];
  return keys.flatMap((key) => [lineOf(key, label), ...erasureLines(key).map((line) => `  ${line}`)]);
}

function lineOf(key: ListedKey, label: AccountLabel): string {
  const { key_id: id, account, alias, description, state, deletes, rotations, guard } = key;
  return [
    id,
    `account ${label(account)}`,
    ...(alias === '' ? [] : [alias]),
    state === 'deleting' ? `WILL BE DELETED at ${deletes}` : state,
    ...(guard === undefined ? [] : [`Vault key ${guard}`]),
    ...(rotations === 0 ? [] : [`rotated ${rotations === 1 ? 'once' : counted(rotations, 'time')}`]),
    ...(description === '' ? [] : [description]),
  ].join('  ');
}

interface ListedKey extends Omit<Key, 'erasure'> {
  /** Only for deleted keys. `complete` is true if every storage node has answered and found nothing. */
  readonly erasure?: {
    readonly complete: boolean;
    readonly pending: readonly { readonly node: NodeId; readonly reason: string }[];
    readonly other_nats_servers: boolean;
  };
}

interface NodeReport {
  readonly node: NodeId;
  readonly keys: ReadonlyMap<string, Key>;
  /** Why the node's answer is missing or incomplete. */
  readonly failure?: string;
}

/**
 * Asks every storage node whether it has erased the deleted keys from its files. The request is the one that
 * returned `keys`. No action returns a deleted key, so none is repeated.
 */
async function withErasure(
  calls: NodeCalls,
  keys: readonly Key[],
  { key, account }: RequestOf<'AdminKms'>,
): Promise<readonly ListedKey[]> {
  const nodes = keys.some(({ state }) => state === 'deleted') ? await calls.storageNodes() : [];
  const query = { ...(key !== undefined && { key }), ...(account !== undefined && { account }) };
  const reports = await Promise.all(nodes.map((node) => reportOf(calls, node, query)));
  return keys.map(({ erasure, ...listed }) => {
    if (listed.state !== 'deleted') return listed;
    const pending = reports.flatMap((report) =>
      reasonsIn(report, listed.key_id).map((reason) => ({ node: report.node, reason })),
    );
    const other = erasure?.other_nats_servers ?? false;
    return { ...listed, erasure: { complete: pending.length === 0, pending, other_nats_servers: other } };
  });
}

function erasureLines({ erasure }: ListedKey): readonly string[] {
  if (erasure === undefined) return [];
  return [
    erasure.complete ? 'Erased: no storage node finds the key in its files.' : 'Erasure is not complete:',
    ...erasure.pending.map(({ node, reason }) => `  node ${node}: ${reason}`),
    ...(erasure.other_nats_servers
      ? ['The files of NATS servers outside the storage nodes are not checked.']
      : []),
  ];
}

async function reportOf(calls: NodeCalls, node: NodeId, query: object): Promise<NodeReport> {
  const keys = new Map<string, Key>();
  let after = '';
  do {
    const answer = await calls.ask<Reply>(node, 'AdminKms', after === '' ? query : { ...query, after });
    if (answer.kind === 'silent') return { node, keys, failure: answer.reason };
    for (const key of answer.result.keys) keys.set(key.key_id, key);
    after = answer.result.next;
  } while (after !== '');
  return { node, keys };
}

function reasonsIn({ keys, failure }: NodeReport, id: string): readonly string[] {
  const key = keys.get(id);
  if (key === undefined && failure !== undefined) return [`It does not answer (${failure}).`];
  if (key?.state !== 'deleted') return ['It has not seen the deletion yet.'];
  return key.erasure?.pending ?? ['It runs an earlier release, which does not erase keys.'];
}
