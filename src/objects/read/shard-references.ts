// Tells a running download whether the object still refers to the shards that it reads.
//
// A new revision of the record does not show that they will be deleted: tags, ACLs and retention change it,
// and a newer version moves it to the archive. So the writes and nodes of the blobs are compared, by a
// digest. All downloads of an object share the digest of each revision, because a record may have 10,000
// blobs.

import { createHash } from 'node:crypto';
import { LRUCache } from 'lru-cache';
import type { Versioned } from '../../metadata/records/commits.ts';
import { versionName } from '../../metadata/subjects.ts';
import { originOf } from '../../contracts/blob-origin.ts';
import type { BlobRecord, ObjectRecord } from '../../contracts/records.ts';
import type { MetadataStore } from '../../metadata/metadata-store.ts';
import type { ObjectContext } from '../object-context.ts';
import { peekRecord, type ReadAddress } from './find-record.ts';

/**
 * How long downloads share one read of the view. It delays their reaction, so it is far below the reclaim
 * grace.
 */
const CHECK_LIFETIME_MS = 500;
const CHECKS_MAX = 4096;

interface Digest {
  readonly shards: string;
  readonly writes: string;
  readonly origins: string;
}

interface Check {
  readonly revision: number;
  readonly digest: Digest;
  readonly expiresMs: number;
}

const checksByStore = new WeakMap<MetadataStore, LRUCache<string, Check>>();
const digests = new WeakMap<readonly BlobRecord[], Digest>();

/**
 * `kept`: the current or the archived record refers to the shards of `opened`. `reencoded`: one of them has
 * the same bytes in other blobs. `lost`: neither, so the shards may be deleted. Never throws.
 */
export function fateOfShards(
  context: ObjectContext,
  address: ReadAddress,
  opened: Versioned<ObjectRecord>,
): 'kept' | 'reencoded' | 'lost' {
  const { record, revision } = opened;
  try {
    if (isUnchanged(context.metadata, address, revision)) return 'kept';
    const { shards, writes, origins } = digestOf(record.blobs);
    for (const version of [versionName(record), undefined]) {
      const digest = check(context, address, version)?.digest;
      if (digest?.shards === shards) return 'kept';
      if (digest?.origins === origins && digest.writes !== writes) return 'reencoded';
    }
    return 'lost';
  } catch {
    return 'lost'; // A view that cannot be read does not show that the shards will stay.
  }
}

/** The state of an archived version in the local view, or without `version` that of the current record. */
function check(
  { metadata, clock }: ObjectContext,
  address: ReadAddress,
  version: string | undefined,
): Check | undefined {
  const checks = checksByStore.get(metadata) ?? new LRUCache<string, Check>({ max: CHECKS_MAX });
  checksByStore.set(metadata, checks);
  const name = `${address.bucketId} ${address.snapshot ?? ''} ${version ?? ''} ${address.key}`;
  const nowMs = clock.monotonicMs();
  const known = checks.get(name);
  if (known !== undefined && known.expiresMs > nowMs) return known;
  checks.delete(name);
  const isValid = known !== undefined && isUnchanged(metadata, address, known.revision, version);
  const found = isValid ? known : read(metadata, address, version);
  if (found === undefined) return undefined;
  const renewed = { ...found, expiresMs: nowMs + CHECK_LIFETIME_MS };
  checks.set(name, renewed);
  return renewed;
}

/** Always false for a snapshot, whose record must be read to learn its revision. */
function isUnchanged(
  { objects }: MetadataStore,
  address: ReadAddress,
  revision: number,
  version?: string,
): boolean {
  return address.snapshot === undefined && objects.isUnchanged(address, revision, version);
}

function read(
  metadata: MetadataStore,
  address: ReadAddress,
  version: string | undefined,
): Omit<Check, 'expiresMs'> | undefined {
  const found = peekRecord(metadata, address, version);
  return found && { revision: found.revision, digest: digestOf(found.record.blobs) };
}

function digestOf(blobs: readonly BlobRecord[]): Digest {
  const known = digests.get(blobs);
  if (known !== undefined) return known;
  const of = (line: (blob: BlobRecord) => string): string =>
    createHash('sha256').update(blobs.map(line).join('\n')).digest('base64');
  const writes = of(({ write }) => write);
  const digest = {
    shards: of(({ write, nodes }) => `${write} ${nodes.join()}`),
    writes,
    origins: blobs.some(({ origin }) => origin !== undefined) ? of(originOf) : writes,
  };
  digests.set(blobs, digest);
  return digest;
}
