// Checks that a nats-server, embedded or external, is recent enough not to lose acknowledged writes.

import { PredastoreError } from '../../base/core/errors.ts';

/**
 * Jepsen saw 2.12 lose records that it had acknowledged with `sync_interval: always`, and split streams in
 * two.
 */
const OLDEST = { major: 2, minor: 14 } as const;
/**
 * The version that the packages and images include. Older ones may lose a stream after a crash, or if one of
 * its files fails to open once.
 */
export const SUPPLIED_SERVER = '2.15.4';
const VERSION = /(\d+)\.(\d+)\.(\d+)/;

/** The first version number in a text, such as `nats-server: v2.15.1`. */
export function serverVersionIn(text: string): string | undefined {
  return VERSION.exec(text)?.[0];
}

export function isSuitableServer(version: string): boolean {
  const [, major = 0, minor = 0] = (VERSION.exec(version) ?? []).map(Number);
  return major > OLDEST.major || (major === OLDEST.major && minor >= OLDEST.minor);
}

/** Negative if version `a` is older than `b`, zero if they are equal, and otherwise positive. */
export function compareVersions(a: string, b: string): number {
  return a.localeCompare(b, 'en', { numeric: true });
}

/** The version to which a server should be upgraded; undefined if it needs no upgrade, or is unknown. */
export function recommendedAfter(version: string): string | undefined {
  return compareVersions(serverVersionIn(version) ?? SUPPLIED_SERVER, SUPPLIED_SERVER) < 0
    ? SUPPLIED_SERVER
    : undefined;
}

/** Throws `server-unsuitable` when a server is too old to keep what it acknowledges. */
export function requireSuitableServer(version: string): void {
  if (isSuitableServer(version)) return;
  throw new PredastoreError(
    'server-unsuitable',
    `nats-server ${version} is too old: it can lose what it has acknowledged. Run ${SUPPLIED_SERVER} or later`,
  );
}
