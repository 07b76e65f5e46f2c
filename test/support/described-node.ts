// One node's disks and metadata plane on a real NATS server, with descriptions and mirrors.

import { cp, mkdir, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { startDiskMetadata, type DiskMetadata } from '../../src/cluster/disks/disk-metadata.ts';
import type { MetadataPlane } from '../../src/metadata/metadata-store.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { noMetrics } from '../../src/base/platform/metrics.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { DiskNode } from './disk-node.ts';
import { MetadataPlanes, type TestPlane } from './metadata-planes.ts';
import { someBlob, someObject } from './sample-records.ts';
import { startNats, type TestNats } from './nats-server.ts';
import { store } from './segment-stores.ts';
import { until } from './until.ts';

export const CLUSTER_KEY = Buffer.alloc(32, 9);
export const NODE_KEY = 'the key of the node';
const RUNTIME = { clock: systemClock, random: systemRandom, logger: silentLogger, metrics: noMetrics };

export class DescribedNode {
  readonly node: DiskNode;
  readonly planes = new MetadataPlanes();
  readonly cluster = { layout: undefined, nodes: 1, parity: 1, version: { v: 1, version: 6 } };
  nats: TestNats;
  opened!: TestPlane;
  carried!: DiskMetadata;
  changesBytesMax = 1e9;

  private constructor(node: DiskNode, nats: TestNats) {
    this.node = node;
    this.nats = nats;
  }

  /** A node that is not started. */
  static async create(): Promise<DescribedNode> {
    const node = await DiskNode.create();
    node.plan = { checksHistory: true };
    await writeFile(node.directory.nodeKeyFile, NODE_KEY);
    return new DescribedNode(node, await startNats({ syncs: false }));
  }

  get plane(): MetadataPlane {
    return this.opened.plane;
  }

  /** For each disk, why it is held. */
  get holds(): (string | undefined)[] {
    return this.node.status.disks.map(({ held }) => held);
  }

  /** Resolves when every disk has been checked. */
  async start(
    disks = 0,
    options: { restores?: boolean; isForming?: boolean; isCarriedOver?: boolean } = {},
  ): Promise<void> {
    const { node, changesBytesMax } = this;
    this.opened = await this.planes.open(this.nats.urls, 1, node.directory.view, {
      streamMessages: 5,
      ...options,
    });
    await node.start(disks);
    const plan = { node: node.disks, metadata: this.plane, clusterKey: CLUSTER_KEY, changesBytesMax };
    this.carried = await startDiskMetadata({ ...plan, cluster: () => this.cluster, tickMs: 20 }, RUNTIME);
    await this.untilChecked();
  }

  untilChecked(): Promise<void> {
    return until(async () => this.node.disks.all.every((disk) => disk.checked?.store === disk.store));
  }

  untilMirrors(state: string | undefined): Promise<void> {
    return until(async () => this.carried.mirrors.status?.state === state);
  }

  async stop(): Promise<void> {
    await this.plane.blobs.catchUp();
    await this.carried.stop();
    await this.node.store.close();
    await this.planes.close(this.opened);
  }

  /** Stores an object with one shard, on the given disk. */
  async put(key: string, disk = 2) {
    const blob = someBlob();
    const shard = { writeId: blob.write, index: 0 };
    await this.node.disks.all.find(({ id }) => id === disk)?.use((target) => store(target, shard, 100));
    await this.plane.objects.put({ bucketId: 'b', key }, someObject({ blobs: [blob] }), 'any');
    return shard;
  }

  /** Copies the stream and the data directory of the stopped node, without its disks. Returns the restore. */
  async backUp(name: string): Promise<() => Promise<void>> {
    const { server } = this.nats;
    const { path, view } = this.node.directory;
    const places = [join(server.directory, server.name), view, join(path, 'disk-positions.json')];
    const copyOf = (at: number): string => join(this.node.base, name, String(at));
    const whileStopped = async (work: (place: string, copy: string) => Promise<void>): Promise<void> => {
      await server.kill('SIGTERM');
      for (const [at, place] of places.entries()) await work(place, copyOf(at));
      server.start();
      await server.waitHealthy();
    };
    await mkdir(join(this.node.base, name));
    await whileStopped((place, copy) => cp(place, copy, { recursive: true }));
    return () =>
      whileStopped(async (place, copy) => {
        await rm(place, { recursive: true });
        await cp(copy, place, { recursive: true });
      });
  }

  /** Gives the stopped node a NATS server without streams, and takes its view away. */
  async loseMetadata(): Promise<void> {
    await this.nats.stop();
    this.nats = await startNats({ syncs: false });
    await rm(this.node.directory.view, { recursive: true });
    await rm(join(this.node.directory.path, 'disk-positions.json'), { force: true });
  }

  async close(): Promise<void> {
    this.node.hooks.clear();
    await (this.carried as DiskMetadata | undefined)?.stop();
    await this.planes.closeAll();
    await this.node.close();
    await this.nats.stop();
  }
}
