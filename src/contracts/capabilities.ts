// Names the features that a node announces in its member record, and tells which nodes lack one.
//
// A feature that nodes of earlier releases would break stays off until every member has announced it.

import type { NodeId } from '../core/ids.ts';
import type { NodeRecord } from './records.ts';

/** The names are stored in member records, so they never change. The values are used in messages. */
const FEATURES = {
  /** The node obeys the `fastReads` setting of buckets. */
  'fast-reads': 'fast reads',
  /** The node can serve an object whose ETag is a CRC. */
  'crc-etags': 'CRC ETags',
  /** The node accepts a metadata stream that keeps every message, and its view applies snapshots. */
  'complete-history': 'the change feed and snapshots',
  /** The node's event publisher appends events to the backlog of webhooks. */
  webhooks: 'webhooks',
  /** The node enforces the limits of sessions and of the keys that tenants create. */
  sessions: 'roles, sessions and keys that tenants create',
} as const;

export type Capability = keyof typeof FEATURES;

/** What this release announces. */
export const CAPABILITIES: readonly string[] = Object.keys(FEATURES);

type Member = Pick<NodeRecord, 'id' | 'capabilities' | 'supportsFastReads'>;

export function membersWithout(capability: Capability, members: readonly Member[]): readonly NodeId[] {
  const hasCapability = ({ capabilities, supportsFastReads }: Member): boolean =>
    capabilities?.includes(capability) ?? (capability === 'fast-reads' && supportsFastReads === true);
  return members.filter((member) => !hasCapability(member)).map(({ id }) => id);
}

/**
 * Returns why the cluster cannot use a feature yet, with the remedy, or undefined if it can. The nodes in
 * `required` must also have registered.
 */
export function missingSupport(
  capability: Capability,
  members: readonly Member[],
  required: readonly NodeId[] = [],
): string | undefined {
  const removal = 'or remove a lost one with predastore node remove --force';
  const outdated = membersWithout(capability, members);
  if (outdated.length > 0)
    return `${releaseOn(outdated)} does not support ${FEATURES[capability]}. Upgrade every node, ${removal}.`;
  const unknown = required.filter((node) => !members.some(({ id }) => id === node));
  if (unknown.length === 0) return undefined;
  return `${releaseOn(unknown)} is unknown. Start every node once, ${removal}.`;
}

function releaseOn(nodes: readonly NodeId[]): string {
  return `The release on ${nodes.length === 1 ? 'node' : 'nodes'} ${nodes.join(', ')}`;
}
