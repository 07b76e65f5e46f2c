// Reads an upload back from its durable shards, because the client cannot send the body a second time.
//
// Reading and writing at full speed needs the memory of a copy, which is far more than a slow client's upload
// has kept. That reservation replaces the one of the first write, so the new body has no admission.

import { releaseBody, type IncomingBody } from '../../base/core/body.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { ObjectCipher } from '../customer-key.ts';
import type { BlobContext } from '../object-context.ts';
import { openRange } from '../read/open-range.ts';
import { copyBytes } from '../transfer-memory.ts';

/**
 * `blobs` hold the whole body of `first`. Resolves with undefined if their shards are gone, and rejects
 * with `overloaded` if the node has no memory for them.
 */
export async function withBodyFromShards<Result>(
  context: BlobContext,
  first: { readonly body: IncomingBody; readonly cipher?: ObjectCipher | undefined },
  blobs: readonly BlobRecord[],
  store: (body: IncomingBody) => Promise<Result>,
): Promise<Result | undefined> {
  const { lengthBytes, announced, admission, skipsMd5 = false } = first.body;
  await admission?.reserveUpload(copyBytes(lengthBytes), lengthBytes);
  const opened = await openRange(context, blobs, { start: 0, end: lengthBytes });
  if (opened.kind === 'gone') return undefined;
  const stored = opened.read(first.cipher);
  const claims = first.body.claims();
  const body = { lengthBytes, bytes: stored.bytes, announced, skipsMd5, claims: () => claims };
  return store(body).finally(() => releaseBody(stored));
}
