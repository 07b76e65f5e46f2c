// The services of two nodes over real metadata planes and shards in memory, for tests that read snapshots.

import { createSnapshotBuckets } from '../../src/objects/buckets/snapshot-buckets.ts';
import { createBucketStore } from '../../src/objects/buckets/stored-buckets.ts';
import { snapshotBucketName } from '../../src/contracts/snapshots.ts';
import { collect } from '../../src/base/core/body.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { ReencodingBench } from './reencoding-bench.ts';
import { ACCOUNT, REGION, ServiceBench } from './service-bench.ts';
import { until } from './until.ts';

export class SnapshotReadBench {
  readonly stores: ReencodingBench;
  readonly services: ServiceBench[];
  readonly snapshotBuckets;
  #buckets = 0;

  private constructor(stores: ReencodingBench) {
    this.stores = stores;
    this.snapshotBuckets = createSnapshotBuckets(stores.plane, REGION);
    this.services = stores.nodes.map((_node, at) => this.serviceWith({}, at));
  }

  static async start(): Promise<SnapshotReadBench> {
    return new SnapshotReadBench(await ReencodingBench.start(2));
  }

  /** Another service of a node, with some of its parts replaced. */
  serviceWith(parts, node = 0): ServiceBench {
    const { plane, objects, multipart } = this.stores.nodes[node];
    return new ServiceBench({
      objects,
      multipart,
      buckets: createBucketStore({ metadata: plane, clock: systemClock, random: systemRandom }),
      snapshotBuckets: createSnapshotBuckets(plane, REGION),
      view: plane.buckets,
      usage: plane.usage,
      ...parts,
    });
  }

  /** Asks the first node. */
  async ask(operation, parameters, asked = {}) {
    return (await this.services[0].ask(operation, parameters, asked)).result;
  }

  async newBucket(more = {}, asked = {}): Promise<string> {
    this.#buckets += 1;
    const Bucket = `bucket-${this.#buckets}`;
    await this.ask('CreateBucket', { Bucket, ...more }, asked);
    return Bucket;
  }

  /** `asked` has the caller; the other fields are parameters of the request. */
  put(Bucket, Key, body, { asked = {}, ...more } = {}) {
    return this.ask('PutObject', { Bucket, Key, ...more }, { body, ...asked });
  }

  /** Reads through the second node. Returns the text of the object, or the code of the error. */
  async read(Bucket, Key, asked = {}, more = {}): Promise<string> {
    try {
      const { body } = await this.services[1].ask('GetObject', { Bucket, Key, ...more }, asked);
      return (await collect(body.bytes, 100_000_000)).toString();
    } catch (error) {
      if (error.status === undefined) throw error;
      return error.code;
    }
  }

  /** Takes a snapshot of one bucket. */
  async snapshot(bucketName: string) {
    const { snapshots, buckets, usage } = this.stores.plane;
    const { id, name, account } = (await buckets.get(bucketName)).record;
    const created = new Date().toISOString();
    const covered = { id, name, account };
    const { record } = await snapshots.create((number) => ({
      v: 1,
      number,
      account: ACCOUNT,
      created,
      buckets: [covered],
    }));
    const { number } = record;
    const remove = () => snapshots.change(number, () => undefined);
    /** Deletes the only snapshot of the bucket, waits for the collector, and deletes the unused shards. */
    const release = async () => {
      await remove();
      await until(() => usage.catchUp().then(() => usage.of(id).snapshotObjects === 0), 20_000);
      await this.stores.reclaim();
    };
    return { alias: snapshotBucketName(covered, number), remove, release };
  }
}
