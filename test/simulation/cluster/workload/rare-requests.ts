// The requests of rare-failures.ts, which the models do not draw.

import { KIB } from '../../../../src/base/core/limits.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { operations } from '../../../../src/contracts/operations.ts';
import { INTERVAL_SECONDS_MIN } from '../../../../src/contracts/snapshot-schedules.ts';
import { contextHeaders, HEADER } from '../../../../src/net/bus/rpc/envelope.ts';
import { CaseBucket } from './case-bucket.ts';
import type { Connections } from './connections.ts';
import { ACCOUNTS, type World } from './world.ts';

const [account] = ACCOUNTS;
/** With small bodies, a node sends less than this to a client that does not read. */
const LONG_BODY_BYTES = 1_300 * KIB;
const POLICY_RACES = 24;

export class RareRequests {
  readonly #world: World;
  readonly #connections: Connections;

  constructor(world: World, connections: Connections) {
    this.#world = world;
    this.#connections = connections;
  }

  async putWithInvalidToken(): Promise<void> {
    const bucket = await this.#create('an invalid write token');
    const body = Buffer.from('refused');
    const headers = contextHeaders({ requestId: 'INVALID', accountId: account });
    headers.append(HEADER.params, JSON.stringify(bucket.object));
    headers.append(HEADER.writeToken, '0'.repeat(64));
    const { control } = this.#connections.bus;
    const reply = await control.request(operations.PutObject.subject, body, { headers, timeout: 5_000 });
    if (!reply.string().includes('InvalidRequest') || (await bucket.has({ body })))
      bucket.report(`the write is not refused: ${reply.string()}`);
  }

  /** A policy that denies a write may take effect between its admission and its commit. */
  async raceWithPolicy(): Promise<void> {
    const bucket = await this.#create('a policy races with a write');
    const Bucket = bucket.name;
    const denial = {
      Effect: 'Deny',
      Principal: '*',
      Action: 's3:PutObject',
      Resource: `arn:aws:s3:::${Bucket}/*`,
    };
    const Policy = JSON.stringify({ Version: '2012-10-17', Statement: [denial] });
    let stored = await bucket.put();
    for (let race = 0; race < POLICY_RACES; race += 1) {
      const body = this.#world.contents.create(100);
      const put = () =>
        this.#world.ask('PutObject', bucket.object, { account, body, expects: ['AccessDenied'] });
      const [{ reply }] = await Promise.all([
        systemClock.sleep(race % 6).then(put),
        bucket.send('PutBucketPolicy', { Bucket, Policy }),
      ]);
      if (reply !== undefined) stored = { body };
      if (!(await bucket.has(stored))) bucket.report('the object is gone');
      await bucket.send('DeleteBucketPolicy', { Bucket });
    }
  }

  /** The third run of a schedule also has to delete what the second one has left. */
  async expireSnapshots(): Promise<void> {
    const bucket = await this.#create('a schedule keeps one snapshot');
    const Name = bucket.name;
    await bucket.send('PutSnapshotSchedule', {
      Name,
      Buckets: [Name],
      IntervalSeconds: INTERVAL_SECONDS_MIN,
      KeepCount: 1,
    });
    await systemClock.sleep(2.5 * INTERVAL_SECONDS_MIN * 1000);
    const { Snapshots } = await bucket.send('ListSnapshots', {});
    const kept = Snapshots.filter(({ Schedule }) => Schedule === Name).length;
    if (kept !== 1) bucket.report(`it has kept ${kept}`);
    await bucket.send('DeleteSnapshotSchedule', { Name });
  }

  async storeLongBody(): Promise<{ bucket: CaseBucket; body: Buffer }> {
    const bucket = await this.#create('a long body');
    return { bucket, ...(await bucket.put({}, LONG_BODY_BYTES)) };
  }

  /** Reads an object and its snapshot, which may fail but must not return wrong bytes. Only the snapshot remains. */
  async readSlowly(): Promise<void> {
    const { bucket, body } = await this.storeLongBody();
    const { Buckets } = await bucket.send('CreateSnapshot', { Name: bucket.name, Buckets: [bucket.name] });
    const read = async (Bucket: string) => {
      const { bytes, error } = await this.#world.ask(
        'GetObject',
        { ...bucket.object, Bucket },
        { account, readsAfterMs: 8_000 },
      );
      if (bytes?.equals(error ? body.subarray(0, bytes.length) : body) === false)
        bucket.report('it has wrong bytes');
    };
    await Promise.all([bucket.name, Buckets[0].Alias].map(read));
    await bucket.tryEverywhere('DeleteObject', bucket.object);
  }

  /** The client reads nothing until long after the object was deleted. Its second blob is not open by then. */
  async readDeleted(readsAfterMs: number): Promise<void> {
    const { bucket, body } = await this.storeLongBody();
    const appended = await bucket.put({ WriteOffsetBytes: body.length }, 100 * KIB);
    const [{ bytes, error }] = await Promise.all([
      this.#world.ask('GetObject', bucket.object, { account, readsAfterMs }),
      systemClock.sleep(3_000).then(() => bucket.send('DeleteObject', bucket.object)),
    ]);
    if (bytes?.equals(Buffer.concat([body, appended.body])) !== true)
      bucket.report(`the download has lost its data: ${error?.message}`);
  }

  async #create(title: string): Promise<CaseBucket> {
    const bucket = new CaseBucket(this.#world, title);
    await bucket.create({});
    return bucket;
  }
}
