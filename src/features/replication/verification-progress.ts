// Remembers which versions of a key the running verification has dealt with. After a failed request the key
// is queued again, and a key with many versions would never get through a lossy link if it started again at
// its oldest version.
//
// The progress is only in memory. Where it is missing, versions are verified twice.

import { LRUCache } from 'lru-cache';
import { versionName } from '../../metadata/subjects.ts';
import type { QueuedKey } from './backlog.ts';
import type { VersionToCopy } from './version-to-copy.ts';

/** For all unfinished keys together. A version takes some 200 bytes. */
const VERSIONS_MAX = 200_000;
const UNVERIFIED = { isVerified: false, isRefill: false, isRecovered: false, isLossCheck: false } as const;

/** What a worker has to do for one key. */
export interface KeyWork {
  readonly versions: readonly VersionToCopy[];
  /** Notes that the verification need not look at the version again. */
  readonly finish: (version: VersionToCopy) => void;
}

interface KeyProgress {
  readonly finished: Set<string>;
  readonly open: Set<string>;
}

export class VerificationProgress {
  readonly #keys = new LRUCache<string, KeyProgress>({ maxSize: VERSIONS_MAX });

  /** Of the versions that are finished, only the pending work is left. */
  resume({ bucketId, key, verify }: QueuedKey, versions: readonly VersionToCopy[]): KeyWork {
    if (!verify) return { versions, finish: () => undefined };
    const keyName = `${bucketId}/${key}`;
    const names = new Set(versions.map(nameOf));
    const before = this.#keys.get(keyName);
    // The older versions may have been judged by a newer one that was deleted before its turn.
    const isValid = before !== undefined && [...before.open].every((name) => names.has(name));
    const finished = new Set(isValid ? [...before.finished].filter((name) => names.has(name)) : []);
    const open = new Set([...names].filter((name) => !finished.has(name)));
    this.#keys.delete(keyName);
    if (open.size > 0) this.#keys.set(keyName, { finished, open }, { size: names.size });
    return {
      versions: versions.flatMap((version) => {
        if (open.has(nameOf(version))) return version;
        return version.pendingWork === undefined ? [] : { ...version, ...UNVERIFIED };
      }),
      finish: (version) => {
        open.delete(nameOf(version));
        finished.add(nameOf(version));
        if (open.size === 0) this.#keys.delete(keyName);
      },
    };
  }
}

/** The time tells a null version from the one that replaces it. */
function nameOf({ rule, record }: VersionToCopy): string {
  return `${rule.Destination.Bucket} ${versionName(record)} ${record.modified}`;
}
