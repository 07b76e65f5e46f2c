// Prepares the metadata stream and the repair journal when a node starts.
//
// The node creates the streams if the cluster is new, and verifies them otherwise. If the metadata stream was
// lost, the node restores it on the operator's request, or follows the stream that another node has restored
// (recovery/stream-succession.ts). It does not create an empty stream in place of a lost one, because that
// would hide the loss. It does not use a stream that went back in time (recovery/rollback-check.ts).

import type { BusConnection } from '../net/bus/connection.ts';
import { predecessorOf } from './recovery/stream-lineage.ts';
import {
  isJetStreamRejection,
  REPLICAS_REQUIRED,
  type StreamAdmin,
  type StreamSettings,
  type StreamState,
} from '../net/bus/jetstream/stream-admin.ts';
import { StreamClient } from '../net/bus/jetstream/stream-client.ts';
import { isPredastoreError, PredastoreError, wrapError } from '../base/core/errors.ts';
import type { NodeId } from '../base/core/ids.ts';
import {
  METADATA_CONSUMERS_MAX,
  METADATA_SUBJECT_LIMIT,
  METADATA_RECORD_BYTES_MAX,
} from '../base/core/limits.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import { noMetrics } from '../base/platform/metrics.ts';
import { withStartupRetry, classifyStartupFailure } from '../base/platform/startup-retry.ts';
import { supervise } from '../base/platform/task.ts';
import { repairStreamSettings } from './blobs/repair-journal.ts';
import { MetadataLog } from './log/metadata-log.ts';
import { answerPeers, askPeer, type StoredData } from './recovery/peer-views.ts';
import {
  hasReturned,
  RECONNECT_WAIT_MS,
  RollbackCheck,
  type RollbackPlan,
} from './recovery/rollback-check.ts';
import {
  canFollow,
  follow,
  isBeingRestored,
  viewOriginOf,
  restore,
  type Standing,
  type SuccessionParts,
} from './recovery/stream-succession.ts';
import { METADATA_STREAM, METADATA_SUBJECTS } from './subjects.ts';
import type { View } from './view/view.ts';
import { PassingCondition } from '../base/core/passing-condition.ts';

/**
 * Longer than any operation retries (METADATA_RETRY_TIMEOUT_MS). The server keeps the message ids of this
 * period in memory.
 */
const DUPLICATE_WINDOW_MS = 30_000;
/** The polling interval for a stream that is being restored. */
const RESTORATION_LOOK_MS = 200;
const LOOKS_PER_NOTICE = 50;
/**
 * An empty stream in place of the known one may be about to be restored. After this time it counts as lost.
 */
const EMPTY_STREAM_MS = 3_000;
const RECONNECT_LOOK_MS = 100;
/** The polling interval for the peers, once the node has had to wait for them. */
const WAITING_LOOK_MS = 500;
/** A restore waits this long for a third server. The stream then starts with two replicas. */
const THIRD_SERVER_MS = 6_000;
const JOURNAL_OPEN_WAIT_MS = 100;
/** Metadata may appear lost for this long while another node creates or restores the stream. */
const LOSS_REPORT_MS = 2_000;
const OPENING = 'opening the metadata';
const UNLIMITED = -1;

