// Reads and writes the file format of metadata backups (docs/internals/metadata-formats.md).
// backup-directory.ts manages the files, and backup-loader.ts restores from them.
//
// A backup is a gzip stream of frames. Lengths are big-endian:
//   kind (1 byte) ‖ subject length (2) ‖ payload length (4) ‖ subject ‖ payload
//
//   1 head      JSON { "v", "node", "stream", "applied", "takenMs", "supersedes" }; the first frame only
//   2 record    the subject and payload of a message of the metadata stream
//   3 replaced  16 bytes: the id of a write that no record referenced any more
//   4 end       JSON { "records", "replaced", "sha256" }, covering all earlier frames; the last frame
//
// Version 2 has the same frames. It is written once the cluster has taken a snapshot, because earlier
// releases would skip the retained records and then restore their objects as live ones.
//
// Invariants:
//   1. The reader rejects a file that is truncated, modified or has trailing data, with `metadata-corrupt`.
//   2. Memory use is one frame and one chunk, whatever lengths the file declares.

import { createHash, type Hash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { pipeline } from 'node:stream/promises';
import { createGunzip, createGzip } from 'node:zlib';
import { checked, count, fields, is, list, text, type Check } from '../../contracts/stored-fields.ts';
import { messageOf, PredastoreError } from '../../base/core/errors.ts';
import { writeIdBytes, type NodeId, type WriteId } from '../../base/core/ids.ts';
import { METADATA_RECORD_BYTES_MAX } from '../../base/core/limits.ts';
import type { OpenFile } from '../../base/platform/files.ts';
import { nextTurn } from '../../base/platform/clock.ts';
import { node } from '../../metadata/records/blob-pack.ts';
import type { ViewSnapshot } from '../../metadata/view/view.ts';

export interface BackupHeader {
  readonly v: 1 | 2;
  /** The node that made the backup. */
  readonly node: NodeId;
  /** The creation time of the metadata stream that was backed up. */
  readonly stream: string;
  /** The sequence of the last change in the backup. */
  readonly applied: number;
  /** Milliseconds since 1970. */
  readonly takenMs: number;
  /** See history-order.ts. It is written from cluster version 5 on, unless it is empty. */
  readonly supersedes?: readonly string[] | undefined;
}

export interface BackupSummary extends BackupHeader {
  readonly records: number;
  readonly replaced: number;
}

export type BackupItem =
  | { readonly kind: 'record'; readonly subject: string; readonly payload: Buffer }
  | { readonly kind: 'replaced'; readonly write: WriteId };

const HEAD = 1;
const RECORD = 2;
const REPLACED = 3;
const END = 4;
const FRAME_BYTES = 7;
const CHUNK_BYTES = 64 * 1024;
/** Enough for a key of 1 KiB with every byte escaped to three, plus the subject's prefix. */
const SUBJECT_BYTES_MAX = 4_096;
/** Metadata is repetitive text, so the fastest level achieves most of the compression. */
const GZIP_LEVEL = 1;

export interface BackupJob extends Pick<BackupHeader, 'supersedes'> {
  readonly snapshot: ViewSnapshot;
  readonly node: NodeId;
  /** Milliseconds since 1970. */
  readonly takenMs: number;
  /**
   * Throttles the backup by uncompressed bytes, which determine the CPU cost. Rejects to abort the backup.
   */
  readonly pace: (bytes: number) => Promise<void>;
}

/** Writes a backup to an empty file without syncing it. Returns the numbers of records and bytes written. */
export async function writeBackup(
  file: Pick<OpenFile, 'pwrite'>,
  work: BackupJob,
): Promise<{ readonly records: number; readonly bytes: number }> {
  const counts = { records: 0, replaced: 0 };
  const bytes = await writeCompressed(file, chunksOf(work, counts));
  return { records: counts.records, bytes };
}

/** Like `writeBackup`, for a few records that belong to no position in a stream. */
export async function writeRecords(
  file: Pick<OpenFile, 'pwrite'>,
  node: NodeId,
  records: readonly { readonly subject: string; readonly payload: Uint8Array }[],
): Promise<void> {
  const head: BackupHeader = { v: 1, node, stream: '', applied: 0, takenMs: 0 };
  const hash = createHash('sha256');
  const body = hashed(hash, [
    frame(HEAD, '', Buffer.from(JSON.stringify(head))),
    ...records.map(({ subject, payload }) => frame(RECORD, subject, payload)),
  ]);
  const end = { records: records.length, replaced: 0, sha256: hash.digest('hex') };
  await writeCompressed(file, [body, frame(END, '', Buffer.from(JSON.stringify(end)))]);
}

/** Returns the payload to store for a record: the same buffer if it stays. */
export type RecordReplacer = (subject: string, payload: Buffer) => Buffer;

/**
 * Fills an empty file with the copy at `path` and some records replaced. The caller has verified that copy.
 */
export async function writeChangedBackup(
  file: Pick<OpenFile, 'pwrite'>,
  path: string,
  replace: RecordReplacer,
  signal: AbortSignal,
): Promise<void> {
  await pipeline(
    createReadStream(path),
    createGunzip(),
    (plain: AsyncIterable<Buffer>) => writeCompressed(file, changedChunks(plain, replace)),
    { signal },
  );
}

async function* changedChunks(plain: AsyncIterable<Buffer>, replace: RecordReplacer): AsyncGenerator<Buffer> {
  const [read, written] = [createHash('sha256'), createHash('sha256')];
  const counts = { records: 0, replaced: 0 };
  let waiting: Buffer[] = [];
  let waitingBytes = 0;
  for await (const { kind, subject, payload, bytes } of frames(plain)) {
    if (kind === END) {
      checkEnd(payload, { ...counts, sha256: read.digest('hex') });
      yield hashed(written, waiting);
      yield frame(END, '', Buffer.from(JSON.stringify({ ...counts, sha256: written.digest('hex') })));
      continue;
    }
    read.update(bytes);
    if (kind === RECORD) counts.records += 1;
    if (kind === REPLACED) counts.replaced += 1;
    waiting.push(kind === RECORD ? frame(RECORD, subject, replace(subject, payload)) : bytes);
    waitingBytes += bytes.length;
    if (waitingBytes < CHUNK_BYTES) continue;
    yield hashed(written, waiting);
    [waiting, waitingBytes] = [[], 0];
  }
}

/** Returns the bytes written. */
async function writeCompressed(
  file: Pick<OpenFile, 'pwrite'>,
  chunks: AsyncIterable<Buffer> | Iterable<Buffer>,
): Promise<number> {
  let bytes = 0;
  await pipeline(chunks, createGzip({ level: GZIP_LEVEL }), async (source: AsyncIterable<Buffer>) => {
    for await (const chunk of source) {
      await file.pwrite(chunk, bytes);
      bytes += chunk.length;
    }
  });
  return bytes;
}

/**
 * Groups frames into chunks. It reads LMDB for about a millisecond at a time, and then yields the event loop.
 */
async function* chunksOf(
  { snapshot, node, takenMs, supersedes = [], pace }: BackupJob,
  counts: { records: number; replaced: number },
): AsyncGenerator<Buffer> {
  const hash = createHash('sha256');
  const { stream, position } = snapshot.state;
  const head: BackupHeader = {
    v: snapshot.hasSnapshotCounter ? 2 : 1,
    node,
    stream,
    applied: position.applied,
    takenMs,
    ...(supersedes.length > 0 && { supersedes }),
  };
  let waiting: Buffer[] = [];
  let waitingBytes = 0;
  for (const bytes of framesOf(snapshot, head, counts)) {
    waiting.push(bytes);
    waitingBytes += bytes.length;
    if (waitingBytes < CHUNK_BYTES) continue;
    await pace(waitingBytes);
    yield hashed(hash, waiting);
    await nextTurn();
    waiting = [];
    waitingBytes = 0;
  }
  yield hashed(hash, waiting);
  yield frame(END, '', Buffer.from(JSON.stringify({ ...counts, sha256: hash.digest('hex') })));
}

function* framesOf(
  snapshot: ViewSnapshot,
  head: BackupHeader,
  counts: { records: number; replaced: number },
): Generator<Buffer> {
  yield frame(HEAD, '', Buffer.from(JSON.stringify(head)));
  for (const write of snapshot.replaced()) {
    counts.replaced += 1;
    yield frame(REPLACED, '', writeIdBytes(write));
  }
  for (const { subject, payload } of snapshot.records()) {
    counts.records += 1;
    yield frame(RECORD, subject, payload);
  }
}

function hashed(hash: Hash, frames: readonly Buffer[]): Buffer {
  const chunk = Buffer.concat(frames);
  hash.update(chunk);
  return chunk;
}

function frame(kind: number, subject: string, payload: Uint8Array): Buffer {
  const name = Buffer.from(subject);
  const bytes = Buffer.allocUnsafe(FRAME_BYTES + name.length + payload.length);
  bytes.writeUInt8(kind, 0);
  bytes.writeUInt16BE(name.length, 1);
  bytes.writeUInt32BE(payload.length, 3);
  bytes.set(name, FRAME_BYTES);
  bytes.set(payload, FRAME_BYTES + name.length);
  return bytes;
}

/**
 * Yields the contents of a backup in an order in which they can be applied. It throws for a damaged backup,
 * possibly only at the end.
 */
export async function* readBackup(path: string): AsyncGenerator<BackupItem, BackupSummary> {
  return yield* readUncompressedBackup(decompressed(path), path);
}

/** Reads only the beginning of the file. Undefined if that is unusable; `readBackup` then says why. */
export async function readBackupHeader(path: string): Promise<BackupHeader | undefined> {
  try {
    for await (const { payload } of frames(decompressed(path))) return headIn(payload);
    return undefined;
  } catch {
    return undefined;
  }
}

async function* decompressed(path: string): AsyncGenerator<Buffer> {
  const source = createReadStream(path);
  const plain = createGunzip();
  // Forward file errors to the decompressor, whose errors the caller receives.
  source.on('error', (error) => plain.destroy(error));
  source.pipe(plain);
  try {
    yield* plain as AsyncIterable<Buffer>;
  } finally {
    source.destroy();
    plain.destroy();
  }
}

/** Like `readBackup`, for decompressed bytes. `name` appears in errors. @internal */
export async function* readUncompressedBackup(
  chunks: AsyncIterable<Buffer>,
  name: string,
): AsyncGenerator<BackupItem, BackupSummary> {
  try {
    return yield* itemsOf(chunks);
  } catch (error) {
    throw new PredastoreError('metadata-corrupt', `${name} cannot be used: ${messageOf(error)}`, error);
  }
}

async function* itemsOf(chunks: AsyncIterable<Buffer>): AsyncGenerator<BackupItem, BackupSummary> {
  const hash = createHash('sha256');
  const counts = { records: 0, replaced: 0 };
  let head: BackupHeader | undefined;
  let isEnded = false;
  for await (const { kind, subject, payload, bytes } of frames(chunks)) {
    demand(!isEnded, 'it has data after its end frame');
    if (kind === END) {
      checkEnd(payload, { ...counts, sha256: hash.digest('hex') });
      isEnded = true;
      continue;
    }
    hash.update(bytes);
    if (head === undefined) {
      demand(kind === HEAD, 'it has no header frame');
      head = headIn(payload);
    } else if (kind === RECORD) {
      counts.records += 1;
      yield { kind: 'record', subject, payload };
    } else {
      demand(kind === REPLACED && payload.length === 16, 'it has a frame of an unknown kind');
      counts.replaced += 1;
      yield { kind: 'replaced', write: payload.toString('hex') as WriteId };
    }
  }
  demand(head !== undefined && isEnded, 'it is truncated');
  return { ...head, ...counts };
}

const version: Check<1 | 2> = is((value) => value === 1 || value === 2);
const copyHead = fields(
  { v: version, node, stream: text, applied: count, takenMs: count },
  { supersedes: list(text) },
);
const copyEnd = fields({ records: count, replaced: count, sha256: text }, {});

function headIn(payload: Buffer): BackupHeader {
  return checked(copyHead, JSON.parse(payload.toString('utf8')), 'head');
}

function checkEnd(
  payload: Buffer,
  found: Readonly<Record<'records' | 'replaced' | 'sha256', unknown>>,
): void {
  const { records, replaced, sha256 } = checked(copyEnd, JSON.parse(payload.toString('utf8')), 'end');
  const isSame = records === found.records && replaced === found.replaced && sha256 === found.sha256;
  demand(isSame, 'its checksum or record count does not match');
}

interface Frame {
  readonly kind: number;
  readonly subject: string;
  readonly payload: Buffer;
  /** The whole frame. */
  readonly bytes: Buffer;
}

async function* frames(chunks: AsyncIterable<Buffer>): AsyncGenerator<Frame> {
  let rest: Buffer = Buffer.alloc(0);
  for await (const chunk of chunks) {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    for (let first = frameIn(rest); first !== undefined; first = frameIn(rest)) {
      yield first;
      rest = rest.subarray(first.bytes.length);
    }
  }
  demand(rest.length === 0, 'its last frame is truncated');
}

/** Returns the frame at the start of `bytes`, or undefined if it is incomplete. */
function frameIn(bytes: Buffer): Frame | undefined {
  if (bytes.length < FRAME_BYTES) return undefined;
  const subjectBytes = bytes.readUInt16BE(1);
  const payloadBytes = bytes.readUInt32BE(3);
  demand(
    subjectBytes <= SUBJECT_BYTES_MAX && payloadBytes <= METADATA_RECORD_BYTES_MAX,
    'one of its frames is too long',
  );
  const subjectEnd = FRAME_BYTES + subjectBytes;
  const end = subjectEnd + payloadBytes;
  if (bytes.length < end) return undefined;
  const subject = bytes.toString('utf8', FRAME_BYTES, subjectEnd);
  const payload = bytes.subarray(subjectEnd, end);
  return { kind: bytes.readUInt8(0), subject, payload, bytes: bytes.subarray(0, end) };
}

function demand(holds: boolean, problem: string): asserts holds {
  if (!holds) throw new PredastoreError('metadata-corrupt', problem);
}
