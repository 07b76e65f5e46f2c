// The events of the recovery matrix. Each gets a healthy cluster with data, and the verdict that it gave.
//
// What the verdict promised must hold afterwards. Where it promised nothing, the loss must be reported by name,
// and nothing that was still readable may be destroyed.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdirSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { PutObjectCommand } from '@aws-sdk/client-s3';
import { expect } from '@jest/globals';
import type { Machine } from '../machines.ts';
import { until } from '../until.ts';
import { WAIT_MS, type Deployment } from './deployment.ts';
import { PLAIN, SECOND_CLASS } from './ledger.ts';

export async function eachDiskIsLost(site: Deployment, verdict): Promise<void> {
  for (const disk of site.disks) {
    await site.first.kill();
    rmSync(disk, { recursive: true });
    mkdirSync(disk);
    site.noteLoss(site.first);
    await site.first.start();
    await site.expectIntact();
    await site.run(site.first, 'predastore disk replace 2 --force');
    await site.expectRecovered(verdict);
  }
  for (const machine of site.members) await systemDiskIsLost(site, verdict, machine);
}

/** All disks of the first machine are lost, and as many more machines as the verdict allows. */
export async function machineIsLost(site: Deployment, verdict): Promise<void> {
  if (verdict.failures_tolerated > 0) return machinesAreGivenUp(site, verdict);
  await site.first.kill();
  for (const disk of site.disks.splice(0)) rmSync(disk, { recursive: true });
  site.noteLoss(site.first);
  return systemDiskIsLost(site, verdict, site.first);
}

async function systemDiskIsLost(site: Deployment, verdict, machine: Machine): Promise<void> {
  // The metadata on the other disks and machines may lag by a second, so the cluster is caught up first.
  if ((await machine.pid()) !== undefined) await site.health();
  await machine.kill();
  const others = site.members.filter((other) => other !== machine);
  if (verdict.failures_tolerated > 0) await site.expectIntact(others);
  site.reinstall(machine);
  if (others.length + site.disks.length === 0) return expectTotalLoss(machine);
  const isSoleMember = verdict.metadata_nodes.length === 1 && verdict.metadata_nodes[0] === machine.id;
  await site.recover(isSoleMember ? site.members : [machine]);
  await site.expectRecovered(verdict);
}

/** The node does not pass for an empty store, and `recover` says that it found nothing. */
async function expectTotalLoss(machine: Machine): Promise<void> {
  const { length } = await machine.log();
  await machine.launch();
  await until(async () => (await machine.log()).includes('predastore recover', length));
  expect((await machine.log()).slice(length)).not.toContain('"msg":"ready"');
  await machine.stop();
  const { code, stdout, stderr } = await machine.predastore('recover', '--apply');
  expect({ code, text: stdout + stderr }).toMatchObject({
    code: 2,
    text: expect.stringMatching(/no disk, view or stream/),
  });
}

/** As many machines as the verdict allows die. New ones take their place. */
async function machinesAreGivenUp(site: Deployment, verdict): Promise<void> {
  const ids = site.members.slice(0, verdict.failures_tolerated).map(({ id }) => id);
  const lost = site.members.splice(0, ids.length);
  await Promise.all(lost.map((machine) => machine.kill()));
  await site.expectIntact();
  for (const id of ids) {
    const spare = await site.addMachine({ domain: `new-${id}` });
    await site.run(site.first, `predastore metadata move ${id} ${spare.id} --force --wait`);
    await site.run(site.first, `predastore node remove ${id} --force`);
  }
  await site.expectRecovered(verdict);
}

export async function oneIsRestored(site: Deployment, verdict): Promise<void> {
  const { first } = site;
  const isAlone = site.members.length === 1;
  await first.stop();
  await site.backUp(first);
  await first.start();
  const backedUp = site.ledger.copy();
  await site.health();
  await site.ledger.write(first.s3(5));
  await site.health();
  await first.stop();
  await site.restore(first);
  if (isAlone && site.disks.length === 0) {
    // Nothing on the machine knows of the later writes.
    site.ledger = backedUp;
    await first.start();
    return site.expectRecovered(verdict);
  }
  const { length } = await first.log();
  await first.launch();
  const s3 = first.s3();
  const wrong: unknown[] = [];
  const asksForRecovery = async () => (await first.log()).slice(length).includes('predastore recover');
  await until(async () => {
    const findings = await site.ledger.check(s3);
    wrong.push(...findings.filter(({ outcome }) => outcome !== 'unreadable'));
    return findings.length === 0 || wrong.length > 0 || asksForRecovery();
  }, WAIT_MS);
  expect(wrong).toEqual([]);
  if (await asksForRecovery()) await site.recover(verdict.failures_tolerated > 0 ? [first] : site.members);
  return site.expectRecovered(verdict);
}

