// The metadata plane of one node. It provides the tables, which commit to the stream and read from the view,
// and runs the background tasks that feed, verify and repair the view and truncate the stream.

import { setMaxListeners } from 'node:events';
import { hasFullCopyRule } from '../contracts/fast-reads.ts';
import type { StreamState } from '../net/bus/jetstream/stream-admin.ts';
import { StreamTail } from '../net/bus/jetstream/stream-tail.ts';
import type { BucketRecord } from '../contracts/records.ts';
import type { RateLimitTable } from '../contracts/rate-limits.ts';
import type { ProviderTable, RoleTable } from '../contracts/roles.ts';
import type { UsageTable } from '../contracts/usage.ts';
import { PredastoreError } from '../base/core/errors.ts';
import { METADATA_RETRY_TIMEOUT_MS } from '../base/core/limits.ts';
import type { ShardKey } from '../base/core/shard-key.ts';
import { isoTimeMs } from '../base/core/time-text.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import { supervise } from '../base/platform/task.ts';
import { BlobLedger } from './ledger/blob-ledger.ts';
import {
  futureCutoffMs,
  inPages,
  ReclaimClock,
  releasedAt,
  type ReclaimEntry,
} from './blobs/reclaim-queue.ts';
import type { QueuedRepair, RepairEntry, RepairJournal } from './blobs/repair-journal.ts';
import { openLeases, type Leases } from './leases/open-leases.ts';
import type { Versioned } from './records/commits.ts';
import type { CommitProbe } from './log/commit-probe.ts';
import { StreamCompleteness } from './space/stream-completeness.ts';
import type { Disclosures } from './log/disclosures.ts';
import { MetadataPace, type PaceSources } from './log/pace/metadata-pace.ts';
import type { PeerProof } from './log/peer-proof.ts';
import type { ReplicaWatch } from './log/replica-watch.ts';
import { StreamMessages } from './log/stream-messages.ts';
import { VersionKeeper } from './tables/version-keeper.ts';
import { ViewFollower, type FollowerParts } from './recovery/view-follower.ts';
import { QuotaGate } from './quota/quota-gate.ts';
import type { BlobPins } from './quorum/blob-pins.ts';
import type { DeletionQuorum } from './quorum/deletion-quorum.ts';
import type { ViewComparison } from './quorum/view-comparison.ts';
import type { RecordKind } from './records/record-kind.ts';
import { StreamLineage } from './recovery/stream-lineage.ts';
import { ViewExport } from './recovery/view-export.ts';
import { healView, type HealerParts } from './recovery/view-healer.ts';
import { ViewSender } from './recovery/view-transfer.ts';
import { SnapshotCollector } from './snapshots/snapshot-collector.ts';
import { SnapshotTable } from './snapshots/snapshot-table.ts';
import { KeyErasureSteps } from './space/key-erasure.ts';
import type { MetadataCapacity, CapacityReport } from './log/metadata-capacity.ts';
import type { ServerDisks } from './space/server-disks.ts';
import type { StreamTruncation } from './space/stream-truncation.ts';
import { METADATA_STREAM, METADATA_SUBJECTS } from './subjects.ts';
import { bucketTable, type BucketTable } from './tables/bucket-table.ts';
import { joinTokenTable, type JoinTokenTable } from './tables/join-token-table.ts';
import { accessKeyTable, kmsKeyTable, type AccessKeyTable, type KmsKeyTable } from './tables/key-tables.ts';
import { memberTable, type MemberTable } from './tables/member-table.ts';
import { lifecycleTable, rateLimitTable, usageTable, type LifecycleTable } from './tables/note-tables.ts';
import { objectTable, type ObjectTable } from './tables/object-table.ts';
import { recordTable, type RecordTable } from './tables/record-table.ts';
import { RevokedSessions } from './tables/revoked-sessions.ts';
import { providerTable, roleTable } from './tables/role-tables.ts';
import type { TableParts } from './tables/table-parts.ts';
import { uploadTable, type UploadTable } from './tables/upload-table.ts';
import { versionTable, type VersionTable } from './tables/version-table.ts';
import type { ViewMaintenance } from './view/view-maintenance.ts';
import type { ViewTables } from './rows/view-tables.ts';
import { excerptOrPage } from './view/listing-excerpt.ts';
import { scanCurrent } from './view/unwritten-rows.ts';
import type { ViewSnapshot } from './view/view.ts';

