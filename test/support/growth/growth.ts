// Grows a cluster from one machine to seven, pulls a disk and retires the first machine. Run it with
// scripts/test/growth.sh.
//
// It checks that no acknowledged write is lost, that no request fails during a step after the SDK's default
// retries, and that the health verdict is true after each step. Requests may fail while processes are killed.

import assert from 'node:assert/strict';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Machines } from '../machines.ts';
import { SeededChance } from '../seeded-chance.ts';
import { VerifyingClient } from './client.ts';
import { createNetwork, mountDisk, pullDisk, unmountDisks } from './hosts.ts';
import { note, Site } from './site.ts';

const MIB = 1024 * 1024;
const BASELINE_MS = 10_000;
const KILL_WITHIN_MS = 6_000;
const ATTEMPTS_WITH_KILLS = 20;

const { values: options } = parseArgs({
  options: {
    mib: { type: 'string', default: '64' },
    kills: { type: 'boolean', default: false },
    seed: { type: 'string', default: String(Date.now()) },
  },
});
const chance = new SeededChance(options.seed);
createNetwork();
const machines = await Machines.create();
const client = new VerifyingClient(chance.fork('client'));
const site = new Site(machines, client, chance.fork('site'));
if (options.kills) site.attempts = ATTEMPTS_WITH_KILLS;

/** `work` may resolve with a function that describes its result, given the seconds that the step took. */
async function step(name: string, expected: { members: number; tolerated: number }, work): Promise<void> {
  note(name);
  client.takeLatencies();
  const failedBefore = client.failed.length;
  const startedMs = performance.now();
  const killing =
    options.kills && sleep(chance.integer(0, KILL_WITHIN_MS)).then(() => site.killRandomProcess());
  const [describe] = await Promise.all([work(), killing]);
  const health = await site.settled(expected.members);
  const seconds = (performance.now() - startedMs) / 1000;
  note(`  ${seconds.toFixed(1)} s; latency in ms: ${JSON.stringify(client.takeLatencies())}`);
  if (typeof describe === 'function') note(`  ${await describe(seconds)}`);
  note(`  ${health.summary}`);
  if (!options.kills) assert.deepEqual(client.failed.slice(failedBefore), []);
  assert.equal(health.failures_tolerated, expected.tolerated);
  await site.checkVerdict(health);
  assert.deepEqual(client.wrong, []);
}

async function growTo(count: number): Promise<void> {
  while (site.members.length < count) await site.addMachine();
}

async function reencode(code: string) {
  await site.command('rs', 'set', code);
  const { codes } = await site.waitFor(['rs'], ({ reencoding }) => reencoding?.state === 'done');
  assert.deepEqual(
    codes.map((one) => `${one.data_shards}+${one.parity_shards}`),
    [code],
  );
  return (seconds) => `re-encoded ${(codes[0].bytes / MIB / seconds).toFixed(1)} MiB/s of objects`;
}

async function addSeventh() {
  const { id } = await site.addMachine();
  return async (seconds) => {
    const { nodes } = await site.command('node', '--count');
    const all = nodes.reduce((sum, { shards }) => sum + shards, 0);
    const ratio = nodes.find(({ node }) => node === id).shards / (all / nodes.length);
    assert(ratio > 0.5 && ratio <= 1.2, `the seventh machine received ${ratio} times its share`);
    const { nodes: listed } = await site.command('disk', 'list', '--node', String(id));
    const rate = listed[0].used_bytes / MIB / seconds;
    return `moved ${ratio.toFixed(2)} times its fair share, at ${rate.toFixed(1)} MiB/s of shards`;
  };
}

async function loseDisk(path: string): Promise<void> {
  pullDisk(path);
  await site.waitFor(['status'], ({ health }) => health?.reasons.some((line) => line.includes('Disk 2')));
  await site.settled(5);
  await site.command('disk', 'remove', '2', '--node', '1', '--force');
}

async function retire(machine): Promise<void> {
  await site.command('node', 'drain', String(machine.id));
  const isEmpty = ({ nodes }) => nodes.find(({ node }) => node === machine.id).shards === 0;
  await site.waitFor(['node', '--count'], isEmpty);
  await site.waitFor(['status'], ({ health }) => health?.metadata_nodes?.includes(machine.id) === false);
  await site.stopUsing(machine);
  await site.command('node', 'remove', String(machine.id));
}

async function run(): Promise<void> {
  note(`seed ${options.seed}`);
  const first = await site.addMachine();
  const disk = mountDisk(first.directory, 'second');
  const alone = { members: 1, tolerated: 0 };
  const full = { members: 5, tolerated: 2 };
  await client.fill(Number(options.mib));
  client.start();
  await step('one machine at RS(1,0)', alone, () => sleep(BASELINE_MS));
  await step('a second disk', alone, () => site.command('disk', 'add', disk, '--node', '1'));
  await step('three machines', { members: 3, tolerated: 1 }, () => growTo(3));
  await step('RS(2,1)', { members: 3, tolerated: 1 }, () => reencode('2+1'));
  await step('six machines', { members: 5, tolerated: 1 }, () => growTo(6));
  await step('RS(4,2)', full, () => reencode('4+2'));
  await step('no change', full, () => sleep(BASELINE_MS));
  await step('a seventh machine', full, addSeventh);
  await step('a disk is pulled', full, () => loseDisk(disk));
  await step('the first machine is retired', full, () => retire(first).then(() => site.discard(first)));
  await client.stop();
  await client.verifyAll();
  assert.deepEqual(client.wrong, []);
  note(
    `passed: ${client.acknowledged} writes acknowledged, ${client.failed.length} requests failed during kills`,
  );
}

try {
  await run();
} catch (error) {
  const logs = mkdtempSync(join(tmpdir(), 'predastore-growth-logs-'));
  for (const [at, machine] of machines.all.entries())
    writeFileSync(join(logs, `machine-${at + 1}.log`), await machine.log());
  console.error(error, client.failed.slice(-10), `The logs of the nodes are in ${logs}.`);
  process.exitCode = 1;
}
await Promise.all(machines.all.map((machine) => machine.close()));
unmountDisks();
await machines.close();
// After a failure the client's workers are still running.
process.exit();
