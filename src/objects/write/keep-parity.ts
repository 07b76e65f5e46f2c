// Stores a client's blob a second time if a node has failed during the write and cost it a shard.
//
// The code of a blob is chosen before its first byte, and a node that has fallen silent shows that only to a
// request. The client cannot send the body again, so it is read from the shards that are durable.
//
// Invariants:
//   1. Nothing is read unless the other nodes can take every shard, with a narrower code if need be.
//   2. If the second write fails, the first one stands, so the same writes are accepted.
//   3. The deletion of the shards that are not returned has been requested.

import { assert, present } from '../../base/core/assert.ts';
import { isPredastoreError } from '../../base/core/errors.ts';
import type { BlobContext } from '../object-context.ts';
import { dropBlobs, missingShardsOf } from './after-write.ts';
import { withBodyFromShards } from './body-from-shards.ts';
import {
  canStoreAllShards,
  writeBlob,
  type BlobWrite,
  type RecordMaker,
  type WrittenBlob,
} from './write-blob.ts';

/** `first` is the result of `write`, and lacks shards. */
export async function keepParity(
  context: BlobContext,
  write: BlobWrite,
  makeRecord: RecordMaker,
  first: WrittenBlob,
): Promise<WrittenBlob> {
  const { nodes, missing = [] } = first.blob;
  const avoided = missing.map((index) => present(nodes[index], 'the node of a shard'));
  let second: WrittenBlob | undefined;
  try {
    second = await writeElsewhere(context, { ...write, avoided, rechecksNodes: false }, makeRecord, first);
  } catch (error) {
    if (write.signal.aborted || !isPredastoreError(error)) {
      dropBlobs(context, [first.blob]);
      throw error;
    }
    const fields = { bucket: write.bucket, write: first.blob.write, code: error.code };
    context.logger.warn('a write could not be repeated without a failed node, and lacks a shard', fields, [
      'code',
    ]);
  }
  if (second === undefined) return first;
  const [kept, dropped] = missingShardsOf([second.blob]) < missing.length ? [second, first] : [first, second];
  dropBlobs(context, [dropped.blob]);
  return kept;
}

async function writeElsewhere(
  context: BlobContext,
  write: BlobWrite,
  makeRecord: RecordMaker,
  { blob, digests }: WrittenBlob,
): Promise<WrittenBlob | undefined> {
  if (!(await canStoreAllShards(context, write))) return undefined;
  return withBodyFromShards(context, write, [blob], async (body) => {
    const second = await writeBlob(context, { ...write, body }, makeRecord);
    assert(second.digests.etag === digests.etag, 'a blob that is stored again has the same bytes');
    return second;
  });
}
