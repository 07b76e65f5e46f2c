// The streams of the metadata plane at the start of a node: made where the cluster is new, verified where it is not, and followed by their
// successors where they were lost.

import type { BusConnection } from '../bus/connection.ts';
import {
  isRefusalOfJetStream,
  type StreamAdmin,
  type StreamSettings,
  type StreamState,
} from '../bus/stream-admin.ts';
import { StreamClient } from '../bus/stream-client.ts';
import { isPredastoreError, PredastoreError, wrapError } from '../core/errors.ts';
import type { NodeId } from '../core/ids.ts';
import {
  METADATA_CONSUMERS_MAX,
  METADATA_HISTORY,
  METADATA_HISTORY_WHOLE,
  METADATA_RECORD_BYTES_MAX,
} from '../core/limits.ts';
import type { Clock } from '../platform/clock.ts';
import type { Logger } from '../platform/log.ts';
import { noMetrics } from '../platform/metrics.ts';
import type { Random } from '../platform/random.ts';
import { withStartPatience, wordOf } from '../platform/start-patience.ts';
import { supervise } from '../platform/supervise.ts';
import { repairStreamSettings } from './blobs/repair-journal.ts';
import { MetadataLog } from './log/metadata-log.ts';
import {
  follow,
  isBeingRestored,
  restore,
  type Standing,
  type SuccessionParts,
} from './recovery/stream-succession.ts';
import { METADATA_STREAM, METADATA_SUBJECTS } from './subjects.ts';
import type { View } from './view/view.ts';

/** Copies of the stream: three survive the loss of one server, and more only make writes slower. */
const REPLICAS_MAX = 3;
/** Longer than any operation goes on trying (METADATA_PATIENCE_MS); the server keeps the ids of this long in memory. */
const DUPLICATE_WINDOW_MS = 30_000;
/** Pause between two looks at a stream that is being restored. */
const RESTORATION_LOOK_MS = 1_000;
/** An empty stream in the place of the one we know may be about to be filled; past this it is a loss. */
const EMPTY_STREAM_MS = 3_000;
const JOURNAL_PATIENCE_MS = 100;
const UNLIMITED = -1;