export interface StreamsOptions extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  readonly connection: BusConnection;
  /** This node. */
  readonly self: NodeId;
  /** Number of NATS servers with JetStream. */
  readonly servers: number;
  /** Replicas of the streams. Default: min(3, servers). */
  readonly replicas?: number;
  /** How long metadata may appear lost before the start fails. */
  readonly startTimeoutMs?: number;
  /**
   * Restores the lost stream from this node's view. An operator requests this for one start, and may do so
   * while the node waits. Default false.
   */
  readonly restores?: boolean;
  /** The metadata of a single server is being carried over into a cluster, by this node or by another. */
  readonly isForming?: boolean;
  /** The view to restore from has every change of the stream. Default false. */
  readonly isCarriedOver?: boolean;
  /** This node, if it has written a report on the view that it restores from. */
  readonly reportedBy?: NodeId | undefined;
  /** The operator has declared nodes lost, so a restore does not wait for every server. Default false. */
  readonly hasLostNodes?: boolean;
  /** Called during a restore, before any node follows the new stream, which begins after `upTo`. */
  readonly onRestore?: (upTo: number) => Promise<void>;
  /** The other nodes. They are asked what they have stored before a stream is created. Default: none. */
  readonly peers?: readonly Peer[];
  /** Absent: the stream is not compared with the views of the other nodes. */
  readonly rollback?: RollbackPlan;
  /**
   * This node has shards. A cluster without metadata has then lost it, and no new stream is created.
   * Default false.
   */
  readonly holdsShards?: boolean;
  /** Other evidence that this node has stored data before, as a clause. It has the same effect. */
  readonly earlierData?: () => Promise<string | undefined>;
  /** What the answers to the other nodes say about a provisional recovery that only this node knows. */
  readonly localMark?: () => Pick<StoredData, 'mark'>;
}

/** Afterwards the streams exist, and the view either follows them, is fenced, or is empty. */
export async function openStreams(options: StreamsOptions, admin: StreamAdmin, view: View): Promise<void> {
  const { connection, self, peers, holdsShards = false, rollback: plan, clock, logger } = options;
  const parts = { log: unjudgedLog(options), view, clock, random: options.random, logger };
  const replicas = replicasOf(options);
  const check = plan && new RollbackCheck({ ...parts, plan, connection, admin, replicas });
  // The answers go on after the view is closed, so they must not read its rows.
  const [{ stream }, predecessor] = [view, predecessorOf(view)];
  const openedMs = clock.monotonicMs();
  let isRestoring = false;
  const stored = (): StoredData => ({
    ...storedDataOf(view, holdsShards, check),
    ...(view.stream === stream && predecessor),
    ...options.localMark?.(),
    isRestoring,
    openForMs: Math.floor(clock.monotonicMs() - openedMs),
  });
  if (peers !== undefined) answerPeers(connection, self, stored);
  // A backup that was made during the step to three members resumes that step, however long ago it ended.
  const mayBeBackup = isInDoubt(plan) && view.stream !== '';
  try {
    // The stream may be replaced while the node waits for its peers.
    for (;;) {
      const isCreated = await succeed(options, admin, parts, () => (isRestoring = true));
      const isCurrent = options.isForming === true ? !mayBeBackup : isCreated;
      if (check === undefined || (await withRetries(options, () => check.look({ isCurrent })))) break;
      await clock.sleep(check.hasWaited ? WAITING_LOOK_MS : RECONNECT_LOOK_MS);
    }
  } finally {
    parts.log.close();
  }
  await prepareStreams(options, admin, view);
}

function isInDoubt(plan: RollbackPlan | undefined): boolean {
  return plan !== undefined && (!plan.isOriginal || plan.isRecovered === true);
}

/** Whether a new start would restore the stream, or would lift the fence because the records are back. */
export async function isWorthReopening(
  options: StreamsOptions,
  admin: StreamAdmin,
  view: View,
): Promise<boolean> {
  if (options.restores === true && ((await admin.state(METADATA_STREAM))?.messages ?? 0) === 0) return true;
  if (view.fence === '') return false;
  const state = await admin.look(METADATA_STREAM);
  if (typeof state === 'string') return false;
  if (state.created === view.stream) return hasReturned(options.connection, view, state);
  const log = unjudgedLog(options);
  return canFollow({ log, view }).finally(() => log.close());
}

function storedDataOf(view: View, holdsShards: boolean, check: RollbackCheck | undefined): StoredData {
  const { appliedMs } = view;
  const state = view.fence === '' ? check?.state : 'fenced';
  return {
    ...viewOriginOf(view),
    holdsShards,
    isDamaged: view.damage !== undefined,
    ...(appliedMs !== undefined && { appliedMs }),
    ...(state !== undefined && { state }),
    ...check?.origin,
  };
}

