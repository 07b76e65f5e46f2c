// The status of replication, for `s3.admin.replication` and for Prometheus.
//
// Invariants:
//   1. A reply is `exact` only if its counts include every commit that was acknowledged before the request.
//   2. A reply of the leader that is not exact, or is given during a verification, never has 0 waiting keys.
//   3. Until a scan has counted every record, no count falls below the last complete one, of whichever
//      leader.
//   4. A site has 0 waiting keys only if its store has just confirmed that it has the same buckets.

import type { ReplyOf } from '../../../contracts/operations.ts';
import { NAMED_BUCKETS_MAX } from '../../../contracts/replica.ts';
import { messageOf } from '../../../base/core/errors.ts';
import type { MetadataStore } from '../../../metadata/metadata-store.ts';
import { settledWithin } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import type { CopyEnding } from '../copy-version.ts';
import type { LeaderTerm } from '../leader-term.ts';
import type { RemoteSite } from '../remote-site.ts';
import type { ReplicationSites } from '../sites/replication-sites.ts';
import { excludedVersions, mergeCounts, noCounts, totalOf, type Counts, type SiteCounts } from './counts.ts';
import { ReplicationMetrics } from './replication-metrics.ts';
import type { SavedCounts } from './saved-counts.ts';

const PROBLEM_LENGTH_MAX = 1024;
/** Callers wait 10 s for the reply. A longer confirmation goes on, and a later request joins it. */
const CONFIRM_WAIT_MS = 5_000;
const NO_ANSWER_YET = 'the site has not confirmed its buckets yet';

type Reply = ReplyOf<'AdminReplication'>;
type Summary = NonNullable<Reply['last_report']>;
type SiteSummary = Summary['by_site'][number];

export interface StatusReportParts extends Pick<Runtime, 'clock' | 'logger' | 'metrics'> {
  readonly buckets: Pick<MetadataStore['buckets'], 'list'>;
  readonly sites: Pick<ReplicationSites, 'refresh'>;
  readonly saved: SavedCounts;
}

export class StatusReport {
  readonly #parts: StatusReportParts;
  readonly #metrics: ReplicationMetrics;
  readonly #sinceStart = { copied: 0, copied_bytes: 0, refused: 0 };
  #lastComplete: SiteCounts = new Map();
  #published = noCounts();

  constructor(parts: StatusReportParts) {
    this.#parts = parts;
    this.#metrics = new ReplicationMetrics(parts.metrics);
  }

