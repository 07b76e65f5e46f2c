// Stores the bytes of one blob again under another erasure code, or on another kind of disk. No record names
// the result yet.
//
// The stored bytes are copied as they are, so an object that is encrypted with SSE-C or SSE-KMS needs no key.
// The new shards embed the record of the old ones, so a metadata rebuild finds the same object in either.
//
// Invariants:
//   1. The result has all K + M shards, spread over the failure domains. A degraded write fails.
//   2. The source is authenticated as it is read, and compared with its ETag where the embedded record has
//      one. The result is read back through its parity and compared with the source.
//   3. Memory use is a few stripes, whatever the size of the blob.

import { originOf, withFormatVersion } from '../../contracts/blob-origin.ts';
import type { BlobRecord, ObjectProperties } from '../../contracts/records.ts';
import { STORAGE_CLASS_DEFAULT } from '../../contracts/storage-classes.ts';
import type { DigestClaim, IncomingBody } from '../../base/core/body.ts';
import { PredastoreError, undefinedOn } from '../../base/core/errors.ts';
import { digestInEtag } from '../../base/core/etag.ts';
import type { WriteId } from '../../base/core/ids.ts';
import type { Replacement } from '../../metadata/ledger/blob-replacement.ts';
import type { BlobContext } from '../../objects/object-context.ts';
import { openBlob } from '../../objects/read/read-blob.ts';
import { hasBytes } from '../../storage/placement/stripes.ts';
import { describeBlob } from '../../objects/repair/rebuild-shard.ts';
import { dropBlobs } from '../../objects/write/after-write.ts';
import {
  decodeEmbeddedRecord,
  encodeEmbeddedRecord,
  type EmbeddedRecord,
} from '../../objects/write/embedded-record.ts';
import { writeBlob } from '../../objects/write/write-blob.ts';
import { createDigest } from '../../base/platform/digests.ts';
import { shardOf, type BlobLayout } from '../../storage/placement/blob-layout.ts';
import { homeNodeOf } from '../../storage/placement/shard-moves.ts';
import type { TakeBytes } from '../../base/scheduler/work.ts';

export interface BlobReencoding {
  readonly source: BlobRecord;
  readonly code: BlobLayout;
  /** The class that a metadata rebuild should give the object. Undefined: the one that it has. */
  readonly classOf: (embedded: EmbeddedRecord) => string | undefined;
  /** The id of the new blob. */
  readonly writeId: WriteId;
  readonly pace: TakeBytes;
  readonly signal: AbortSignal;
}

/** If this rejects, the deletion of every new shard has been requested. */
export async function reencodeBlob(context: BlobContext, work: BlobReencoding): Promise<BlobRecord> {
  const { source, code, writeId, signal } = work;
  const origin = originOf(source);
  const { record: embeddedBytes } = await describeBlob(context, source);
  const embedded = decodeIfPossible(embeddedBytes);
  const embed = (blob: BlobRecord): Uint8Array => {
    if (embedded === undefined) return embeddedBytes;
    const record = withFormatVersion({ ...embedded.record, blobs: [{ ...blob, origin }] });
    return encodeEmbeddedRecord(withClass({ ...embedded, record } as EmbeddedRecord, work.classOf(embedded)));
  };
  const opened = await openWhole(context, source);
  const claims = etagClaims(embedded);
  const body: IncomingBody = {
    lengthBytes: source.size,
    bytes: paced(opened.bytes, work),
    announced: claims.map(({ algorithm }) => algorithm),
    claims: () => claims,
  };
  const placed = { layout: { ...code, floor: code.k + code.m }, home: homeNodeOf(source), isStrict: true };
  const name = { bucket: embedded?.in?.name ?? '', key: embedded?.key ?? origin };
  const write = { ...name, ...placed, body, signal, writeId, checksum: 'crc32' } as const;
  const { blob, digests } = await writeBlob(context, write, embed).finally(opened.close);
  try {
    if ((await crcThroughParity(context, blob, work)) !== digests.checksums.crc32)
      throw new PredastoreError('shard-corrupt', 'the re-encoded blob differs from its source');
  } catch (error) {
    dropBlobs(context, [blob]);
    throw error;
  }
  return { ...blob, origin };
}

