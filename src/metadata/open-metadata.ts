// Starts the metadata plane of a node: checks the NATS server, opens the view, creates or verifies the
// streams, and starts the feed of the view.

import type { BusConnection } from '../net/bus/connection.ts';
import { accountOf, LeaderProof } from '../net/bus/jetstream/leader-proof.ts';
import { recommendedAfter, requireSuitableServer } from '../net/bus/server-version.ts';
import { ServerAdmin } from '../net/bus/jetstream/server-admin.ts';
import { slowServersOf } from '../net/bus/jetstream/slow-servers.ts';
import { StreamAdmin } from '../net/bus/jetstream/stream-admin.ts';
import { StreamClient } from '../net/bus/jetstream/stream-client.ts';
import { WorkQueue } from '../net/bus/jetstream/work-queue.ts';
import { requireKnownVersion } from '../contracts/cluster-version.ts';
import {
  METADATA_REQUEST_TIMEOUT_MS,
  METADATA_RETRY_TIMEOUT_MS,
  STREAM_MESSAGES_DEFAULT,
} from '../base/core/limits.ts';
import { messageOf } from '../base/core/errors.ts';
import { systemFiles, type SpaceStat } from '../base/platform/files.ts';
import type { Logger } from '../base/platform/log.ts';
import type { Metrics } from '../base/platform/metrics.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import { settled } from '../base/platform/task.ts';
import { RepairJournal } from './blobs/repair-journal.ts';
import { CommitProbe } from './log/commit-probe.ts';
import { Disclosures } from './log/disclosures.ts';
import { MetadataLog } from './log/metadata-log.ts';
import { PeerProof } from './log/peer-proof.ts';
import { ReplicaWatch } from './log/replica-watch.ts';
import { StreamTrust } from './log/stream-trust.ts';
import { ViewFeed } from './log/view-feed.ts';
import { isWorthReopening, openStreams, replicasOf, type StreamsOptions } from './open-streams.ts';
import { BlobPins } from './quorum/blob-pins.ts';
import { DeletionQuorum } from './quorum/deletion-quorum.ts';
import { ViewComparison } from './quorum/view-comparison.ts';
import { TemporaryView } from './recovery/temporary-view.ts';
import { openWhenReadable, replacementFrom, type ReplacementSources } from './recovery/unreadable-view.ts';
import { hasReached, type ViewTransport } from './recovery/view-transfer.ts';
import { MetadataCapacity } from './log/metadata-capacity.ts';
import { readCapacity, type ServerStorage } from './space/capacity-readings.ts';
import { ServerDisks, type ServerDisksOptions } from './space/server-disks.ts';
import { StreamTruncation, type TruncationOptions } from './space/stream-truncation.ts';
import { StreamMetadata, type Durability, type PlaneParts } from './stream-metadata.ts';
import { METADATA_STREAM, REPAIR_STREAM, repairSubject } from './subjects.ts';
import { markAsReplaced } from './view/set-aside-views.ts';
import type { ViewDirectoryOptions } from './view/view-directory.ts';
import { ViewMaintenance, type ViewMaintenanceParts } from './view/view-maintenance.ts';
import type { RecordKind } from './records/record-kind.ts';

export interface MetadataOptions
  extends
    StreamsOptions,
    Pick<Runtime, 'spaceAccounts'>,
    Pick<TruncationOptions, 'keepForStragglers' | 'publishedSequence'>,
    Pick<ServerDisksOptions, 'members'>,
    Pick<ViewDirectoryOptions, 'followsCleanStop'>,
    Pick<ReplacementSources, 'replaceLocally'>,
    Pick<ViewMaintenanceParts, 'viewReserveBytes'> {
  /** A connection to the system account of the same servers; absent if none is configured. */
  readonly system?: BusConnection;
  /** Serves reads without proof that the leader has a quorum, so they may be stale. Default false. */
  readonly believesLeader?: boolean;
  /** Directory of the view; belongs to this process alone. */
  readonly directory: string;
  /** The evidence that the server syncs every write. */
  readonly durability: Durability;
  /** The view decodes these kinds before it follows the stream. It decodes others from their first use on. */
  readonly recordKinds?: readonly RecordKind<unknown>[];
  readonly transport?: ViewTransport;
  readonly metrics: Metrics;
  /**
   * The storage that streams may use on each NATS server before new objects are refused. The servers allow
   * `reserveOf` this much more. Default: unknown.
   */
  readonly fileStoreBytes?: number;
  /** The storage of external NATS servers, as far as they report it. */
  readonly serverStorage?: () => Promise<readonly ServerStorage[]>;
  /** The disk under the NATS server of this node, if it has one. */
  readonly serverDisk?: () => Promise<SpaceStat>;
  /** The memory that this node shares with that server. Default: unknown. */
  readonly memoryBytes?: number;
  /** The number of messages that the stream keeps. Older records exist only in the nodes' views. */
  readonly streamMessages?: number;
  /**
   * Appends a message to an idle stream now and then, to see that it still stores, and measures the pace
   * of disks and replicas. Default false.
   */
  readonly probesCommits?: boolean;
  /** The name of this node's embedded NATS server; undefined while it has none. */
  readonly ownServer?: () => string | undefined;
}