/** Each waits for a barrier. */
const SNAPSHOT_ATTEMPTS = 5;
/** An election takes less time. A stream without a leader for longer counts as unreachable. */
const ELECTION_MS = 15_000;
/** Servers that start, or whose members change, may deny for a moment that the stream exists. */
const STREAM_GONE_MS = { single: 5_000, replicated: 30_000 };
/** Delays the warming, so that the rest of the startup can use the disk first. */
const WARMING_AFTER_MS = 3_000;
const REPLACEMENT_LOOK_MS = 200;

/**
 * The evidence that NATS syncs every write before acknowledging it. Clients cannot see `sync_interval:
 * always`.
 */
export type Durability =
  /** We wrote the server's configuration and started it. */
  | 'supervised'
  /** The monitoring ports of the external servers report it. */
  | 'seen'
  /** The operator says so: `sync_interval_always = true`. */
  | 'asserted'
  /** It is not confirmed: for tests and trials. */
  | 'unsafe';

export interface PlaneStatus {
  readonly fenced: boolean;
  /** Empty while the stream is trusted. */
  readonly fenceReason: string;
  /** The view is corrupt or differs from the majority, and has not been replaced yet. */
  readonly isViewDamaged: boolean;
  /** The views differ, and none has a majority. */
  readonly isViewContested: boolean;
  readonly durability: Durability;
  /** Whether the stream answered just now. */
  readonly reachable: boolean;
  /** The NATS servers keep answering that they have no such stream. */
  readonly isStreamGone?: boolean;
  readonly leader: string;
  /** Copies of the stream, and how many of them keep up; absent if the stream did not answer. */
  readonly replicas?: { readonly configured: number; readonly following: number };
  /** Names of the NATS servers that hold a replica of the stream; absent if the stream did not answer. */
  readonly servers?: readonly string[];
  /** Those of them that do not keep up. */
  readonly behind?: readonly string[];
  /** Why the commits of this node fail; absent if the stream stores them. */
  readonly commitProblem?: string;
  readonly appliedRevision: number;
  readonly safeRevision: number;
  readonly lastRevision: number;
  readonly objects: number;
  readonly buckets: number;
  readonly fullCopyBuckets: number;
  readonly reclaimQueue: number;
  readonly room: CapacityReport;
}

export interface PlaneParts
  extends
    Runtime,
    Pick<PaceSources, 'files' | 'committed' | 'ownServer'>,
    Pick<FollowerParts, 'self' | 'view' | 'feed' | 'trust' | 'log' | 'admin' | 'connection' | 'transport'> {
  readonly disclosures: Disclosures;
  readonly peers: PeerProof;
  readonly journal: RepairJournal;
  readonly room: MetadataCapacity;
  readonly disks: Pick<ServerDisks, 'close'>;
  readonly directory: string;
  readonly maintenance: ViewMaintenance;
  readonly comparison: ViewComparison;
  readonly deletions: DeletionQuorum;
  readonly pins: BlobPins;
  readonly truncation: Pick<StreamTruncation, 'run' | 'look' | 'truncateThrough'>;
  readonly durability: Durability;
  readonly isWorthReopening: () => Promise<boolean>;
  readonly commitProbe?: CommitProbe;
  readonly replicaWatch?: ReplicaWatch;
}

