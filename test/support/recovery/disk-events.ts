// The events of the recovery matrix in which the disk with a node's metadata fails for a while. They need a
// Deployment with faulty disks.
//
// The verdict must stop counting that node, and what it says afterwards must hold when other nodes stop.

import { randomBytes } from 'node:crypto';
import { get } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { DeleteObjectCommand, PutObjectCommand } from '@aws-sdk/client-s3';
import { expect } from '@jest/globals';
import type { FaultyDisk } from '../faulty-disk.ts';
import type { Machine } from '../machines.ts';
import { until } from '../until.ts';
import { WAIT_MS, type Deployment } from './deployment.ts';
import { PLAIN, VERSIONED } from './ledger.ts';

interface DiskFault {
  readonly begin: (disk: FaultyDisk) => void;
  readonly end: (disk: FaultyDisk, machine: Machine) => Promise<void> | void;
  /** Without clients, only the node's own probes can notice the fault. */
  readonly hasWriters: boolean;
  /** Every shape needs all nodes for its shards, and a shard without room fails an upload with 507. */
  readonly refusesUploads?: true;
}

/** After many errors, a node with several disks tries one again only this late (docs/reference/disk-states.md). */
const DISK_RETRY_MS = 300_000;
const RESTART = 'restarting nats-server';
const WAITING = 'is restarted once its disk takes writes';

const FAULTS: Record<string, DiskFault> = {
  'is briefly full': {
    begin: (disk) => disk.fill(),
    end: (disk) => disk.free(),
    hasWriters: true,
    refusesUploads: true,
  },
  'returns I/O errors': {
    begin: (disk) => disk.failWrites(),
    end: (disk) => disk.acceptWrites(),
    hasWriters: true,
  },
  'turns read-only': {
    begin: (disk) => disk.turnReadOnly(),
    // The procedure of docs/reference/troubleshooting.md.
    end: async (disk, machine) => {
      await machine.stop();
      await disk.checkAndMount();
      await machine.start();
    },
    hasWriters: false,
  },
};

type Event = (site: Deployment, verdict) => Promise<void>;

function eventsOn(place: string, isLeader: boolean): Record<string, Event> {
  return Object.fromEntries(
    Object.entries(FAULTS).map(([what, fault]) => [
      `the metadata disk of ${place} ${what}`,
      (site, verdict) => diskFails(site, verdict, fault, isLeader),
    ]),
  );
}

export const ON_LEADER = eventsOn('the leader', true);
/** They need several metadata members. */
export const ON_FOLLOWER = eventsOn('a follower', false);

async function diskFails(site: Deployment, verdict, fault: DiskFault, isLeader: boolean): Promise<void> {
  const { nodes } = await site.first.json<{ nodes: { status }[] }>('status');
  const chosen = nodes.find(({ status }) => status.is_leader === isLeader)!;
  const victim = site.members.find(({ id }) => String(id) === chosen.status.node_id)!;
  const others = site.members.filter((machine) => machine !== victim);
  const [entry = victim] = others;
  const disk = site.dataDiskOf(victim);
  const { length } = await victim.log();
  const logged = async (text: string) => (await victim.log()).slice(length).split(text).length - 1;

  // A node gives up a disk that fails, and a remount undoes what was not synced.
  site.noteLoss(victim, { isLasting: true });
  fault.begin(disk);
  const stopWriting = fault.hasWriters ? keepWriting(entry) : undefined;
  try {
    await until(async () => (await logged(WAITING)) > 0, WAIT_MS);
    await until(async () => (await readinessOf(victim)) === 503 || verdict.failures_tolerated > 0, WAIT_MS);
    await expectNotCounted(site, verdict, victim, entry);
    if (verdict.failures_tolerated > 0)
      await (fault.refusesUploads ? site.expectChangingMetadata(entry) : site.expectServing(entry));
    expect(await logged(RESTART)).toBe(0);
  } finally {
    await stopWriting?.();
  }

  await fault.end(disk, victim);
  site.noteLoss(victim, { isLasting: false });
  await until(async () => (await readinessOf(victim)) === 200, WAIT_MS);
  await until(async () => {
    const report = await entry.json<{ nodes: { status }[] }>('status');
    return report.nodes.every(({ status }) => status.disks.every(({ state }) => state === 'active'));
  }, DISK_RETRY_MS + WAIT_MS);
  const after = await site.health((health) => health.state === 'healthy', entry);
  expect(after.failures_tolerated).toBe(verdict.failures_tolerated);
  const stopped = others.slice(0, after.failures_tolerated);
  await site.expectServingWithout(stopped, victim, after);
  await site.start(stopped);
  await site.expectRecovered(verdict);
}

async function expectNotCounted(site: Deployment, verdict, victim: Machine, entry: Machine): Promise<void> {
  if (verdict.failures_tolerated === 0) {
    await site.health(({ state }) => state === 'unavailable', entry);
    return;
  }
  const sentence = `Node ${victim.id} does not count as a metadata member`;
  const health = await site.health(
    ({ state, reasons }) => state === 'degraded' && reasons.some((reason) => reason.startsWith(sentence)),
    entry,
  );
  expect(health.failures_tolerated).toBeLessThan(verdict.failures_tolerated);
}

/** Writes mostly delete markers, which a full disk does not stop. Returns the function that stops. */
function keepWriting(machine: Machine): () => Promise<void> {
  const s3 = machine.s3();
  const stopping = new AbortController();
  const writing = (async () => {
    for (let count = 0; !stopping.signal.aborted; count += 1) {
      const command =
        count % 5 === 4
          ? new PutObjectCommand({ Bucket: PLAIN, Key: 'unchecked', Body: randomBytes(70_000) })
          : new DeleteObjectCommand({ Bucket: VERSIONED, Key: 'unchecked' });
      // Failures are expected during the fault.
      await Promise.allSettled([s3.send(command, { abortSignal: stopping.signal }), sleep(50)]);
    }
  })();
  return () => {
    stopping.abort();
    return writing;
  };
}

function readinessOf({ endpoint, access }: Machine): Promise<number | undefined> {
  return new Promise((resolve, reject) => {
    const options = { ca: access.ca, agent: false };
    get(`${endpoint}/-/readyz`, options, (reply) => resolve(reply.resume().statusCode)).once('error', reject);
  });
}
