// Stores a body as one blob, or as none if it is empty. Its metadata record is embedded in every shard.

import { present } from '../../base/core/assert.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { writeInClass } from './class-write.ts';
import { DigestCheck, type VerifiedDigests } from './digest-check.ts';
import { keepParity } from './keep-parity.ts';
import type { PendingWrite } from './pending-write.ts';
import { writeBlob, type BlobWrite } from './write-blob.ts';
import { encodeEmbeddedRecord, embeddedBucketOf, type EmbeddedRecord } from './embedded-record.ts';
import type { BlobRecord, ObjectRecord, PartRecord, UploadRecord } from '../../contracts/records.ts';
import type { DigestAlgorithm, IncomingBody } from '../../base/core/body.ts';
import type { ObjectContext } from '../object-context.ts';
import type { ObjectLocator, WriteReport } from '../object-store.ts';
import { hasFastReadOption } from '../../contracts/fast-reads.ts';

type Described = ObjectRecord | PartRecord;

export interface BodyToStore<R extends Described> extends Pick<
  BlobWrite,
  'body' | 'signal' | 'checksum' | 'cipher'
> {
  readonly object: ObjectLocator;
  /** That of the object or the upload, in which STANDARD is absent. */
  readonly storageClass: string | undefined;
  readonly pending: PendingWrite;
  /** For a part: its upload, which is stored in the embedded record. */
  readonly upload?: UploadRecord;
  /** Builds the record. It is called before the shards are committed, and again with the final blobs. */
  readonly describe: (blobs: readonly BlobRecord[], digests: VerifiedDigests) => R;
}

export interface StoredBody<R extends Described> extends Omit<WriteReport, 'missingShards'> {
  readonly record: R;
}

/** The shards are durable when this resolves. The object exists only after the caller commits the record. */
export async function storeBody<R extends Described>(
  context: ObjectContext,
  work: BodyToStore<R>,
): Promise<StoredBody<R>> {
  const { object, storageClass, body, signal, checksum, cipher, upload } = work;
  const keep = { ...(checksum && { checksum }), ...(cipher && { cipher }) };
  const describe: typeof work.describe = (blobs, digests) =>
    work.describe(blobs, cipher === undefined ? digests : { ...digests, etag: cipher.etagOf(digests.etag) });
  if (body.lengthBytes === 0) {
    return { record: describe([], await drainEmpty(body, checksum)), nearFull: false };
  }
  const { bucket, key } = object;
  const { metadata } = context;
  // The caller has just found the upload open, and it may end while the part is sent.
  const positionOfPart = upload && metadata.writePosition;
  const seal = (blob: BlobRecord, digests: VerifiedDigests): Uint8Array => {
    work.pending.begin(blob.write);
    const record = describe([blob], digests);
    const part = upload && { upload: upload.id, of: upload };
    const hasBucket = metadata.viewedBucket(bucket.name)?.record.id === bucket.id;
    // The embedded record of a part includes its upload.
    return encodeEmbeddedRecord({
      bucket: bucket.id,
      key,
      in: embeddedBucketOf(bucket),
      at: hasBucket ? (positionOfPart ?? metadata.writePosition) : undefined,
      record,
      ...part,
    } as EmbeddedRecord);
  };
  let write: BlobWrite | undefined;
  const first = await writeInClass(context, {
    storageClass,
    fullCopy: hasFastReadOption(bucket.settings, 'fullCopy', key),
    write: (layout) => {
      write = { bucket: bucket.name, key, layout, body, signal, rechecksNodes: true, ...keep };
      return writeBlob(context, write, seal);
    },
  });
  const { blob, digests, nearFull } =
    first.blob.missing === undefined
      ? first
      : await keepParity(context, present(write, 'the write'), seal, first);
  return { record: describe([blob], digests), nearFull, overflow: first.overflow };
}

/** The checksums of a record, absent when there are none. */
export function checksumsOf({ checksums }: VerifiedDigests): {
  readonly checksums?: VerifiedDigests['checksums'];
} {
  return Object.keys(checksums).length === 0 ? {} : { checksums };
}

async function drainEmpty(body: IncomingBody, checksum?: DigestAlgorithm): Promise<VerifiedDigests> {
  const digests = await DigestCheck.start(body, checksum);
  for await (const chunk of body.bytes) {
    if (chunk.length > 0)
      throw new PredastoreError('body-too-long', 'the body goes on past its declared length');
  }
  return await digests.finish(body.claims());
}
