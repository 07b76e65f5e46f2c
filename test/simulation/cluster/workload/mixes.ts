// Requests that rarely meet each other, or a fault, unless the clients send nothing else for a moment.

import type { OperationName } from '../../../../src/contracts/operations.ts';
import { raceWithDeletion } from './bucket-race.ts';
import type { Bucket, BucketKind } from './bucket.ts';
import { adminKms, putBucketLifecycleConfiguration, setClusterLeases } from './buckets.ts';
import { MODELS, type OperationModel } from './models.ts';
import { createSnapshot } from './snapshots.ts';
import { raceWithOverwrite } from './source-race.ts';
import { completeAndReplacePart, copyPartAndChange, raceWithCompletion } from './uploads.ts';
import type { World } from './world.ts';
import {
  appendToObject,
  copyAndReplaceSource,
  mayBeUnversioned,
  putAndUndo,
  rewriteAndChange,
} from './writes.ts';

export interface Mix {
  readonly models: readonly OperationModel[];
  readonly shares?: Partial<World['shares']>;
  /** The kind of the bucket that gets most requests. Default: any. */
  readonly kind?: BucketKind;
  readonly prepare?: (world: World, bucket: Bucket) => Promise<unknown>;
}

/** The first model of each operation, with a new weight. */
function weighted(weights: Partial<Record<OperationName, number>>): OperationModel[] {
  return Object.entries(weights).map(([name, weight]) => ({ ...MODELS[name as OperationName]![0], weight }));
}

const APPENDS = { weight: 3, run: appendToObject, fits: mayBeUnversioned };
const FIRST_KMS_KEY: OperationModel = {
  weight: 3,
  run: adminKms,
  fits: ({ account }, { kmsKeys }) => !kmsKeys.has(account),
};
const UNDO: OperationModel = { weight: 4, run: putAndUndo, fits: ({ kind }) => kind === 'versioned' };
const READS: Mix = {
  models: weighted({ PutObject: 3, DeleteObject: 1, HeadObject: 5, GetObject: 2 }),
  shares: { kept: 0, conditional: 0, readBack: 1 },
};

export const MIXES = {
  reads: READS,
  'leased reads': { ...READS, prepare: (world) => setClusterLeases(world, true) },
  conditions: {
    models: weighted({ PutObject: 6, DeleteObject: 2, CopyObject: 2, PutObjectTagging: 2, GetObject: 2 }),
    shares: { kept: 0, conditional: 0.7 },
  },
  'appends and renames': {
    models: [APPENDS, ...weighted({ RenameObject: 3, PutObject: 2, GetObject: 2, PutObjectTagging: 1 })],
    shares: { kept: 0 },
    kind: 'plain',
  },
  versions: {
    models: [
      UNDO,
      ...weighted({
        PutObject: 6,
        DeleteObject: 6,
        DeleteObjects: 1,
        CopyObject: 1,
        PutObjectTagging: 1,
        PutBucketVersioning: 2,
        ListObjectVersions: 2,
      }),
    ],
    shares: { kept: 0 },
    kind: 'versioned',
  },
  'undone writes': { models: [UNDO], kind: 'versioned' },
  locks: {
    models: weighted({
      PutObject: 4,
      DeleteObject: 6,
      DeleteObjects: 1,
      PutObjectRetention: 5,
      PutObjectLegalHold: 2,
      PutObjectTagging: 1,
      PutObjectLockConfiguration: 1,
    }),
    shares: { kept: 0, conditional: 0 },
    kind: 'locked',
  },
  uploads: {
    models: [
      { weight: 4, run: raceWithCompletion },
      ...weighted({ UploadPart: 2, UploadPartCopy: 3, ListParts: 1, ListMultipartUploads: 1 }),
    ],
  },
  copies: {
    models: [
      { weight: 3, run: copyAndReplaceSource },
      ...weighted({ CopyObject: 6, PutObject: 2, DeleteObject: 1 }),
    ],
    shares: { kept: 0.7, kms: 0.1, conditional: 0, selfCopy: 0.2 },
  },
  'shared blobs': {
    models: weighted({ CopyObject: 3, PutObject: 2 }),
    shares: { kept: 0.8, spread: 1, kms: 0, conditional: 0, selfCopy: 0.1, readBack: 0 },
    kind: 'plain',
  },
  'vanishing sources': {
    models: [
      { weight: 2, run: copyAndReplaceSource },
      { weight: 1, run: completeAndReplacePart },
      { weight: 1, run: raceWithCompletion },
    ],
    shares: { kept: 1, kms: 0, conditional: 0, readBack: 0 },
    kind: 'plain',
  },
  snapshots: {
    models: weighted({
      CreateSnapshot: 3,
      DeleteSnapshot: 0.7,
      RestoreSnapshot: 1,
      ForkBucket: 0.4,
      DiffSnapshots: 0.5,
      PutObject: 6,
      DeleteObject: 3,
      PutObjectTagging: 1,
      RenameObject: 1,
    }),
    shares: { kept: 0.1, spread: 0.8, conditional: 0, readBack: 0 },
  },
  'deletions of buckets': { models: [{ weight: 1, run: raceWithDeletion }] },
  'overtaken rewrites': {
    models: [FIRST_KMS_KEY, { weight: 3, run: rewriteAndChange }, { weight: 2, run: copyPartAndChange }],
    shares: { kms: 0.7, conditional: 0, readBack: 0 },
  },
  'overwritten sources': { models: [{ weight: 1, run: raceWithOverwrite }] },
  'new objects': {
    models: [FIRST_KMS_KEY, APPENDS, ...weighted({ PutObject: 8, CompleteMultipartUpload: 1 })],
    shares: { kept: 0.4, spread: 1, kms: 0.3, conditional: 0, readBack: 0 },
    kind: 'plain',
  },
  // These requests store existing bytes again.
  rewrites: {
    models: [FIRST_KMS_KEY, APPENDS, ...weighted({ CopyObject: 4, UpdateObjectEncryption: 4 })],
    shares: { spread: 1, kms: 0.7, conditional: 0, selfCopy: 1, readBack: 0 },
    kind: 'plain',
  },
  transitions: {
    models: weighted({ CopyObject: 2, PutObject: 1, RestoreSnapshot: 1, PutObjectTagging: 1, GetObject: 2 }),
    kind: 'plain',
    prepare: async (world, bucket) => {
      await createSnapshot('owner')(world, bucket);
      await putBucketLifecycleConfiguration(world, bucket, true);
    },
  },
} satisfies Record<string, Mix>;

export type MixName = keyof typeof MIXES;