/**
 * Rejects unless every node confirms that it has its shards of the blob. Until its commit, repair and drains
 * may put the shards of a relabelled blob on any kind of disk.
 */
export async function requireAllShards(
  { shards }: BlobContext,
  { blob, replaces }: Replacement,
): Promise<void> {
  const requireShard = async (node: BlobRecord['nodes'][number], index: number): Promise<void> => {
    if (!hasBytes(blob, index)) return;
    const shard = shardOf(blob, index);
    const isRelabelled = blob.write === replaces;
    const isStored = isRelabelled ? await shards.keep(node, shard) : (await shards.stat(node, [shard]))[0];
    if (isStored !== true) throw new PredastoreError('shards-unavailable', `node ${node} lost a new shard`);
  };
  await Promise.all(blob.nodes.map(requireShard));
}

/** Otherwise a metadata rebuild would undo every transition, and all that data would move again. */
function withClass(embedded: EmbeddedRecord, storageClass: string | undefined): EmbeddedRecord {
  if (storageClass === undefined) return embedded;
  const labelled = <Owner extends ObjectProperties>({ storageClass: _old, ...owner }: Owner): Owner =>
    ({ ...owner, ...(storageClass !== STORAGE_CLASS_DEFAULT && { storageClass }) }) as Owner;
  if (embedded.upload === undefined) return { ...embedded, record: labelled(embedded.record) };
  return embedded.of === undefined ? embedded : { ...embedded, of: labelled(embedded.of) };
}

/** A record that cannot be decoded is copied as it is. It is of no more use in the old shards. */
function decodeIfPossible(bytes: Uint8Array): EmbeddedRecord | undefined {
  return undefinedOn('metadata-corrupt', () => decodeEmbeddedRecord(bytes));
}

/** The ETag is a digest of the stored bytes unless they are encrypted or another site chose it. */
function etagClaims(embedded: EmbeddedRecord | undefined): readonly DigestClaim[] {
  if (embedded === undefined) return [];
  const owner = embedded.upload === undefined ? embedded.record : embedded.of;
  const { etag, size } = embedded.record;
  if (owner === undefined || owner.customerKey !== undefined || owner.replication === 'REPLICA') return [];
  const claim = digestInEtag(etag, size);
  return claim === undefined ? [] : [claim];
}

async function openWhole(
  context: BlobContext,
  blob: BlobRecord,
): Promise<{ readonly bytes: AsyncIterable<Uint8Array>; readonly close: () => void }> {
  const opened = await openBlob(context, blob, { start: 0, end: blob.size });
  if (opened.kind === 'gone') throw new PredastoreError('shards-unavailable', 'too many shards are absent');
  return opened;
}

async function* paced(bytes: AsyncIterable<Uint8Array>, work: BlobReencoding): AsyncGenerator<Uint8Array> {
  for await (const chunk of bytes) {
    await work.pace(chunk.length);
    work.signal.throwIfAborted();
    yield chunk;
  }
}

/** Reads the blob without its first data shards, so that the parity has to supply their bytes. */
async function crcThroughParity(
  context: BlobContext,
  blob: BlobRecord,
  { pace, signal }: BlobReencoding,
): Promise<string> {
  const missing = Array.from({ length: Math.min(blob.k, blob.m) }, (_, index) => index);
  const crc = await createDigest('crc32');
  const opened = await openWhole(context, { ...blob, missing });
  for await (const chunk of opened.bytes) {
    await pace(0);
    signal.throwIfAborted();
    crc.update(chunk);
  }
  return crc.finish().toString('base64');
}
