// Creates, verifies, resizes and purges JetStream streams.
//
// If the settings of an existing stream would break a guarantee of the store, verification fails and names
// them. It does not correct them, because an operator may have chosen them. It only enables atomic batches,
// which loses nothing; replica-reconciler.ts adds replicas.

import {
  DiscardPolicy,
  jetstreamManager,
  JetStreamApiError,
  RetentionPolicy,
  StorageType,
  type JetStreamManager,
  type StreamConfig,
  type PeerInfo,
  type Placement,
  type StreamInfo,
} from '@nats-io/jetstream';
import { requireKnownVersion } from '../../../contracts/cluster-version.ts';
import { PredastoreError, wrapError } from '../../../base/core/errors.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../../../base/core/limits.ts';
import type { Clock } from '../../../base/platform/clock.ts';
import type { BusConnection } from '../connection.ts';
import {
  clusterVersionOf,
  completeFromOf,
  FINALIZED_MESSAGES_MAX,
  hasUnlimitedSubjects,
  unlimitedSubjects,
  withClusterVersion,
} from './subject-limits.ts';
import { STREAM_NOT_FOUND, StreamClient, type InfoOutcome } from './stream-client.ts';

/** Where this many servers have joined, a stream is never created with fewer replicas. */
export const REPLICAS_REQUIRED = 3;
const NANOS_PER_MS = 1_000_000;
const NO_SUITABLE_PEERS = 10_005;
/** JetStream's error codes while its cluster has no leader, or while a server is still loading the stream. */
const STARTING: readonly number[] = [10_008, 10_009, 10_118];
/** Matches the error of a single server, and that of a cluster in which no server has enough storage. */
const NO_STORAGE = /insufficient storage/i;
/** The server reads what it removes; on a busy machine that takes seconds. */
const TRUNCATION_MS = 60_000;
/** A stream that does not fit shrinks by this factor, which leaves room for the other streams too. */
const SMALLER_BY = 16;
const ASK_AGAIN_MS = 200;
const QUESTIONS_MAX = METADATA_REQUEST_TIMEOUT_MS / ASK_AGAIN_MS;

export interface StreamSettings {
  readonly name: string;
  readonly subjects: readonly string[];
  readonly replicas: number;
  readonly purpose: 'key-value' | 'work-queue' | 'log';
  /** Messages kept of one subject (key-value only). */
  readonly history: number;
  /** A new stream keeps every message, and `history` is the minimum for an existing one. Default false. */
  readonly keepsAllMessages?: boolean;
  readonly messageBytesMax: number;
  readonly duplicateWindowMs: number;
  readonly consumersMax: number;
  /** -1 means no limit other than the server's. */
  readonly bytesMax: number;
  /** Messages expire after this time. Default: never. */
  readonly ageMaxMs?: number;
  /** The limit on the total number of messages. Default: unlimited. */
  readonly messagesMax?: number;
  /** A full stream either rejects new messages (`refuse`) or discards its oldest ones (`forget`). */
  readonly whenFull?: 'refuse' | 'forget';
  /** The sequence of the first message of a stream that has to be created. Default: 1. */
  readonly startSequence?: number;
  /** It may be created with two replicas if a third server has not joined. Default false. */
  readonly mayStartWithTwo?: boolean;
}

/** Of a stream that is created on first use, when the cluster may have grown since the node started. */
export interface LateStreamSettings extends Omit<StreamSettings, 'replicas'> {
  /** The stream whose number of replicas it gets. */
  readonly replicasLike: string;
}

