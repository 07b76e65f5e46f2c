// Decides whether this node's metadata disk and view keep up with those of the others, and which NATS servers
// its consumers and leader proofs avoid (docs/reference/availability.md).
//
// Invariants:
//   1. A disk is slow only in comparison with most others, so equally slow disks change nothing.
//   2. A node stops serving only while at least half of all nodes, itself excluded, say that they keep up.
//   3. The results only choose among servers and nodes. No proof depends on them, and they reset nothing.
//   4. No step waits for a disk. A settled cluster measures and reports only when the stream grows.

import { isFarSlower } from '../../../base/platform/sync-time.ts';
import { Task } from '../../../base/platform/task.ts';
import { slowServersOf } from '../../../net/bus/jetstream/slow-servers.ts';
import { METADATA_STREAM } from '../../subjects.ts';
import type { View } from '../../view/view.ts';
import type { Disclosures } from '../disclosures.ts';
import type { ViewFeed } from '../view-feed.ts';
import { Hysteresis } from './hysteresis.ts';
import { LogGrowth } from './log-growth.ts';
import { PeerPaces, type PeerPacesParts, type SyncFigure } from './peer-paces.ts';
import { ReplicaLags, type ReplicaLagsParts } from './replica-lags.ts';
import { SyncProbe, type SyncProbeParts } from './sync-probe.ts';

const INTERVAL_MS = 1_000;
/** Frequent samples move a median sooner, and keep a few slow syncs from deciding anything. */
const SUSPECT_INTERVAL_MS = 250;
const DISK_DELAYS = { onMs: 5_000, offMs: 10_000 };
/** A slow disk counts as this many times slower than it is, so that one near the limit keeps its state. */
const RECOVERY_MARGIN = 1.5;
const VIEW_DELAYS = { onMs: 2_500, offMs: 5_000 };
const VIEW_LAG_MS_MAX = 2_000;
/** Requests for parts of uploads wait for up to two transactions of the view, with two syncs each. */
const SERVING_SYNC_MS_MAX = 250;

export interface PaceSources
  extends PeerPacesParts, SyncProbeParts, Pick<ReplicaLagsParts, 'admin' | 'committed'> {
  readonly view: Pick<View, 'stream' | 'decoded' | 'damage'>;
  readonly feed: Pick<ViewFeed, 'position'>;
  readonly disclosures: Pick<Disclosures, 'highest' | 'roster'>;
  /** The name of this node's embedded NATS server; undefined while it has none. */
  readonly ownServer?: () => string | undefined;
}

interface PaceParts extends PaceSources {
  /** False while the node cannot serve for another reason than its pace. */
  readonly isUsable: () => boolean;
  readonly awaitedServer: () => string | undefined;
}

export class MetadataPace {
  readonly #parts: PaceParts;
  readonly #probe: SyncProbe;
  readonly #peers: PeerPaces;
  readonly #replicas: ReplicaLags;
  readonly #growth = new LogGrowth();
  readonly #slowDisk = new Hysteresis(DISK_DELAYS);
  readonly #behind = new Hysteresis(VIEW_DELAYS);
  /** The median, unless only the best syncs show that this disk is slow. */
  #figure: SyncFigure = 'syncMs';
  #position = 0;
  #isActive = false;
  /** For how long this node has known of a record that its view has not received. */
  #viewLagMs = 0;
  #shortfall = '';
  #isWithdrawn = false;

  constructor(parts: PaceParts) {
    this.#parts = parts;
    this.#probe = new SyncProbe(parts);
    this.#peers = new PeerPaces(parts);
    const awaited: ReplicaLagsParts['awaited'] = () => ({
      server: parts.awaitedServer(),
      lagMs: this.#viewLagMs,
    });
    this.#replicas = new ReplicaLags({ ...parts, awaited });
  }

  /** The sync time of this node's metadata disk; undefined without recent samples. */
  get syncMs(): number | undefined {
    return this.#ownMs(this.#figure);
  }

  /** The sync time with which it is compared. */
  get peerSyncMs(): number | undefined {
    return this.#peers.achieved(this.#figure);
  }

