// `status`, `du` and the metrics show the capacity and the fault tolerance of each storage class.

import { mkdir } from 'node:fs/promises';
import { CreateBucketCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { ClassCluster } from '../../support/class-cluster.ts';
import { followRemedy, terminalOf } from '../../support/remedies.ts';
import { until } from '../../support/until.ts';

const LIMIT_MS = 120_000;
const Bucket = 'classes';
/** One more than a page of the count. */
const EMPTY_OBJECTS = 1_001;

let site: ClassCluster;

beforeAll(async () => {
  site = await ClassCluster.start({ disks: [['ssd', 'hdd', 'hdd']], dataShards: 1, parityShards: 0 });
}, LIMIT_MS);
afterAll(() => site?.close(), LIMIT_MS);

test(
  'without classes, du does not mention them',
  async () => {
    expect(await site.cluster.predastore('du')).toEqual({
      code: 0,
      text: expect.not.stringMatching(/class/i),
    });
  },
  LIMIT_MS,
);

test(
  'each class has its own row, series and totals',
  async () => {
    const { cluster } = site;
    await site.defineClasses([
      { name: 'STANDARD', diskKind: 'ssd' },
      { name: 'STANDARD_IA', diskKind: 'hdd', code: { k: 1, m: 1 } },
      { name: 'GLACIER_IR', diskKind: 'hdd', code: { k: 2, m: 1 } },
    ]);
    await until(async () => (await site.ring()).nodes[0].kinds !== undefined, LIMIT_MS);
    const s3 = cluster.s3(1);
    await s3.send(new CreateBucketCommand({ Bucket }));
    const put = (Key, bytes, StorageClass?) =>
      s3.send(new PutObjectCommand({ Bucket, Key, Body: Buffer.alloc(bytes), StorageClass }));
    await put('cold', 70_000, 'STANDARD_IA');
    await put('hot', 1_000);
    const keys = Array.from({ length: EMPTY_OBJECTS }, (_, at) => `empty-${at}`).values();
    await Promise.all(
      Array.from({ length: 32 }, async () => {
        for (const key of keys) await put(key, 0);
      }),
    );
    await until(async () => (await cluster.ask(1, 'AdminHealth')).caught_up, LIMIT_MS);

    const { text } = await cluster.predastore('status');
    expect(text).toMatch(/^Degraded/);
    expect(text).toMatch(/GLACIER_IR lacks disks: .*\n.* --kind hdd/);
    const { text: details } = await cluster.predastore('status', '--verbose');
    expect(details).toMatch(/^ {2}STANDARD +ssd +1\+0 .* 0 +0 +ok$/m);
    expect(details).toMatch(/GLACIER_IR and STANDARD_IA share disks/);

    const usage = JSON.parse((await cluster.predastore('du', '--classes', '--json')).text);
    expect(usage.class_totals).toEqual([
      { name: 'STANDARD_IA', objects: 1, bytes: 70_000 },
      { name: 'STANDARD', objects: EMPTY_OBJECTS + 1, bytes: 1_000 },
    ]);
    // A bucket may be deleted while `du` counts.
    const deleted = await cluster.ask(1, 'AdminUsage', { bucket: 'deleted', count_classes: {} });
    expect(deleted.counted_classes).toEqual({ classes: [] });
    const [hot, cold] = usage.storage_classes.map(({ capacity }) => capacity);
    // All three disks are on one file system, which counts once.
    expect(cold.raw_bytes).toBe(hot.raw_bytes);
    // Each disk measures the free space at its own time.
    expect(cold.usable_bytes / hot.usable_bytes).toBeCloseTo(0.5, 1);
    expect(cold.used_bytes).toBeGreaterThanOrEqual(140_000);
    expect(hot.used_bytes).toBeLessThan(70_000);

    const series = /^predastore_class_state\{class="GLACIER_IR",kind="hdd",state="lacks-disks".*\} 1$/m;
    await until(async () => series.test(await cluster.probe(1, '/-/metrics')), LIMIT_MS);
  },
  3 * LIMIT_MS,
);

test(
  'a class that lacks disks gets one with the printed command',
  async () => {
    const PATH = site.diskPath(1, 4);
    await mkdir(PATH);
    await followRemedy(terminalOf(site.cluster), 'status', 'predastore disk add PATH', ({ run }) =>
      run('predastore disk add', { values: { PATH } }),
    );
  },
  3 * LIMIT_MS,
);
