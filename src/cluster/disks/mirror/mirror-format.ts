// The file format of a metadata mirror (docs/internals/metadata-formats.md): an image of the view, and every
// later message of the stream. The file is append-only, and changes may lie between the pieces of the image.
//
//   header   "PDMIRROR"  version:4  random id:16
//   frame    length:4  encrypted (disk-cipher.ts): kind:1  payload        AAD: header ‖ offset of the frame:8
//
//   1 head       JSON { "stream", "viewFile", "bytes", "applied", "writtenMs" }; the first frame
//   2 image      the next bytes of the view's file
//   3 changes    written, ms:8  applied:8  safe:8  ( sequence:8  stored, ms:8  subject length:2
//                payload length:4  subject  payload ) …       The numbers of 8 bytes are doubles.
//
// Invariant: a frame is valid only at its offset in its file, so a reader never sees changes with a gap.

import type { TailMessage } from '../../../net/bus/jetstream/stream-session.ts';
import type { TailBatch } from '../../../net/bus/jetstream/stream-tail.ts';
import { checked, count, fields, text, that, type TypeOf } from '../../../contracts/stored-fields.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import type { OpenFile } from '../../../base/platform/files.ts';
import type { Random } from '../../../base/platform/random.ts';
import type { DiskCipher } from '../../../storage/disks/disk-cipher.ts';

export const MIRROR_FILE = 'metadata-mirror';
/** The most that one frame of changes holds. */
export const CHANGES_BYTES_MAX = 64 * 1024 * 1024;

const MAGIC = Buffer.from('PDMIRROR');
const VERSION = 1;
const ID_BYTES = 16;
const HEADER_BYTES = MAGIC.length + 4 + ID_BYTES;
const LENGTH_BYTES = 4;
const FRAME_BYTES_MAX = CHANGES_BYTES_MAX + 1024;
const CHANGES_HEAD_BYTES = 24;
const MESSAGE_HEAD_BYTES = 22;
const KINDS = { head: 1, image: 2, changes: 3 } as const;

const HEAD = fields(
  {
    stream: text,
    /** The name of the view's file, which gives its format. */
    viewFile: that(text, (name) => /^view-\d+\.lmdb$/.test(name)),
    /** The length of the image. */
    bytes: count,
    /** The image includes at least this message. */
    applied: count,
    writtenMs: count,
  },
  {},
);

export type MirrorHead = TypeOf<typeof HEAD>;

export type MirrorFrame = { readonly endsAt: number } & (
  | { readonly kind: 'head'; readonly head: MirrorHead }
  | { readonly kind: 'image'; readonly bytes: Buffer }
  | { readonly kind: 'changes'; readonly batch: TailBatch; readonly writtenMs: number }
);

/** Appends frames to an empty file, one call at a time. The caller syncs it. */
export class MirrorAppender {
  bytes = 0;
  readonly #file: Pick<OpenFile, 'pwrite'>;
  readonly #cipher: DiskCipher;
  readonly #random: Random;
  readonly #header = Buffer.alloc(HEADER_BYTES);

  constructor(file: Pick<OpenFile, 'pwrite'>, cipher: DiskCipher, random: Random) {
    this.#file = file;
    this.#cipher = cipher;
    this.#random = random;
    this.#header.writeUInt32BE(VERSION, MAGIC.copy(this.#header));
    this.#header.set(random.bytes(ID_BYTES), HEADER_BYTES - ID_BYTES);
  }

  async head(head: MirrorHead): Promise<void> {
    await this.#write(this.#header);
    await this.#frame(KINDS.head, Buffer.from(JSON.stringify(head)));
  }

  image(piece: Uint8Array): Promise<void> {
    return this.#frame(KINDS.image, piece);
  }

  changes({ messages, applied, safe }: TailBatch, writtenMs: number): Promise<void> {
    const bytes = Buffer.allocUnsafe(CHANGES_HEAD_BYTES + encodedBytes(messages));
    let at = 0;
    for (const value of [writtenMs, applied, safe]) at = bytes.writeDoubleBE(value, at);
    for (const { sequence, storedMs = 0, subject, payload } of messages) {
      at = bytes.writeDoubleBE(storedMs, bytes.writeDoubleBE(sequence, at));
      at = bytes.writeUInt32BE(payload.length, bytes.writeUInt16BE(Buffer.byteLength(subject), at));
      at += bytes.write(subject, at);
      bytes.set(payload, at);
      at += payload.length;
    }
    return this.#frame(KINDS.changes, bytes);
  }

