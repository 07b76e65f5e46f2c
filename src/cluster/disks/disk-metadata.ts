// Maintains what the disks of a node carry besides shards: their descriptions (history/) and the
// mirrors of the metadata (mirror/).

import { readFile } from 'node:fs/promises';
import type { Runtime } from '../../base/platform/runtime.ts';
import { pathExists } from '../../base/platform/if-exists.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import { MINIMUM_VERSION, type VersionRecord } from '../../contracts/cluster-version.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { settledWithin } from '../../base/platform/clock.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { Task } from '../../base/platform/task.ts';
import { spaceAccountsOf } from '../../base/platform/space-account.ts';
import { DiskCipher } from '../../storage/disks/disk-cipher.ts';
import { deviceOf } from '../../storage/disks/disk-probe.ts';
import { encryptNodeKey } from './history/disk-description.ts';
import { DiskHistories, type NodeFacts } from './history/disk-histories.ts';
import { NotedPositions } from './history/noted-positions.ts';
import { MetadataMirrors } from './mirror/metadata-mirrors.ts';
import type { NodeDisks } from '../../storage/disks/node-disks.ts';

const TICK_MS = 1_000;
const CHANGES_BYTES_MAX = 64 * 1024 * 1024;
const STOP_WAIT_MS = 2_000;
/** A stop waits this long for a mirror that is being written. It is a third of the time that a stop has. */
const COMPLETION_WAIT_MS = 10_000;
const COMPLETION_LOOK_MS = 50;

export interface DiskMetadataPlan {
  readonly node: NodeDisks;
  readonly metadata: Pick<MetadataPlane, 'lineage' | 'blobs' | 'viewExport'>;
  readonly clusterKey: Uint8Array;
  readonly cluster: () => {
    readonly layout: ClusterRecord | undefined;
    /** The machines that have a view, including this one. */
    readonly nodes: number;
    readonly parity: number;
    /** Undefined only while the view is being replaced. */
    readonly version: VersionRecord | undefined;
  };
  /** The disks whose shards the recovery at this start has accounted for. Default: none. */
  readonly scannedDisks?: readonly number[];
  /** Tests shorten the interval, and have mirrors replaced sooner. */
  readonly tickMs?: number;
  readonly changesBytesMax?: number;
}

export interface DiskMetadata {
  readonly histories: Pick<DiskHistories, 'reason' | 'accept' | 'areAllReadable'>;
  readonly mirrors: Pick<MetadataMirrors, 'status' | 'outdated' | 'untilSynced' | 'pausesReclaim' | 'scrub'>;
  /** Completes the mirrors and writes the last changes. It waits only a limited time for a slow disk. */
  stop(): Promise<void>;
}

export async function startDiskMetadata(plan: DiskMetadataPlan, runtime: Runtime): Promise<DiskMetadata> {
  const { node, metadata, cluster, tickMs = TICK_MS, changesBytesMax = CHANGES_BYTES_MAX } = plan;
  const { clock, random, logger } = runtime;
  const { directory } = node;
  const stopping = new AbortController();
  const cipher = new DiskCipher(plan.clusterKey);
  const shared = { disks: () => node.all, cipher, clock, logger };
  const nodeKey = encryptNodeKey(await readFile(directory.nodeKeyFile), cipher, random);
  const usesIamKey = pathExists(directory.iamKeyMarker);
  const histories = new DiskHistories({
    ...{ ...shared, metadata, signal: stopping.signal },
    positions: await NotedPositions.open(directory.metadata, logger),
    facts: () => {
      const { version: clusterVersion = MINIMUM_VERSION, earlier } = cluster().version ?? {};
      return {
        ...factsOf(plan),
        nodeKey,
        usesIamKey,
        clusterVersion,
        ...(earlier && { earlierVersion: earlier }),
      };
    },
    scannedDisks: plan.scannedDisks ?? [],
    onReleased: () => node.mover.restart(),
  });
  const mirrors = new MetadataMirrors({
    ...{ ...shared, cluster, histories, random, tickMs, changesBytesMax },
    source: metadata.viewExport,
    accounts: spaceAccountsOf(runtime),
    home: { path: directory.metadata, device: deviceOf(await systemFiles.identityOf(directory.metadata)) },
  });
  const updates = new Set<Promise<void>>();
  const step = async (running: Task): Promise<void> => {
    const update = histories.update().finally(() => updates.delete(update));
    updates.add(update);
    running.supervise(update, logger);
    await settledWithin(clock, tickMs / 4, update);
    mirrors.tick();
  };
  const task = new Task({ name: 'keeping the metadata on the disks', clock, intervalMs: tickMs, step }).start(
    logger,
  );
  const stop = async (): Promise<void> => {
    if (!stopping.signal.aborted) await completeMirrors(mirrors, metadata, runtime);
    stopping.abort();
    await task.stop();
    const lastUpdate = Promise.allSettled(updates).then(() => histories.update());
    await Promise.all([mirrors.stop(), settledWithin(clock, STOP_WAIT_MS, lastUpdate)]);
  };
  return { histories, mirrors, stop };
}

/** Every start rewrites the mirrors, and until then their files lack the changes since that start. */
async function completeMirrors(
  mirrors: MetadataMirrors,
  { blobs }: DiskMetadataPlan['metadata'],
  { clock, logger }: Runtime,
): Promise<void> {
  const state = (): string | undefined => mirrors.status?.state;
  if (state() === undefined) return;
  // The stream may have acknowledged changes that it has not delivered to this node yet.
  await settledWithin(clock, STOP_WAIT_MS, blobs.catchUp());
  const untilMs = clock.monotonicMs() + COMPLETION_WAIT_MS;
  while (state() === 'writing' && clock.monotonicMs() < untilMs) {
    mirrors.tick();
    await clock.sleep(COMPLETION_LOOK_MS);
  }
  if (state() !== 'current')
    logger.warn(
      'the node stops although a metadata mirror is not current, so it may lack the latest changes',
    );
}

function factsOf({ node, cluster }: DiskMetadataPlan): Omit<NodeFacts, 'nodeKey' | 'usesIamKey'> {
  const { path, metadata } = node.directory;
  const { layout } = cluster();
  return {
    ...node.plan.owner,
    disks: { ...node.fields, disks: node.all.map(({ entry }) => entry) },
    dataDirectory: path,
    ...(layout !== undefined && { layout }),
    ...(metadata !== path && { metadataPath: metadata }),
  };
}
