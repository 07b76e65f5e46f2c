// The work of the node that holds the replication lease, from taking the lease to losing it.
//
// The change feed starts before any scan, so every version is found by one of the two. A pause stops only the
// site replicators: the feed and the inventory keep counting. So does a hold of the deletion gate, which
// hides one bucket from the site replicators and keeps its verifications unfinished.

import { setMaxListeners } from 'node:events';
import type { TailMessage } from '../../net/bus/jetstream/stream-session.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { messageOf } from '../../base/core/errors.ts';
import type { MetadataStore } from '../../metadata/metadata-store.ts';
import { decodeSummary } from '../../metadata/records/record-codec.ts';
import { parseSubject } from '../../metadata/subjects.ts';
import type { DeletionGate } from '../../objects/deletion-gate.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import { supervise } from '../../base/platform/task.ts';
import type { ReplicationFeed, ChangeListener } from './change-feed.ts';
import { doneAt, NO_PROGRESS, unfinishedAt, type Controls, type Verification } from './controls.ts';
import { DestinationWatch, type DestinationWatchParts } from './destination-watch.ts';
import type { RemoteSite } from './remote-site.ts';
import type { ScheduledVersion } from './retry-schedule.ts';
import type { SiteReplicator, SiteReplicatorParts } from './site-replicator.ts';
import type { ReplicationSites } from './sites/replication-sites.ts';
import { Inventory } from './status/inventory.ts';
import type { VersionReader } from './version-reader.ts';

/** A full scan repairs whatever the change feed may have missed. */
const FULL_SCAN_INTERVAL_MS = 3_600_000;
const HELD =
  'a recovery may have brought back a removed rule; review "predastore recovery status", then run "predastore replication resume"';

export type TermAccess = Pick<
  SiteReplicatorParts,
  'site' | 'destinations' | 'bucketOf' | 'pendingOnly' | 'isRefill' | 'isRecovered' | 'isLossCheck'
>;

export interface LeaderTermParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly buckets: Pick<MetadataStore['buckets'], 'list'>;
  readonly reader: VersionReader;
  readonly sites: Pick<ReplicationSites, 'refresh' | 'route'>;
  readonly controls: Pick<Controls, 'read' | 'isPaused' | 'verify' | 'noteProgress' | 'recordedHistory'>;
  readonly deletionGate: Pick<DeletionGate, 'admit'>;
  readonly values: DestinationWatchParts['values'];
  readonly openFeed: (listener: ChangeListener, signal: AbortSignal) => Promise<ReplicationFeed>;
  readonly newSiteReplicator: (access: TermAccess, signal: AbortSignal) => SiteReplicator;
}

interface RunningSite {
  readonly site: RemoteSite;
  readonly replicator: SiteReplicator;
  readonly stopping: AbortController;
}

export class LeaderTerm {
  readonly inventory: Inventory;
  readonly #parts: LeaderTermParts;
  readonly #destinations: DestinationWatch;
  readonly #ending = new AbortController();
  readonly #refreshes = new Limiter(1, Infinity);
  readonly #tasks = new Set<Promise<void>>();
  /** By site name. A stopped replicator stays here until its last copy has ended. */
  readonly #running = new Map<string, RunningSite>();
  /**
   * The buckets with replication rules, by id. `fingerprint` changes with the record, with the access to
   * its sites and with its hold.
   */
  #buckets: ReadonlyMap<string, { readonly record: BucketRecord; readonly fingerprint: string }> = new Map();
  /** By site name: why some rule may not use the site. */
  readonly #refusals = new Map<string, string>();
  readonly #blocked = new Set<string>();
  /** The buckets that the deletion gate holds, by id, each with the sites that its enabled rules may use. */
  readonly #held = new Map<string, readonly string[]>();
  #feed: ReplicationFeed | undefined;
  #hasBuckets = false;
  #isPaused = false;
  #verifyRequest: number;
  #verifiedRequest: number;
  #verifications: readonly Verification[] = [];
  #progress = NO_PROGRESS;
  #fullScanDueMs: number;

  /** `verifiedRequest` is the last request for a verification that any leader has completed. */
  constructor(parts: LeaderTermParts, verifiedRequest: number) {
    this.#parts = parts;
    this.#verifyRequest = verifiedRequest;
    this.#verifiedRequest = verifiedRequest;
    this.#fullScanDueMs = parts.clock.monotonicMs() + FULL_SCAN_INTERVAL_MS;
    this.inventory = new Inventory(parts);
    this.#destinations = new DestinationWatch(parts);
  }