function unjudgedLog(options: StreamsOptions): MetadataLog {
  const client = new StreamClient(options.connection, METADATA_STREAM);
  return new MetadataLog({ ...options, trust: UNJUDGED, room: ANY_ROOM, client, metrics: noMetrics });
}

export function replicasOf({ servers, replicas }: Pick<StreamsOptions, 'servers' | 'replicas'>): number {
  return replicas ?? Math.min(REPLICAS_REQUIRED, servers);
}

function streamSettings(replicas: number): StreamSettings {
  return {
    name: METADATA_STREAM,
    subjects: [METADATA_SUBJECTS],
    replicas,
    purpose: 'key-value',
    history: METADATA_SUBJECT_LIMIT,
    keepsAllMessages: true,
    // Headers count; the largest record has 64 KiB of room.
    messageBytesMax: METADATA_RECORD_BYTES_MAX + 64 * 1024,
    duplicateWindowMs: DUPLICATE_WINDOW_MS,
    consumersMax: METADATA_CONSUMERS_MAX,
    bytesMax: UNLIMITED,
  };
}

/**
 * Creates the streams if the cluster is new. A view that knows a stream proves that it is not. A missing
 * stream is then a loss, which an empty one would hide.
 */
async function prepareStreams(options: StreamsOptions, admin: StreamAdmin, view: View): Promise<void> {
  if (view.fence !== '') return;
  const replicas = replicasOf(options);
  await withRetries(options, async () => {
    if (view.stream === '') await admin.ensure(streamSettings(replicas));
    else if ((await admin.verify(streamSettings(replicas))) === undefined) throw missingStream();
    await admin.requireLeader();
    if (view.stream === '' || replicas === 1) await admin.ensure(repairStreamSettings(replicas));
    else await ensureJournalInBackground(options, admin);
  });
}

/**
 * The journal's election may end seconds after the others, and no request needs it. Immediate errors are
 * still thrown.
 */
function ensureJournalInBackground(options: StreamsOptions, admin: StreamAdmin): Promise<void> {
  const { clock, logger, connection } = options;
  const ensured = withRetries(options, async () => {
    if (!connection.nats.isClosed()) await admin.ensure(repairStreamSettings(replicasOf(options)));
  });
  supervise(ensured, logger, 'opening the repair journal');
  return Promise.race([ensured, clock.sleep(JOURNAL_OPEN_WAIT_MS)]);
}

/**
 * If the stream that the view follows was lost: restores it, or waits for the node that does, and follows the
 * new one. True if the stream cannot have gone back in time: the cluster is new, or this node has restored
 * it.
 */
async function succeed(
  options: StreamsOptions,
  admin: StreamAdmin,
  parts: SuccessionParts,
  onRestoring: () => void,
): Promise<boolean> {
  const { clock, logger } = options;
  const { view } = parts;
  const settings = streamSettings(replicasOf(options));
  const sinceMs = clock.monotonicMs();
  const emptyUntilMs = sinceMs + EMPTY_STREAM_MS;
  for (let looks = 0; ; looks += 1) {
    const standing = await withRetries<Standing | 'new'>(options, async () => {
      const state = await admin.verify(settings);
      const seen = await judge(options, parts, state);
      if (seen !== 'lost') return seen;
      if (options.restores === true) {
        await requireBestView(options, view);
        const { onRestore, isForming, isCarriedOver, reportedBy, hasLostNodes } = options;
        const mayLackServer = isForming === true || hasLostNodes === true;
        const mayStartWithTwo = mayLackServer && clock.monotonicMs() > sinceMs + THIRD_SERVER_MS;
        const restoring = { ...parts, admin, onRestore, isForming, isCarriedOver, reportedBy };
        onRestoring();
        await restore({ ...restoring, settings: { ...settings, mayStartWithTwo } }, state);
        return 'new';
      }
      return state?.messages === 0 && clock.monotonicMs() < emptyUntilMs ? 'underway' : 'unrelated';
    });
    if (standing !== 'underway') return standing === 'new';
    if (looks % LOOKS_PER_NOTICE === 0)
      logger.warn('the metadata stream is being restored: waiting for that');
    await clock.sleep(RESTORATION_LOOK_MS);
  }
}