  #frame(kind: number, payload: Uint8Array): Promise<void> {
    const place = placeOf(this.#header, this.bytes);
    const encrypted = this.#cipher.encrypt([Uint8Array.of(kind), payload], place, this.#random);
    const length = Buffer.alloc(LENGTH_BYTES);
    length.writeUInt32BE(encrypted.length);
    return this.#write(Buffer.concat([length, encrypted]));
  }

  async #write(bytes: Buffer): Promise<void> {
    await this.#file.pwrite(bytes, this.bytes);
    this.bytes += bytes.length;
  }
}

/** The room that these messages take in a frame of changes. */
export function encodedBytes(messages: readonly TailMessage[]): number {
  let bytes = 0;
  for (const { subject, payload } of messages)
    bytes += MESSAGE_HEAD_BYTES + Buffer.byteLength(subject) + payload.length;
  return bytes;
}

/** The frames up to the first one that is incomplete or damaged. `path` is for messages. */
export async function* readFrames(
  file: OpenFile,
  path: string,
  cipher: DiskCipher,
): AsyncGenerator<MirrorFrame> {
  const header = await readAt(file, 0, HEADER_BYTES);
  if (!header.subarray(0, MAGIC.length).equals(MAGIC) || header.length < HEADER_BYTES)
    throw new PredastoreError(
      'metadata-corrupt',
      `${path} is not a metadata mirror, or its header is damaged`,
    );
  const version = header.readUInt32BE(MAGIC.length);
  if (version !== VERSION)
    throw new PredastoreError('metadata-corrupt', `${path} has version ${version}. Use a later release.`);
  for (let at = HEADER_BYTES; ;) {
    const length = await readAt(file, at, LENGTH_BYTES);
    if (length.length < LENGTH_BYTES || length.readUInt32BE() > FRAME_BYTES_MAX) return;
    const encrypted = await readAt(file, at + LENGTH_BYTES, length.readUInt32BE());
    const plain = cipher.decrypt(encrypted, placeOf(header, at));
    if (plain === undefined && at === HEADER_BYTES) {
      const cause = `${path} was written under another cluster key, or its beginning is damaged`;
      throw new PredastoreError('invalid-key-file', `${cause}. Use the key file of its cluster.`);
    }
    if (plain === undefined) return;
    at += LENGTH_BYTES + encrypted.length;
    yield frameOf(plain, at);
  }
}

function frameOf(plain: Buffer, endsAt: number): MirrorFrame {
  const bytes = plain.subarray(1);
  if (plain[0] === KINDS.image) return { kind: 'image', bytes, endsAt };
  if (plain[0] === KINDS.head)
    return { kind: 'head', head: checked(HEAD, JSON.parse(bytes.toString('utf8')), 'head'), endsAt };
  const messages: TailMessage[] = [];
  for (let at = CHANGES_HEAD_BYTES; at < bytes.length;) {
    const subjectAt = at + MESSAGE_HEAD_BYTES;
    const payloadAt = subjectAt + bytes.readUInt16BE(at + 16);
    const end = payloadAt + bytes.readUInt32BE(at + 18);
    const storedMs = bytes.readDoubleBE(at + 8);
    messages.push({
      sequence: bytes.readDoubleBE(at),
      subject: bytes.toString('utf8', subjectAt, payloadAt),
      payload: bytes.subarray(payloadAt, end),
      ...(storedMs > 0 && { storedMs }),
    });
    at = end;
  }
  const batch = { messages, applied: bytes.readDoubleBE(8), safe: bytes.readDoubleBE(16) };
  return { kind: 'changes', batch, writtenMs: bytes.readDoubleBE(0), endsAt };
}

function placeOf(header: Buffer, offset: number): Buffer {
  const place = Buffer.alloc(HEADER_BYTES + 8);
  place.writeBigUInt64BE(BigInt(offset), header.copy(place));
  return place;
}

async function readAt(file: OpenFile, position: number, length: number): Promise<Buffer> {
  const bytes = Buffer.allocUnsafe(length);
  return bytes.subarray(0, await file.pread(bytes, position));
}
