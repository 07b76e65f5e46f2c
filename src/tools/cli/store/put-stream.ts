// Uploads a stream of unknown length through one buffer: as a single PUT if it fits, and otherwise in parts.
// Where only a single PUT has the results of earlier releases, a longer stream goes through a file.
//
// Invariant: after a failure or a signal, the upload is aborted, or else a message names it.

import { constants, tmpdir } from 'node:os';
import { messageOf, systemCodeOf } from '../../../base/core/errors.ts';
import { MIB, PUT_BYTES_MAX } from '../../../base/core/limits.ts';
import { exitBySignal } from '../../../base/platform/exit.ts';
import { isS3Error } from '../../../contracts/s3-errors.ts';
import { deliveriesOf } from '../../../features/events/event-targets.ts';
import {
  bytesOf,
  partsOf,
  sizeOfPart,
  spool,
  type Part,
  type Parts,
} from '../../../net/client/stream-parts.ts';
import { CommandError, EXIT } from '../command.ts';
import { printMessage } from '../terminal.ts';
import type { Session } from './store-command.ts';

const FIRST_PART_BYTES = 16 * MIB;
const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
const REPEATABLE = { idempotencyKey: 'auto' } as const;
/** The checksum that a single PUT stores. Downloads verify it. */
const CHECKSUM = { ChecksumAlgorithm: 'CRC32C', ChecksumType: 'FULL_OBJECT' } as const;

type Store = Session['store'];
type Target = Readonly<Record<'Bucket' | 'Key', string>>;
type Upload = Target & { readonly UploadId: string };

interface LongInput {
  readonly first: Uint8Array;
  readonly rest: Parts;
  /** `first` is still valid, so the upload can begin again. */
  isWhole: boolean;
}

interface Stored {
  readonly Size: number;
  readonly ETag: string;
}

/** @internal */
export function partBytesOf(index: number): number {
  return sizeOfPart(index, FIRST_PART_BYTES);
}

export async function putStream(
  store: Store,
  target: Target,
  source: AsyncIterable<Uint8Array>,
): Promise<Stored> {
  const parts = partsOf(source, FIRST_PART_BYTES);
  const first = await parts.next();
  if (first.done === true) {
    const { ETag } = await store.putObject({ ...target, Body: first.value }, REPEATABLE);
    return { Size: first.value.length, ETag };
  }
  const input: LongInput = { first: first.value, rest: parts, isWhole: true };
  try {
    if (!(await needsPutEvent(store, target))) return await putInParts(store, target, input);
  } catch (error) {
    // Anonymous callers may not upload in parts, nor may those without `kms:Decrypt` for the bucket's key. A
    // caller who may not read the notifications cannot rule out a subscriber.
    if (!input.isWhole || !isS3Error(error) || error.code !== 'AccessDenied') throw error;
  }
  return putThroughFile(store, target, input).catch((error: unknown) => {
    throw ['ENOSPC', 'EDQUOT'].includes(systemCodeOf(error) ?? '') ? noRoomForFile(error) : error;
  });
}

/** Whether some subscriber hears of a single PUT of this key, but not of a multipart upload. */
async function needsPutEvent(store: Store, { Bucket, Key }: Target): Promise<boolean> {
  const notification = await store.getBucketNotificationConfiguration({ Bucket });
  const ofParts = deliveriesOf({ notification }, 'ObjectCreated:CompleteMultipartUpload', Key);
  return deliveriesOf({ notification }, 'ObjectCreated:Put', Key).some(
    ({ id }) => !ofParts.some((other) => other.id === id),
  );
}

function noRoomForFile(cause: unknown): CommandError {
  const problem = `this upload needs a temporary file, and ${tmpdir()} is full`;
  const remedy =
    'Set TMPDIR to a larger directory, or see `predastore put --help` for when no file is needed';
  return new CommandError(EXIT.failed, `${problem}. ${remedy}.`, cause);
}

