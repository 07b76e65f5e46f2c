// Reads a byte range of an object from the blobs that hold it.

import { PredastoreError } from '../../base/core/errors.ts';
import { bodyBuffers } from '../../base/core/buffer-pool.ts';
import { whenResolved, type MaybePromise } from '../../base/core/maybe-promise.ts';
import {
  BorrowedBufferBody,
  BufferBody,
  lend,
  once,
  releasing,
  type ByteRange,
  type OutgoingBody,
  type Portion,
} from '../../base/core/body.ts';
import { decipher } from './decipher.ts';
import { openBlob, type FindSuccessor, type OpenedBlob } from './read-blob.ts';
import type { BlobBytes } from './short-read.ts';
import type { FollowedBlobs } from './followed-blobs.ts';
import { originOf } from '../../contracts/blob-origin.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { BlobPin } from '../../metadata/quorum/blob-pins.ts';
import type { BlobReadContext } from '../object-context.ts';
import type { ObjectCipher } from '../customer-key.ts';

export type WindowedBody = OutgoingBody & Required<Pick<OutgoingBody, 'take'>>;

/** Shards that are open, and not read yet. */
export interface OpenShards {
  readonly kind: 'open';
  readonly degradedShards: number;
  /** Returns the bytes, decrypted if the object has a cipher. Call it only once. */
  read(cipher: ObjectCipher | undefined): WindowedBody;
  /** Releases the shards if they will not be read. */
  close(): void;
}

/** `gone`: the first blob was reclaimed, so the object has been replaced. No byte has been delivered. */
export type OpenRange = OpenShards | { readonly kind: 'gone' };

/**
 * Opens the shards of the first blob; those of the later ones are opened when their turn comes. With
 * `followed`, the read survives a re-encoding of the blobs, and their merging by appends. The blobs are
 * pinned until the body ends, fails or is closed.
 */
export async function openRange(
  context: BlobReadContext,
  blobs: readonly BlobRecord[],
  range: ByteRange,
  followed?: FollowedBlobs,
): Promise<OpenRange> {
  const pin = context.pins?.pin(followed ?? { blobs });
  try {
    const opened = await openRangeWith(
      (...read) => openBlob(context, ...read),
      { blobs, range, followed },
      pin,
    );
    if (opened.kind === 'gone' || range.start === range.end) pin?.release();
    return opened;
  } catch (error) {
    pin?.release();
    throw error;
  }
}

/** Like `openRange`, for a caller that has its own pin. */
export function openPinnedRange(
  context: BlobReadContext,
  blobs: readonly BlobRecord[],
  range: ByteRange,
  followed?: FollowedBlobs,
): Promise<OpenRange> {
  return openRangeWith((...read) => openBlob(context, ...read), { blobs, range, followed });
}

type BlobSource<Outcome> = (blob: BlobRecord, range: ByteRange, findSuccessor?: FindSuccessor) => Outcome;
type BlobOpener = BlobSource<Promise<Omit<OpenedBlob, 'bytes'> | { readonly kind: 'gone' }>>;
export type BlobReader = BlobSource<MaybePromise<BlobBytes>>;

/** Like `openRange`, for a short range. It reads the part of each blob into one buffer. */
export function readRangeWith(
  reader: BlobReader,
  blobs: readonly BlobRecord[],
  range: ByteRange,
  followed: FollowedBlobs | undefined,
): MaybePromise<OpenRange> {
  const parts = partsOf(blobs, range);
  const [part] = parts;
  if (part === undefined || parts.length > 1)
    return openRangeWith(openerOf(reader), { blobs, range, followed });
  return whenResolved(openPart(reader, part, followed), (outcome): OpenRange => {
    if (outcome.kind === 'gone') return outcome;
    const { bytes, degradedShards } = outcome;
    const read = (cipher: ObjectCipher | undefined): WindowedBody => {
      if (cipher === undefined) return new BufferBody(bytes);
      const plain = cipher.stream(originOf(part.blob), part.range.start).update(bytes);
      bodyBuffers.give(bytes);
      return new BufferBody(plain);
    };
    return { kind: 'open', degradedShards, read, close: nothing };
  });
}

function openerOf(reader: BlobReader): BlobOpener {
  return async (...read) => {
    const outcome = await reader(...read);
    if (outcome.kind === 'gone') return outcome;
    return {
      kind: 'open',
      portions: lend(outcome.bytes),
      degradedShards: outcome.degradedShards,
      close: nothing,
    };
  };
}

function nothing(): void {}

