// A cluster of real nodes whose disks have kinds, for tests of storage classes.

import { mkdir, readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { DiskKind } from '../../src/base/core/disk-kind.ts';
import type { ReplyOf } from '../../src/contracts/operations.ts';
import type { ObjectRecord, RingRecord } from '../../src/contracts/records.ts';
import type { ClassDefinition } from '../../src/contracts/storage-classes.ts';
import * as codec from '../../src/metadata/records/record-codec.ts';
import * as subjects from '../../src/metadata/subjects.ts';
import type { Bus } from '../../src/net/bus/connection.ts';
import { NO_READ_CACHE, TestCluster, type TestClusterOptions } from './cluster.ts';
import { storedRecord } from './metadata-stream.ts';
import { until } from './until.ts';

/** The disks share the file system of the test machine, which may be nearly full. */
const WATERMARKS = '[watermark]\nnear_full_fraction = 0.01\nfull_fraction = 0.01';
const LIMIT_MS = 60_000;

export interface ClassClusterOptions extends Omit<TestClusterOptions, 'nodes'> {
  /** The kinds of the disks of each node. The first disk is its data directory. */
  readonly disks: readonly (readonly DiskKind[])[];
}

export class ClassCluster {
  readonly cluster: TestCluster;
  readonly #bus: Bus;

  private constructor(cluster: TestCluster, bus: Bus) {
    this.cluster = cluster;
    this.#bus = bus;
  }

  /** Resolves when every node has published its kinds. No class is defined yet. */
  static async start({ disks, config = '', ...options }: ClassClusterOptions): Promise<ClassCluster> {
    const cluster = await TestCluster.start({
      s3: NO_READ_CACHE,
      ...options,
      nodes: disks.length,
      config: config.includes('[watermark]') ? config : `${config}\n${WATERMARKS}`,
    });
    const started = new ClassCluster(cluster, await cluster.nodeBus());
    try {
      await Promise.all(disks.map((kinds, at) => started.#giveDisks(at + 1, kinds)));
      return started;
    } catch (error) {
      await started.close();
      throw error;
    }
  }

  /** The directory of a disk other than the first. Disks are numbered from 1. */
  diskPath(node: number, disk: number): string {
    return join(this.cluster.directory, `disk-${node}-${disk}`);
  }

  /** Replaces the definitions without the checks of `class set`. Resolves when every node has them. */
  async defineClasses(storageClasses: readonly ClassDefinition[]): Promise<void> {
    // A cluster that began with files gets its cluster record with the first stored setting.
    await this.cluster.ask(1, 'AdminChangeSetting', { key: 's3.signature_v2', value: 'none' });
    const before = codec.decodeCluster(await storedRecord(this.#bus, subjects.CLUSTER_SUBJECT));
    const record = { ...before, storageClasses, epoch: before.epoch + 1, changed: new Date().toISOString() };
    await this.#bus.control.nats.request(subjects.CLUSTER_SUBJECT, codec.encodeRecord(record), {
      timeout: 30_000,
    });
    const hasCopy = async (node: number): Promise<boolean> => {
      const home = join(this.cluster.directory, `node-${node}`);
      const name = (await readdir(home, { recursive: true })).find((path) => path.endsWith('cluster.json'));
      return name !== undefined && (await readFile(join(home, name), 'utf8')).includes(record.changed);
    };
    for (const node of this.cluster.nodeIds) await until(() => hasCopy(node), LIMIT_MS);
  }

  /** The current record of a key, from the metadata stream. */
  async record(bucket: string, key: string): Promise<ObjectRecord> {
    const { id } = codec.decodeBucket(await storedRecord(this.#bus, subjects.bucketSubject(bucket)));
    return codec.decodeObject(await storedRecord(this.#bus, subjects.objectSubject(id, key)));
  }

  async ring(): Promise<RingRecord> {
    return codec.decodeRing(await storedRecord(this.#bus, subjects.RING_SUBJECT));
  }

  /** The layout that the record gives each blob of an object, such as `2+1 ssd` or `2+1 any`. */
  async kindsOf(bucket: string, key: string): Promise<readonly string[]> {
    const { blobs } = await this.record(bucket, key);
    return blobs.map(({ k, m, diskKind = 'any' }) => `${k}+${m} ${diskKind}`);
  }

  /** How many shards the disks of each kind hold, as the nodes count them. */
  async shardsByKind(nodes: readonly number[] = this.cluster.nodeIds): Promise<Record<DiskKind, number>> {
    const counts = { ssd: 0, hdd: 0 };
    for (const node of nodes) {
      const { disks } = await this.cluster.ask<ReplyOf<'AdminDisks'>>(node, 'AdminDisks');
      for (const { kind, shards } of disks) if (kind !== undefined) counts[kind] += shards;
    }
    return counts;
  }

  async close(): Promise<void> {
    await this.#bus.close();
    await this.cluster.close();
  }

  async #giveDisks(node: number, [first, ...others]: readonly DiskKind[]): Promise<void> {
    const change = (request: object) => this.cluster.ask(node, 'AdminDisks', { node, ...request });
    await change({ action: 'set', disk: '1', kind: first });
    for (const [at, kind] of others.entries()) {
      const path = this.diskPath(node, at + 2);
      await mkdir(path);
      await change({ action: 'add', path, kind });
    }
    await until(async () => {
      const { diskKinds = {} } = codec.decodeNode(await storedRecord(this.#bus, subjects.nodeSubject(node)));
      return Object.values(diskKinds).reduce((sum, { disks }) => sum + disks, 0) === 1 + others.length;
    }, LIMIT_MS);
  }
}
