// Publishes the remaining events before a single NATS server becomes one of three. Events are published from
// the metadata stream, whose messages stay behind in that step.

import { notCarried } from '../../cluster/nats-server/carried-streams.ts';
import type { LastMessages } from '../../cluster/nats-server/single-server-store.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { BacklogStream } from '../webhooks/backlog-stream.ts';
import { createPublisher } from './create-publisher.ts';
import { WEBHOOKS } from '../webhooks/webhook-records.ts';

const PUBLISHING_MS = 60_000;

export async function publishLastEvents(
  { connection, self, metadata }: LastMessages,
  runtime: Runtime,
): Promise<void> {
  const webhooks = new BacklogStream({ connection, table: metadata.records(WEBHOOKS) });
  const publisher = createPublisher({ connection, self, metadata, webhooks }, runtime);
  const limit = runtime.clock.after(PUBLISHING_MS, () => void publisher.stop());
  const isDone = await publisher.publishRest().finally(() => limit.cancel());
  if (!isDone) throw notCarried('the last bucket events', 'publishing them takes too long');
}
