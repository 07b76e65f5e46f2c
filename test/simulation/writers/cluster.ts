// Three nodes in simulated time with the real write path, metadata log, views, truncation, reclaimer and orphan
// collector. NATS is simulated, and shards are kept in memory.

import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { ClusterRing } from '../../../src/cluster/cluster-ring.ts';
import { nodeId } from '../../../src/base/core/ids.ts';
import { shardKeyText } from '../../../src/base/core/shard-key.ts';
import { createStores } from '../../../src/node/start/start-objects.ts';
import { Orphans } from '../../../src/objects/maintenance/orphans.ts';
import { startReclaimer } from '../../../src/objects/maintenance/reclaimer.ts';
import { ShardRepairer } from '../../../src/objects/maintenance/shard-repairer.ts';
import { METADATA_STREAM } from '../../../src/metadata/subjects.ts';
import { BodyTurns } from '../../../src/objects/body-turns.ts';
import { ReplicationClaims } from '../../../src/objects/removal.ts';
import { KeyLocks } from '../../../src/base/platform/key-locks.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { noMetrics } from '../../../src/base/platform/metrics.ts';
import { createErasureCode } from '../../../src/storage/shards/erasure/reed-solomon.ts';
import { MemoryShards } from '../../support/memory-shards.ts';
import { SeededChance } from '../../support/seeded-chance.ts';
import { closeAll, settled } from './model/real-io.ts';
import { SimBus } from './model/sim-bus.ts';
import { SimNode } from './model/sim-node.ts';
import { SimServers } from './model/sim-servers.ts';
import { SimTime } from '../sim-time.ts';
import { ringWith, rulesWith } from '../../support/placement.ts';
import { addShardPoints } from './pause-points.ts';
import { unlimitedScheduler } from '../../support/scheduler.ts';
import { openGate, timeOf } from '../../support/open-gate.ts';

const GRACE_MS = 10_000;
const INTERVAL_MS = 5_000;
const STORY_LIMIT_MS = 3_600_000;
/** Node 1 writes and is paused. It holds no shards, so the other two can collect all of them. */
const RING = Object.assign(ringWith([1, 2, 3]), { order: () => [nodeId(2), nodeId(3)] });

const CONFIG = { ringEpoch: 1, nodes: [1, 2, 3].map((id) => ({ id, storage: { weight: 1 } })) };

/** The length of a stream that `truncateAll` can truncate. */
export const KEPT_MESSAGES = 20;
export const SECRET = { bytes: Buffer.alloc(32, 7) };

export class Cluster {
  readonly time = new SimTime();
  readonly shards = new MemoryShards(3);
  /** Writer, then two others. */
  nodes = [];
  areDisksFull = false;
  readonly #chance = new SeededChance(1);
  readonly servers = new SimServers(this.time, this.#chance.fork('servers'));
  readonly #directory = mkdtempSync(join(existsSync('/dev/shm') ? '/dev/shm' : tmpdir(), 'predastore-sim-'));
  readonly machines: readonly SimNode[];
  #fillers = 0;

  constructor(streamMessages: number) {
    const { time } = this;
    time.settled = settled;
    addShardPoints(this.shards);
    const bus = new SimBus(time, this.servers, this.#chance.fork('bus'));
    this.machines = this.servers.all.map((server, index) => {
      const chance = this.#chance.fork(`node ${index}`);
      const parts = { time, bus, server, chance, directory: this.#directory, logger: silentLogger };
      return new SimNode({ id: index + 1, options: { streamMessages }, ...parts });
    });
  }

  get stream() {
    return this.servers.all[0].stream(METADATA_STREAM);
  }

  start(): Promise<void> {
    return this.run(async () => {
      while (this.machines.some(({ plane }) => plane === undefined)) await this.time.sleep(100);
      this.nodes = this.machines.map((node) => this.#assemble(node));
    });
  }

  /** Writes until the stream has lost every message that it has now. `nodes` are those that run. */
  async truncateAll(nodes = this.nodes): Promise<void> {
    const upTo = this.stream.lastSequence;
    const filler = () =>
      this.nodes[1].metadata.objects.remove(
        { bucketId: 'filler', key: `${(this.#fillers += 1)}` },
        '',
        'any',
      );
    while (this.stream.firstSequence <= upTo) {
      for (let round = 0; round < 6; round += 1)
        await Promise.all(Array.from({ length: KEPT_MESSAGES }, filler));
      await this.time.sleep(1_000);
      await Promise.all(nodes.map(({ metadata }) => metadata.truncate()));
    }
  }

  /** Lets simulated time pass until the story has ended. */
  async run<T>(story: () => Promise<T>): Promise<T> {
    let isOver = false;
    const result = story();
    const end = () => (isOver = true);
    result.then(end, end);
    await this.time.run(
      this.time.nowMs + STORY_LIMIT_MS,
      () => isOver,
      () => undefined,
    );
    if (!isOver) throw new Error('the story does not end');
    return result;
  }

  async close(): Promise<void> {
    for (const { process } of this.machines) process.kill();
    await closeAll();
    rmSync(this.#directory, { recursive: true });
  }

  #assemble({ id, plane: metadata, process }: SimNode) {
    const { clock } = process;
    const self = nodeId(id);
    const random = this.#chance.fork(`objects ${id}`);
    const common = {
      self,
      metadata,
      clock,
      random,
      shards: this.shards,
      logger: silentLogger,
      metrics: noMetrics,
    };
    const inForce = new ClusterRing(CONFIG, metadata.members);
    const ring = { ...RING, poolOf: () => RING, hasLeft: (node) => inForce.hasLeft(node) };
    const context = {
      ...common,
      rules: rulesWith({ k: 1, m: 1, floor: 2 }),
      ring,
      turns: new KeyLocks(),
      bodyTurns: new BodyTurns(clock),
      replicationClaims: new ReplicationClaims(),
      time: timeOf(clock),
      erasureCode: createErasureCode,
      delays: metadata.leases.delays,
      pins: metadata.pins,
      kmsSecrets: { secretOf: () => SECRET },
    };
    const state = { notes: { stream: metadata.blobs.stream } };
    const scheduler = unlimitedScheduler(clock);
    const maintenance = {
      ...common,
      store: this.#storeOf(self),
      objects: context,
      ring: RING,
      state,
      scheduler,
      gate: openGate(clock),
    };
    const stopping = new AbortController().signal;
    startReclaimer({
      ...common,
      isOnFullDisk: () => this.areDisksFull,
      graceMs: GRACE_MS,
      intervalMs: INTERVAL_MS,
    });
    void collectForever(new Orphans(maintenance, { graceMs: GRACE_MS, stopping }), clock);
    return {
      process,
      metadata,
      ...createStores(context),
      repairer: new ShardRepairer(maintenance, stopping),
    };
  }

  #storeOf(node) {
    const held = this.shards.stored.get(node);
    return {
      keys: async (after, limit) =>
        [...held.keys()]
          .sort()
          .filter((name) => after === undefined || name > shardKeyText(after))
          .slice(0, limit)
          .map((name) => ({ writeId: name.slice(0, 32), index: Number(name.slice(33)) })),
      stat: async (key) => (held.has(shardKeyText(key)) ? {} : undefined),
      delete: (keys) => this.shards.remove(node, keys),
    };
  }
}

async function collectForever(orphans: Orphans, clock): Promise<never> {
  for (;;) {
    await clock.sleep(INTERVAL_MS);
    // A pass that is interrupted by a pause times out, and is repeated.
    await orphans.pass().catch((error) => {
      if (error.retryable !== true) throw error;
    });
  }
}