/**
 * Resolves when the metadata plane answers. The view may still be catching up, and listings wait for it.
 * Rejects with `server-unsuitable` if the server or an existing stream would break a guarantee. A fenced node
 * opens normally.
 */
export async function openMetadata(options: MetadataOptions): Promise<StreamMetadata> {
  const { connection, logger } = options;
  judgeServer(connection, logger);
  reportDurability(options);
  const admin = await StreamAdmin.open(connection, options.clock);
  const view = await openWhenReadable(
    { ...options, findReplacement: (place) => replacementFrom(options, place) },
    { connection, onWaiting: options.rollback?.onWaiting },
  );
  const temporary = view.openingFailure && new TemporaryView(view, view.openingFailure, options);
  try {
    return await openPlane(options, { admin, view, temporary });
  } finally {
    await temporary?.stopWatching();
  }
}

interface OpenedParts extends Pick<PlaneParts, 'admin' | 'view'> {
  readonly temporary: TemporaryView | undefined;
}

async function openPlane(
  options: MetadataOptions,
  { admin, view, temporary }: OpenedParts,
): Promise<StreamMetadata> {
  const { logger, metrics } = options;
  for (const kind of options.recordKinds ?? []) view.decoded.of(kind);
  const maintenance = new ViewMaintenance({ ...options, view });
  try {
    requireKnownVersion(view.decoded.version?.record.version, `the metadata in ${options.directory}`);
    await maintenance.checkAtStart();
    await openStreams(temporary?.adapt(options) ?? options, admin, view);
  } catch (error) {
    await view.close();
    throw error;
  }
  const trust = new StreamTrust(view, logger, metrics);
  const feed = new ViewFeed({ ...options, view });
  const { room, disks } = openRoom(options, admin);
  const { log, disclosures, peers } = await openLog(options, { view, trust, feed, room, admin });
  const comparison = new ViewComparison({ ...options, view, feed, log });
  const plane = new StreamMetadata({
    ...options,
    view,
    feed,
    trust,
    log,
    disclosures,
    peers,
    journal: repairJournal(options, admin),
    admin,
    room,
    disks,
    maintenance,
    ...openHealthChecks(options, { admin, log, feed, trust }),
    isWorthReopening: () => isWorthReopening(options, admin, view),
    comparison,
    deletions: new DeletionQuorum({ ...options, view, feed, log }),
    pins: new BlobPins({ ...options, view }),
    truncation: new StreamTruncation({
      ...options,
      log,
      admin,
      comparison,
      nodes: () => view.decoded.nodes(),
      room,
      disks,
      applied: () => view.position.applied,
      keep: options.streamMessages ?? STREAM_MESSAGES_DEFAULT,
    }),
  });
  if (!trust.fenced) await completeView(options, { plane, feed, trust }, temporary);
  if (!trust.fenced) await openVersion(plane);
  return plane;
}

/** How often a start that waits for its view tells health checks why. */
const VIEW_REPORT_MS = 2_000;

/** Closes the plane if it rejects. */
async function completeView(
  options: MetadataOptions,
  parts: Pick<PlaneParts, 'feed' | 'trust'> & { readonly plane: StreamMetadata },
  temporary: TemporaryView | undefined,
): Promise<void> {
  const { plane } = parts;
  try {
    await (temporary?.fillAndInstall(parts) ?? reportUntilComplete(options, plane));
    if (parts.trust.fenced) return;
    await markAsReplaced(options.directory).catch((error: unknown) => {
      options.logger.warn('Cannot rename the replaced metadata views', { reason: messageOf(error) });
    });
  } catch (error) {
    await plane.close();
    throw error;
  }
}

async function reportUntilComplete(
  { clock, rollback }: MetadataOptions,
  plane: StreamMetadata,
): Promise<void> {
  const ended = new AbortController();
  const completing = plane.completed().finally(() => ended.abort());
  settled(completing, 'it is awaited below, unless the plane is being closed');
  for (;;) {
    await clock.sleep(VIEW_REPORT_MS, ended.signal);
    if (ended.signal.aborted) return completing;
    const problem = plane.viewProblem;
    if (problem !== undefined) rollback?.onWaiting(`its view is not complete. ${problem.replace(/\.$/, '')}`);
  }
}

/**
 * A single server that does not answer a commit is almost always merely slow, and a repetition would add to
 * its load. A node therefore waits for most of the deadline, and uses the rest to learn the outcome.
 */
const SINGLE_SERVER_TIMEOUT_MS = METADATA_RETRY_TIMEOUT_MS - METADATA_REQUEST_TIMEOUT_MS;

