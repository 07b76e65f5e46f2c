// Updates the record of a bucket: its settings and its other mutable fields.
//
// Invariants:
//   1. An update is computed from the record that it replaces and committed by compare-and-set, so concurrent
//      updates do not overwrite each other.
//   2. An update never changes the identity of the bucket (id, name, account, creation time).
//   3. Like a PUT, an update clears the `deleting` state. Either the update or a concurrent DeleteBucket
//      succeeds, never both.
//   4. Once a change of versioning, Object Lock or lifecycle rules has resolved, no write that was decided on
//      the old settings can be committed.

import { assert } from '../core/assert.ts';
import { PredastoreError } from '../core/errors.ts';
import { BUCKET_SETTINGS_BYTES_MAX, METADATA_RETRY_TIMEOUT_MS } from '../core/limits.ts';
import type { BucketRecord } from '../contracts/records.ts';
import type { MetadataStore } from '../metadata/metadata-store.ts';
import type { ReviseOutcome, Revision } from './bucket-store.ts';

/** Each lost race means that another change got through; ten settings changed at once all get theirs. */
const TRIES_MAX = 32;

export async function reviseBucket(
  { metadata }: { readonly metadata: MetadataStore },
  bucket: Pick<BucketRecord, 'id' | 'name'>,
  revision: Revision,
): Promise<ReviseOutcome> {
  for (let attempt = 0; attempt < TRIES_MAX; attempt += 1) {
    const current = await metadata.buckets.get(bucket.name);
    if (current?.record.id !== bucket.id) return { kind: 'absent' };
    const revised = revision(current.record);
    if (revised === undefined) return { kind: 'refused' };
    const record = withoutEmptySettings({ ...revised, state: 'active' });
    assert(
      record.id === bucket.id && record.name === bucket.name && record.account === current.record.account,
      'a revision keeps the identity of its bucket',
    );
    if (settingsBytes(record) > BUCKET_SETTINGS_BYTES_MAX) return { kind: 'too-large' };
    const outcome = await metadata.buckets.put(record, { revision: current.revision });
    if (outcome.kind === 'conflict') continue;
    if (retentionSettings(record) !== retentionSettings(current.record))
      await metadata.buckets.enforce(outcome.revision);
    if (await metadata.reached(outcome.revision, METADATA_RETRY_TIMEOUT_MS))
      return { kind: 'revised', record };
    throw new PredastoreError(
      'metadata-unavailable',
      'the bucket was changed, but this node does not see it yet',
    );
  }
  return { kind: 'conflict' };
}

/** Nothing configured is no field, as in the record of a bucket that never was. */
function withoutEmptySettings(record: BucketRecord): BucketRecord {
  const { settings = {}, ...rest } = record;
  return Object.keys(settings).length === 0 ? rest : record;
}

/** The settings that decide whether a write or an expiry destroys data. */
function retentionSettings({ versioning, settings }: BucketRecord): string {
  return JSON.stringify([versioning, settings?.objectLock, settings?.lifecycle]);
}

function settingsBytes({ settings }: BucketRecord): number {
  return settings === undefined ? 0 : Buffer.byteLength(JSON.stringify(settings));
}
