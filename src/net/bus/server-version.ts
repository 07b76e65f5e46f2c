// Checks that a nats-server, embedded or external, is recent enough not to lose acknowledged writes.

import { PredastoreError } from '../../base/core/errors.ts';

/**
 * Jepsen saw 2.12 lose records that it had acknowledged with `sync_interval: always`, and split streams in
 * two.
 */
const OLDEST = { major: 2, minor: 14 } as const;
/** The version that Predastore is tested with, downloads, and includes in its packages. */
export const SUPPLIED_SERVER = '2.15.1';
/**
 * The patch release to recommend for each minor version. It is never newer than the supplied server, because
 * an operator who runs that one has done nothing wrong.
 */
const RECOMMENDED = ['2.14.10', SUPPLIED_SERVER];
const VERSION = /(\d+)\.(\d+)\.(\d+)/;

export const OLDEST_SERVER = `${OLDEST.major}.${OLDEST.minor}`;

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

/** The recommended patch release of this minor version; undefined if `version` is at least that. */
export function newerPatchOf(version: string): string | undefined {
  const [running = '', major = '', minor = ''] = VERSION.exec(version) ?? [];
  return RECOMMENDED.find(
    (patch) => patch.startsWith(`${major}.${minor}.`) && compareVersions(running, patch) < 0,
  );
}

/** Throws `server-unsuitable` when a server is too old to keep what it acknowledges. */
export function requireSuitableServer(version: string): void {
  if (isSuitableServer(version)) return;
  throw new PredastoreError(
    'server-unsuitable',
    `nats-server ${version} is too old: it can lose what it has acknowledged. Run ${OLDEST_SERVER} or later`,
  );
}
