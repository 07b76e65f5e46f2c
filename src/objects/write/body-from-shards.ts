// Reads an upload back from its durable shards, because the client cannot send the body a second time.
//
// The new body has no admission of its own. It uses the memory that the first write has reserved until the
// end of the request.

import { releaseBody, type IncomingBody } from '../../base/core/body.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { ObjectCipher } from '../customer-key.ts';
import type { BlobContext } from '../object-context.ts';
import { openRange } from '../read/open-range.ts';

/** `blobs` hold the whole body of `first`. Resolves with undefined if their shards are gone. */
export async function withBodyFromShards<Result>(
  context: BlobContext,
  first: { readonly body: IncomingBody; readonly cipher?: ObjectCipher | undefined },
  blobs: readonly BlobRecord[],
  store: (body: IncomingBody) => Promise<Result>,
): Promise<Result | undefined> {
  const { lengthBytes, announced, skipsMd5 = false } = first.body;
  const opened = await openRange(context, blobs, { start: 0, end: lengthBytes });
  if (opened.kind === 'gone') return undefined;
  const stored = opened.read(first.cipher);
  const claims = first.body.claims();
  const body = { lengthBytes, bytes: stored.bytes, announced, skipsMd5, claims: () => claims };
  return store(body).finally(() => releaseBody(stored));
}
