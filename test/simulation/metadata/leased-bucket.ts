// A bucket of write-once keys for the simulation. Its operations pass the real wrappers of the service, which decide when a read uses
// the lease and how long a reply waits.

import type { BucketRecord, ObjectRecord } from '../../../src/contracts/records.ts';
import type { MetadataPlane } from '../../../src/metadata/metadata-store.ts';
import type { Versioned } from '../../../src/metadata/records/commits.ts';
import { withHeldReplies } from '../../../src/s3/service/fast-reads/held-replies.ts';
import { leasedRecordOf, leasing } from '../../../src/s3/service/fast-reads/leased-reads.ts';

export class LeasedBucket {
  /** Reads that passed no barrier. */
  leasedReads = 0;
  readonly #name: string;
  readonly #isOfCluster: boolean;

  /** `isOfCluster`: the lease is that of the whole cluster, and the bucket has no setting. */
  constructor(name: string, isOfCluster = false) {
    this.#name = name;
    this.#isOfCluster = isOfCluster;
  }

  /** Creates the bucket or changes its lease. A lease of 0 removes the setting. */
  async setLease({ buckets, leases }: MetadataPlane, leaseMs: number): Promise<void> {
    const name = this.#name;
    const current = await buckets.get(name);
    if (this.#isOfCluster) await leases.cluster.set(leaseMs);
    if (this.#isOfCluster && current !== undefined) return;
    const record: BucketRecord = {
      ...{ v: 1, id: name, name, account: '111111111111', region: 'sim', state: 'active' },
      ...{ created: '2026-01-02T03:04:05.678Z', public: false, declared: false },
      settings:
        leaseMs === 0 || this.#isOfCluster
          ? {}
          : { fastReads: { rules: [{ keys: '*', writeOnce: true }], leaseMs } },
    };
    await buckets.put(record, current === undefined ? 'absent' : { revision: current.revision });
  }

  async get(plane: MetadataPlane, key: string): Promise<Versioned<ObjectRecord> | undefined> {
    const read = leasing(
      plane.leases.records,
      async (call) => ({ result: { found: leasedRecordOf(call), isLeased: true } }),
      async () => ({ result: { found: await plane.objects.get({ bucketId: this.#name, key }) } }),
    );
    const { result } = await this.#serve(plane, 'GetObject', { Key: key }, read);
    if (result.isLeased) this.leasedReads += 1;
    return result.found;
  }

  /** The value of each key with the prefix. */
  async list(plane: MetadataPlane, prefix: string): Promise<ReadonlyMap<string, string>> {
    const query = { bucketId: this.#name, prefix, delimiter: '', after: '', limit: 1_000 };
    const list = async () => ({ result: await plane.objects.list(query) });
    const { result } = await this.#serve(plane, 'ListObjectsV2', { Prefix: prefix }, list);
    return new Map(result.entries.map(({ object }) => [object.key, `v${object.record.size}`]));
  }

  /** Any write of the key. Unlike PutObject, these do not wait for their own commits, so they count as DeleteObject. */
  async write<T>(plane: MetadataPlane, key: string, work: () => Promise<T>): Promise<T> {
    const write = async () => ({ result: { outcome: await work() } });
    return (await this.#serve(plane, 'DeleteObject', { Key: key }, write)).result.outcome;
  }

  #serve(plane: MetadataPlane, operation: string, parameters: object, handler) {
    const call = { operation, parameters: { Bucket: this.#name, ...parameters }, context: {} };
    return withHeldReplies(plane, { [operation]: handler })[operation](call);
  }
}
