// Stores the members of the cluster, the placement ring and the cluster record. Every node registers its
// address and the fingerprint of its key.
//
// Invariant: the key of a member never changes unnoticed. A process that claims a member's id with another
// key is refused until an operator removes the member's record or recovers the node. The exception is a
// member that returns at its old address after a restore of the metadata: no node may be left to accept it.

import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import { POSITIONS_CAPABILITY, type VersionRecord } from '../../contracts/cluster-version.ts';
import type { NodeRecord, RingRecord } from '../../contracts/records.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { CommitOutcome, Expectation, Versioned } from '../records/commits.ts';
import type { Disclosures, Incarnation } from '../log/disclosures.ts';
import { decodeCluster, decoded, decodeNode, decodeRing, encodeRecord } from '../records/record-codec.ts';
import { CLUSTER_SUBJECT, nodeSubject, RING_SUBJECT, SUCCESSION_SUBJECT } from '../subjects.ts';
import { compareAndSet, storedAt } from './record-table.ts';
import { commitAndAwaitView, type TableParts } from './table-parts.ts';
import { joinHostPort } from '../../base/core/host-port.ts';

const FORMER_ADDRESSES_MAX = 8;

export type MemberTable = ReturnType<typeof memberTable>;

export function memberTable(parts: TableParts, disclosures: Pick<Disclosures, 'join' | 'noteMemberChange'>) {
  const { log, view, read } = parts;
  const listeners = new Set<() => void>();
  let startedAt: string | undefined;
  let hasReplaced = false;
  return {
    /** Identifies the record that this process registers; undefined before `register`. */
    ownStartedAt: (): string | undefined => startedAt,

    /**
     * Creates or updates this node's record, which is in the view when this resolves. Rejects with
     * `peer-rejected` if a member with this id has another key, unless `isRecovered`.
     */
    register: (record: NodeRecord, isRecovered = false): Promise<void> =>
      changeMember(parts, record.id, async (last) => {
        startedAt = record.startedAt;
        if (last === undefined) return record;
        hasReplaced ||= last.record.capabilities?.includes(POSITIONS_CAPABILITY) === true;
        if (last.record.peerId !== record.peerId && !isRecovered) await requireRestored(parts, record, last);
        return succeeding(last.record, record);
      }),

    /** Lets the reads of all nodes rely on this process. It is called between `register` and serving. */
    offerPositions: (own: Incarnation): Promise<void> =>
      disclosures.join(
        own,
        () =>
          changeMember(parts, own.id, (last) =>
            Promise.resolve(
              last?.record.startedAt === own.startedAt ? withPositions(last.record) : undefined,
            ),
          ),
        hasReplaced,
      ),

    /** Changes the record of a member. Does nothing if there is none, or if `edit` returns its argument. */
    update: (id: NodeId, edit: (record: NodeRecord) => NodeRecord): Promise<void> =>
      changeMember(parts, id, (last) => Promise.resolve(last && edit(last.record))),

    /**
     * Forgets a member, so that its id may come back with another key. False when there is none, or it has
     * just changed.
     */
    forget: (id: NodeId): Promise<boolean> => forgetMember(parts, id),

    /** By id, from the local view. */
    list: (): readonly NodeRecord[] => view.decoded.nodes(),

    /** The stored cluster version as of the local view, or 0 if there is none. `onChange` reports it. */
    get clusterVersion(): number {
      return view.decoded.clusterVersion;
    },

    /** As of the local view; undefined if there is none. */
    get versionRecord(): VersionRecord | undefined {
      return view.decoded.version?.record;
    },

    /** When an upgrade first stored a version, or 0. */
    get finalizedMs(): number {
      return view.decoded.version?.record.finalizedMs ?? 0;
    },

    /** Which nodes take new shards, as of the local view; undefined until it was ever changed. */
    get ring(): Versioned<RingRecord> | undefined {
      return view.decoded.ring;
    },

    /** The ring, with every commit that was acknowledged before the call. */
    readRing: async (): Promise<Versioned<RingRecord> | undefined> =>
      decoded(await read(RING_SUBJECT), decodeRing),

    /** Changes the ring. If the outcome is `committed`, the change is in the view. */
    changeRing: (record: RingRecord, expected: Expectation): Promise<CommitOutcome> =>
      commitAndAwaitView(parts, { subject: RING_SUBJECT, record: encodeRecord(record), expected }),

    /** As of the local view; undefined while the configuration files describe the cluster. */
    get cluster(): Versioned<ClusterRecord> | undefined {
      return view.decoded.cluster;
    },

    /** The cluster record, with every commit that was acknowledged before the call. */
    readCluster: async (): Promise<Versioned<ClusterRecord> | undefined> =>
      decoded(await read(CLUSTER_SUBJECT), decodeCluster),

    changeCluster: (record: ClusterRecord, expected: Expectation): Promise<CommitOutcome> =>
      commitAndAwaitView(parts, { subject: CLUSTER_SUBJECT, record: encodeRecord(record), expected }),

    /**
     * Once this resolves, a conditional commit that was checked against an older ring is in the stream
     * already, or is never stored.
     */
    enforceRing: (): Promise<void> => log.revokeGuards(view.decoded.ring?.revision ?? 0),

    /** Calls `listener` after every change; the returned function ends it. */
    onChange: (listener: () => void): (() => void) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },

    /** Called by the feed after membership changed. */
    notify: (): void => {
      disclosures.noteMemberChange();
      for (const listener of listeners) listener();
    },
  };
}

