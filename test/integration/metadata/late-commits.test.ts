// Commits that come too late for their shards: the stream refuses them once their write is condemned.
// Over three real nats-servers: the condition is judged before the quorum has the mark.

import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import type { ObjectRecord } from '../../../src/contracts/records.ts';
import type { MetadataPlane } from '../../../src/metadata/metadata-store.ts';
import { MetadataPlanes } from '../../support/metadata-planes.ts';
import { someBlob, someObject, somePart, someUpload } from '../../support/sample-records.ts';
import { startNats, type TestNats } from '../../support/nats-server.ts';

const RACES = 100;
const planes = new MetadataPlanes();
let nats: TestNats;
let one: MetadataPlane;
let two: MetadataPlane;

beforeAll(async () => {
  nats = await startNats({ servers: 3 });
  const opened = await Promise.all([planes.open(nats.urls, 1), planes.open(nats.urls, 2)]);
  [one, two] = [opened[0].plane, opened[1].plane];
});
afterAll(async () => {
  await planes.closeAll();
  await nats.stop();
});

const at = (key: string) => ({ bucketId: 'late', key });

async function commit(key: string, record: ObjectRecord): Promise<number> {
  const outcome = await one.objects.put(at(key), record, 'any');
  if (outcome.kind !== 'committed') throw new Error(outcome.kind);
  return outcome.revision;
}

const after = <T>(delayMs: number, work: () => Promise<T>) =>
  delayMs > 0 ? sleep(delayMs).then(work) : work();

function whileIntact({ write }) {
  const watch = one.objects.watchWrite(write);
  return { expected: 'any', condition: () => !watch.isMarkedOrphan() };
}

/** A commit at one node and the mark against it at the other. Each says which fate of the write its caller goes by. */
function rivals(key: string) {
  const blob = someBlob();
  const expected = whileIntact(blob);
  return {
    async put(): Promise<string> {
      const { kind } = await one.objects.put(at(key), someObject({ blobs: [blob] }), expected);
      return kind === 'committed' ? 'named' : 'unknown';
    },
    async condemn(): Promise<string> {
      await two.blobs.markOrphans([blob.write]);
      await two.blobs.catchUp();
      return two.blobs.stateOf(blob.write);
    },
  };
}

describe('a condemned write', () => {
  test('is refused as an object and as a part; every other write of the key is not', async () => {
    const before = someObject();
    await commit('condemned', before);
    const blob = someBlob();
    const intact = whileIntact(blob);
    await two.blobs.markOrphans([blob.write]);
    const late = await one.objects.put(at('condemned'), someObject({ blobs: [blob] }), intact);
    expect(late).toEqual({ kind: 'conflict' });
    expect((await two.objects.get(at('condemned')))?.record).toEqual(before);
    const upload = someUpload({ key: 'parts' });
    await one.uploads.create('late', upload);
    const address = { ...at('parts'), uploadId: upload.id };
    const part = await one.uploads.putPart(address, somePart({ blobs: [blob] }), intact.condition);
    expect(part).toEqual({ kind: 'conflict' });
    expect(await one.uploads.putPart(address, somePart())).toMatchObject({ kind: 'committed' });
    const other = someBlob();
    const put = one.objects.put(at('condemned'), someObject({ blobs: [other] }), whileIntact(other));
    expect(await put).toMatchObject({ kind: 'committed' });
  });

  test('is visible if committed before it was marked, and refused afterwards', async () => {
    const [early, late] = [rivals('early'), rivals('late')];
    expect(await early.put()).toBe('named');
    expect(await early.condemn()).toBe('named');
    expect(await late.condemn()).toBe('unknown');
    expect(await late.put()).toBe('unknown');
  });

  // The node beside the leader may win every race, so nothing is expected of who wins.
  test('is either committed and visible, or refused, however closely commit and mark race', async () => {
    for (let turn = 0; turn < RACES; turn += 1) {
      const { put, condemn } = rivals(`race ${turn}`);
      const putLeadMs = (turn % 21) - 10;
      const [promised, fate] = await Promise.all([after(-putLeadMs, put), after(putLeadMs, condemn)]);
      expect({ turn, fate }).toEqual({ turn, fate: promised });
    }
  });
});

describe('a commit that expects the end of the stream', () => {
  const putAsOf = (key, record, asOf) =>
    one.objects.put(at(key), record, { expected: 'any', condition: undefined, asOf });

  async function writeAlone(): Promise<number> {
    for (let commits = 0; commits < 200; commits += 1) {
      await one.reached(await commit('alone', someObject()), 5000);
      const end = one.buckets.barrier().probableEnd();
      if (end !== undefined) return end;
    }
    throw new Error('the node never became the only writer');
  }

  test('is stored directly after that position, however closely another writer races it', async () => {
    const outcomes = new Set();
    for (let race = 0; race < 6; race += 1) {
      const end = await writeAlone();
      const record = someObject();
      // In even rounds the other commit is sent first, and this node's view does not have it yet.
      const other = race % 2 === 0 ? two.objects.put(at('other'), someObject(), 'any') : undefined;
      if (other !== undefined) await sleep(race / 2);
      const [outcome] = await Promise.all([putAsOf(`end-${race}`, record, end), other]);
      const stored = await two.objects.get(at(`end-${race}`));
      expect(stored).toEqual(outcome.kind === 'committed' ? { record, revision: end + 1 } : undefined);
      outcomes.add(outcome.kind);
    }
    expect(outcomes).toContain('committed');
  });
});