export interface StreamState {
  /** The creation time as the server reports it. It identifies the stream. */
  readonly created: string;
  /** The sequence of the oldest retained message. */
  readonly firstSequence: number;
  readonly lastSequence: number;
  /** Present if the stream was created with a `startSequence`. */
  readonly startSequence?: number;
  /** Present if the stream keeps every message of a subject: the sequence from which it has done so. */
  readonly completeFrom?: number;
  /** Present if releases before this cluster version refuse the stream. */
  readonly clusterVersion?: number;
  readonly leader: string;
  /** The name of its Raft group; absent if it is not replicated. */
  readonly group?: string;
  readonly replicas: { readonly configured: number; readonly following: number };
  /** Names of the servers that have a copy. */
  readonly servers: readonly string[];
  /** The names of the servers whose copy lags behind. */
  readonly behind: readonly string[];
  /** The names of the followers that have everything just now. */
  readonly current: readonly string[];
  /** For each follower that is online, the number of committed Raft entries that it has not stored. */
  readonly lags: ReadonlyMap<string, number>;
  /** Whether a placement restricts the servers that may have a copy. */
  readonly isPlaced: boolean;
  readonly messages: number;
  /** The number of subjects that have a message. */
  readonly subjectCount: number;
  readonly bytes: number;
  /** How full the stream is relative to its own limits, from 0 to 1. */
  readonly usedFraction: number;
  /** Infinity: no limit of its own. */
  readonly bytesMax: number;
  /** The subjects that the stream stores. They may contain wildcards. */
  readonly subjects: readonly string[];
}

export interface AccountStorage {
  readonly storedBytes: number;
  /** The bytes that count towards the limit. */
  readonly usedBytes: number;
  readonly limitBytes: number;
}

export class StreamAdmin {
  readonly #connection: BusConnection;
  readonly #manager: JetStreamManager;
  readonly #clock: Clock | undefined;
  readonly #absentSinceMs = new Map<string, number>();
  readonly #ledMs = new Map<string, number>();
  readonly #lastStates = new Map<string, StreamState>();
  /** By stream: the replicas that its leader had heard from, as of the last state. */
  readonly #heardPeers = new Map<string, readonly string[]>();

  private constructor(connection: BusConnection, manager: JetStreamManager, clock: Clock | undefined) {
    this.#connection = connection;
    this.#manager = manager;
    this.#clock = clock;
  }

  /** With a clock, requests that may have been dropped are repeated before they time out. */
  static async open(connection: BusConnection, clock?: Clock): Promise<StreamAdmin> {
    const manager = await jetstreamManager(connection.nats, {
      checkAPI: false,
      timeout: METADATA_REQUEST_TIMEOUT_MS,
    });
    return new StreamAdmin(connection, manager, clock);
  }

  /** The stream's state from its leader; `undefined` when there is no such stream. */
  async state(stream: string): Promise<StreamState | undefined> {
    const info = await this.#info(stream);
    return info === undefined ? undefined : this.#observe(stream, info);
  }

  /** The last state that any caller has received. */
  lastState(stream: string): StreamState | undefined {
    return this.#lastStates.get(stream);
  }

