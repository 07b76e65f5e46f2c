// Tells a running download whether the object still refers to the shards that it reads.
//
// A new revision of the record does not show that they will be deleted: tags, ACLs and retention change it,
// and a newer version moves it to the archive. So the writes and nodes of the blobs are compared, by a
// digest. All downloads of an object share the digest of each revision, because a record may have 10,000
// blobs.

import { createHash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import { versionName } from '../../metadata/subjects.ts';
import type { BlobRecord, ObjectRecord } from '../../contracts/records.ts';
import type { MetadataStore, ObjectAddress, Versioned } from '../../metadata/metadata-store.ts';
import type { ObjectContext } from '../object-context.ts';

/**
 * How long downloads share one read of the view. It delays their reaction, so it is far below the reclaim
 * grace.
 */
const CHECK_LIFETIME_MS = 500;
const CHECKS_MAX = 4096;

interface Check {
  readonly revision: number;
  readonly digest: string;
  readonly expiresMs: number;
}

const checksByStore = new WeakMap<MetadataStore, LRUCache<string, Check>>();
const digests = new WeakMap<readonly BlobRecord[], string>();

/** Whether neither the current nor the archived record refers to the shards of `opened`. Never throws. */
export function mayLoseShards(
  context: ObjectContext,
  address: ObjectAddress,
  opened: Versioned<ObjectRecord>,
): boolean {
  const { record, revision } = opened;
  try {
    if (context.metadata.objects.isUnchanged(address, revision)) return false;
    const digest = digestOf(record.blobs);
    return [versionName(record), undefined].every(
      (version) => check(context, address, version)?.digest !== digest,
    );
  } catch {
    return true; // A view that cannot be read does not show that the shards will stay.
  }
}

/** The state of an archived version in the local view, or without `version` that of the current record. */
function check(
  { metadata, clock }: ObjectContext,
  address: ObjectAddress,
  version: string | undefined,
): Check | undefined {
  const checks = checksByStore.get(metadata) ?? new LRUCache<string, Check>({ max: CHECKS_MAX });
  checksByStore.set(metadata, checks);
  const name = `${address.bucketId} ${version ?? ''} ${address.key}`;
  const nowMs = clock.monotonicMs();
  const known = checks.get(name);
  if (known !== undefined && known.expiresMs > nowMs) return known;
  checks.delete(name);
  const isValid = known !== undefined && metadata.objects.isUnchanged(address, known.revision, version);
  const found = isValid ? known : read(metadata, address, version);
  if (found === undefined) return undefined;
  const renewed = { ...found, expiresMs: nowMs + CHECK_LIFETIME_MS };
  checks.set(name, renewed);
  return renewed;
}

function read(
  { objects }: MetadataStore,
  address: ObjectAddress,
  version: string | undefined,
): Omit<Check, 'expiresMs'> | undefined {
  const found = objects.peek(address, version);
  return found && { revision: found.revision, digest: digestOf(found.record.blobs) };
}

function digestOf(blobs: readonly BlobRecord[]): string {
  const known = digests.get(blobs);
  if (known !== undefined) return known;
  const shards = blobs.map(({ write, nodes }) => `${write} ${nodes.join()}`).join('\n');
  const digest = createHash('sha256').update(shards).digest('base64');
  digests.set(blobs, digest);
  return digest;
}