/** The backups are from different times, as after a rolling upgrade, so the verdict promises nothing. */
export async function allAreRestored(site: Deployment): Promise<void> {
  const states = [site.ledger.copy()];
  for (const machine of site.members) {
    await machine.stop();
    await site.backUp(machine);
    await machine.start();
    await site.health();
    await site.ledger.write(machine.s3(5));
    await site.health();
    states.push(site.ledger.copy());
  }
  await site.stop();
  for (const machine of site.members) await site.restore(machine);
  await site.recover(site.members);
  await site.untilOrphansAreJudged();
  // The metadata is that of the newest backup, or of the second disk, which was not restored.
  site.ledger = states.at(site.disks.length > 0 ? -1 : -2)!;
  const findings = await site.ledger.check(site.first.s3(3));
  const objects = await site.lostObjects();
  const named = new Set(objects.map(({ bucket, key }) => `${bucket}/${key}`));
  const isNamed = ({ Bucket, Key, outcome }) =>
    outcome === 'unreadable' && named.has(`${Bucket.replace(/-snap-.*/, '')}/${Key}`);
  expect(findings.filter((finding) => !isNamed(finding))).toEqual([]);
  // Every backup holds the first round.
  expect(findings.filter(({ Key }) => /^(round-1\/|multipart)/.test(Key))).toEqual([]);
  if (findings.length > 0) await site.health((health) => health.lost_objects > 0 && !health.caught_up);
  await site.run(site.first, 'predastore lost discard --all --partly-readable --yes');
  await site.acceptRecovery();
  await site.health();
}

/** Every stream and view is lost. A metadata backup is older than the last writes. */
export async function allMetadataIsLost(site: Deployment, verdict): Promise<void> {
  if (site.hasSecondClass) await site.run(site.first, `predastore class apply ${SECOND_CLASS} --wait`);
  await site.run(site.first, 'predastore tasks start backups');
  const copies = join(site.first.nodeDir, 'metadata-copies');
  await until(async () => readdirSync(copies).some((name) => name.endsWith('.copy')), WAIT_MS);
  for (const size of [100, 200_000])
    await site.ledger.put(site.first.s3(5), `later-${size}`, randomBytes(size));
  await site.ledger.put(site.first.s3(5), 'later-second-class', randomBytes(70_000), SECOND_CLASS);
  for (const key of ['appended', 'later-second-class'])
    await site.ledger.append(site.first.s3(5), key, randomBytes(70_000));
  await site.ledger.rename(site.first.s3(5), 'renamed-1', 'later-name');
  await site.health();
  for (const machine of site.members) {
    await machine.kill();
    for (const name of ['nats', 'view'])
      rmSync(join(machine.nodeDir, name), { recursive: true, force: true });
  }
  await site.recover(site.members);
  await site.untilOrphansAreJudged();
  // Unless a mirror or a further backup has the rename, it is undone. The object must have exactly one name.
  const findings = await site.ledger.check(site.first.s3(5));
  if (findings.some(({ Key, outcome }) => Key === 'later-name' && outcome === 'missing'))
    site.ledger.noteRename('later-name', 'renamed-1');
  await site.expectIntact();
  if (site.hasSecondClass) await expectClassesKept(site);
  await site.acceptRecovery();
  await site.expectRecovered(verdict);
}

/** After a rebuild, every blob still has the layout of its class, and moves wait for the operator. */
async function expectClassesKept(site: Deployment): Promise<void> {
  for (const { nodeDir } of site.members) {
    const { record } = JSON.parse(readFileSync(join(nodeDir, 'cluster.json'), 'utf8'));
    expect(record).toMatchObject({ storageClasses: [{ name: SECOND_CLASS }] });
  }
  const remaining = async () => (await site.first.json('rs')).reencoding?.remaining_objects;
  await until(async () => (await remaining()) !== undefined, WAIT_MS);
  expect(await remaining()).toBe(0);
  expect(await site.first.json('recovery', 'status')).toMatchObject({ provisional: true, released: [] });
  await site.run(site.first, 'predastore rs resume');
  expect(await site.first.json('recovery', 'status')).toMatchObject({ released: ['protection'] });
}

