// The dependencies of object operations: those of blobs (blob-context.ts), plus the metadata store.

import type { BlobContext } from './blob-context.ts';
import type { CommitQueue } from './commit/commit-queue.ts';
import type { KmsSecrets } from './customer-key.ts';
import type { MetadataStore } from '../metadata/metadata-store.ts';

export interface ObjectContext extends BlobContext {
  readonly metadata: MetadataStore;
  readonly turns: CommitQueue;
  readonly kmsSecrets: KmsSecrets;
}
