// Declares the cluster version, which decides what the nodes may write.
//
// A release writes only what its predecessor can read until `predastore upgrade finalize` stores its version
// in the metadata. A new cluster stores it at its first start.

import { PredastoreError } from '../core/errors.ts';

/** The version of a cluster that was finalized with this release, 0.4. */
export const CLUSTER_VERSION = 4;

export interface VersionRecord {
  readonly v: 1;
  readonly version: number;
}

/** Why a command that needs a format of this release is refused. */
export const NOT_FINALIZED =
  'The upgrade of this cluster is not finalized. Run "predastore upgrade status" for the next step.';

/** Throws `server-unsuitable` if a later release has finalized `what`. */
export function requireKnownVersion(version: number | undefined, what: string): void {
  if (version === undefined || version <= CLUSTER_VERSION) return;
  throw new PredastoreError(
    'server-unsuitable',
    `${what} has cluster version ${version}, and this release supports versions up to ${CLUSTER_VERSION}. Install the release with which the upgrade was finalized, or a later one.`,
  );
}