async function judge(
  options: StreamsOptions,
  parts: SuccessionParts,
  state: StreamState | undefined,
): Promise<Standing | 'new' | 'lost'> {
  const { view } = parts;
  if (view.stream === '') return begin(options, parts, state);
  if (state === undefined && options.restores !== true) return awaitCarryOver(options);
  const seen = await follow(parts, state);
  const isLost = state?.created !== view.stream || view.fence !== '';
  if (seen === 'followed' || !isLost) return seen;
  // An interrupted restore is continued by the node that began it.
  return seen === 'underway' && options.restores !== true ? seen : 'lost';
}

/** A missing stream is a loss, unless the first node of a forming cluster has yet to create it. */
function awaitCarryOver({ isForming = false }: StreamsOptions): Standing {
  if (!isForming) throw missingStream();
  return 'underway';
}

/** A node without a view follows an existing stream, or starts a new cluster if no node has data. */
async function begin(
  options: StreamsOptions,
  parts: SuccessionParts,
  state: StreamState | undefined,
): Promise<Standing | 'new'> {
  if (state !== undefined && (await isBeingRestored(parts, state))) return 'underway';
  if (state !== undefined && state.messages > 0) return 'unrelated';
  if (options.holdsShards === true) throw lostMetadata();
  await requireNoEarlierData(options);
  await requireEmptyPeers(options);
  return 'new';
}

async function requireNoEarlierData({ earlierData, peers = [] }: StreamsOptions): Promise<void> {
  const evidence = await earlierData?.();
  if (evidence === undefined) return;
  const cause = `this node has no metadata, but ${evidence}`;
  // Another node may be about to restore the metadata.
  if (peers.length > 0) throw new MetadataLoss(cause);
  const remedy =
    'Mount the disk with the metadata, or run "predastore recover" if it is lost (docs/guide/recovery.md)';
  throw new PassingCondition(`${cause}. It does not start as an empty store. ${remedy}.`);
}

/**
 * An empty store must not begin next to a node that has data: it would answer 404 for acknowledged objects.
 */
async function requireEmptyPeers({ connection, clock, peers = [] }: StreamsOptions): Promise<void> {
  let answers = await askPeers(connection, peers);
  const untilMs = clock.monotonicMs() + RECONNECT_WAIT_MS;
  while (lacksOnlyOptional(answers) && clock.monotonicMs() < untilMs) {
    await clock.sleep(RECONNECT_LOOK_MS);
    answers = await askPeers(connection, peers);
  }
  const used = answers.find(
    ({ stored }) => stored !== undefined && (stored.applied > 0 || stored.holdsShards),
  );
  if (used !== undefined) throw new MetadataLoss(`the cluster has no metadata, but node ${used.id} has data`);
  const silent = answers.filter(({ isRequired, stored }) => isRequired && stored === undefined);
  if (silent.length === 0) return;
  throw new PredastoreError(
    'peer-unreachable',
    `a new cluster is created only when the other nodes have confirmed that they are empty: start node ${silent.map(({ id }) => id).join(', ')}`,
  );
}

function lacksOnlyOptional(answers: readonly PeerAnswer[]): boolean {
  const silent = answers.filter(({ stored }) => stored === undefined);
  return silent.length > 0 && !silent.some(({ isRequired }) => isRequired);
}

/**
 * Waits while another node has a better view. One that does not answer now is checked when it starts (S3 in
 * stream-succession.ts).
 */
async function requireBestView({ connection, peers = [] }: StreamsOptions, view: View): Promise<void> {
  for (const answer of await askPeers(connection, peers)) {
    const refusal =
      view.damage === undefined ? refusalIfIntact(view, answer) : refusalIfDamaged(view, answer);
    if (refusal !== undefined) throw new PredastoreError('metadata-unavailable', refusal);
  }
}

