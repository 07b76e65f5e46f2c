// Declares the cluster version, which decides what the nodes may write.
//
// A release writes only what its predecessor can read until `predastore upgrade finalize` stores its version
// in the metadata. A new cluster stores it at its first start. A cluster below `MINIMUM_VERSION`, or without
// a stored version, gets that version before a node serves (node/migrations/).

import { PredastoreError } from '../base/core/errors.ts';
import { count, fields, type TypeOf } from './stored-fields.ts';

/** The first version that is stored. Releases 0.4.0 and 0.5.0 can run such a cluster. */
export const VERSION_4 = 4;

/** Releases 0.4.0 and 0.5.0 refuse such a cluster, so nodes may write what those would misread. */
export const VERSION_5 = 5;

/** Releases 0.6.0 to 0.8.0 refuse such a cluster, so nodes may write what those would ignore. */
export const VERSION_6 = 6;

/** The lowest version at which this release serves. */
export const MINIMUM_VERSION = 6;

/** The highest version that this release supports, and gives to the clusters that it finalizes. */
export const CLUSTER_VERSION = 6;

/**
 * Every node announces these names and the following ones in its member record, because release 0.9.0 turns a
 * feature off while a member lacks its name.
 */
export const VERSION_3_CAPABILITIES: readonly string[] = [
  'fast-reads',
  'crc-etags',
  'complete-history',
  'webhooks',
  'sessions',
];

/** The member tells the others which sequences it has disclosed (metadata/log/disclosures.ts). */
export const POSITIONS_CAPABILITY = 'positions';

/** The member notices a blob that changes its kind of disk and keeps its write id (relabel-blob.ts). */
export const RELABEL_CAPABILITY = 'relabel';

/** The member applies MinIO's rules to imported users, so that bucket policies grant them nothing. */
export const IMPORTED_USERS_CAPABILITY = 'imported-users';

/** The member keeps copies of the KMS keys outside its view (features/kms/copies/key-copies.ts). */
export const KEY_COPIES_CAPABILITY = 'key-copies';

/** What is dated before `untilMs` may have been written at `version`, which is 0 if none was stored. */
export const earlierVersionFields = fields({ version: count, untilMs: count }, {});

export interface VersionRecord {
  readonly v: 1;
  readonly version: number;
  /** When an upgrade first stored a version. A new cluster has none, and release 0.4.0 stored none. */
  readonly finalizedMs?: number;
  /** Absent in a new cluster, and in one that release 0.9.0 has finalized. */
  readonly earlier?: TypeOf<typeof earlierVersionFields>;
}

/** Throws `server-unsuitable` if a later release has finalized `what`. */
export function requireKnownVersion(version: number | undefined, what: string): void {
  if (version === undefined || version <= CLUSTER_VERSION) return;
  throw new PredastoreError(
    'server-unsuitable',
    `${what} has cluster version ${version}, and this release supports versions up to ${CLUSTER_VERSION}. Install the release with which the upgrade was finalized, or a later one.`,
  );
}