  get isDiskSlow(): boolean {
    return this.#slowDisk.isOn;
  }

  get replicaLagMs(): number {
    return this.#replicas.lagMsOf(this.#parts.ownServer?.() ?? '');
  }

  get isReplicaLagging(): boolean {
    return this.#replicas.lagging.includes(this.#parts.ownServer?.() ?? '');
  }

  /** Why this node leaves requests to the others, as a full sentence; undefined if it serves. */
  get problem(): string | undefined {
    if (this.#isWithdrawn) return `The metadata view cannot keep up: ${this.#shortfall}.`;
    // The request that has met the damage is sent on at once, so this cannot wait for fresh reports.
    const isSpared =
      this.#parts.view.damage !== undefined && this.#areEnough(this.#serving(this.#peers.known));
    return isSpared ? 'Part of the metadata view is corrupt, and it is being replaced.' : undefined;
  }

  /** The servers whose disks are far faster than this node's, fastest first. */
  get fasterServers(): readonly string[] {
    const ownMs = this.syncMs ?? 0;
    return this.#peers.known
      .filter(
        ({ isDiskSlow, [this.#figure]: syncMs = Infinity }) => !isDiskSlow && isFarSlower(ownMs, syncMs),
      )
      .sort((one, other) => (one.syncMs ?? 0) - (other.syncMs ?? 0))
      .flatMap(({ server }) => server ?? []);
  }

  /** Measures until `signal` fires. */
  async run(signal: AbortSignal): Promise<void> {
    const { clock, logger, connection } = this.#parts;
    const schedule = { clock, signal, everyMs: INTERVAL_MS, sharedTickMs: INTERVAL_MS };
    const subscription = this.#peers.listen();
    const comparing = new Task({
      ...schedule,
      name: 'comparing the metadata pace',
      step: () => this.#step(),
    });
    // The node does not wait for a silent server when it stops.
    new Task({
      ...schedule,
      name: 'measuring the lag of metadata replicas',
      step: async () => {
        if (this.#isActive || this.#replicas.isUnsettled) await this.#replicas.look();
        // A leader that has handed over falls behind at once, and reads wait for the consumers on it.
        if (!signal.aborted) this.#nameSlowServers();
      },
      onFailure: (reason) => logger.debug('the lag of the replicas was not measured', { reason }),
    }).start(logger);
    await comparing.run().finally(() => {
      subscription.unsubscribe();
      slowServersOf(connection).clear();
    });
  }

  /** Resolves with the pause that follows. */
  #step(): Promise<number> {
    const { position } = this.#parts.feed;
    this.#judgeDisk();
    this.#judgeView();
    this.#nameSlowServers();
    const wasActive = this.#isActive;
    this.#isActive =
      position !== this.#position ||
      this.#isUnsettled ||
      this.#peers.fresh.some(({ isUnsettled }) => isUnsettled);
    this.#position = position;
    if (this.#isActive) this.#probe.sample();
    if (this.#isActive || wasActive) this.#announce();
    const isSuspect = this.#slowDisk.isChanging || (this.#isActive && this.#probe.mayRevealSlowDisk);
    return Promise.resolve(isSuspect && !this.isDiskSlow ? SUSPECT_INTERVAL_MS : INTERVAL_MS);
  }

  get #isUnsettled(): boolean {
    const isViewLate = this.#viewLagMs > 0 || this.#behind.isOn || this.#behind.isChanging;
    const isDamaged = this.#parts.view.damage !== undefined;
    return isViewLate || isDamaged || this.#slowDisk.isChanging || this.#probe.lower.isUnsettled;
  }

  /** False also while the node starts, and after its removal. */
  get #canServe(): boolean {
    return this.#parts.disclosures.roster.isAsked && this.#parts.isUsable();
  }

  #ownMs(figure: SyncFigure): number | undefined {
    return figure === 'syncMs' ? this.#probe.lower.ms : this.#probe.best?.lowerMs;
  }

  #judgeDisk(): void {
    const { clock, logger } = this.#parts;
    const margin = this.isDiskSlow ? RECOVERY_MARGIN : 1;
    const slowIn = (['syncMs', 'bestSyncMs'] as const).find((figure) =>
      isFarSlower((this.#ownMs(figure) ?? 0) * margin, this.#peers.achieved(figure) ?? Infinity),
    );
    this.#figure = slowIn ?? 'syncMs';
    const { syncMs = 0, peerSyncMs = Infinity } = this;
    const isSlow = slowIn !== undefined;
    if (!this.#slowDisk.observe(isSlow, clock.monotonicMs())) return;
    const figures = { syncMs: Math.round(syncMs), peerSyncMs };
    if (isSlow) logger.warn('the metadata disk is far slower than those of the other nodes', figures);
    else logger.info('the metadata disk is no longer far slower than those of the other nodes', figures);
  }

  #judgeView(): void {
    const { feed, disclosures, clock, logger } = this.#parts;
    const nowMs = clock.monotonicMs();
    const serving = this.#serving(this.#peers.fresh);
    const end = Math.max(disclosures.highest, ...serving.map(({ position }) => position));
    this.#growth.note(end, feed.position, nowMs);
    // The backlog of a starting or unusable view says nothing about a server or a disk.
    this.#viewLagMs = this.#canServe ? Math.round(this.#growth.lagMs(feed.position, nowMs)) : 0;
    const shortfall = this.#canServe ? this.#findShortfall() : undefined;
    this.#shortfall = shortfall ?? this.#shortfall;
    this.#behind.observe(shortfall !== undefined, nowMs);
    const isWithdrawn = this.#behind.isOn && this.#areEnough(serving);
    if (isWithdrawn === this.#isWithdrawn) return;
    this.#isWithdrawn = isWithdrawn;
    if (isWithdrawn) logger.warn('this node is too slow to be ready', { reason: this.#shortfall });
    else logger.info('this node is ready again', { isStillBehind: this.#behind.isOn });
  }

  #serving(reports: PeerPaces['known']): PeerPaces['known'] {
    return reports.filter(({ keepsUp, stream }) => keepsUp && stream === this.#parts.view.stream);
  }

  #areEnough(serving: PeerPaces['known']): boolean {
    return serving.length >= Math.max(1, this.#parts.view.decoded.nodes().length / 2);
  }

  #findShortfall(): string | undefined {
    const { syncMs = 0 } = this;
    if (this.isDiskSlow && syncMs * (this.#behind.isOn ? RECOVERY_MARGIN : 1) >= SERVING_SYNC_MS_MAX)
      return `its disk takes ${Math.round(syncMs)} ms to sync`;
    if (this.#viewLagMs < VIEW_LAG_MS_MAX) return undefined;
    return `it is ${Math.round(this.#viewLagMs / 1_000)} s behind the stream`;
  }

  #nameSlowServers(): void {
    const { connection, admin, ownServer } = this.#parts;
    const disks = [...this.#peers.known, { server: ownServer?.(), isDiskSlow: this.isDiskSlow }];
    const withSlowDisk = disks.filter(({ isDiskSlow }) => isDiskSlow).flatMap(({ server }) => server ?? []);
    const slow = slowServersOf(connection);
    slow.clear();
    for (const server of [...this.#replicas.lagging, ...withSlowDisk]) slow.add(server);
    // No replica is ahead of the leader.
    slow.delete(admin.lastState(METADATA_STREAM)?.leader ?? '');
  }

  #announce(): void {
    const { view, feed, ownServer } = this.#parts;
    const [server, syncMs, best] = [ownServer?.(), this.#probe.upper.ms, this.#probe.best];
    this.#peers.announce({
      stream: view.stream,
      position: feed.position,
      keepsUp: this.#canServe && view.damage === undefined && !this.#behind.isOn && !this.#behind.isChanging,
      isDiskSlow: this.isDiskSlow,
      isUnsettled: this.#isUnsettled,
      ...(server !== undefined && { server }),
      ...(syncMs !== undefined && { syncMs: Math.round(syncMs) }),
      ...(best !== undefined && { bestSyncMs: Math.round(best.upperMs) }),
    });
  }
}