export class StreamMetadata {
  readonly records: <Kept extends object>(kind: RecordKind<Kept>) => RecordTable<Kept>;
  readonly objects: ObjectTable;
  readonly versions: VersionTable;
  readonly buckets: BucketTable;
  readonly uploads: UploadTable;
  readonly members: MemberTable;
  readonly completeness: StreamCompleteness;
  readonly version: VersionKeeper;
  readonly joinTokens: JoinTokenTable;
  readonly accessKeys: AccessKeyTable;
  readonly kmsKeys: KmsKeyTable;
  readonly keyErasure: KeyErasureSteps;
  readonly lifecycle: LifecycleTable;
  readonly usage: UsageTable;
  readonly quotas: QuotaGate;
  readonly rateLimits: RateLimitTable;
  readonly snapshots: SnapshotTable;
  readonly roles: RoleTable;
  readonly providers: ProviderTable;
  readonly revokedSessions: RevokedSessions;
  readonly blobs: BlobLedger;
  readonly pins: BlobPins;
  readonly messages: StreamMessages;
  readonly lineage: StreamLineage;
  readonly viewExport: ViewExport;
  readonly leases: Leases;
  readonly pace: MetadataPace;
  /** The capacity for more metadata. It is checked before a body is accepted. */
  readonly room: MetadataCapacity;
  readonly #parts: PlaneParts;
  readonly #follower: ViewFollower;
  readonly #sender: ViewSender;
  readonly #reclaimClock: ReclaimClock;
  readonly #closing = new AbortController();
  readonly #tail: StreamTail;
  /** The background work, which runs until the node closes. */
  readonly #running: Promise<unknown>;
  #fetchedBytes = 0;

