// The numbers of pending, failed and excluded versions. A version counts once for each destination that lacks
// it.

import { EXCLUSIONS, type Exclusion, type VersionState } from './version-state.ts';

export interface Counts {
  pendingKeys: number;
  pendingVersions: number;
  pendingBytes: number;
  /** The time of the oldest pending version, in milliseconds since 1970. */
  oldestMs?: number;
  failedVersions: number;
  excluded: Partial<Record<Exclusion, number>>;
}

/** By site name. A site that lacks nothing has no entry. */
export type SiteCounts = Map<string, Counts>;

export const EXCLUSION_NAMES = Object.keys(EXCLUSIONS) as readonly Exclusion[];
const SUMS = ['pendingKeys', 'pendingVersions', 'pendingBytes', 'failedVersions'] as const;

export function noCounts(): Counts {
  return { pendingKeys: 0, pendingVersions: 0, pendingBytes: 0, failedVersions: 0, excluded: {} };
}

/** `isNewKey` is true for the first pending version of a key at this site. */
export function countState(sites: SiteCounts, version: VersionState, isNewKey: boolean): void {
  const counts = countsOf(sites, version.site);
  if (version.state === 'failed') counts.failedVersions += 1;
  else if (version.state === 'excluded')
    counts.excluded[version.exclusion] = (counts.excluded[version.exclusion] ?? 0) + 1;
  else {
    counts.pendingKeys += isNewKey ? 1 : 0;
    counts.pendingVersions += 1;
    counts.pendingBytes += version.bytes;
    counts.oldestMs = Math.min(counts.oldestMs ?? Infinity, version.sinceMs);
  }
}

/** Adds `other` to `sites`. With `Math.max` as `combine`, it raises them to `other` instead. */
export function mergeCounts(sites: SiteCounts, other: ReadonlyMap<string, Counts>, combine = add): void {
  for (const [site, counts] of other) merge(countsOf(sites, site), counts, combine);
}

export function totalOf(all: Iterable<Counts>): Counts {
  const total = noCounts();
  for (const counts of all) merge(total, counts, add);
  return total;
}

export function excludedVersions({ excluded }: Counts): number {
  return Object.values(excluded).reduce(add, 0);
}

function merge(into: Counts, other: Counts, combine: (one: number, other: number) => number): void {
  for (const name of SUMS) into[name] = combine(into[name], other[name]);
  if (other.oldestMs !== undefined) into.oldestMs = Math.min(into.oldestMs ?? Infinity, other.oldestMs);
  for (const name of EXCLUSION_NAMES) {
    const count = other.excluded[name];
    if (count !== undefined) into.excluded[name] = combine(into.excluded[name] ?? 0, count);
  }
}

function countsOf(sites: SiteCounts, site: string): Counts {
  const counts = sites.get(site) ?? noCounts();
  sites.set(site, counts);
  return counts;
}

function add(one: number, other: number): number {
  return one + other;
}
