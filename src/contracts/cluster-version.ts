// Declares the cluster version, which decides what the nodes may write.
//
// A release writes only what its predecessor can read until `predastore upgrade finalize` stores its version
// in the metadata. A new cluster stores it at its first start. A cluster below `MINIMUM_VERSION`, or without
// a stored version, gets that version before a node serves (node/migrations/).

import { PredastoreError } from '../base/core/errors.ts';
import type { NodeId } from '../base/core/ids.ts';
import type { NodeRecord } from './records.ts';
import { count, fields, type TypeOf } from './stored-fields.ts';

/** The first version that is stored. Releases 0.4.0 and 0.5.0 can run such a cluster. */
export const VERSION_4 = 4;

/** Releases 0.4.0 and 0.5.0 refuse such a cluster, so nodes may write what those would misread. */
export const VERSION_5 = 5;

/** Releases 0.6.0 to 0.8.0 refuse such a cluster, so nodes may write what those would ignore. */
export const VERSION_6 = 6;

/** The lowest version at which this release serves. */
export const MINIMUM_VERSION = VERSION_6;

/** The highest version that this release supports, and gives to the clusters that it finalizes. */
export const CLUSTER_VERSION = 6;

/**
 * What a node of version 3 announces in its member record. Release 0.3.0 turns a feature off while a member
 * lacks its name, so later releases announce them all as well.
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

const REMOVAL = 'or remove a lost one with predastore node remove --force';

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

interface Members {
  readonly isFinalized: boolean;
  list(): readonly Pick<NodeRecord, 'id' | 'capabilities'>[];
}

/**
 * Returns why the cluster has not reached version 3, with the remedy, or undefined if it has. The nodes in
 * `required` must have registered. Snapshots, the change feed, sessions, webhooks, fast reads, CRC ETags and
 * re-encoding need that version.
 */
export function missingSupport(
  members: Members,
  required: readonly { readonly id: NodeId }[] = [],
): string | undefined {
  if (members.isFinalized) return undefined;
  const missing = missingCapabilities(members, VERSION_3_CAPABILITIES);
  if (missing !== undefined) return missing;
  const registered = members.list();
  const unknown = required.filter((node) => !registered.some(({ id }) => id === node.id));
  if (unknown.length === 0) return undefined;
  return `${releaseOn(unknown)} is unknown. Start every node once, ${REMOVAL}.`;
}

/** Names the members that lack one of the capabilities, with the remedy. Undefined if there is none. */
export function missingCapabilities(
  members: Pick<Members, 'list'>,
  needed: readonly string[],
): string | undefined {
  const outdated = members
    .list()
    .filter(({ capabilities = [] }) => !needed.every((name) => capabilities.includes(name)));
  if (outdated.length === 0) return undefined;
  return `${releaseOn(outdated)} does not support this feature. Upgrade every node, ${REMOVAL}.`;
}

/** A node of release 0.4.0 would report a relabelled blob as remaining until it starts again. */
export function mayRelabel(members: Members): boolean {
  return missingCapabilities(members, [RELABEL_CAPABILITY]) === undefined;
}

function releaseOn(nodes: readonly { readonly id: NodeId }[]): string {
  const ids = [...new Set(nodes.map(({ id }) => id))];
  return `The release on ${ids.length === 1 ? 'node' : 'nodes'} ${ids.join(', ')}`;
}

/** Throws `server-unsuitable` if a later release has finalized `what`. */
export function requireKnownVersion(version: number | undefined, what: string): void {
  if (version === undefined || version <= CLUSTER_VERSION) return;
  throw new PredastoreError(
    'server-unsuitable',
    `${what} has cluster version ${version}, and this release supports versions up to ${CLUSTER_VERSION}. Install the release with which the upgrade was finalized, or a later one.`,
  );
}
