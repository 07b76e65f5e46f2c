// Requests a verification when a destination is no longer the one that the records speak of, because they
// would otherwise say that an empty bucket has everything. That happens when a site or a rule begins to point
// elsewhere, when the bucket there is created again, and when either site is recovered. If the bucket has
// only lost or discarded versions, the verification sends those and no others.
//
// The addresses of sites and the identities of their buckets are stored in the cluster. The destinations of
// rules are remembered only by the leader: a record names its destination, unless an earlier release wrote
// it.

import { createHash } from 'node:crypto';
import type { KvBucket } from '../../net/bus/jetstream/kv-bucket.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { destinationOf, LOSSES_UNKNOWN, NO_LOSSES } from '../../contracts/replica.ts';
import { messageOf } from '../../base/core/errors.ts';
import { inParallel } from '../../base/platform/parallel.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { Controls } from './controls.ts';
import { Destinations, type Destination, type Target } from './destination.ts';
import { KnownDestinations, type Place } from './known-destinations.ts';
import type { RemoteSite } from './remote-site.ts';
import type { ReplicationSites } from './sites/replication-sites.ts';

const ADDRESS_PREFIX = 'replication-address.';

export interface DestinationWatchParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly values: Pick<KvBucket, 'read' | 'write'>;
  readonly controls: Pick<Controls, 'verify' | 'recordedHistory'>;
  readonly sites: Pick<ReplicationSites, 'route'>;
}

export class DestinationWatch {
  readonly #parts: DestinationWatchParts;
  readonly #checkedSites = new WeakSet<RemoteSite>();
  /** By bucket id. They stay when the rules of the bucket are deleted. */
  readonly #destinations = new Map<string, readonly string[]>();

  /** By bucket id: the rules in force at the last check. */
  readonly #checkedRules = new Map<string, string>();
  readonly #known: KnownDestinations;
  readonly #descriptions = new WeakMap<RemoteSite, Destinations>();
  /** The confirmations in progress. */
  readonly #confirmations = new WeakMap<RemoteSite, Promise<string | undefined>>();
  #buckets: readonly BucketRecord[] = [];
  #sites: readonly RemoteSite[] = [];
  #places: readonly Place[] | undefined;

