// Uploads standard input with the client's upload of streams, and adds what a command needs: the events that
// a single PUT would cause, and an abort of the upload when a signal ends the process.

import { constants } from 'node:os';
import { messageOf } from '../../../base/core/errors.ts';
import { exitBySignal } from '../../../base/platform/exit.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import { deliveriesOf } from '../../../features/events/event-targets.ts';
import type { MethodInput } from '../../../net/client/index.ts';
import { CommandError } from '../command.ts';
import { printMessage } from '../terminal.ts';
import type { Session } from './store-command.ts';

const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

type Store = Session['store'];
type Target = Pick<MethodInput<'PutObject'>, 'Bucket' | 'Key' | 'ContentType'>;

/**
 * During an upload in parts, a signal ends the process only after the abort. Further signals wait too,
 * because `timeout`, `sudo` and a closing terminal can each deliver two. At other times it ends the process
 * at once, because Ctrl-C also ends the writer of the input, and a single PUT would store what has arrived.
 */
export async function putStream(
  store: Store,
  target: Target,
  source: AsyncIterable<Uint8Array>,
): Promise<{ readonly Size: number; readonly ETag: string }> {
  const interrupted = new AbortController();
  const received: NodeJS.Signals[] = [];
  const onSignal = (name: NodeJS.Signals): void => {
    received[0] ??= name;
    interrupted.abort();
  };
  const allowsParts = async (): Promise<boolean> => {
    if (await needsPutEvent(store, target)) return false;
    for (const name of STOP_SIGNALS) process.on(name, onSignal);
    return true;
  };
  let Size = 0;
  async function* counted(): AsyncGenerator<Uint8Array> {
    for await (const piece of source) {
      Size += piece.length;
      yield piece;
    }
  }
  try {
    const options = { idempotencyKey: 'auto', signal: interrupted.signal, allowsParts };
    const { ETag } = await store.putObject({ ...target, Body: counted() }, options).finally(() => {
      for (const name of STOP_SIGNALS) process.off(name, onSignal);
    });
    return { Size, ETag };
  } catch (error) {
    const [name] = received;
    if (name === undefined) throw error;
    // It names an upload that could not be aborted.
    printMessage(`predastore: ${messageOf(error)}`);
    // A shell stops its script only if the signal has ended the command.
    await exitBySignal(name);
    throw new CommandError(128 + constants.signals[name], `${name} has interrupted the upload.`, error);
  }
}

/** Whether some subscriber may hear of a single PUT of this key, but not of a multipart upload. */
async function needsPutEvent(store: Store, { Bucket, Key }: Target): Promise<boolean> {
  try {
    const notification = await store.getBucketNotificationConfiguration({ Bucket });
    const ofParts = deliveriesOf({ notification }, 'ObjectCreated:CompleteMultipartUpload', Key);
    return deliveriesOf({ notification }, 'ObjectCreated:Put', Key).some(
      ({ id }) => !ofParts.some((other) => other.id === id),
    );
  } catch (error) {
    // A caller who may not read the notifications cannot rule out a subscriber.
    if (isS3Error(error) && error.code === 'AccessDenied') return true;
    throw error;
  }
}