interface WantedRange {
  readonly blobs: readonly BlobRecord[];
  readonly range: ByteRange;
  readonly followed: FollowedBlobs | undefined;
}

async function openRangeWith(
  open: BlobOpener,
  { blobs, range, followed }: WantedRange,
  pin?: BlobPin,
): Promise<OpenRange> {
  const lengthBytes = range.end - range.start;
  const [first, ...others] = partsOf(blobs, range);
  if (first === undefined) return openEmpty();
  const opened = await openPart(open, first, followed);
  if (opened.kind === 'gone') {
    const longer = followed?.afterAppends();
    return longer === undefined
      ? opened
      : openRangeWith(open, { blobs: longer.blobs, range, followed: longer }, pin);
  }
  const close = (): void => {
    pin?.release();
    opened.close();
  };
  const read = (cipher: ObjectCipher | undefined): WindowedBody => {
    const plain = deciphered(opened.portions, first, cipher);
    const all =
      others.length === 0 ? plain : chain(open, plain, { others, cipher, followed, end: range.end });
    return new BorrowedBufferBody(lengthBytes, releasing(pin ? renewing(all, pin) : all, close));
  };
  return { kind: 'open', degradedShards: opened.degradedShards, read, close };
}

async function* renewing(portions: AsyncGenerator<Portion>, pin: BlobPin): AsyncGenerator<Portion> {
  try {
    for await (const portion of portions) {
      pin.renew();
      yield portion;
    }
  } finally {
    pin.release();
  }
}

function openEmpty(): OpenShards {
  const read = (): WindowedBody => new BorrowedBufferBody(0, once(new Uint8Array(0)));
  return { kind: 'open', degradedShards: 0, read, close: nothing };
}

interface BlobPart {
  readonly blob: BlobRecord;
  /** Its position among the blobs of the object. */
  readonly index: number;
  /** In bytes of the blob. */
  readonly range: ByteRange;
}

/** The blobs that a range of the object touches, in order. */
function partsOf(blobs: readonly BlobRecord[], range: ByteRange): BlobPart[] {
  const parts: BlobPart[] = [];
  let offset = 0;
  for (const [index, blob] of blobs.entries()) {
    const start = Math.max(0, range.start - offset);
    const end = Math.min(blob.size, range.end - offset);
    if (start < end) parts.push({ blob, index, range: { start, end } });
    offset += blob.size;
    if (offset >= range.end) break;
  }
  return parts;
}

/** The blobs that a range touches, and the same range within them. It must not be empty. */
export function narrowed(blobs: readonly BlobRecord[], range: ByteRange): Omit<WantedRange, 'followed'> {
  const parts = partsOf(blobs, range);
  const start = parts[0]?.range.start ?? 0;
  return { blobs: parts.map(({ blob }) => blob), range: { start, end: start + range.end - range.start } };
}

function openPart<Outcome>(
  open: BlobSource<Outcome>,
  { blob, index, range }: BlobPart,
  followed: FollowedBlobs | undefined,
): Outcome {
  if (followed === undefined) return open(blob, range);
  return open(followed.blobs[index] ?? blob, range, () => {
    followed.refresh();
    return followed.blobs[index];
  });
}

interface LaterParts {
  readonly others: readonly BlobPart[];
  readonly cipher: ObjectCipher | undefined;
  readonly followed: FollowedBlobs | undefined;
  /** Where the last part ends in the object. */
  readonly end: number;
}

async function* chain(
  open: BlobOpener,
  first: AsyncIterable<Portion> | readonly [],
  { others, cipher, followed, end }: LaterParts,
): AsyncGenerator<Portion> {
  yield* first;
  for (const [at, part] of others.entries()) {
    followed?.followRenames();
    const opened = await openPart(open, part, followed);
    if (opened.kind === 'gone') {
      const longer = followed?.afterAppends();
      if (longer === undefined)
        throw new PredastoreError('shards-unavailable', 'a part of the object is gone');
      const start = others.slice(at).reduce((from, { range }) => from - (range.end - range.start), end);
      const rest = partsOf(longer.blobs, { start, end });
      yield* chain(open, [], { others: rest, cipher, followed: longer, end });
      return;
    }
    yield* deciphered(opened.portions, part, cipher);
  }
}

function deciphered(
  bytes: AsyncGenerator<Portion>,
  { blob, range }: BlobPart,
  cipher: ObjectCipher | undefined,
): AsyncGenerator<Portion> {
  return cipher === undefined ? bytes : decipher(bytes, cipher, { write: originOf(blob), range });
}
