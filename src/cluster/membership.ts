// Resolves the address and public key of each storage node. Addresses come from the configuration in force,
// or from the member record if the configuration lacks the node or has an address that the node has left.
// Keys come from the member records, unless the file pins them.
//
// Invariant: a key is trusted only if the configuration pins it (`peer_id`) or it is in a member record,
// which only holders of the cluster's NATS credentials can write. No other peer is a member.

import { isLoopback } from '../base/core/ip-range.ts';
import { storageNodes, type Config, type StorageNode } from '../contracts/config/config.ts';
import { PredastoreError } from '../base/core/errors.ts';
import type { NodeId } from '../base/core/ids.ts';
import { formerAddressOf, type MemberTable } from '../metadata/tables/member-table.ts';
import { slotsOf } from '../storage/placement/spread.ts';
import type { PeerId } from '../net/transport/transport.ts';
import type { NodeLocation } from '../storage/shards/client/node-connection.ts';

/** Refuses a key that is not the one the configuration pins for this node. */
export function requirePinnedKey(node: StorageNode, peerId: PeerId, keyFile: string): void {
  const pinned = node.storage.peerId;
  if (pinned === undefined || pinned === peerId) return;
  const remedy = `Set peer_id = "${peerId}" in [[storage]] of node ${node.id}, or restore the key of the node.`;
  throw new PredastoreError('invalid-key-file', `${keyFile} is not the key that is pinned. ${remedy}`);
}

export class ClusterMembership {
  readonly #config: Config;
  readonly #members: MemberTable;
  #keys: ReadonlyMap<NodeId, PeerId> = new Map();
  #peers: ReadonlySet<PeerId> = new Set();

  constructor(config: Config, members: MemberTable) {
    this.#config = config;
    this.#members = members;
    members.onChange(() => this.#refresh());
    this.#refresh();
  }

  /** Whether a peer with this identity may connect. */
  readonly isMember = (peer: PeerId): boolean => this.#peers.has(peer);

  /** The address and expected identity of a node; undefined until it has registered. */
  readonly locate = (id: NodeId): NodeLocation | undefined => {
    const peerId = this.#keys.get(id);
    const listed = this.#config.nodes.find((node) => node.id === id)?.storage;
    const member = this.#members.list().find((record) => record.id === id);
    // Any other difference is deliberate: this node may reach the others at addresses of its own.
    const hasMoved = listed && member?.formerAddresses?.includes(formerAddressOf(listed));
    const address = hasMoved === true ? member : (listed ?? member);
    if (address === undefined || peerId === undefined) return undefined;
    return { address: { host: address.host, port: address.port }, peerId };
  };

  /** Calls `listener` for every node that has registered again, as each does when it starts. */
  readonly onReturn = (listener: (id: NodeId) => void): (() => void) => {
    const startsOf = (): ReadonlyMap<NodeId, string> =>
      new Map(this.#members.list().map(({ id, startedAt }) => [id, startedAt]));
    let before = startsOf();
    return this.#members.onChange(() => {
      const now = startsOf();
      for (const [id, startedAt] of now) if (before.get(id) !== startedAt) listener(id);
      before = now;
    });
  };

  /** Whether `self` reaches some other node over a network. */
  hasRemotePeer(self: NodeId): boolean {
    return [...this.#keys.keys()].some((id) => {
      const host = id === self ? undefined : this.locate(id)?.address.host;
      return host !== undefined && !isLoopback(host);
    });
  }

  /** How many shards of one object the storage nodes whose key is known can hold. */
  get knownSlots(): number {
    const ring = new Map(this.#members.ring?.record.nodes.map((node) => [node.id, node]));
    return [...this.#keys.keys()].reduce((sum, id) => sum + slotsOf(ring.get(id)), 0);
  }

  #refresh(): void {
    const keys = new Map<NodeId, PeerId>(this.#members.list().map(({ id, peerId }) => [id, peerId]));
    for (const { id, storage } of storageNodes(this.#config)) {
      if (storage.peerId !== undefined) keys.set(id, storage.peerId);
    }
    this.#keys = keys;
    this.#peers = new Set(keys.values());
  }
}
