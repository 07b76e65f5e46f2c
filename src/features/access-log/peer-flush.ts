// Lets a stopping node wait until the other nodes have delivered their bucket logs. They need its shards and
// its NATS server for that: when a whole cluster stops, the slowest node would otherwise lose its lines.

import { isReplySubject } from '../../net/bus/body/body-stream.ts';
import type { BusConnection } from '../../net/bus/connection.ts';
import { PeerEndpoint, plainText } from '../../net/bus/peer-endpoint.ts';
import type { NodeId } from '../../base/core/ids.ts';

/** A target that does not answer must leave the other parts time to stop. */
export const FLUSH_LIMIT_MS = 8_000;
const FLUSH = new PeerEndpoint({
  subject: 's3.logflush',
  request: plainText,
  reply: plainText,
  timeoutMs: FLUSH_LIMIT_MS,
});

export interface Peers {
  readonly connection: BusConnection;
  readonly self: NodeId;
  /** The nodes that hold lines, which may include this one. */
  readonly nodes: () => readonly NodeId[];
}

/** Answers each request when `flush` has ended. The returned function stops answering. */
export function answerFlushRequests({ connection, self }: Peers, flush: () => Promise<void>): () => void {
  const subscription = FLUSH.at(self).serve(connection, (_request, { reply }) =>
    isReplySubject(reply) ? flush().then(() => '') : undefined,
  );
  return () => subscription.unsubscribe();
}

/** Failures are expected: a node that is down, or of an earlier version, has no subscriber. */
export async function flushPeers({ connection, self, nodes }: Peers): Promise<void> {
  const others = nodes().filter((node) => node !== self);
  await Promise.allSettled(others.map((node) => FLUSH.at(node).ask(connection, '')));
}