async function changeMember(
  parts: TableParts,
  id: NodeId,
  edit: (last: Versioned<NodeRecord> | undefined) => Promise<NodeRecord | undefined>,
): Promise<void> {
  await compareAndSet(storedAt(parts, nodeSubject(id), decodeNode, `the record of node ${id}`), edit);
}

async function forgetMember({ log, read }: TableParts, id: NodeId): Promise<boolean> {
  const subject = nodeSubject(id);
  const last = await read(subject);
  if (last === undefined) return false;
  const outcome = await log.commit({ subject, record: undefined, expected: { revision: last.revision } });
  return outcome.kind === 'committed';
}

function withPositions(record: NodeRecord): NodeRecord {
  return { ...record, capabilities: [...new Set(record.capabilities).add(POSITIONS_CAPABILITY)] };
}

/** An entry of `formerAddresses`. */
export function formerAddressOf({ host, port }: Pick<NodeRecord, 'host' | 'port'>): string {
  // oxlint-disable-next-line predastore/no-joined-address -- the stored form has no brackets
  return `${host}:${port}`;
}

/**
 * The record of a node that starts again keeps its last capacity and remembers its former addresses. At the
 * same address no earlier process can answer for it, so readers may go on asking there.
 */
function succeeding(last: NodeRecord, record: NodeRecord): NodeRecord {
  const { capacityBytes, disks, diskKinds } = last;
  const formerAddresses = [...(last.formerAddresses ?? []), formerAddressOf(last)]
    .filter((address) => address !== formerAddressOf(record))
    .slice(-FORMER_ADDRESSES_MAX);
  const isAtSameAddress = last.host === record.host && last.port === record.port;
  return {
    ...(isAtSameAddress && last.capabilities?.includes(POSITIONS_CAPABILITY)
      ? withPositions(record)
      : record),
    ...(capacityBytes !== undefined && disks !== undefined && { capacityBytes, disks }),
    ...(diskKinds && { diskKinds }),
    ...(formerAddresses.length > 0 && { formerAddresses }),
  };
}

/** Refuses a new key, unless the member has kept its address and has not started since the last restore. */
async function requireRestored(
  { read }: TableParts,
  record: NodeRecord,
  { record: known, revision }: Versioned<NodeRecord>,
): Promise<void> {
  const restoredAt = (await read(SUCCESSION_SUBJECT))?.revision ?? 0;
  if (revision < restoredAt && known.host === record.host && known.port === record.port) return;
  throw new PredastoreError(
    'peer-rejected',
    `node ${record.id} is a member with key ${known.peerId} (at ${joinHostPort(known)}), this process has key ` +
      `${record.peerId}. If the data directory was restored, restore its key too. If the machine was replaced, ` +
      `run "predastore recover --apply" on it, or "predastore node accept ${record.id}" on another node, and start this node again.`,
  );
}
