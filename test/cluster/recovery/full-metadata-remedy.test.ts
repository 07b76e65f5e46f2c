// The second of two machines is lost, so the first cannot truncate the stream and reaches its memory limit.
// The finding names a way out that needs no new machine.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { CreateBucketCommand, HeadObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { Machines } from '../../support/machines.ts';
import { followRemedy } from '../../support/remedies.ts';
import { until } from '../../support/until.ts';

const WAIT_MS = 120_000;
jest.setTimeout(4 * WAIT_MS);

/** Leaves the stream room for some 350 keys. The other parts of the node see the real memory. */
const SMALL_MEMORY = `const { constrainedMemory } = process;
process.constrainedMemory = () => (new Error().stack.includes('startMetadata') ? 500_000 : constrainedMemory());`;
const Bucket = 'full';
let machines, first, second, s3;
let keys = 0;

const put = () =>
  s3.send(new PutObjectCommand({ Bucket, Key: String((keys += 1)), Body: '' })).then(
    () => 200,
    (error) => error.$metadata?.httpStatusCode,
  );

beforeAll(async () => {
  machines = await Machines.create();
  const preload = join(machines.directory, 'small-memory.cjs');
  await writeFile(preload, SMALL_MEMORY);
  const environment = { NODE_OPTIONS: `--require ${preload}` };
  [first, second] = [machines.add({ environment }), machines.add({ environment })];
  await first.init();
  await second.join(first);
  await first.json('rs', 'set', '1+1', '--wait');
  s3 = first.s3();
  await s3.send(new CreateBucketCommand({ Bucket }));
});
afterAll(() => machines.close());

test('full metadata has room again after the printed commands have removed the lost machine', async () => {
  await second.kill();
  await until(async () => {
    expect(await Promise.all(Array.from({ length: 16 }, put))).toContain(507);
    return true;
  }, WAIT_MS);
  await followRemedy(first, 'status', 'If a node is permanently lost, run', async ({ run }) => {
    const values = { ID: '2' };
    const refusal = await run('predastore node retire', { values, code: 2 });
    const [, narrowing] = /"predastore (rs set [^"]+)"/.exec(refusal);
    expect(await first.predastore(...narrowing.split(' '))).toMatchObject({ code: 0 });
    await run('predastore node retire', { values });
  });
  await until(async () => (await put()) === 200, WAIT_MS);
  expect(await s3.send(new HeadObjectCommand({ Bucket, Key: '1' }))).toMatchObject({ ContentLength: 0 });
});
