// The shard client of a worker. It reads the shards of this node from their files, and those of other nodes
// over connections of its own, which it judges as the main thread judges its own.

import { releaseBody, type ByteRange } from '../../base/core/body.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { DIALLING_WORKERS_MAX } from '../../base/core/limits.ts';
import type { MaybePromise } from '../../base/core/maybe-promise.ts';
import type { ShardOnDisks } from '../../base/core/shard-key.ts';
import { lagFree } from '../../base/platform/clock.ts';
import { systemFiles } from '../../base/platform/files.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { settled } from '../../base/platform/task.ts';
import type { LinkLoad } from '../../base/core/link-load.ts';
import { isLoopback } from '../../base/core/ip-range.ts';
import { createTransport } from '../../net/transport/create-transport.ts';
import type { NodeKey } from '../../net/transport/node-key.ts';
import type { Transport } from '../../net/transport/transport.ts';
import { BorrowedShards, readWhole } from '../../storage/borrowed-shards.ts';
import { createShardClient } from '../../storage/shards/client/node-shard-client.ts';
import type { ShardClient, ShardGetOutcome, ShardReads } from '../../storage/shards/shard-client.ts';
import type { Channel } from './channel.ts';
import { relayedBody } from './downloads.ts';
import type { MainMethods, Peer, PeerEvent, ReadSettings } from './protocol.ts';

export interface WorkerShardsParts extends Runtime, Pick<ReadSettings, 'workers' | 'transport'> {
  readonly main: Channel<MainMethods>;
  readonly node: NodeId;
  readonly worker: number;
  readonly nodeKey: NodeKey;
  readonly links: LinkLoad;
}

export class WorkerShards implements ShardReads {
  readonly condition: ShardReads['condition'];
  readonly pace: ShardReads['pace'];
  readonly #parts: WorkerShardsParts;
  readonly #local: BorrowedShards;
  readonly #transport: Transport;
  readonly #remote: ShardClient;
  readonly #dials: boolean;
  readonly #listeners = new Map<PeerEvent['kind'], (node: NodeId) => void>();
  #peers: readonly Peer[] = [];

  constructor(parts: WorkerShardsParts) {
    const { main, node: self, clock, logger, nodeKey, links } = parts;
    this.#parts = parts;
    this.#dials = parts.worker <= DIALLING_WORKERS_MAX;
    this.#local = new BorrowedShards({
      ...{ clock, logger, files: systemFiles, borrowers: parts.workers },
      owner: {
        lend: (key) => main.ask('lendShard', key),
        takeBack: (id, latencyMs) => main.tell('takeShardBack', { id, latencyMs }),
        get: (key, range) => this.#getThroughMain(self, key, range),
      },
    });
    const membership = (peer: string): boolean => this.#peers.some(({ peerId }) => peerId === peer);
    this.#transport = createTransport({ kind: parts.transport, nodeKey, membership, links, clock, logger });
    const subscribe = (kind: PeerEvent['kind']) => (listener: (node: NodeId) => void) => {
      this.#listeners.set(kind, listener);
      return () => void this.#listeners.delete(kind);
    };
    this.#remote = createShardClient({
      ...parts,
      self,
      transport: this.#transport,
      resolve: (node) => this.#peers.find(({ id }) => id === node),
      onReturn: subscribe('return'),
      onShutdownNotice: subscribe('shutdown'),
    });
    this.condition = (node) => this.#remote.condition(node);
    this.pace = (node, disks) => this.#remote.pace(node, disks);
    links.exist = () => this.#dials && this.#peers.some(({ address }) => !isLoopback(address.host));
  }

  /** Connects to new peers at once, so that no read waits for the handshake. */
  setPeers(peers: readonly Peer[]): void {
    const added = peers.filter(({ id }) => this.#peers.every((known) => known.id !== id));
    this.#peers = peers;
    if (this.#dials) for (const { id } of added) this.#remote.probe(id);
  }

  notePeer({ node, kind }: PeerEvent): void {
    if (this.#dials) this.#listeners.get(kind)?.(node);
  }

  isLocal(node: NodeId): boolean {
    return node === this.#parts.node;
  }

  get(node: NodeId, key: ShardOnDisks, range: ByteRange): Promise<ShardGetOutcome> {
    if (this.isLocal(node)) return this.#local.get(key, range);
    return this.#dials ? this.#remote.get(node, key, range) : this.#getThroughMain(node, key, range);
  }

  read(
    node: NodeId,
    key: ShardOnDisks,
    range: ByteRange,
    onLate?: () => void,
  ): MaybePromise<Uint8Array | undefined> {
    const isLocal = this.isLocal(node);
    if (!isLocal && this.#dials) return this.#remote.read(node, key, range, onLate);
    const { clock } = this.#parts;
    const pace = this.pace(node, key);
    // As on the main thread, the wait for a local disk does not count as latency.
    if (isLocal) pace.answered(0, clock.monotonicMs());
    const read = isLocal ? this.#local.read(key, range) : readWhole(this.get(node, key, range), range);
    if (!(read instanceof Promise) || onLate === undefined) return read;
    const late = lagFree(clock).after(pace.stallMs, onLate);
    return read.finally(() => late.cancel());
  }

  async close(): Promise<void> {
    await this.#remote.close();
    await this.#transport.close();
  }

  async #getThroughMain(node: NodeId, key: ShardOnDisks, range: ByteRange): Promise<ShardGetOutcome> {
    const { main } = this.#parts;
    const found = await main.ask('getShard', { node, key, range });
    if (found === undefined) return { kind: 'absent' };
    const body = relayedBody(found, main);
    body.bytes.borrow?.({ isSlow: false });
    const cancel = (): void => settled(releaseBody(body), 'its reader gets the error of a running read');
    return { kind: 'found', download: { lengthBytes: found.shardBytes, bytes: body.bytes, cancel } };
  }
}
