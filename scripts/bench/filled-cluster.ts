// Starts a real cluster of three nodes for a benchmark, and fills it with records faster than requests could.

import { copyFile, mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { StreamClient } from '../../src/net/bus/jetstream/stream-client.ts';
import { loadConfig } from '../../src/contracts/config/load-config.ts';
import { present } from '../../src/base/core/assert.ts';
import { composeWriteId, nodeId, type NodeId } from '../../src/base/core/ids.ts';
import { dataDirectoryOf } from '../../src/storage/data-directory/data-directory.ts';
import { LocalCluster } from '../../src/tools/cli/local/local-cluster.ts';
import { startBus } from '../../src/cluster/nats-server/start-bus.ts';
import { encodeObject } from '../../src/metadata/records/record-codec.ts';
import { METADATA_STREAM, objectSubject } from '../../src/metadata/subjects.ts';
import { ViewBatch } from '../../src/metadata/view/view-batch.ts';
import { VIEW_FILE } from '../../src/metadata/view/view-file.ts';
import { View } from '../../src/metadata/view/view.ts';
import { systemClock as clock } from '../../src/base/platform/clock.ts';
import { silentLogger as logger } from '../../src/base/platform/log.ts';
import { loadMasterKey } from '../../src/base/platform/master-key.ts';
import { systemRandom as random } from '../../src/base/platform/random.ts';
import { runInSlices } from '../../src/base/platform/steps.ts';
import type { Store } from './load/turns.ts';
import { keyOf, record, report } from './metadata-bench.ts';

const BURST = 2_000;
const BURSTS_AT_ONCE = 5;
const PATIENCE_MS = 30 * 60_000;
export const [FIRST, SECOND, THIRD] = [nodeId(1), nodeId(2), nodeId(3)];
export const NODES = [FIRST, SECOND, THIRD];
/** That of config/3node.toml. */
const IDENTITY = {
  accessKeyId: 'AKIAIOSFODNN7EXAMPLE',
  secretAccessKey: 'wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY',
  region: 'ap-southeast-2',
};
const TEMPLATE = record();

export interface Site {
  readonly objects: number;
  readonly directory: string;
  /** First bytes of its addresses. */
  readonly network: string;
}

const started: LocalCluster[] = [];

/** With `syncs` false, writes are not synced. Filling the cluster would otherwise take an hour. */
export async function startCluster(
  { directory, network }: Site,
  { syncs = true, copies: makesCopies = false } = {},
): Promise<LocalCluster> {
  const usual = (await readFile('config/3node.toml', 'utf8')).replaceAll('127.11.12', network);
  const hasty = usual.replace(
    /^sync_interval_always = true/m,
    'sync_interval_always = false\nallow_unsafe_sync = true',
  );
  const file = join(directory, 'cluster.toml');
  await mkdir(directory, { recursive: true, mode: 0o700 });
  // Otherwise all three nodes would make their first metadata backup during the measurement.
  const copies = `[metadata_copies]\nenabled = ${makesCopies}\n`;
  await writeFile(file, (syncs ? usual : hasty) + copies, { mode: 0o600 });
  const cluster = new LocalCluster({
    config: loadConfig(file),
    directory,
    entry: 'dist/src/bin/s3d.js',
    environment: process.env,
    clock,
    random,
  });
  started.push(cluster);
  await cluster.prepare();
  await secondsToStart(cluster, NODES);
  return cluster;
}

export async function stopClusters(): Promise<void> {
  for (const cluster of started) await cluster.stopAll();
}

export async function secondsToStart(cluster: LocalCluster, ids: readonly NodeId[]): Promise<number> {
  const beganMs = performance.now();
  await Promise.all(ids.map((id) => cluster.start(id)));
  await cluster.untilReady(ids, PATIENCE_MS);
  return Math.round((performance.now() - beganMs) / 100) / 10;
}

/** The pids of each running node and of its NATS server. */
export async function pidsOf(cluster: LocalCluster): Promise<(readonly [string, string])[]> {
  const pids = await Promise.all(NODES.map((id) => cluster.pidOf(id)));
  const childOf = async (pid: number): Promise<string> =>
    (await readFile(`/proc/${pid}/task/${pid}/children`, 'latin1')).trim();
  return Promise.all(
    pids.filter((pid) => pid !== undefined).map(async (pid) => [String(pid), await childOf(pid)] as const),
  );
}

export async function storeOf(cluster: LocalCluster, { objects }: Site): Promise<Store> {
  return {
    name: `${objects} objects`,
    endpoint: new URL(cluster.endpoint(FIRST)),
    pids: (await pidsOf(cluster)).flat(),
    ca: await readFile(cluster.certificates.caFile),
    identity: IDENTITY,
    stored: { objects, keyOf },
  };
}

export const viewOf = ({ directory }: Pick<Site, 'directory'>, id: NodeId): string =>
  dataDirectoryOf(directory, id).view;

export function* burstOf(
  bucketId: string,
  from: number,
  end: number,
  keyAt: (at: number) => string = keyOf,
): Generator<{ subject: string; payload: Buffer; sequence: number }> {
  const chance = random.bytes(8);
  for (let at = from; at < Math.min(end, from + BURST); at += 1) {
    const write = composeWriteId(1_700_000_000_000 + at, FIRST, chance);
    const blobs = TEMPLATE.blobs.map((blob) => ({ ...blob, write, size: 0 }));
    yield {
      subject: objectSubject(bucketId, keyAt(at)),
      payload: encodeObject({ ...TEMPLATE, size: 0, blobs }),
      sequence: 1,
    };
  }
}

/** Writes objects into the views of a stopped cluster, as if they had left the stream. Returns the bucket's id. */
export async function fillViews(site: Site, bucket: string, objects: number): Promise<string> {
  const view = await View.open({ directory: viewOf(site, FIRST), clock, logger });
  const bucketId = present(view.decoded.buckets.get(bucket), 'the bucket').record.id;
  for (let at = 0; at < objects; at += BURSTS_AT_ONCE * BURST) {
    await view.update(async (tables) => {
      const batch = new ViewBatch({ tables, logger, nowMs: clock.nowMs() });
      for (let burst = 0; burst < BURSTS_AT_ONCE; burst += 1)
        for (const message of burstOf(bucketId, at + burst * BURST, objects))
          await runInSlices(batch.steps(message));
      return undefined;
    });
    if (at % 1_000_000 === 0) report({ written: at, atSeconds: Math.round(performance.now() / 1000) });
  }
  await view.close();
  for (const id of [SECOND, THIRD]) await copyFile(view.path, join(viewOf(site, id), VIEW_FILE));
  return bucketId;
}

/** Sends records as fast as the views of `followers` take them. */
export async function stream(
  cluster: LocalCluster,
  followers: readonly NodeId[],
  records: number,
  burstAt: (at: number) => ReturnType<typeof burstOf>,
): Promise<void> {
  const masterKey = await loadMasterKey(cluster.encryptionKeyFile);
  const bus = await startBus(
    { config: cluster.config, masterKey, role: 'node', name: 'bench' },
    { clock, random, logger },
  );
  const client = new StreamClient(bus.control, METADATA_STREAM);
  const revisionAt = async (id: NodeId): Promise<number> =>
    Number(
      /^predastore_metadata_view_revision (\d+)/m.exec(
        (await cluster.probe(id, '/-/metrics'))?.body ?? '',
      )?.[1] ?? 0,
    );
  for (let at = 0; at < records;) {
    const [last, ...others] = burstAt(at);
    for (const { subject, payload } of others) bus.control.publish(subject, payload);
    const outcome = await client.append(present(last, 'a record'), 10_000);
    if (outcome.kind !== 'stored') continue;
    at += BURST;
    if (at % (10 * BURST) === 0)
      for (const id of followers)
        while ((await revisionAt(id)) < outcome.sequence - 5 * BURST) await sleep(200);
  }
  await bus.close();
}
