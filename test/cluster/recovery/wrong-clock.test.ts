// Real nodes whose wall clock is ahead. The requests to such a node are signed with its time.

import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  ListObjectsV2Command,
  PutBucketLifecycleConfigurationCommand,
  PutObjectCommand,
  PutObjectRetentionCommand,
} from '@aws-sdk/client-s3';
import { afterEach, beforeEach, expect, test } from '@jest/globals';
import { DAY_MS } from '../../../src/base/platform/clock.ts';
import { Machines } from '../../support/machines.ts';
import { until, untilValue } from '../../support/until.ts';

// This is longer than ordinary downtime.
const AHEAD_MS = 40 * DAY_MS;
let machines, first, shift, version;

beforeEach(async () => {
  machines = await Machines.create();
  const file = join(machines.directory, 'offsets.json');
  const preload = new URL(`../../support/faults/shifted-clock.js?file=${file}`, import.meta.url);
  shift = async (wallMs) => {
    await writeFile(`${file}.new`, JSON.stringify({ wallMs, monotonicMs: 0 }));
    await rename(`${file}.new`, file);
  };
  first = machines.add({ environment: { NODE_OPTIONS: `--import ${preload.href}` } });
  await first.init();
  const s3 = first.s3();
  await s3.send(new CreateBucketCommand({ Bucket: 'vault', ObjectLockEnabledForBucket: true }));
  const lock = {
    ObjectLockMode: 'COMPLIANCE',
    ObjectLockRetainUntilDate: new Date(Date.now() + 10 * DAY_MS),
  };
  const object = { Bucket: 'vault', Key: 'ledger' };
  const { VersionId } = await s3.send(new PutObjectCommand({ ...object, ...lock, Body: 'x' }));
  version = { ...object, VersionId };
  const Rules = [{ Status: 'Enabled', Filter: {}, Expiration: { Days: 10 } }];
  await s3.send(
    new PutBucketLifecycleConfigurationCommand({ Bucket: 'vault', LifecycleConfiguration: { Rules } }),
  );
});
afterEach(() => machines.close());

function sendAhead(command) {
  const s3 = first.s3();
  s3.config.systemClockOffset = AHEAD_MS;
  return s3.send(command);
}

const listed = async () => (await sendAhead(new ListObjectsV2Command({ Bucket: 'vault' }))).Contents ?? [];
const statusOn = async (machine) => (await machine.predastore('status')).stdout;

/** Resolves when the first node has scanned the bucket. */
async function applyRules() {
  const report = async (verb) => (await first.json('tasks', verb, 'lifecycle')).nodes[0].lifecycle;
  const { examined } = await report('start');
  await until(async () => (await report('start')).examined > examined);
  await until(async () => !(await report('status')).running);
}

async function expectNothingPasses() {
  await applyRules();
  expect(await listed()).toHaveLength(1);
  for (const command of [
    new DeleteObjectCommand(version),
    new PutObjectRetentionCommand({ ...version, Retention: {} }),
  ])
    await expect(sendAhead(command)).rejects.toMatchObject({ name: 'AccessDenied' });
}

test('a single machine that starts ahead deletes nothing until the operator confirms the time', async () => {
  await shift(AHEAD_MS);
  for (const end of ['kill', 'stop']) {
    await first[end]();
    await first.start();
  }
  await expectNothingPasses();
  const status = await statusOn(first);
  expect(status).toMatch(/Delayed on node 1: lifecycle expiry.*\n {12}Nothing confirms 40 days/);
  await first.json(.../If it is right, run "predastore (.*?)"/.exec(status)[1].split(' '), '--yes');
  await applyRules();
  expect(await listed()).toEqual([]);
  await sendAhead(new DeleteObjectCommand(version));
  expect(await statusOn(first)).not.toContain('Delayed');
}, 180_000);

test('a leader whose clock jumps deletes nothing, and is not ready until the clock is corrected', async () => {
  const second = machines.add();
  await second.join(first);
  await shift(AHEAD_MS);
  const named = 'Check the time on node 1: its clock is 40 days ahead';
  expect(
    await untilValue(
      () => statusOn(second),
      (text) => text.includes(named) && text.includes('refuses signed requests'),
    ),
  ).toMatch(/^Degraded/);
  await expectNothingPasses();
  await shift(0);
  await second.json('status', '--wait', '--allow-unprotected');
  expect(await statusOn(second)).not.toMatch(/Delayed|Check the time/);
}, 180_000);