/** A single PUT needs its length first. */
async function putThroughFile(store: Store, target: Target, { first, rest }: LongInput): Promise<Stored> {
  const spooled = await spool(first, rest, PUT_BYTES_MAX);
  try {
    const [Body, Size] = [bytesOf(spooled), spooled.lengthBytes];
    const { ETag } = await store.putObject({ ...target, Body, ContentLength: Size }, REPEATABLE);
    return { Size, ETag };
  } finally {
    await spooled.file.close();
  }
}

function putInParts(store: Store, target: Target, input: LongInput): Promise<Stored> {
  return deferringSignals(async (signal) => {
    // This call is not interrupted, because the abort needs its reply.
    const { UploadId } = await store.createMultipartUpload({ ...target, ...CHECKSUM }, REPEATABLE);
    const upload = { ...target, UploadId };
    try {
      return await sendParts(store, upload, input, signal);
    } catch (error) {
      await abort(store, upload);
      throw error;
    }
  });
}

async function sendParts(
  store: Store,
  upload: Upload,
  input: LongInput,
  signal: AbortSignal,
): Promise<Stored> {
  const sent = [];
  let Size = 0;
  for (let part: Part = { value: input.first }; ; part = await nextPart(input.rest, signal)) {
    const PartNumber: number = sent.length + 1;
    const request = { ...upload, PartNumber, Body: part.value };
    const { ETag } = await store.uploadPart(request, { ...REPEATABLE, signal });
    input.isWhole = false;
    sent.push({ PartNumber, ETag });
    Size += part.value.length;
    if (part.done === true) break;
  }
  // Ctrl-C also ends the program that writes the input, so its end does not prove that it is complete.
  signal.throwIfAborted();
  const completion = { ...upload, MultipartUpload: { Parts: sent } };
  const { ETag } = await store
    .completeMultipartUpload({ ...completion, FullObjectMD5: true }, { ...REPEATABLE, signal })
    .catch((error: unknown) => {
      if (!isS3Error(error) || error.code !== 'ValidationError') throw error;
      printMessage('predastore: a node runs an earlier release, so the ETag is not the MD5 of the input.');
      return store.completeMultipartUpload(completion, REPEATABLE);
    });
  return { Size, ETag };
}

/** The input may stay silent for any time, so a signal ends the wait. */
function nextPart(parts: Parts, signal: AbortSignal): ReturnType<Parts['next']> {
  signal.throwIfAborted();
  return new Promise((resolve, reject) => {
    const stop = (): void => reject(signal.reason as Error);
    signal.addEventListener('abort', stop);
    parts
      .next()
      .finally(() => signal.removeEventListener('abort', stop))
      .then(resolve, reject);
  });
}

async function abort(store: Store, upload: Upload): Promise<void> {
  try {
    await store.abortMultipartUpload(upload, REPEATABLE);
  } catch (error) {
    if (isS3Error(error) && error.status === 404) return;
    printMessage(
      `predastore: the upload ${upload.UploadId} could not be aborted: ${messageOf(error)}`,
      'Its parts take space until an S3 client or a lifecycle rule aborts it.',
    );
  }
}

/**
 * A signal ends the process only after `work` has cleaned up. Further signals wait too, because `timeout`,
 * `sudo` and a closing terminal can each deliver two.
 */
async function deferringSignals<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T> {
  const interrupted = new AbortController();
  const received: NodeJS.Signals[] = [];
  const onSignal = (name: NodeJS.Signals): void => {
    received[0] ??= name;
    interrupted.abort();
  };
  for (const name of STOP_SIGNALS) process.on(name, onSignal);
  try {
    return await work(interrupted.signal).finally(() => {
      for (const name of STOP_SIGNALS) process.off(name, onSignal);
    });
  } catch (error) {
    const [name] = received;
    if (name === undefined) throw error;
    // A shell stops its script only if the signal has ended the command.
    await exitBySignal(name);
    throw new CommandError(128 + constants.signals[name], `${name} has interrupted the upload.`, error);
  }
}
