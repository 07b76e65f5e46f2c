// Reads, truncates or replaces the metadata stream of a running cluster. An election may drop any request, so
// every step is repeated until JetStream has confirmed it.

import { jetstreamManager } from '@nats-io/jetstream';
import { systemClock } from '../../src/base/platform/clock.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import type { Bus } from '../../src/net/bus/connection.ts';
import { until, untilValue } from './until.ts';

const STREAM = 'KV_s3';
const MARKS_AT_ONCE = 250;

/** The last record of a subject as the stream has it. Throws if there is none. */
export async function storedRecord(bus: Bus, subject: string): Promise<Buffer> {
  const { streams } = await jetstreamManager(bus.control.nats, { checkAPI: false });
  const message = await untilValue(() => streams.getMessage(STREAM, { last_by_subj: subject }));
  if (message === null) throw new Error(`no record at ${subject}`);
  return Buffer.from(message.data);
}

/**
 * Writes about `messages` barrier messages, which views ignore, and waits until the nodes have truncated
 * everything that the stream holds now.
 */
export async function truncateStream(bus: Bus, messages: number, limitMs: number): Promise<void> {
  const { streams } = await jetstreamManager(bus.control.nats, { checkAPI: false });
  const name = systemRandom.bytes(4).toString('hex');
  let target: number | undefined;
  let range = 'unknown sequences';
  let marks = 0;
  const mark = (): Promise<Buffer> => bus.control.ask(`$KV.s3._b.crowd-${name}.${(marks += 1)}`, '.', 2_000);
  const isTruncated = async (): Promise<boolean> => {
    const { state } = await streams.info(STREAM);
    range = `${state.first_seq} to ${state.last_seq}`;
    target ??= state.last_seq;
    if (state.first_seq > target) return true;
    if (state.last_seq - target >= messages) await systemClock.sleep(1_000);
    else await Promise.allSettled(Array.from({ length: MARKS_AT_ONCE }, mark));
    return false;
  };
  await until(isTruncated, limitMs).catch((cause: unknown) => {
    const message = `The stream was not truncated past ${target} within ${limitMs / 1000} s. It has ${range}.`;
    throw new Error(message, { cause });
  });
}

/** Removes the stream and creates an empty one in its place, as a careless operator might. */
export async function remakeStream(bus: Bus): Promise<void> {
  const { streams } = await jetstreamManager(bus.control.nats, { checkAPI: false });
  const { config } = await untilValue(() => streams.info(STREAM));
  // An attempt that got no answer may have deleted it.
  await until(() =>
    streams.delete(STREAM).catch((error: Error) => {
      if (error.name === 'StreamNotFoundError') return true;
      throw error;
    }),
  );
  await untilValue(() => streams.add(config));
}