  /** Call when this node becomes the leader. */
  async restore(): Promise<void> {
    this.#lastComplete = await this.#parts.saved.load().catch((error: unknown) => {
      this.#warn(error);
      return this.#lastComplete;
    });
  }

  /** Call while this node is not the leader. */
  follow(sites: readonly RemoteSite[] = []): void {
    for (const { config } of sites) this.#metrics.addSite(config.name);
    this.#metrics.set({ state: 'elsewhere', sites: new Map(), nowMs: this.#parts.clock.nowMs() });
  }

  count(site: string, ending: CopyEnding): void {
    this.#metrics.count(site, ending);
    if (ending.kind === 'failed') this.#sinceStart.refused += 1;
    if (ending.kind !== 'copied') return;
    this.#sinceStart.copied += 1;
    this.#sinceStart.copied_bytes += ending.bytes;
  }

  /** Updates the gauges and saves the counts for the next leader. */
  async publish(term: LeaderTerm): Promise<void> {
    const { sites, saved, clock } = this.#parts;
    const names = (await sites.refresh()).map(({ config }) => config.name);
    const counts = this.#countsOf(term);
    for (const name of names) {
      this.#metrics.addSite(name);
      if (!term.isCounted) mergeCounts(counts, new Map([[name, ONE_KEY]]), Math.max);
    }
    this.#published = totalOf(counts.values());
    this.#metrics.set({ state: stateOf(term), sites: counts, nowMs: clock.nowMs() });
    await saved.save(this.#lastComplete).catch((error: unknown) => this.#warn(error));
  }

  /** For the status of the node, which must not wait for the counts to be exact. */
  brief(term: LeaderTerm | undefined): NonNullable<ReplyOf<'AdminStatus'>['replication']> {
    if (term === undefined) return { state: 'elsewhere', oldest: '' };
    const { oldest, failed_versions, excluded } = fieldsOf(this.#published);
    const held = term.heldBuckets > 0 && { held_buckets: term.heldBuckets };
    return { state: stateOf(term), oldest, failed_versions, excluded, ...held };
  }

  /** `term` is undefined if this node is not the leader. */
  async answer(term: LeaderTerm | undefined): Promise<Reply> {
    const status = term === undefined ? await this.#followerStatus() : await this.#leaderStatus(term);
    const sites = (await this.#parts.sites.refresh()).flatMap(({ config: { name }, transport: way }) =>
      way === undefined ? [] : [{ name, way }],
    );
    return { ...status, ...this.#sinceStart, sites };
  }

  async #leaderStatus(term: LeaderTerm): Promise<Omit<Reply, 'copied' | 'copied_bytes' | 'refused'>> {
    const sites = await this.#parts.sites.refresh();
    const isCounted = await term.catchUp();
    const joined = sites.filter((site) => term.isConfirming(site)).map(({ config }) => config.name);
    const asked = new Map(sites.map(({ config: { name } }) => [name, new Set(term.bucketsAt(name))]));
    const unconfirmed = await this.#confirm(term, sites);
    // A verification that ends after the count may have found failures.
    await term.refresh();
    const wasVerifying = term.isVerifying;
    const verified = sites.map(({ config }) => config.name).filter((name) => !term.isVerifyingAt(name));
    const exact = isCounted && (await term.catchUp());
    const counts = this.#countsOf(term);
    for (const { config } of sites) if (!counts.has(config.name)) counts.set(config.name, noCounts());
    for (const name of [...unconfirmed.keys(), ...term.blockedSites])
      mergeCounts(counts, new Map([[name, ONE_KEY]]), Math.max);
    const verifying = wasVerifying || term.isVerifying;
    const summary = summaryOf(counts, exact && !verifying, (site) => ({
      problem: (unconfirmed.get(site) ?? term.problemOf(site) ?? '').slice(0, PROBLEM_LENGTH_MAX),
      verifying: verifying && (!verified.includes(site) || term.isVerifyingAt(site)),
      confirming: unconfirmed.has(site) ? unconfirmed.get(site) === NO_ANSWER_YET : joined.includes(site),
      // A rule that was added or removed meanwhile was not both confirmed and counted.
      ...bucketFieldsOf(term.bucketsAt(site).filter((name) => asked.get(site)?.has(name))),
    }));
    const problem = summary.by_site.find((site) => site.problem !== '')?.problem ?? '';
    return { state: stateOf(term), ...summary, exact, verifying, problem };
  }

  /**
   * Returns the sites that are not confirmed, each with the reason if it was asked. A site with a backlog is
   * not, so that an outage does not delay the reply.
   */
  async #confirm(
    term: LeaderTerm,
    sites: readonly RemoteSite[],
  ): Promise<ReadonlyMap<string, string | undefined>> {
    const counts = term.inventory.totals();
    const unconfirmed = new Map<string, string | undefined>();
    const confirm = async (site: RemoteSite): Promise<void> => {
      const { name } = site.config;
      const hasBacklog = (counts.get(name)?.pendingKeys ?? 0) > 0;
      unconfirmed.set(name, hasBacklog ? undefined : NO_ANSWER_YET);
      if (hasBacklog) return;
      const problem = await term.confirm(site);
      if (problem === undefined) unconfirmed.delete(name);
      else unconfirmed.set(name, problem);
    };
    await settledWithin(this.#parts.clock, CONFIRM_WAIT_MS, Promise.all(sites.map(confirm)));
    return new Map(unconfirmed);
  }

  async #followerStatus(): Promise<Omit<Reply, 'copied' | 'copied_bytes' | 'refused'>> {
    const { buckets, saved } = this.#parts;
    const status = {
      state: 'elsewhere',
      waiting_keys: 0,
      waiting_bytes: 0,
      oldest: '',
      problem: '',
    } as const;
    const hasRules = (await buckets.list()).some(({ record }) => record.settings?.replication !== undefined);
    return hasRules
      ? { ...status, last_report: summaryOf(await saved.load(), false, () => ({ problem: '' })) }
      : status;
  }

  /** Replication goes on without the saved counts. */
  #warn(error: unknown): void {
    this.#parts.logger.warn('the saved replication counts cannot be read or written', {
      reason: messageOf(error),
    });
  }

  #countsOf({ inventory, isCounted }: LeaderTerm): SiteCounts {
    const counts = inventory.totals();
    if (isCounted) this.#lastComplete = structuredClone(counts);
    else mergeCounts(counts, this.#lastComplete, Math.max);
    return counts;
  }
}

const ONE_KEY: Counts = { ...noCounts(), pendingKeys: 1 };

function bucketFieldsOf(names: readonly string[]): Pick<SiteSummary, 'buckets' | 'bucket_count'> {
  return { buckets: names.slice(0, NAMED_BUCKETS_MAX), bucket_count: names.length };
}

function stateOf({ isPaused }: LeaderTerm): 'paused' | 'copying' {
  return isPaused ? 'paused' : 'copying';
}

function summaryOf(
  sites: SiteCounts,
  isFinal: boolean,
  activityOf: (site: string) => Omit<SiteSummary, 'site' | keyof Summary>,
): Summary {
  const total = fieldsOf(totalOf(sites.values()));
  const bySite = [...sites].map(([site, counts]) => ({
    site,
    ...fieldsOf(counts),
    ...activityOf(site),
  }));
  // Programs written for earlier releases know no other field that says "not done".
  return { ...total, waiting_keys: Math.max(total.waiting_keys, isFinal ? 0 : 1), by_site: bySite };
}

function fieldsOf(counts: Counts): Omit<Summary, 'by_site'> {
  return {
    waiting_keys: counts.pendingKeys,
    waiting_bytes: counts.pendingBytes,
    oldest: counts.oldestMs === undefined ? '' : new Date(counts.oldestMs).toISOString(),
    pending_versions: counts.pendingVersions,
    failed_versions: counts.failedVersions,
    excluded_versions: excludedVersions(counts),
    excluded: { ...counts.excluded },
  };
}