  constructor(parts: DestinationWatchParts) {
    this.#parts = parts;
    this.#known = new KnownDestinations({
      values: parts.values,
      rulesOf: (bucket) => this.#rulesOf(bucket),
      places: () =>
        (this.#places ??= this.#sites.flatMap(({ config: site }) =>
          [...this.#targetsAt(site.name)].map((target) => ({ ...target, site })),
        )),
    });
  }

  /** Every description passes through this watch, so no copy is recorded for an unknown bucket. */
  destinationsAt(site: RemoteSite): Destinations {
    const { clock } = this.#parts;
    const onDescribed = (target: Target, destination: Destination) =>
      this.#note({ ...target, site: site.config }, destination);
    const destinations = this.#descriptions.get(site) ?? new Destinations({ site, clock, onDescribed });
    this.#descriptions.set(site, destinations);
    return destinations;
  }

  /**
   * Asks the site for each of its destinations, or joins the round in progress. Resolves with the reason why
   * one of them is not confirmed, and never rejects.
   */
  confirm(site: RemoteSite): Promise<string | undefined> {
    const confirmation =
      this.#confirmations.get(site) ??
      this.#askAll(site)
        .catch(messageOf)
        .finally(() => this.#confirmations.delete(site));
    this.#confirmations.set(site, confirmation);
    return confirmation;
  }

  /** The names of the source buckets whose destinations `confirm` asks for. */
  bucketsAt(site: string): readonly string[] {
    return [...new Set([...this.#targetsAt(site)].map(({ bucket }) => bucket.name))];
  }

  isConfirming(site: RemoteSite): boolean {
    return this.#confirmations.has(site);
  }

  async #askAll(site: RemoteSite): Promise<string | undefined> {
    const { name } = site.config;
    let problem: string | undefined;
    await inParallel(this.#targetsAt(name), async (target) => {
      const destination = await this.destinationsAt(site).describe(target, 'new');
      if (destination.refusal !== undefined)
        problem ??= `the bucket ${target.to} at ${name} answers ${destination.refusal.reason}`;
      else if (destination.failure !== undefined) problem ??= `ListBuckets fails: ${destination.failure}`;
      else if ((destination.losses ?? NO_LOSSES) !== NO_LOSSES)
        problem ??= lossesText(name, target, destination);
      else {
        const doubt = await this.#known.doubtAbout({ ...target, site: site.config }, destination);
        problem ??= doubt;
      }
    });
    return problem;
  }

  *#targetsAt(site: string): Iterable<Target> {
    for (const bucket of this.#buckets) {
      const targets = new Map<string, Target>();
      for (const rule of bucket.settings?.replication?.Rules ?? []) {
        const route = this.#parts.sites.route(bucket, rule);
        if (rule.Status === 'Enabled' && route.kind === 'allowed' && route.siteName === site)
          targets.set(route.bucket, { bucket, rule, to: route.bucket });
      }
      yield* targets.values();
    }
  }

  #note(place: Place, destination: Destination): Promise<void> {
    return this.#known.note(place, destination, async (change) => {
      const scope = { site: place.site.name, bucket: place.bucket.name };
      if (change === 'losses') {
        await this.#parts.controls.verify({ ...scope, lossesOnly: true });
        this.#parts.logger.warn('a destination has lost or discarded versions, so it is verified', scope);
        return;
      }
      await this.#parts.controls.verify({ ...scope, recovered: true });
      this.#parts.logger.warn('a destination was deleted, replaced or recovered, so it is verified', scope);
    });
  }

  /** `buckets` are all that exist. Returns true if a verification was requested. */
  async check(sites: readonly RemoteSite[], buckets: readonly BucketRecord[]): Promise<boolean> {
    this.#buckets = buckets;
    this.#sites = sites;
    this.#places = undefined;
    const requested = [await this.#checkRulesInForce()];
    for (const site of sites) if (!this.#checkedSites.has(site)) requested.push(await this.#checkSite(site));
    for (const bucket of buckets)
      if (bucket.settings?.replication !== undefined) requested.push(await this.#checkRules(bucket));
    const ids = new Set(buckets.map(({ id }) => id));
    for (const byBucket of [this.#destinations, this.#checkedRules])
      for (const id of byBucket.keys()) if (!ids.has(id)) byBucket.delete(id);
    return requested.includes(true);
  }

  #rulesOf(bucket: BucketRecord): string {
    const rules = bucket.settings?.replication?.Rules ?? [];
    const { sites } = this.#parts;
    return JSON.stringify(
      rules.filter((rule) => rule.Status === 'Enabled' && sites.route(bucket, rule).kind === 'allowed'),
    );
  }

  async #checkRulesInForce(): Promise<boolean> {
    const changed = this.#buckets.filter((it) => this.#checkedRules.get(it.id) !== this.#rulesOf(it));
    const rules = changed.map((bucket) => [bucket.id, this.#rulesOf(bucket)] as const);
    let isRequested = false;
    await this.#known.noteRules(changed, async ({ name }) => {
      await this.#parts.controls.verify({ bucket: name, recovered: true });
      isRequested = true;
    });
    for (const [id, text] of rules) this.#checkedRules.set(id, text);
    return isRequested;
  }

  async #checkSite(site: RemoteSite): Promise<boolean> {
    const { values, controls } = this.#parts;
    const { name, endpoint, id = '' } = site.config;
    const key = ADDRESS_PREFIX + name;
    // After this cluster has gone back, its records no longer say what the site has.
    const known = [endpoint, id, controls.recordedHistory ?? []].flat().join(' ');
    const value = Buffer.from(createHash('sha256').update(known).digest('hex'));
    const kept = await values.read(key);
    const isKnown = kept !== undefined && value.equals(kept.payload);
    // A new site has no rules yet. If rules name the site, its stored value was lost, and so proves nothing.
    const hasMoved = !isKnown && (kept !== undefined || [...this.#targetsAt(name)].length > 0);
    // In this order, the next leader repeats an interrupted request.
    if (hasMoved) await controls.verify({ site: name, recovered: true });
    if (!isKnown) await values.write({ key, value, expectedSequence: kept?.sequence ?? 0 });
    this.#checkedSites.add(site);
    return hasMoved;
  }

  /** A destination that is only added gets earlier versions only with ExistingObjectReplication. */
  async #checkRules(bucket: BucketRecord): Promise<boolean> {
    const { controls, sites } = this.#parts;
    const now = (bucket.settings?.replication?.Rules ?? []).map(
      (rule) =>
        `${sites.route(bucket, rule).siteName}/${destinationOf(rule.Destination.Bucket)?.bucket ?? ''}`,
    );
    const before = this.#destinations.get(bucket.id) ?? now;
    const isReplaced = before.some((it) => !now.includes(it)) && now.some((it) => !before.includes(it));
    const added = new Set(now.filter((it) => !before.includes(it)).map((it) => it.slice(0, it.indexOf('/'))));
    for (const site of isReplaced ? added : []) await controls.verify({ site, bucket: bucket.name });
    this.#destinations.set(bucket.id, now);
    return isReplaced;
  }
}

function lossesText(site: string, { to }: Target, { losses }: Destination): string {
  if (losses === LOSSES_UNKNOWN)
    return `${site} does not know yet whether it can read the bucket ${to}; see "predastore status" there`;
  return `${site} cannot read some versions of the bucket ${to}; see "predastore lost list" and "predastore kms list" there`;
}
