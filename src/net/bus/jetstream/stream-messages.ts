// Counts and deletes single messages of a JetStream stream.

import { JetStreamApiError } from '@nats-io/jetstream';
import { wrapError } from '../../../base/core/errors.ts';
import type { StreamAdmin } from './stream-admin.ts';
import { STREAM_NOT_FOUND } from './stream-client.ts';

/** JetStream has several codes for a missing message, and uses one of them for other failures too. */
const MESSAGE_NOT_FOUND = /no message found|sequence \d+ not found|message not found/i;

/** The number of messages of each subject that matches `filter`. It is empty if there is no such stream. */
export async function countBySubject(
  { manager }: StreamAdmin,
  stream: string,
  filter: string,
): Promise<Readonly<Record<string, number>>> {
  try {
    return (await manager.streams.info(stream, { subjects_filter: filter })).state.subjects ?? {};
  } catch (error) {
    if (error instanceof JetStreamApiError && error.code === STREAM_NOT_FOUND) return {};
    throw wrapError('metadata-unavailable', `cannot count the messages of stream ${stream}`, error);
  }
}

/** Also succeeds if the message is already gone. */
export async function deleteMessage(
  { manager }: StreamAdmin,
  stream: string,
  sequence: number,
): Promise<void> {
  try {
    await manager.streams.deleteMessage(stream, sequence, false);
  } catch (error) {
    if (error instanceof JetStreamApiError && MESSAGE_NOT_FOUND.test(error.message)) return;
    throw wrapError('metadata-unavailable', `cannot delete a message of stream ${stream}`, error);
  }
}