function refusalIfIntact(view: View, { id, stored }: PeerAnswer): string | undefined {
  const { stream, applied } = viewOriginOf(view);
  if (stored?.stream !== stream || stored.applied <= applied) return undefined;
  const remedy = stored.isDamaged
    ? 'That view is damaged and cannot be handed over: run "predastore recover --replace-view --apply" there'
    : `Run "predastore recover --apply" on node ${id}, or add --replace-view`;
  return `this node would restore the metadata up to change ${applied}, but the view of node ${id} goes to ${stored.applied}. ${remedy} to do without the later changes.`;
}

/** Nodes that are behind could never fetch a damaged view, so it is the last resort. */
function refusalIfDamaged(view: View, { id, isRequired, stored }: PeerAnswer): string | undefined {
  if (stored === undefined)
    return isRequired
      ? `the view of this node is damaged, and node ${id} may have an intact one: start it`
      : undefined;
  if (stored.stream !== viewOriginOf(view).stream || stored.isDamaged) return undefined;
  return `the view of this node is damaged, and that of node ${id} is intact. Stop every node, run "predastore recover --apply" on each, and start them.`;
}

/** JetStream answers, but lacks the metadata that this node knows. A restore may be about to begin. */
class MetadataLoss extends PredastoreError {
  constructor(what: string) {
    const remedy =
      'keep every data directory, stop every node, and run "predastore recover" on each (docs/guide/recovery.md)';
    super('metadata-unavailable', `${what}: ${remedy}`);
  }
}

function lostMetadata(): PredastoreError {
  return new MetadataLoss(
    'this node holds shards, but the cluster has no metadata and this node has no view',
  );
}

/** The view is not bound to the stream yet, so its position proves nothing about that stream. */
const UNJUDGED = {
  applied: 0,
  check: () => Promise.resolve(),
  pictures: () => false,
  throwIfFenced: () => undefined,
};
/** A restore writes a few small records. */
const ANY_ROOM = {
  isFull: false,
  refuses: () => false,
  require: () => undefined,
  refused: () => undefined,
  revoker: undefined,
  requireForRevocation: () => undefined,
};

function missingStream(): PredastoreError {
  return new MetadataLoss(
    `the stream ${METADATA_STREAM} is missing, though this node has followed it before`,
  );
}

/** Lets health checks name a loss while `work` is retried, because the node has no status yet. */
function reportingLoss<T>(
  { clock, rollback, isForming }: StreamsOptions,
  work: () => Promise<T>,
): () => Promise<T> {
  if (rollback === undefined || isForming === true) return work;
  let reportAtMs = Infinity;
  return async () => {
    try {
      const result = await work();
      if (clock.monotonicMs() >= reportAtMs) rollback.onWaiting(OPENING);
      return result;
    } catch (error) {
      if (!(error instanceof MetadataLoss)) throw error;
      reportAtMs = Math.min(reportAtMs, clock.monotonicMs() + LOSS_REPORT_MS);
      if (clock.monotonicMs() >= reportAtMs)
        rollback.onWaiting(`the metadata is lost, because ${error.message}`);
      throw error;
    }
  };
}

async function withRetries<T>(options: StreamsOptions, work: () => Promise<T>): Promise<T> {
  const { clock, random, logger, startTimeoutMs: retryTimeoutMs } = options;
  try {
    return await withStartupRetry(
      { clock, random, logger, retryTimeoutMs },
      OPENING,
      reportingLoss(options, work),
      (error) => {
        const isDefinite = error instanceof MetadataLoss || isJetStreamRejection(error);
        return isDefinite || !isPredastoreError(error) ? 'temporary' : classifyStartupFailure(error);
      },
    );
  } catch (error) {
    throw wrapError('metadata-unavailable', 'JetStream is not ready', error);
  }
}

export interface Peer {
  readonly id: NodeId;
  /** A new cluster is not created before this node has answered. */
  readonly isRequired: boolean;
}

interface PeerAnswer extends Peer {
  /** Undefined if the node did not answer. */
  readonly stored: StoredData | undefined;
}

function askPeers(connection: BusConnection, peers: readonly Peer[]): Promise<readonly PeerAnswer[]> {
  return Promise.all(peers.map(async (peer) => ({ ...peer, stored: await askPeer(connection, peer.id) })));
}
