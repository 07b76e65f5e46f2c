// Checks that a nats-server, embedded or external, is recent enough not to lose acknowledged writes.

import { PredastoreError } from '../core/errors.ts';

/**
 * Jepsen saw 2.12 lose records that it had acknowledged with `sync_interval: always`, and split streams in
 * two.
 */
const OLDEST = { major: 2, minor: 14 } as const;
/** The newest patch that we know of each minor version. */
const NEWEST_PATCHES: Readonly<Record<string, number>> = { '2.14': 10, '2.15': 3 };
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

/** The newest known patch release of this minor version; undefined if there is no newer one. */
export function newerPatchOf(version: string): string | undefined {
  const [, major = 0, minor = 0, patch = 0] = (VERSION.exec(version) ?? []).map(Number);
  const newest = NEWEST_PATCHES[`${major}.${minor}`];
  return newest === undefined || patch >= newest ? undefined : `${major}.${minor}.${newest}`;
}

/** Throws `server-unsuitable` when a server is too old to keep what it acknowledges. */
export function requireSuitableServer(version: string): void {
  if (isSuitableServer(version)) return;
  throw new PredastoreError(
    'server-unsuitable',
    `nats-server ${version} is too old: it can lose what it has acknowledged. Run ${OLDEST_SERVER} or later`,
  );
}