  #observe(stream: string, info: StreamInfo): StreamState {
    const heard = (info.cluster?.replicas ?? []).filter(({ active }) => active > 0 && active < SILENT_MAX_NS);
    const state = stateOf(info, this.#heardPeers.get(stream) ?? []);
    this.#heardPeers.set(
      stream,
      heard.map(({ name }) => name),
    );
    this.#lastStates.set(stream, state);
    return state;
  }

  /** Like `state`, for status reports: it returns the reason why there is no state instead of throwing. */
  async look(stream: string): Promise<StreamState | 'leaderless' | 'unknown'> {
    try {
      const outcome = await this.#ask(stream);
      this.#noteAbsence(stream, outcome.kind !== 'info' && outcome.withoutStream === true);
      if (outcome.kind !== 'info') return outcome.leaderless === true ? 'leaderless' : 'unknown';
      if (this.#clock !== undefined) this.#ledMs.set(stream, this.#clock.monotonicMs());
      return this.#observe(stream, outcome.info);
    } catch {
      this.#noteAbsence(stream, false);
      return 'unknown'; // operations on the stream report a closed connection or refused subject
    }
  }

  /** Since when every `look` was told that there is no such stream; Infinity if the last was not. */
  absentSinceMs(stream: string): number {
    return this.#absentSinceMs.get(stream) ?? Infinity;
  }

  #noteAbsence(stream: string, isAbsent: boolean): void {
    const nowMs = this.#clock?.monotonicMs() ?? Infinity;
    this.#absentSinceMs.set(stream, isAbsent ? Math.min(nowMs, this.absentSinceMs(stream)) : Infinity);
  }

  /** When `look` last got an answer from the stream's leader, for any caller. Needs the clock. */
  ledMs(stream: string): number {
    return this.#ledMs.get(stream) ?? -Infinity;
  }

  /** Verifies an existing stream; `undefined` when there is none. */
  async verify(settings: StreamSettings): Promise<StreamState | undefined> {
    const info = await this.#info(settings.name);
    if (info === undefined) return undefined;
    requireKnownVersion(clusterVersionOf(info.config), `the stream ${settings.name}`);
    requireCompatibleConfig(settings, info.config);
    if (settings.purpose === 'key-value' && info.config.allow_atomic !== true) {
      await this.#manager.streams.update(settings.name, { ...info.config, allow_atomic: true });
    }
    return this.#observe(settings.name, info);
  }

  /** Creates the stream, or verifies it if it exists. Several nodes may call this concurrently. */
  async ensure(settings: StreamSettings): Promise<StreamState> {
    const existing = await this.verify(settings);
    if (existing !== undefined) return existing;
    try {
      await this.#add(settings);
    } catch (error) {
      // Another node may have been faster with the same settings; anything else shows in the verification.
      if (!(error instanceof JetStreamApiError) || error.code === STREAM_NOT_FOUND) throw error;
      const made = await this.verify(settings);
      if (made === undefined) throw error;
      return made;
    }
    const created = await this.verify(settings);
    if (created === undefined) {
      throw new PredastoreError(
        'metadata-unavailable',
        `stream ${settings.name} was created, and the NATS servers do not report it yet`,
      );
    }
    return created;
  }

  /** Like `ensure`. A replicated stream that exists does not depend on an answer about its model. */
  async ensureLike({ replicasLike, ...settings }: LateStreamSettings): Promise<StreamState> {
    if (this.#connection.nats.info?.cluster === undefined) return this.ensure({ ...settings, replicas: 1 });
    const existing = await this.verify({ ...settings, replicas: 1 });
    if (existing !== undefined && existing.replicas.configured > 1) return existing;
    const model = await this.look(replicasLike);
    if (typeof model !== 'string') return this.ensure({ ...settings, replicas: model.replicas.configured });
    const message = `stream ${settings.name} needs the replicas of ${replicasLike}, which does not answer`;
    throw new PredastoreError('metadata-unavailable', message);
  }

  /**
   * JetStream reserves the full size of a limited stream. If that much is unavailable, the stream is created
   * smaller. If servers are missing, it starts with fewer replicas, and replica-reconciler.ts adds the rest.
   */
  async #add(settings: StreamSettings): Promise<void> {
    try {
      await this.#manager.streams.add(configOf(settings));
    } catch (error) {
      if (!(error instanceof JetStreamApiError)) throw error;
      const isTooMuch = NO_STORAGE.test(error.message);
      if (!isTooMuch && error.code === NO_SUITABLE_PEERS && (await this.#mayHaveFewerReplicas(settings)))
        return this.#add({ ...settings, replicas: settings.replicas - 1 });
      const bytesMax = Math.floor(settings.bytesMax / SMALLER_BY);
      if (!isTooMuch || bytesMax < settings.messageBytesMax) throw error;
      await this.#add({ ...settings, bytesMax });
    }
  }

  /** A cluster that has lost its third server while it formed has streams with two replicas already. */
  async #mayHaveFewerReplicas({ replicas, mayStartWithTwo = false }: StreamSettings): Promise<boolean> {
    if (replicas !== REPLICAS_REQUIRED) return replicas > REPLICAS_REQUIRED;
    if (mayStartWithTwo) return true;
    // Only embedded servers have these names, and only there is a node allowed to list the streams.
    if (this.#connection.nats.info?.server_name.startsWith('predastore-') !== true) return false;
    const streams = await this.#manager.streams.list().next();
    return streams.some(({ config }) => config.num_replicas === 2);
  }

  /** Removes every message of `subject` up to and including `sequence`; later ones stay. */
  async forget(stream: string, subject: string, sequence: number): Promise<void> {
    await this.#manager.streams.purge(stream, { filter: subject, seq: sequence + 1 });
  }

  /** Raises the number of replicas. A placement that names too few servers would forbid that. */
  async resize(
    stream: string,
    replicas: number,
    options: { readonly dropsPlacement: boolean },
  ): Promise<void> {
    // The caller may have been paused while another node went further.
    if ((await this.#manager.streams.info(stream)).config.num_replicas >= replicas) return;
    const placement = options.dropsPlacement && { placement: {} as Placement };
    await this.#manager.streams.update(stream, { num_replicas: replicas, ...placement });
  }

  /** Lowers the number of replicas, because servers leave. JetStream chooses the copies that stay. */
  async shrink(stream: string, replicas: number): Promise<void> {
    if ((await this.#manager.streams.info(stream)).config.num_replicas <= replicas) return;
    await this.#manager.streams.update(stream, { num_replicas: replicas });
  }

  async dropPlacement(stream: string): Promise<void> {
    await this.#manager.streams.update(stream, { placement: {} as Placement });
  }

  /** Makes JetStream move the replicas to the servers with this tag, while the stream serves. */
  async moveTo(stream: string, tag: string): Promise<void> {
    await this.#manager.streams.update(stream, { placement: { cluster: '', tags: [tag] } });
  }

  /** Deletes the stream with all its messages. */
  async remove(stream: string): Promise<void> {
    await this.#manager.streams.delete(stream);
  }

  /** Removes every message up to and including `sequence`, on all subjects. */
  async truncate(stream: string, sequence: number): Promise<void> {
    const query = JSON.stringify({ seq: sequence + 1 });
    const answer = await this.#connection.ask(`$JS.API.STREAM.PURGE.${stream}`, query, TRUNCATION_MS);
    const { error } = JSON.parse(answer.toString('utf8')) as {
      readonly error?: { readonly description: string };
    };
    if (error !== undefined) throw new PredastoreError('metadata-unavailable', error.description);
  }

  /** Limits each subject to `history` messages, unless the limit has been lifted. */
  async limitSubjects(stream: string, history: number): Promise<void> {
    const { config } = await this.#manager.streams.info(stream);
    if (config.max_msgs_per_subject > history && !hasUnlimitedSubjects(config))
      await this.#manager.streams.update(stream, { max_msgs_per_subject: history });
  }

  /** Keeps every message of every subject from now on. */
  async liftSubjectLimit(stream: string): Promise<void> {
    const { config } = await this.#manager.streams.info(stream);
    if (!hasUnlimitedSubjects(config))
      await this.#manager.streams.update(stream, unlimitedSubjects(undefined, config.metadata));
  }

  /** Does nothing if the stream has such a sequence already, or if its subjects are limited again. */
  async recordCompleteFrom(stream: string, sequence: number): Promise<void> {
    const { config } = await this.#manager.streams.info(stream);
    if (hasUnlimitedSubjects(config) && completeFromOf(config) === undefined)
      await this.#manager.streams.update(stream, unlimitedSubjects(sequence, config.metadata));
  }

  /** Makes releases before `version` refuse the stream. It never lowers the version. */
  async recordClusterVersion(stream: string, version: number): Promise<void> {
    const info = await this.#manager.streams.info(stream);
    const isRecorded = (clusterVersionOf(info.config) ?? 0) >= version;
    const settings = withClusterVersion(version, info.config.metadata);
    this.#observe(stream, isRecorded ? info : await this.#manager.streams.update(stream, settings));
  }

  /**
   * The file storage that the account's streams use, counting every replica, and its limit (Infinity if
   * none).
   */
  async accountStorage(replicas: number): Promise<AccountStorage> {
    const account = await this.#manager.getAccountInfo();
    // The limits of a tier count a single replica.
    const tier = account.tiers?.[`R${replicas}`];
    const { storage, limits } = tier ?? account;
    const limitBytes =
      limits.max_storage < 0 ? Infinity : limits.max_storage * (tier === undefined ? 1 : replicas);
    return { storedBytes: account.storage, usedBytes: storage, limitBytes };
  }

  /** The subjects below `filter` that have messages; none where there is no such stream. */
  async subjects(stream: string, filter: string): Promise<readonly string[]> {
    if ((await this.#info(stream)) === undefined) return [];
    const { state } = await this.#manager.streams.info(stream, { subjects_filter: filter });
    return Object.keys(state.subjects ?? {});
  }

  /**
   * Throws while the JetStream meta group has no leader. JetStream drops consumer requests then, so they
   * would time out.
   */
  async requireLeader(): Promise<void> {
    try {
      await this.#askAgain(() => this.#manager.getAccountInfo());
    } catch (error) {
      throw wrapError('metadata-unavailable', 'JetStream has no leader', error);
    }
  }

  get manager(): JetStreamManager {
    return this.#manager;
  }

  async #info(stream: string): Promise<StreamInfo | undefined> {
    const outcome = await this.#askAgain(() => this.#ask(stream));
    if (outcome.kind === 'info') return outcome.info;
    if (outcome.withoutStream === true) return undefined;
    throw new PredastoreError(
      'metadata-unavailable',
      `cannot get the state of stream ${stream}: ${outcome.reason}`,
    );
  }

  /**
   * JetStream drops requests during a leader election, which takes seconds when servers start. This repeats
   * the request without waiting for its timeout.
   */
  async #askAgain<T extends object>(ask: () => Promise<T>): Promise<T> {
    if (this.#clock === undefined) return ask();
    const outcomes: Promise<T>[] = [];
    while (outcomes.length < QUESTIONS_MAX) {
      outcomes.push(ask());
      const first = await Promise.race([...outcomes, this.#clock.sleep(ASK_AGAIN_MS)]);
      if (first !== undefined) return first;
    }
    return Promise.race(outcomes);
  }

  #ask(stream: string): Promise<InfoOutcome> {
    return new StreamClient(this.#connection, stream).info(METADATA_REQUEST_TIMEOUT_MS);
  }
}

/** Whether JetStream itself refused, rather than no server being ready to answer. */
export function isJetStreamRejection(error: unknown): boolean {
  const cause = error instanceof PredastoreError ? error.cause : error;
  return cause instanceof JetStreamApiError && !STARTING.includes(cause.code);
}

/** JetStream uses both 0 and -1 for "unlimited". */
function limitOf(value: number): number {
  return value > 0 ? value : Infinity;
}

/** A replica that has been silent this long, or lags further, could not take over as leader. */
const SILENT_MAX_NS = 10_000_000_000;
const LAG_MAX = 1000;

/**
 * `current` alone is false for a moment whenever something is written. Servers leave out a `lag` of zero.
 *
 * `active` is zero for a replica that has never answered this leader, and also for one that answered while
 * the leader wrote the report. The previous report tells them apart.
 */
function isFollowing(
  { name, current, offline, active, lag }: PeerInfo,
  heardBefore: readonly string[],
): boolean {
  const isFar = lag >= LAG_MAX;
  const isHeard = active > 0 ? active < SILENT_MAX_NS : current || heardBefore.includes(name);
  return !offline && isHeard && (current || !isFar);
}

function stateOf(info: StreamInfo, heardBefore: readonly string[]): StreamState {
  const follows = (peer: PeerInfo): boolean => isFollowing(peer, heardBefore);
  const { messages, bytes } = info.state;
  const bytesMax = limitOf(info.config.max_bytes);
  const { leader = '', replicas = [], raft_group: group } = info.cluster ?? {};
  const completeFrom = completeFromOf(info.config);
  const clusterVersion = clusterVersionOf(info.config);
  return {
    created: info.created,
    firstSequence: info.state.first_seq,
    lastSequence: info.state.last_seq,
    ...(info.config.first_seq > 0 && { startSequence: info.config.first_seq }),
    ...(completeFrom !== undefined && { completeFrom }),
    ...(clusterVersion !== undefined && { clusterVersion }),
    leader,
    ...(group !== undefined && { group }),
    servers: [leader, ...replicas.map(({ name }) => name)],
    behind: replicas.filter((peer) => !follows(peer)).map(({ name }) => name),
    current: replicas.filter((peer) => peer.current).map(({ name }) => name),
    lags: new Map(replicas.filter(({ offline }) => !offline).map(({ name, lag }) => [name, lag || 0])),
    isPlaced: (info.config.placement?.tags ?? []).length > 0,
    replicas: {
      configured: info.config.num_replicas,
      following: 1 + replicas.filter(follows).length,
    },
    messages,
    bytes,
    // The server omits the field of an empty stream.
    subjectCount: info.state.num_subjects ?? 0,
    bytesMax,
    usedFraction: Math.max(bytes / bytesMax, messages / limitOf(info.config.max_msgs)),
    // A mirror has none.
    subjects: 'subjects' in info.config ? info.config.subjects : [],
  };
}

function configOf(settings: StreamSettings): Partial<StreamConfig> & { name: string } {
  const keyValue = settings.purpose === 'key-value';
  return {
    name: settings.name,
    subjects: [...settings.subjects],
    storage: StorageType.File,
    retention: retentionOf(settings),
    num_replicas: settings.replicas,
    discard: discardOf(settings),
    max_msgs_per_subject: keyValue ? settings.history : -1,
    max_msgs: settings.messagesMax ?? -1,
    max_age: (settings.ageMaxMs ?? 0) * NANOS_PER_MS,
    max_bytes: settings.bytesMax,
    max_msg_size: settings.messageBytesMax,
    max_consumers: settings.consumersMax,
    duplicate_window: settings.duplicateWindowMs * NANOS_PER_MS,
    allow_rollup_hdrs: keyValue,
    allow_atomic: keyValue,
    allow_direct: false,
    deny_delete: false,
    deny_purge: false,
    ...(settings.startSequence !== undefined && { first_seq: settings.startSequence }),
    ...(settings.keepsAllMessages === true && unlimitedSubjects(settings.startSequence ?? 1)),
  };
}

function retentionOf({ purpose }: StreamSettings): RetentionPolicy {
  return purpose === 'work-queue' ? RetentionPolicy.Workqueue : RetentionPolicy.Limits;
}

function discardOf({ whenFull }: StreamSettings): DiscardPolicy {
  return whenFull === 'forget' ? DiscardPolicy.Old : DiscardPolicy.New;
}

/** Each check names the guarantee that a different setting would break. */
function requireCompatibleConfig(settings: StreamSettings, config: StreamConfig): void {
  const problems: string[] = [];
  const expect = (holds: boolean, problem: string): void => {
    if (!holds) problems.push(problem);
  };
  const keyValue = settings.purpose === 'key-value';
  const retention = retentionOf(settings);
  expect(config.storage === StorageType.File, 'storage must be file');
  expect(config.retention === retention, `retention must be ${retention}`);
  expect(
    // A replicated stream serves while replica-reconciler.ts adds replicas. A single copy has no quorum to
    // prove reads.
    config.num_replicas >= Math.min(2, settings.replicas),
    `num_replicas is ${config.num_replicas}, the cluster needs ${settings.replicas}: nats stream update ${settings.name} --replicas ${settings.replicas}`,
  );
  const ageMaxMs = settings.ageMaxMs ?? 0;
  if (ageMaxMs === 0) expect(config.max_age === 0, 'max_age must be 0: records must not expire');
  else expect(config.max_age >= ageMaxMs * NANOS_PER_MS, `max_age must be ${ageMaxMs} ms or more`);
  if (settings.messagesMax === undefined)
    expect(limitOf(config.max_msgs) >= FINALIZED_MESSAGES_MAX, 'max_msgs must be unlimited');
  if (settings.whenFull !== 'forget')
    expect(
      config.discard === DiscardPolicy.New,
      'discard must be new: a full stream must reject writes, not drop old records',
    );
  expect(!config.sealed, 'the stream is sealed');
  expect(
    config.mirror === undefined && (config.sources ?? []).length === 0,
    'mirrors and sources are not supported',
  );
  expect(config.persist_mode !== 'async', 'persist_mode must not be async');
  for (const subject of settings.subjects) {
    expect(config.subjects.includes(subject), `subjects must include ${subject}`);
  }
  if (keyValue) {
    expect(!config.allow_direct, 'allow_direct must be false: any replica would answer reads');
    expect(
      config.max_msgs_per_subject >= settings.history,
      `max_msgs_per_subject must be ${settings.history} or more`,
    );
    expect(!config.deny_purge, 'deny_purge must be false: old records are purged');
  }
  if (problems.length > 0) {
    throw new PredastoreError('server-unsuitable', `stream ${settings.name}: ${problems.join('; ')}`);
  }
}
