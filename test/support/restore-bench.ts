// The service of two nodes with snapshots, for tests of restore and fork. Hooks pause a call between the
// decision about a key and its commit.

import { forkPages, restorePages } from '../../src/net/client/snapshot-pages.ts';
import { renameObject } from '../../src/features/rename/rename-object.ts';
import { snapshotParts } from '../../src/features/snapshots/start-snapshots.ts';
import { createRestorer } from '../../src/objects/stored-objects.ts';
import { SnapshotReadBench } from './snapshot-read-bench.ts';
import { until } from './until.ts';

export class RestoreBench {
  readonly base: SnapshotReadBench;
  /** Awaited once, before the next commit of a restore or a fork. */
  beforeCommit: (() => Promise<unknown>) | undefined;
  readonly service;

  private constructor(base: SnapshotReadBench) {
    this.base = base;
    const { plane, context } = base.stores.nodes[0];
    const restorer = createRestorer(context);
    const paused =
      (permit) =>
      async (...args) => {
        await permit(...args);
        const hook = this.beforeCommit;
        this.beforeCommit = undefined;
        await hook?.();
      };
    this.service = base.serviceWith({
      snapshots: { ...snapshotParts(plane), completenessProblem: () => undefined },
      keyService: {
        choose: async (account, name) => ({
          arn: arnOf(account, name),
          generation: 1,
          secret: { bytes: Buffer.alloc(32, 9) },
        }),
        describe: (account, name) => ({ arn: arnOf(account, name), alias: '' }),
      },
      renameStore: (request) => renameObject(context, request),
      restorer: {
        ...restorer,
        restoreKey: ({ permitWrite, permitRemoval, ...request }) =>
          restorer.restoreKey({
            ...request,
            permitWrite: paused(permitWrite),
            permitRemoval: paused(permitRemoval),
          }),
        forkKey: ({ permitRead, ...request }) =>
          restorer.forkKey({ ...request, permitRead: paused(permitRead) }),
      },
    });
  }

  static async start(): Promise<RestoreBench> {
    return new RestoreBench(await SnapshotReadBench.start());
  }

  async ask(operation, parameters, asked = {}) {
    return (await this.service.ask(operation, parameters, asked)).result;
  }

  put(Bucket, Key, body, more = {}) {
    return this.ask('PutObject', { Bucket, Key, ...more }, { body });
  }

  async bucketWith(objects: Record<string, string>, more = {}): Promise<string> {
    const Bucket = await this.base.newBucket(more);
    for (const [key, body] of Object.entries(objects)) await this.put(Bucket, key, body);
    return Bucket;
  }

  /** Returns the number of the snapshot, as requests name it. */
  async snapshot(bucket: string): Promise<string> {
    return String((await this.ask('CreateSnapshot', { Buckets: [bucket] })).Number);
  }

  /** Every key with its text, read through the other node. */
  async contentOf(Bucket: string): Promise<Record<string, string>> {
    const { Contents = [] } = await this.ask('ListObjectsV2', { Bucket });
    return Object.fromEntries(
      await Promise.all(Contents.map(async ({ Key }) => [Key, await this.base.read(Bucket, Key)])),
    );
  }

  /** Runs all pages. Returns the keys that were restored and removed, and the error code of the others. */
  async restore(request, asked = {}) {
    const store = { restoreSnapshot: (page) => this.ask('RestoreSnapshot', page, asked) };
    const report = { restored: [], removed: [], errors: {} };
    for await (const { Restored, Removed, Errors } of restorePages(store, request, { attempts: 1 })) {
      report.restored.push(...Restored.map(({ Key }) => Key));
      report.removed.push(...Removed.map(({ Key }) => Key));
      for (const { Key, Code } of Errors) report.errors[Key] = Code;
    }
    return report;
  }

  /** Runs all pages, and returns the last reply. */
  async fork(request, asked = {}) {
    const store = { forkBucket: (page) => this.ask('ForkBucket', page, asked) };
    let last;
    for await (const page of forkPages(store, request, { attempts: 1 })) last = page;
    return last;
  }

  deny(Bucket: string, ...statements: object[]) {
    const Statement = statements.map(({ key = '*', ...statement }) => ({
      Effect: 'Deny',
      Principal: '*',
      Resource: `arn:aws:s3:::${Bucket}/${key}`,
      ...statement,
    }));
    return this.ask('PutBucketPolicy', {
      Bucket,
      Policy: JSON.stringify({ Version: '2012-10-17', Statement }),
    });
  }

  /** A caller of the owning account who has only these actions. */
  userWith(...actions: string[]) {
    const principalArn = `arn:aws:iam::123456789012:user/user-${this.service.policies.size}`;
    this.service.policies.set(principalArn, [{ bucket: '*', actions }]);
    return { principalArn };
  }

  /** Deletes the only snapshot of its bucket, and the shards that no record names afterwards. */
  async dropSnapshot(Snapshot: string, asked = {}): Promise<void> {
    const { snapshots, usage } = this.base.stores.plane;
    const { buckets } = await snapshots.get(Number(Snapshot));
    await this.ask('DeleteSnapshot', { Snapshot }, asked);
    await until(() =>
      usage.catchUp().then(() => buckets.every(({ id }) => usage.of(id).snapshotObjects === 0)),
    );
    await this.base.stores.reclaim();
  }
}

function arnOf(account: string, name = 'default'): string {
  return name.startsWith('arn:') ? name : `arn:aws:kms:ap-southeast-2:${account}:key/${name}`;
}
