// Asks every storage node whether it has erased deleted KMS keys from its files, for `predastore kms list`
// and `describe`.

import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { NodeId } from '../../core/ids.ts';
import type { NodeCalls } from './node-calls.ts';

type Reply = ReplyOf<'AdminKms'>;
type Key = Reply['keys'][number];

export interface ListedKey extends Omit<Key, 'erasure'> {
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

/** `request` is the one that returned `keys`. No action returns a deleted key, so none is repeated. */
export async function withErasure(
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

export function erasureLines({ erasure }: ListedKey): readonly string[] {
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