async function openLog(
  options: MetadataOptions,
  parts: Pick<PlaneParts, 'view' | 'trust' | 'feed' | 'room' | 'admin'>,
): Promise<Pick<PlaneParts, 'log' | 'disclosures' | 'peers'>> {
  const { connection, servers, clock } = options;
  const disclosures = new Disclosures({
    ...parts,
    clock,
    hasReached: (node, upTo) => hasReached(connection, node, { stream: parts.view.stream, upTo }),
  });
  const peers = new PeerProof({ ...options, ...parts, disclosures }, () => log.extent());
  const hasOneReplica = (): boolean => parts.admin.lastState(METADATA_STREAM)?.replicas.configured === 1;
  const log: MetadataLog = new MetadataLog({
    ...options,
    ...parts,
    client: new StreamClient(connection, METADATA_STREAM).failOnLeaderChange(),
    leadership: await proofOfLeader(options),
    believesLeader: servers === 1 || options.believesLeader === true,
    disclosures,
    peerProof: peers,
    hasOneReplica,
    commitLostAfterMs: () =>
      servers === 1 && connection.nats.info?.cluster === undefined
        ? SINGLE_SERVER_TIMEOUT_MS
        : METADATA_REQUEST_TIMEOUT_MS,
    // A group is checked against the view, where one corrupt row would fail all of it. With one replica,
    // nats-server 2.14 syncs each message of a batch, so a large one would time out.
    allowsGroups: () =>
      parts.view.damage === undefined &&
      !(hasOneReplica() && connection.nats.info?.version.startsWith('2.14.') === true),
  });
  return { log, disclosures, peers };
}

function openHealthChecks(
  options: MetadataOptions,
  parts: Pick<PlaneParts, 'admin' | 'log' | 'feed' | 'trust'>,
): Pick<PlaneParts, 'commitProbe' | 'replicaWatch' | 'files' | 'committed'> {
  const { probesCommits = false, connection, system, ownServer, clock } = options;
  const watch = system && ownServer && { servers: new ServerAdmin(system), ownServer, clock };
  let account: string | undefined;
  return {
    files: systemFiles,
    committed: async (server, group) => {
      if (system === undefined) return undefined;
      account ??= await accountOf(connection);
      return (await new ServerAdmin(system).progress(server, account, group))?.committed;
    },
    ...(probesCommits && { commitProbe: new CommitProbe({ ...options, ...parts }) }),
    ...(watch && { replicaWatch: new ReplicaWatch({ ...watch, admin: parts.admin }) }),
  };
}

async function openVersion(plane: StreamMetadata): Promise<void> {
  try {
    await plane.version.open();
  } catch (error) {
    await plane.close();
    throw error;
  }
}

function openRoom(
  options: MetadataOptions,
  admin: StreamAdmin,
): { readonly room: MetadataCapacity; readonly disks: ServerDisks } {
  const { clock, logger, metrics, serverStorage } = options;
  const { fileStoreBytes = Infinity, serverDisk: ownDisk } = options;
  const replicas = replicasOf(options);
  const disks = new ServerDisks({ ...options, ownDisk, limitBytes: fileStoreBytes });
  const read = (): ReturnType<typeof readCapacity> =>
    readCapacity({ admin, replicas, fileStoreBytes, disks, serverStorage });
  return { room: new MetadataCapacity({ read, clock, logger, metrics }), disks };
}

function repairJournal(options: MetadataOptions, admin: StreamAdmin): RepairJournal {
  const { connection, self, clock, random, logger } = options;
  return new RepairJournal({
    client: new StreamClient(connection, REPAIR_STREAM).failOnLeaderChange(),
    queue: new WorkQueue({
      connection,
      admin,
      clock,
      stream: REPAIR_STREAM,
      subject: repairSubject(self),
      name: `repair-${self}`,
    }),
    clock,
    random,
    logger,
  });
}

/**
 * The leader can be proven if there are several servers and the operator has configured their system account.
 */
async function proofOfLeader({
  connection,
  system,
  servers,
  clock,
  logger,
}: MetadataOptions): Promise<LeaderProof | undefined> {
  if (servers === 1) return undefined;
  if (system !== undefined)
    return new LeaderProof(system, await accountOf(connection), clock, slowServersOf(connection));
  logger.warn(
    'no NATS system account is configured, so every metadata read waits for a disk sync (docs/reference/configuration.md, nats)',
  );
  return undefined;
}

function judgeServer({ nats }: BusConnection, logger: Logger): void {
  const version = nats.info?.version ?? '0.0.0';
  requireSuitableServer(version);
  const better = recommendedAfter(version);
  if (better === undefined) return;
  logger.warn('a newer release of nats-server fixes known bugs: upgrade it', {
    running: version,
    better,
  });
}

function reportDurability(options: MetadataOptions): void {
  if (options.durability !== 'unsafe') return;
  options.logger.error(
    'metadata is UNSAFE: "sync_interval: always" is not confirmed for the NATS servers; a power failure can lose acknowledged writes',
  );
}
