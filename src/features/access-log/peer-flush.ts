// Lets a stopping node wait until the other nodes have delivered their bucket logs. They need its shards and
// its NATS server for that: when a whole cluster stops, the slowest node would otherwise lose its lines.

import { isReplySubject } from '../../net/bus/body/body-stream.ts';
import type { BusConnection } from '../../net/bus/connection.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { Logger } from '../../base/platform/log.ts';
import { supervise } from '../../base/platform/task.ts';

/** Only nodes may publish there. */
const SUBJECT = 's3.logflush.';

export interface Peers {
  readonly connection: BusConnection;
  readonly self: NodeId;
  /** The nodes that hold lines, which may include this one. */
  readonly nodes: () => readonly NodeId[];
}

/** Answers each request when `flush` has ended. The returned function stops answering. */
export function answerFlushRequests(
  { connection, self }: Peers,
  flush: () => Promise<void>,
  logger: Logger,
): () => void {
  const subscription = connection.subscribe(`${SUBJECT}${self}`, {
    onMessage: ({ reply }) => {
      if (!isReplySubject(reply)) return;
      const answering = flush().then(() => connection.publish(reply, ''));
      supervise(answering, logger, 'delivering bucket logs for a node that stops');
    },
  });
  return () => subscription.unsubscribe();
}

/** Failures are expected: a node that is down, or of an earlier version, has no subscriber. */
export async function flushPeers({ connection, self, nodes }: Peers, timeoutMs: number): Promise<void> {
  const others = nodes().filter((node) => node !== self);
  await Promise.allSettled(others.map((node) => connection.ask(`${SUBJECT}${node}`, '', timeoutMs)));
}
