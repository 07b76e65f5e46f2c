// Applies the rule of blob-exchange.ts to a request that stores the bytes of an object again.

import { PredastoreError } from '../../base/core/errors.ts';
import type { BlobRecord } from '../../contracts/records.ts';
import type { BlobContext } from '../object-context.ts';
import { wantedLayout } from '../../storage/placement/wanted-layout.ts';
import { mayExchange } from './blob-exchange.ts';
import { withoutRemovedNodes } from './removed-nodes.ts';

type Context = Pick<BlobContext, 'rules' | 'ring'>;

interface Rewrite {
  /** That of the record after the request. */
  readonly storageClass?: string | undefined;
  readonly replaced: readonly BlobRecord[];
  /** The new blob; none for an empty object. */
  readonly blobs: readonly BlobRecord[];
}

export function keepsProtection(context: Context, rewrite: Rewrite): boolean {
  const required = { layout: wantedLayout(context.rules, rewrite.storageClass), ring: context.ring };
  const { blobs } = withoutRemovedNodes(context, rewrite, 'none');
  return blobs.every((blob) => mayExchange(rewrite.replaced, blob, required));
}

/** The error is retryable. */
export function protectionError(): PredastoreError {
  return new PredastoreError(
    'shards-unavailable',
    'the rewritten object would survive fewer failures than the stored one, because a node is down or its storage class is full. ' +
      'Nothing was changed; repeat the request when "predastore status" reports a healthy cluster',
  );
}