  /** Fires when the term cannot go on. */
  get signal(): AbortSignal {
    return this.#ending.signal;
  }

  get isPaused(): boolean {
    return this.#isPaused;
  }

  /** Whether the inventory has counted every record at least once. */
  get isCounted(): boolean {
    return this.#hasBuckets && this.inventory.isComplete;
  }

  get verifiedRequest(): number {
    return this.#verifiedRequest;
  }

  get isVerifying(): boolean {
    return this.#verifyRequest !== this.#verifiedRequest;
  }

  isVerifyingAt(site: string): boolean {
    return this.#unfinished(site).length > 0;
  }

  /** The sites that an enabled rule names, but cannot use. */
  get blockedSites(): Iterable<string> {
    return this.#blocked;
  }

  /** The number of buckets that would replicate if the deletion gate did not hold them. */
  get heldBuckets(): number {
    return [...this.#held.values()].filter((sites) => sites.length > 0).length;
  }

  problemOf(site: string): string | undefined {
    if (this.#heldAt(site).length > 0) return HELD;
    return this.#activeSite(site)?.problem ?? this.#refusals.get(site);
  }

  /** Why a pending version has not been sent to `site`; undefined if it only waits for its turn. */
  reasonFor(site: string, version: ScheduledVersion): string | undefined {
    if (this.#held.has(version.bucket.id)) return HELD;
    return this.#isPaused ? 'replication is paused' : this.#activeSite(site)?.reasonFor(version);
  }

  /** See `DestinationWatch.confirm`. The next refresh begins a verification that this has requested. */
  confirm(site: RemoteSite): Promise<string | undefined> {
    return this.#destinations.confirm(site);
  }

  /** The names of the buckets with an enabled rule that may use the site. */
  bucketsAt(site: string): readonly string[] {
    return this.#destinations.bucketsAt(site);
  }

  isConfirming(site: RemoteSite): boolean {
    return this.#destinations.isConfirming(site);
  }

  retryNow(bucketId: string): void {
    for (const replicator of this.#active()) replicator.retryNow(bucketId);
  }

  /** Reads the controls, sites and buckets, and starts or stops work to match them. */
  refresh(): Promise<void> {
    return this.#refreshes.run(() => this.#refresh());
  }

  /**
   * Returns true if the inventory includes every commit that was acknowledged before the call. It waits only
   * briefly.
   */
  async catchUp(): Promise<boolean> {
    await this.refresh();
    if (this.signal.aborted) return false;
    if (this.#feed === undefined) return true;
    const sequence = await this.#feed.catchUp();
    return sequence !== undefined && this.inventory.catchUp(sequence);
  }

  /**
   * Returns true if the inventory knows which ranges were changed by the commits acknowledged before the
   * call.
   */
  async hasAllChanges(): Promise<boolean> {
    await this.refresh();
    return (await this.#feed?.catchUp()) !== undefined;
  }

  abort(): void {
    this.#ending.abort();
    for (const { stopping } of this.#running.values()) stopping.abort();
  }

  async close(): Promise<void> {
    this.abort();
    while (this.#tasks.size > 0) await Promise.all(this.#tasks);
  }

  async #refresh(): Promise<void> {
    const { controls, sites, buckets, clock } = this.#parts;
    // In this order, a verification covers every rule and site that was added before it was requested.
    const { verifyRequest, verifications, progress } = await controls.read();
    const all = await buckets.list();
    // A later release may be meant for rules that this list does not have yet.
    const wasHeld = new Set(all.map(({ record }) => record.id).filter((id) => this.#isHeld(id)));
    // The list has passed the barrier that this needs.
    const isPaused = await controls.isPaused();
    const current = await sites.refresh();
    if (
      await this.#destinations.check(
        current,
        all.map(({ record }) => record),
      )
    )
      return this.#refresh();
    const replicated = all.filter(({ record }) => record.settings?.replication !== undefined);
    if (replicated.length > 0 && !this.signal.aborted) this.#feed ??= await this.#openFeed();
    if (this.signal.aborted) return;
    const lastRequest = this.#verifyRequest;
    this.#isPaused = isPaused;
    this.#verifyRequest = verifyRequest;
    this.#updateBuckets(replicated, wasHeld);
    this.#hasBuckets = true;
    // Only now, so that a changed bucket is not verified twice for a new request.
    this.#verifications = verifications;
    this.#progress = progress;
    if (verifyRequest !== lastRequest) this.#startVerifications(lastRequest);
    this.#updateSites(isPaused ? [] : current);
    if (clock.monotonicMs() >= this.#fullScanDueMs) this.#fullScan();
    await this.#noteProgress(current.map(({ config }) => config.name));
  }

  /** Lifecycle rules read the stored progress, so the end of a verification cannot wait for the lease. */
  async #noteProgress(sites: readonly string[]): Promise<void> {
    const busy = sites.filter(
      (site) =>
        this.#activeSite(site)?.isVerifying !== false ||
        this.#heldAt(site).some((bucket) => this.#unfinished(site, bucket).length > 0),
    );
    const hasFinishedSite = sites.some((site) => !busy.includes(site) && this.isVerifyingAt(site));
    if (busy.length === 0) this.#verifiedRequest = this.#verifyRequest;
    if (!hasFinishedSite) return;
    const behind = busy.map((site) => ({ site, request: doneAt(this.#progress, site) }));
    await this.#parts.controls.noteProgress({ request: this.#verifyRequest, behind });
  }

  async #openFeed(): Promise<ReplicationFeed> {
    const listener: ChangeListener = {
      apply: (messages) => this.#apply(messages),
      missed: () => {
        for (const { record } of this.#buckets.values()) this.inventory.reset(record);
        this.#scanAll();
      },
    };
    const feed = await this.#parts.openFeed(listener, this.signal);
    this.#track(feed.ended.finally(() => this.abort()));
    this.#track(this.inventory.run(this.signal));
    return feed;
  }

  #updateBuckets(
    replicated: readonly { readonly record: BucketRecord; readonly revision: number }[],
    wasHeld: ReadonlySet<string>,
  ): void {
    const before = this.#buckets;
    this.#refusals.clear();
    this.#blocked.clear();
    this.#held.clear();
    this.#buckets = new Map(
      replicated.map(({ record, revision }) => {
        const routes = record.settings?.replication?.Rules.map((rule) => {
          const route = this.#parts.sites.route(record, rule);
          if (route.kind === 'allowed') return route;
          this.#refusals.set(route.siteName, route.reason);
          if (rule.Status === 'Enabled') this.#blocked.add(route.siteName);
          return route;
        });
        const isHeld = wasHeld.has(record.id) || this.#isHeld(record.id);
        if (isHeld) this.#hold(record);
        return [record.id, { record, fingerprint: JSON.stringify([revision, routes, isHeld]) }];
      }),
    );
    for (const id of before.keys()) if (!this.#buckets.has(id)) this.inventory.remove(id);
    for (const [id, { record, fingerprint }] of this.#buckets) {
      if (before.get(id)?.fingerprint === fingerprint) continue;
      this.inventory.reset(record);
      this.retryNow(id);
      for (const site of this.#running.keys())
        this.#activeSite(site)?.scan(record, this.#unfinished(site, record).length > 0);
    }
  }

  #isHeld(bucketId: string): boolean {
    return this.#parts.deletionGate.admit('replication', bucketId) === undefined;
  }

  #hold(bucket: BucketRecord): void {
    const sites = (bucket.settings?.replication?.Rules ?? [])
      .filter(({ Status }) => Status === 'Enabled')
      .map((rule) => this.#parts.sites.route(bucket, rule))
      .flatMap(({ kind, siteName }) => (kind === 'allowed' ? siteName : []));
    this.#held.set(bucket.id, sites);
    for (const site of sites) this.#blocked.add(site);
  }

  #heldAt(site: string): readonly BucketRecord[] {
    return [...this.#held].flatMap(([id, sites]) =>
      sites.includes(site) ? (this.#buckets.get(id)?.record ?? []) : [],
    );
  }

  #updateSites(wanted: readonly RemoteSite[]): void {
    for (const { site, stopping } of this.#running.values()) if (!wanted.includes(site)) stopping.abort();
    for (const site of wanted) if (!this.#running.has(site.config.name)) this.#startSite(site);
  }

  #startSite(site: RemoteSite): void {
    const { name } = site.config;
    const stopping = new AbortController();
    // Every worker and every scan listens.
    setMaxListeners(0, stopping.signal);
    const access: TermAccess = {
      site,
      destinations: this.#destinations.destinationsAt(site),
      bucketOf: (id) => (this.#held.has(id) ? undefined : this.#buckets.get(id)?.record),
      isRefill: (bucket) => this.#unfinished(name, bucket).some(({ refill }) => refill === true),
      isRecovered: (bucket) => this.#unfinished(name, bucket).some(({ recovered }) => recovered === true),
      isLossCheck: (bucket) => {
        const requests = this.#unfinished(name, bucket);
        return requests.length > 0 && requests.every(({ lossesOnly }) => lossesOnly === true);
      },
      pendingOnly: (id) => this.inventory.only(id, (counts) => (counts.get(name)?.pendingVersions ?? 0) > 0),
    };
    const replicator = this.#parts.newSiteReplicator(access, stopping.signal);
    this.#running.set(name, { site, replicator, stopping });
    for (const { record } of this.#buckets.values())
      replicator.scan(record, this.#unfinished(name, record).length > 0);
    this.#confirmUnasked(site);
    // If it fails, the next refresh starts another one.
    this.#track(
      replicator.run().finally(() => {
        stopping.abort();
        this.#running.delete(name);
      }),
    );
  }

  /** The requests that cover the bucket, or any bucket, at the site. */
  #unfinished(site: string, bucket?: BucketRecord): readonly Verification[] {
    const state = { verifications: this.#verifications, progress: this.#progress };
    return unfinishedAt(state, site, bucket?.name).filter(({ request }) => request > this.#verifiedRequest);
  }

  #startVerifications(afterRequest: number): void {
    for (const site of this.#running.keys())
      for (const { record } of this.#buckets.values())
        if (this.#unfinished(site, record).some(({ request }) => request > afterRequest))
          this.#activeSite(site)?.scan(record, true);
  }

  #scanAll(): void {
    for (const replicator of this.#active())
      for (const { record } of this.#buckets.values()) replicator.scan(record, false);
  }

  #fullScan(): void {
    this.#fullScanDueMs = this.#parts.clock.monotonicMs() + FULL_SCAN_INTERVAL_MS;
    this.inventory.recheck();
    this.#scanAll();
    for (const { site } of this.#running.values()) this.#confirmUnasked(site);
  }

  /** A replaced destination must be noticed even if nothing is written and no operator asks. */
  #confirmUnasked(site: RemoteSite): void {
    const { name } = site.config;
    const log = (reason: string | undefined): void => {
      if (reason !== undefined) this.#parts.logger.debug('a site is not confirmed', { site: name, reason });
    };
    supervise(this.confirm(site).then(log), this.#parts.logger, 'confirming a site');
  }

  async #apply(messages: readonly TailMessage[]): Promise<void> {
    const named = messages.map((message) => ({ name: parseSubject(message.subject), message }));
    // The versions in this batch may already be subject to a new rule.
    if (named.some(({ name }) => name.kind === 'bucket')) await this.refresh();
    for (const { name, message } of named) {
      if (name.kind !== 'object' && name.kind !== 'version') continue;
      const bucket = this.#buckets.get(name.bucketId)?.record;
      if (bucket === undefined) continue;
      this.inventory.invalidate(bucket.id, name.key, message.sequence);
      const isRemoval = message.payload.length === 0;
      if (isRemoval) continue;
      const version = { key: name.key.toString('utf8'), record: decodeSummary(message.payload) };
      for (const replicator of this.#active()) replicator.notify(bucket, version);
    }
  }

  #activeSite(name: string): SiteReplicator | undefined {
    const running = this.#running.get(name);
    return running?.stopping.signal.aborted === false ? running.replicator : undefined;
  }

  #active(): readonly SiteReplicator[] {
    return [...this.#running.keys()].flatMap((name) => this.#activeSite(name) ?? []);
  }

  #track(work: Promise<void>): void {
    const task = work
      .catch((error: unknown) =>
        this.#parts.logger.warn('a replication task failed', { reason: messageOf(error) }),
      )
      .finally(() => this.#tasks.delete(task));
    this.#tasks.add(task);
  }
}
