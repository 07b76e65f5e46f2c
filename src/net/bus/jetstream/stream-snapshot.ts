// Takes a snapshot of a JetStream stream with its consumers, and creates a stream from one.

import { createInbox, type Msg } from '@nats-io/transport-node';
import { PredastoreError } from '../../../base/core/errors.ts';
import { within, type Clock } from '../../../base/platform/clock.ts';
import type { BusConnection } from '../connection.ts';

/** For each request, and between two chunks. */
const SILENCE_MAX_MS = 15_000;
const FIRST_ERROR_STATUS = 300;

/** What JetStream needs besides the bytes of a snapshot. */
export interface SnapshotHead {
  readonly config: object;
  readonly state: object;
}

interface ApiReply extends Partial<SnapshotHead> {
  readonly error?: { readonly description?: string };
  readonly deliver_subject?: string;
}

/** Passes the bytes to `write`, in order. The server sends more only as chunks are acknowledged. */
export async function takeStreamSnapshot(
  { connection, clock }: { readonly connection: BusConnection; readonly clock: Clock },
  stream: string,
  write: (chunk: Uint8Array) => Promise<unknown>,
): Promise<SnapshotHead> {
  const inbox = createInbox(connection.inboxPrefix);
  const subscription = connection.nats.subscribe(inbox);
  const messages = subscription[Symbol.asyncIterator]();
  const stalled = (): Error =>
    new PredastoreError('peer-stalled', `the snapshot of stream ${stream} stalled`);
  try {
    const request = JSON.stringify({ deliver_subject: inbox });
    const { config = {}, state = {} } = await ask(connection, `$JS.API.STREAM.SNAPSHOT.${stream}`, request);
    for (;;) {
      const next: IteratorResult<Msg, unknown> = await within(
        clock,
        SILENCE_MAX_MS,
        messages.next(),
        stalled,
      );
      if (next.done === true || (next.value.headers?.code ?? 0) >= FIRST_ERROR_STATUS) throw stalled();
      if (next.value.data.length === 0) return { config, state };
      await write(next.value.data);
      next.value.respond();
    }
  } finally {
    subscription.unsubscribe();
  }
}

/** The stream must not exist. No chunk may exceed the largest message of the server. */
export async function restoreStreamSnapshot(
  connection: BusConnection,
  stream: string,
  head: SnapshotHead,
  chunks: AsyncIterable<Uint8Array>,
): Promise<void> {
  const { deliver_subject: subject } = await ask(
    connection,
    `$JS.API.STREAM.RESTORE.${stream}`,
    JSON.stringify(head),
  );
  if (subject === undefined)
    throw new PredastoreError('peer-protocol', `JetStream did not accept stream ${stream}`);
  for await (const chunk of chunks) await ask(connection, subject, chunk);
  await ask(connection, subject, '');
}

async function ask(
  connection: BusConnection,
  subject: string,
  payload: Uint8Array | string,
): Promise<ApiReply> {
  const answer = await connection.ask(subject, payload, SILENCE_MAX_MS);
  const reply = answer.length === 0 ? {} : (JSON.parse(answer.toString('utf8')) as ApiReply);
  if (reply.error === undefined) return reply;
  throw new PredastoreError('metadata-unavailable', `${subject}: ${reply.error.description ?? 'refused'}`);
}