export interface StreamsOptions {
  readonly connection: BusConnection;
  /** This node. */
  readonly self: NodeId;
  /** Number of NATS servers with JetStream; the streams get min(3, servers) replicas. */
  readonly servers: number;
  /** How long metadata may seem to be lost before that is believed. */
  readonly startPatienceMs?: number;
  /** Makes the lost stream anew from this node's view. An operator says so, once. Default false. */
  readonly restores?: boolean;
  /** This node has shards. Then a cluster without metadata is one that lost it, and none is begun anew. Default false. */
  readonly holdsShards?: boolean;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/** Afterwards the streams are there, and the view is of them, or fenced, or empty. */
export async function openStreams(options: StreamsOptions, admin: StreamAdmin, view: View): Promise<void> {
  await succeed(options, admin, view);
  await prepareStreams(options, admin, view);
}

export function replicasOf({ servers }: Pick<StreamsOptions, 'servers'>): number {
  return Math.min(REPLICAS_MAX, servers);
}

function streamSettings(replicas: number): StreamSettings {
  return {
    name: METADATA_STREAM,
    subjects: [METADATA_SUBJECTS],
    replicas,
    purpose: 'key-value',
    history: METADATA_HISTORY_WHOLE,
    historyMin: METADATA_HISTORY,
    // Headers count; the largest record has 64 KiB of room.
    messageBytesMax: METADATA_RECORD_BYTES_MAX + 64 * 1024,
    duplicateWindowMs: DUPLICATE_WINDOW_MS,
    consumersMax: METADATA_CONSUMERS_MAX,
    bytesMax: UNLIMITED,
  };
}

/**
 * Makes the streams where this cluster is new. A view that knows a stream proves that it is not: then a missing stream is
 * a loss, and making an empty one would hide it.
 */
async function prepareStreams(options: StreamsOptions, admin: StreamAdmin, view: View): Promise<void> {
  if (view.fence !== '') return;
  const replicas = replicasOf(options);
  await patiently(options, async () => {
    if (view.stream === '') await admin.ensure(streamSettings(replicas));
    else if ((await admin.verify(streamSettings(replicas))) === undefined) throw missingStream();
    await admin.requireLeader();
    if (view.stream === '' || replicas === 1) await admin.ensure(repairStreamSettings(replicas));
    else await ensureJournalBeside(options, admin);
  });
}

/** Its election may end seconds after the others, and no request needs it. What is wrong with it at once is still thrown. */
function ensureJournalBeside(options: StreamsOptions, admin: StreamAdmin): Promise<void> {
  const { clock, logger, connection } = options;
  const ensured = patiently(options, async () => {
    if (!connection.nats.isClosed()) await admin.ensure(repairStreamSettings(replicasOf(options)));
  });
  supervise(ensured, logger, 'opening the repair journal');
  return Promise.race([ensured, clock.sleep(JOURNAL_PATIENCE_MS)]);
}

/** Where the stream that the view pictures was lost: restores it, or waits for the node that does, and follows the new one. */
async function succeed(options: StreamsOptions, admin: StreamAdmin, view: View): Promise<void> {
  const { clock, logger, connection } = options;
  const settings = streamSettings(replicasOf(options));
  const client = new StreamClient(connection, METADATA_STREAM);
  const trusted = { trust: UNJUDGED, room: ANY_ROOM };
  const log = new MetadataLog({ ...options, ...trusted, client, metrics: noMetrics });
  const parts = { log, view, logger };
  try {
    // Whoever restores has just made it, perhaps: its first record will say so.
    const emptyUntilMs = clock.monotonicMs() + EMPTY_STREAM_MS;
    for (;;) {
      const standing = await patiently<Standing>(options, async () => {
        const state = await admin.verify(settings);
        const seen = await judge(options, parts, state);
        if (seen !== 'lost') return seen;
        if (options.restores === true) {
          await restore(parts, state ?? (await admin.ensure(settings)));
          return 'followed';
        }
        return state?.messages === 0 && clock.monotonicMs() < emptyUntilMs ? 'underway' : 'unrelated';
      });
      if (standing !== 'underway') return;
      logger.warn('the metadata stream is being restored: waiting for that');
      await clock.sleep(RESTORATION_LOOK_MS);
    }
  } finally {
    log.close();
  }
}

async function judge(
  options: StreamsOptions,
  parts: SuccessionParts,
  state: StreamState | undefined,
): Promise<Standing | 'lost'> {
  const { view } = parts;
  if (view.stream === '') return begin(options, parts, state);
  if (state === undefined && options.restores !== true) throw missingStream();
  const seen = await follow(parts, state);
  const isLost = state?.created !== view.stream || view.fence !== '';
  if (seen === 'followed' || !isLost) return seen;
  // A restoration that was interrupted is gone on with by the node that began it.
  return seen === 'underway' && options.restores !== true ? seen : 'lost';
}

/** What a node without a view may do: follow what is there, or begin where nothing was; never see a loss as a beginning. */
async function begin(
  { holdsShards }: StreamsOptions,
  parts: SuccessionParts,
  state: StreamState | undefined,
): Promise<Standing> {
  if (holdsShards === true && (state === undefined || state.messages === 0)) throw lostMetadata();
  return state !== undefined && (await isBeingRestored(parts)) ? 'underway' : 'unrelated';
}

/** JetStream answers, and what this node knows is not there. It may just be about to be restored. */
class MetadataLoss extends PredastoreError {
  constructor(what: string) {
    const mend =
      'restore it (docs/operate.md, "Restore lost metadata"), or remove the data directory of every node to begin anew';
    super('metadata-unavailable', `${what}: ${mend}`);
  }
}

function lostMetadata(): PredastoreError {
  return new MetadataLoss(
    'this node holds shards, and the cluster has no metadata and this node no view of it',
  );
}

/** A stream that is being restored has sequences of its own, and nothing is read from it that would have to be proven. */
const UNJUDGED = {
  applied: 0,
  check: () => Promise.resolve(),
  pictures: () => false,
  refuseFenced: () => undefined,
};
/** What is restored was there before. */
const ANY_ROOM = { refuses: () => false, require: () => undefined, refused: () => undefined };

function missingStream(): PredastoreError {
  return new MetadataLoss(
    `the stream ${METADATA_STREAM} is missing, though this node has followed it before`,
  );
}

async function patiently<T>(options: StreamsOptions, work: () => Promise<T>): Promise<T> {
  const { clock, random, logger: log, startPatienceMs: doubtMs } = options;
  try {
    return await withStartPatience({ clock, random, log, doubtMs }, 'opening the metadata', work, (error) => {
      const isSaid = error instanceof MetadataLoss || isRefusalOfJetStream(error);
      return isSaid || !isPredastoreError(error) ? 'doubtful' : wordOf(error);
    });
  } catch (error) {
    throw wrapError('metadata-unavailable', 'JetStream is not ready', error);
  }
}
