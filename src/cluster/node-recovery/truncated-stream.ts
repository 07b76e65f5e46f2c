// Reads what a truncated metadata stream still has, for a rebuild (recovery/stream-replay.ts).

import type { BusConnection } from '../../net/bus/connection.ts';
import { MessagePairs } from '../../net/bus/jetstream/message-pairs.ts';
import { StreamAdmin } from '../../net/bus/jetstream/stream-admin.ts';
import { StreamClient } from '../../net/bus/jetstream/stream-client.ts';
import { StreamSession, type TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { METADATA_STREAM, METADATA_SUBJECTS } from '../../metadata/subjects.ts';
import { lagFree, within } from '../../base/platform/clock.ts';
import type { TruncatedStream } from '../../objects/recovery/stream-replay.ts';
import type { StreamFacts } from './recovery-rules.ts';

const MESSAGES_PER_STEP = 256;
const STEP_TIMEOUT_MS = 20_000;

/** A read throws `metadata-unavailable` if the stream stops answering. */
export function truncatedStream(
  connection: BusConnection,
  { created, truncatedTo, lastSequence, continues }: StreamFacts,
  { clock, random }: Runtime,
): TruncatedStream {
  const silent = (): Error => new PredastoreError('metadata-unavailable', 'the stream sent no messages');
  async function* read(): AsyncGenerator<TailMessage> {
    // The message at `lastSequence` may have been a guard, which is purged after its use.
    const end = await new StreamClient(connection, METADATA_STREAM).last(METADATA_SUBJECTS, STEP_TIMEOUT_MS);
    if (end.kind !== 'message') throw silent();
    const admin = await StreamAdmin.open(connection);
    const pairs = new MessagePairs((await admin.state(METADATA_STREAM))?.completeFrom);
    const session = await StreamSession.open({
      ...{ connection, clock, admin },
      ...{ stream: METADATA_STREAM, subjects: [METADATA_SUBJECTS], filter: METADATA_SUBJECTS },
      consumer: `rebuild-${random.bytes(6).toString('hex')}`,
      startSequence: truncatedTo + 1,
    });
    try {
      for (let last = truncatedTo; last < end.message.sequence;) {
        const messages = await within(
          lagFree(clock),
          STEP_TIMEOUT_MS,
          session.next(MESSAGES_PER_STEP),
          silent,
        );
        yield* pairs.pass(messages);
        last = messages.at(-1)?.sequence ?? last;
      }
    } finally {
      await session.close();
    }
  }
  return { created, truncatedTo, lastSequence, continues, read };
}