/** Needs a network namespace of its own (scripts/test/test-recovery.sh). */
export async function portIsBlocked(site: Deployment, verdict): Promise<void> {
  const cut = site.members.at(-1)!;
  const table = `ip cell${randomBytes(4).toString('hex')}`;
  const rule = `ip daddr ${cut.address} udp dport 9991 drop`;
  execFileSync('nft', [`table ${table} { chain in { type filter hook input priority 0; ${rule}; }; }`]);
  try {
    const health = await site.health((now) => now.blocked_ports?.length > 0 && now.state !== 'unknown');
    expect(health).toMatchObject({
      caught_up: false,
      failures_tolerated: Math.max(0, verdict.failures_tolerated - 1),
      blocked_ports: expect.arrayContaining([expect.objectContaining({ to: cut.id, port: 9991 })]),
    });
    const stopped = site.members.slice(1, 1 + health.failures_tolerated);
    await site.stop(stopped);
    if (verdict.failures_tolerated > 0) await site.expectIntact([site.first]);
    await site.start(stopped);
  } finally {
    execFileSync('nft', [`delete table ${table}`]);
  }
  await site.expectRecovered(verdict);
}

/** The uploads begin before the drain and end after the removal. */
export async function nodeIsRemovedDuringUploads(site: Deployment, verdict): Promise<void> {
  if (site.members.length === 2) {
    // The third machine becomes a metadata member, and three members never become fewer.
    await site.addMachine();
    await site.health();
  }
  const leaving = await site.addMachine();
  await site.health();
  const s3 = site.first.s3();
  const uploads = Array.from({ length: 8 }, (_, at) => slowUpload(site, s3, `slow-${at}`));
  const finishers = await Promise.all(uploads);
  try {
    // Going back to one mirrored machine gives up redundancy, which a drain refuses by default.
    await site.run(
      site.first,
      `predastore node drain ${leaving.id} ${site.disks.length > 0 ? '--force' : ''}`,
    );
    const remove = () => site.run(site.first, `predastore node remove ${leaving.id}`);
    await until(() => remove().then(() => true), WAIT_MS);
  } finally {
    await Promise.all(finishers.map((finish) => finish()));
  }
  site.members.pop();
  await leaving.kill();
  await site.expectIntact();
  await site.expectRecovered(site.members.length === 3 ? { failures_tolerated: 1 } : verdict);
}

/** Overwrites an object slowly. Resolves with a function that sends the rest and notes the outcome. */
async function slowUpload(site: Deployment, s3, Key: string): Promise<() => Promise<void>> {
  await site.ledger.put(s3, Key, randomBytes(1000));
  const [bytes, Body] = [randomBytes(16 * 1024 * 1024), new PassThrough()];
  const sent = s3.send(new PutObjectCommand({ Bucket: PLAIN, Key, Body, ContentLength: bytes.length })).then(
    () => site.ledger.note({ Bucket: PLAIN, Key }, bytes),
    (error) => error.$metadata?.httpStatusCode ?? String(error),
  );
  let offset = 0;
  const send = (length) => Body.write(bytes.subarray(offset, (offset += length)));
  send(1024 * 1024);
  const timer = setInterval(() => send(64 * 1024), 1_000);
  return async () => {
    clearInterval(timer);
    Body.end(bytes.subarray(offset));
    expect([undefined, 503]).toContain(await sent);
  };
}

/** The cluster was set up with the previous release. It goes to this one, back, and forward again. */
export async function upgradeIsRolledBack(site: Deployment, verdict): Promise<void> {
  const previous = site.first.release;
  let isWriting = true;
  let acknowledged = 0;
  const writers = site.members.map(async (machine) => {
    const s3 = machine.s3(3);
    for (let count = 0; isWriting; count += 1) {
      const put = site.ledger.put(
        s3,
        `load-${machine.address}-${count}`,
        randomBytes(count % 2 ? 90_000 : 900),
      );
      // A write that fails while its node restarts promises nothing.
      acknowledged += await put.then(
        () => 1,
        () => 0,
      );
      await new Promise((resolve) => setTimeout(resolve, 500));
    }
  });
  try {
    for (const release of [undefined, previous, undefined]) {
      for (const machine of site.members) {
        await machine.stop();
        machine.release = release;
        await machine.start();
        await site.health(undefined, machine);
      }
      await site.ledger.write(site.first.s3(5));
      await site.expectIntact([site.first]);
    }
    await site.run(site.first, 'predastore upgrade status\npredastore upgrade finalize');
  } finally {
    isWriting = false;
    await Promise.all(writers);
  }
  expect(acknowledged).toBeGreaterThan(site.members.length);
  await site.expectRecovered(verdict);
}