  constructor(parts: PlaneParts) {
    const { log, view, feed, clock, admin, room } = parts;
    this.#parts = parts;
    this.room = room;
    this.pins = parts.pins;
    setMaxListeners(0, this.#closing.signal);
    const tables = this.#tableParts();
    this.records = (kind) => ({ ...recordTable(tables, kind), catchUp: () => this.#catchUp() });
    this.objects = objectTable(tables, feed.renames);
    this.versions = versionTable(tables);
    this.members = memberTable(tables, parts.disclosures);
    this.completeness = new StreamCompleteness({ ...parts, catchUp: tables.catchUp });
    this.version = new VersionKeeper({ ...parts, ...tables });
    this.leases = this.#openLeases(tables);
    const { delays } = this.leases;
    this.buckets = bucketTable({ log, view, delays, catchUp: () => this.#catchUp() });
    this.uploads = uploadTable(tables);
    this.joinTokens = joinTokenTable(tables);
    this.accessKeys = accessKeyTable(tables, delays);
    this.kmsKeys = kmsKeyTable(tables, admin);
    this.keyErasure = new KeyErasureSteps(parts);
    this.lifecycle = lifecycleTable(tables);
    this.usage = usageTable(tables, clock);
    this.quotas = new QuotaGate({ view, writer: feed.unwritten, catchUp: tables.catchUp });
    this.rateLimits = rateLimitTable(tables);
    this.snapshots = new SnapshotTable({ ...parts, ...tables, barrier: () => this.#catchUp() });
    this.roles = roleTable(tables, () => this.#catchUp());
    this.providers = providerTable(tables, () => this.#catchUp());
    this.revokedSessions = new RevokedSessions({ ...parts, ...tables });
    this.blobs = new BlobLedger({ ...parts, ...tables });
    this.messages = this.#openMessages();
    this.lineage = new StreamLineage({ ...parts, ...tables });
    this.viewExport = new ViewExport({ ...parts, ...tables, signal: this.#closing.signal });
    this.#reclaimClock = new ReclaimClock(clock, parts.logger);
    const following = {
      ...parts,
      delays,
      signal: this.#closing.signal,
      onMembers: () => this.members.notify(),
      onFetched: (bytes: number) => void (this.#fetchedBytes += bytes),
    };
    this.#follower = new ViewFollower(following);
    this.#sender = new ViewSender({
      ...parts,
      allowsTransfer: async () => this.viewProblem === undefined && (await parts.comparison.allowsTransfer()),
      onRefused: () =>
        supervise(parts.maintenance.check(following.signal), parts.logger, 'verifying a refused view'),
      progress: () => ({ fetchedBytes: this.#fetchedBytes, isStalled: this.#isStalled }),
    });
    const tailing = {
      ...following,
      stream: METADATA_STREAM,
      filter: METADATA_SUBJECTS,
      name: `view-${parts.self}`,
      follower: this.#follower,
    };
    this.#tail = new StreamTail({ ...tailing, start: view.position, preferLocalConsumer: true });
    this.pace = this.#openPace();
    this.#running = this.#run({ ...tailing, tail: this.#tail, sender: this.#sender });
  }

  #tableParts(): TableParts {
    const { log, view, feed } = this.#parts;
    return {
      log,
      view,
      read: (subject) => this.#catchUp().then(() => this.#recordAt(subject)),
      readCurrent: (subject) => log.readCurrent(() => this.#recordAt(subject)),
      peek: (subject) => feed.recordAt(subject),
      uploadFeed: feed,
      catchUp: () => this.#catchUpWritten(),
      list: (keys, scan) => this.#readListed((stored) => scanCurrent(stored, feed.unwritten, keys, scan)),
      listOrCopy: (query) => this.#readListed((stored) => excerptOrPage(stored, feed.unwritten, query)),
      delivered: feed.delivered,
    };
  }

  #recordAt(subject: string): Versioned<Buffer> | undefined | ReturnType<TableParts['read']> {
    const { feed, log } = this.#parts;
    try {
      return feed.recordAt(subject);
    } catch (error) {
      // The row is corrupt. The stream still has the record, unless it was truncated or its pair is torn.
      return log.last(subject).then((last) => {
        if (last === undefined || last.beginsPair) throw error;
        return last.payload.length === 0 ? undefined : { record: last.payload, revision: last.sequence };
      });
    }
  }

  #openMessages(): StreamMessages {
    return new StreamMessages({
      ...this.#parts,
      catchUp: () => this.#catchUp(),
      viewProblem: () => (this.#follower.isReplacing ? 'The view is being replaced.' : this.viewProblem),
    });
  }

  #openPace(): MetadataPace {
    return new MetadataPace({
      ...this.#parts,
      isUsable: () => this.viewProblem === undefined && !this.#follower.isReplacing,
      awaitedServer: () => this.#tail.awaitedServer,
    });
  }

  #openLeases(tables: TableParts): Leases {
    return openLeases({
      ...this.#parts,
      tables,
      objects: this.objects,
      members: this.members,
      barrier: () => this.#catchUp(),
      isViewSound: () => this.viewProblem === undefined && !this.#follower.isReplacing,
    });
  }

  /** Feeds and repairs the view, and truncates the stream. */
  #run(healing: HealerParts): Promise<unknown> {
    const { logger, room, truncation, maintenance, comparison, feed, clock } = this.#parts;
    const { signal } = this.#closing;
    const running = Promise.all([
      // When the feed ends, its waiters are released.
      this.#tail.run().finally(() => feed.dismiss()),
      clock.sleep(WARMING_AFTER_MS, signal).then(() => maintenance.warm(signal)),
      maintenance.run(signal),
      comparison.run(signal),
      healView(healing),
      room.run(signal),
      truncation.run(signal),
      new SnapshotCollector({ ...this.#parts, catchUp: () => this.#catchUpWritten() }, signal).run(),
      this.completeness.run(signal),
      this.version.run(signal),
      this.revokedSessions.run(signal),
      this.#parts.commitProbe?.run(signal),
      // Only its probes keep the measurements of an idle cluster current.
      this.#parts.commitProbe && this.pace.run(signal),
      this.#parts.replicaWatch?.run(signal),
    ]);
    supervise(running, logger, 'feeding the metadata view');
    return running;
  }

  /**
   * Resolves when the view has everything that was committed before the call, has been compared with the
   * other nodes that answer, and has been replaced if it is unusable. There is no time limit.
   */
  async completed(): Promise<void> {
    const { log, feed, view, comparison, clock, logger, trust } = this.#parts;
    const { signal } = this.#closing;
    const upTo = await log.extent().catch((error: unknown) => {
      if (!trust.fenced) throw error;
      return 0;
    });
    while (!(await feed.delivered.reached(upTo, METADATA_RETRY_TIMEOUT_MS))) {
      if (trust.fenced || signal.aborted) return;
      logger.info('the metadata view is catching up with the stream', { at: feed.position, upTo });
    }
    if (!trust.fenced) await comparison.compareQuietly();
    while (view.unusable !== undefined && !trust.fenced && !signal.aborted)
      await clock.sleep(REPLACEMENT_LOOK_MS, signal);
  }

  /** The field `at` of an embedded record that is written now; undefined if the stream has no date. */
  get writePosition(): readonly [streamMs: number, position: number] | undefined {
    const { view, feed } = this.#parts;
    const streamMs = isoTimeMs(view.stream);
    if (Number.isNaN(streamMs)) return undefined;
    return [streamMs, feed.position];
  }

  /** Code that reads the stream itself calls this before it acts on a message. */
  get disclosures(): Pick<Disclosures, 'ofMessages'> {
    return this.#parts.disclosures;
  }

  get peers(): Pick<PeerProof, 'answer' | 'publishTo' | 'query'> {
    return this.#parts.peers;
  }

  /** Whether concurrent commits can share one request to the stream now. */
  get formsGroups(): boolean {
    return this.#parts.log.formsGroups;
  }

  /** The sequence of the last commit that has reached this node. Later ones may exist. */
  get localSequence(): number {
    return this.#parts.feed.position;
  }

  get isFenced(): boolean {
    return this.#parts.trust.fenced;
  }

  /** Why this node cannot answer reads from its view right now, as a full sentence; undefined if it can. */
  get viewProblem(): string | undefined {
    const { trust, view, feed } = this.#parts;
    if (trust.fenced) return `The metadata is fenced: ${view.fence}.`;
    if (view.unusable !== undefined) return `The metadata view is being replaced. ${view.unusable}.`;
    if (this.#follower.fetch !== undefined)
      return 'The metadata view is outdated and is being fetched from another node.';
    const { stall } = feed;
    return (
      stall &&
      `The metadata view cannot be written (${stall}). Check the disk and its free space, and restart the node if both are in order.`
    );
  }

  /** Whether the metadata, opened again, would restore its lost stream or follow a restored one. */
  isWorthReopening(): Promise<boolean> {
    return this.#parts.isWorthReopening();
  }

  get #isStalled(): boolean {
    const isBeingReplaced = this.#follower.fetch === 'running' || this.#sender.neededFrom !== Infinity;
    return this.viewProblem !== undefined && !isBeingReplaced;
  }

  /**
   * Verifies the view from disk and compares it with the other nodes. A damaged view is then replaced in the
   * background. A routine scrub accepts a recent verification.
   */
  async scrubView({ isRoutine = false } = {}): Promise<void> {
    const { maintenance, comparison } = this.#parts;
    if (!isRoutine || !maintenance.isRecentlyChecked) await maintenance.check(this.#closing.signal);
    await comparison.compareQuietly();
  }

  /**
   * Returns those of this node's shards that a quorum of views agrees are unused. Rejects without a quorum.
   */
  confirmUnused(keys: readonly ShardKey[]): Promise<readonly ShardKey[]> {
    return this.#parts.deletions.confirmUnused(keys);
  }

  /** Durable once resolved. */
  async enqueueRepair(entry: RepairEntry): Promise<void> {
    // The journal uses the same storage, and the sweep finds in the records whatever it lacks.
    this.room.require('change');
    await this.#parts.journal.enqueue(entry);
  }

  /** The number of this node's journal entries; undefined if the journal does not answer. */
  pendingRepairCount(): Promise<number | undefined> {
    return this.#parts.journal.pendingCountOf(this.#parts.self);
  }

  /** The next pending repair of this node, or `undefined` when the journal had none within `limitMs`. */
  nextRepair(limitMs: number): Promise<QueuedRepair | undefined> {
    return this.#parts.journal.next(limitMs);
  }

  /**
   * The entries queued at least `graceMs` ago, oldest first. No commit before the call references them. An
   * entry stays until `reclaimed`, so a crash loses none.
   */
  async reclaimable(graceMs: number, limit: number): Promise<readonly ReclaimEntry[]> {
    const { trust, view } = this.#parts;
    // After the stream has lost records, a queued blob may be the last copy of an object.
    if (trust.fenced) return [];
    const beforeMs = this.#reclaimClock.graceCutoffMs(graceMs);
    const futureMs = futureCutoffMs(beforeMs, graceMs);
    const readDue = (): Promise<readonly ReclaimEntry[]> =>
      inPages(limit, (count, afterId) =>
        view.read(() => view.reclaim.dueEntries(beforeMs, count, futureMs, afterId)),
      );
    const due = await readDue();
    if (due.length === 0) return [];
    // A delayed copy or completion may name these blobs. After this it is in the view, or is never stored.
    const upTo = Math.max(...due.map(releasedAt));
    await this.#parts.log.revokeGuards(upTo);
    await this.#catchUpWritten();
    return (await readDue()).filter((entry) => releasedAt(entry) <= upTo);
  }

  /** A page of the reclaim queue, for reports. Only `reclaimable` says what may be deleted. */
  queuedForReclaim(afterId: string | undefined, limit: number): readonly ReclaimEntry[] {
    const { view, clock } = this.#parts;
    return view.read(() => view.reclaim.entriesAfter(afterId, clock.nowMs(), limit));
  }

  graceLeftMs(queuedMs: number, graceMs: number): number {
    return this.#reclaimClock.graceLeftMs(queuedMs, graceMs);
  }

  /** Lets the grace of these entries begin again. */
  postponeReclaim(ids: readonly string[]): Promise<void> {
    const { view, clock } = this.#parts;
    return view.reclaim.postpone(ids, clock.nowMs());
  }

  async reclaimed(ids: readonly string[]): Promise<void> {
    const { view, feed } = this.#parts;
    await view.reclaim.remove(ids);
    feed.measure();
  }

  /**
   * Truncates the stream if it is too long and it is this node's turn. Returns true if more may be truncated
   * at once.
   */
  truncate(): Promise<boolean> {
    return this.#parts.truncation.look();
  }

  /** True once buckets and members in the local view are as of `revision` or later; false after `limitMs`. */
  reached(revision: number, limitMs: number): Promise<boolean> {
    return this.#parts.feed.delivered.reached(revision, limitMs);
  }

  /** The bucket's record as the local view has it (for the commit check after `reached`). */
  viewedBucket(name: string): Versioned<BucketRecord> | undefined {
    this.#parts.view.throwIfUnusable();
    return this.#parts.view.decoded.buckets.get(name);
  }

  #isStreamGone(): boolean {
    const { admin, clock } = this.#parts;
    const kind = admin.lastState(METADATA_STREAM)?.replicas.configured === 1 ? 'single' : 'replicated';
    return clock.monotonicMs() - admin.absentSinceMs(METADATA_STREAM) >= STREAM_GONE_MS[kind];
  }

  async status(): Promise<PlaneStatus> {
    const { view, trust, durability } = this.#parts;
    const { reachable, state } = await this.#lookAtStream();
    const buckets = view.decoded.buckets.list();
    const commitProblem = this.#parts.commitProbe?.problem;
    return {
      fenced: trust.fenced,
      fenceReason: view.fence,
      isViewDamaged: view.damage !== undefined,
      isViewContested: this.#parts.comparison.standing === 'contested',
      durability,
      reachable,
      isStreamGone: this.#isStreamGone(),
      appliedRevision: view.position.applied,
      safeRevision: view.position.safe,
      lastRevision: state?.lastSequence ?? view.position.applied,
      leader: state?.leader ?? '',
      ...(state !== undefined && {
        replicas: votingReplicas(state),
        servers: state.servers,
        behind: state.behind,
      }),
      ...(commitProblem !== undefined && { commitProblem }),
      objects: view.objectCount,
      buckets: buckets.length,
      fullCopyBuckets: buckets.filter(({ record }) => hasFullCopyRule(record.settings)).length,
      reclaimQueue: view.reclaim.length,
      room: this.room.report,
    };
  }

  /** Why the NATS server of this node does not count as a metadata member; undefined if it does. */
  async replicaProblem(): Promise<string | undefined> {
    return this.#parts.replicaWatch?.problem();
  }

  async #lookAtStream(): Promise<{ readonly reachable: boolean; readonly state?: StreamState }> {
    const { admin, clock } = this.#parts;
    const seen = await admin.look(METADATA_STREAM);
    if (typeof seen !== 'string') return { reachable: true, state: seen };
    // The periodic capacity check keeps this time current between status requests.
    const leaderlessMs = clock.monotonicMs() - admin.ledMs(METADATA_STREAM);
    return { reachable: seen === 'leaderless' && leaderlessMs < ELECTION_MS };
  }

  /**
   * A snapshot with every commit acknowledged before the call. The caller closes it. Throws
   * `metadata-unavailable` or `metadata-fenced`.
   */
  async snapshot(): Promise<ViewSnapshot> {
    for (let attempt = 1; ; attempt += 1) {
      await this.#catchUpWritten();
      const snapshot = this.#parts.view.snapshot();
      const { applied, safe } = snapshot.state.position;
      // A view that skipped superseded messages may lack their replacements. That is brief, unless it is
      // still catching up.
      if (safe >= applied) return snapshot;
      snapshot.close();
      if (attempt === SNAPSHOT_ATTEMPTS)
        throw new PredastoreError(
          'metadata-unavailable',
          `the view is at ${applied}, but complete only up to ${safe}`,
        );
    }
  }

  async close(): Promise<void> {
    const { log, disks, comparison, deletions, feed, view } = this.#parts;
    log.close();
    this.leases.close();
    this.#closing.abort();
    feed.release();
    await this.#tail.stop();
    await this.#running;
    disks.close();
    comparison.close();
    deletions.close();
    this.pins.close();
    await this.#sender.close();
    await feed.close();
    await view.close();
  }

  /**
   * Waits until every commit acknowledged on any node has been delivered to the view. Returns the sequence
   * that it waited for.
   */
  async #catchUp(): Promise<number> {
    const { trust, log, feed } = this.#parts;
    const extent = await log.extent();
    await feed.reach(extent);
    trust.throwIfFenced();
    return extent;
  }

  async #readListed<T>(look: (stored: ViewTables) => T): Promise<T> {
    const { view, feed } = this.#parts;
    // The view may be replaced by an older one between the end of the wait and the scan.
    while (!feed.delivered.has(await this.#catchUp()));
    return view.read(look);
  }

  /** Like `#catchUp`, but waits until the commits are in the rows of the view. */
  async #catchUpWritten(): Promise<void> {
    const { trust, log, feed } = this.#parts;
    await feed.reachWritten(await log.extent());
    trust.throwIfFenced();
  }
}

/** While a replica moves, its old and its new server both count for the quorum. */
function votingReplicas({ replicas, servers }: StreamState): StreamState['replicas'] {
  return { configured: Math.max(replicas.configured, servers.length), following: replicas.following };
}
