// Applies the end of the stream to the view of a recovering node, so that the stream can be replaced without
// a loss. The node does not follow the stream yet.

import type { Runtime } from '../../base/platform/runtime.ts';
import { storedMsOf } from '../../metadata/recovery/stream-lineage.ts';
import { View } from '../../metadata/view/view.ts';
import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import type { OfferParts } from './recovery-peers.ts';
import type { StreamFacts } from './recovery-rules.ts';
import { truncatedStream } from './truncated-stream.ts';

/** Fences a view that the stream does not continue. Throws `metadata-unavailable` if the stream is silent. */
export async function catchUpView(
  { connection, directory }: OfferParts,
  facts: StreamFacts,
  runtime: Runtime,
): Promise<void> {
  const view = await View.open({ directory: directory.view, clock: runtime.clock, logger: runtime.logger });
  try {
    const { applied } = view.position;
    const storedMs = await storedMsOf(connection, applied);
    if (storedMs !== undefined && storedMs !== (view.appliedMs ?? storedMs)) {
      await view.raiseFence(`the stream has another message at change ${applied} than the view`);
      return;
    }
    const messages: TailMessage[] = [];
    for await (const message of truncatedStream(
      connection,
      { ...facts, truncatedTo: applied },
      runtime,
    ).read())
      messages.push(message);
    const end = Math.max(facts.lastSequence, messages.at(-1)?.sequence ?? 0);
    const batch = { messages, applied: end, safe: end };
    view.decoded.anticipate(batch);
    await view.apply(batch);
  } finally {
    await view.close();
  }
}
