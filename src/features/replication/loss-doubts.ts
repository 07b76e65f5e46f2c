// Asks the destinations of a bucket about their losses before lifecycle rules act on it. The replicating node
// asks an idle site only every hour, and a rule could remove the last copy of a version meanwhile.
//
// A destination is in doubt while it is still counting, has no bucket, or reports a loss that the replicating
// node has not noted yet. After that, the verification and then the records hold the versions that it
// concerns. A site that does not answer keeps its last verdict, so that an outage alone does not stop
// lifecycle rules.

import { LRUCache } from 'lru-cache';
import { messageOf } from '../../base/core/errors.ts';
import { settledWithin } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { LOSSES_UNKNOWN } from '../../contracts/replica.ts';
import type { Controls } from './controls.ts';
import { describePredastore, NO_BUCKET, type Destination, type Target } from './destination.ts';
import { isNoted, type KnownDestinationsParts, type Place } from './known-destinations.ts';
import type { RemoteSite } from './remote-site.ts';
import type { ReplicationSites } from './sites/replication-sites.ts';

/** Each deletion asks. */
export const ANSWER_AGE_MAX_MS = 5_000;
/** For a site that does not answer, and for another kind of store. */
export const SILENCE_AGE_MAX_MS = 60_000;
const ANSWER_WAIT_MS = 10_000;
const CACHED_MAX = 10_000;

export interface LossDoubtsParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly sites: Pick<ReplicationSites, 'route' | 'refresh'>;
  readonly values: Pick<KnownDestinationsParts['values'], 'read'>;
  readonly controls: Pick<Controls, 'verify'>;
}

interface Verdict {
  readonly isInDoubt: boolean;
  /** The report for which this node has requested a verification. */
  readonly requestedFor?: string | undefined;
}

interface Entry {
  readonly verdict: Promise<Verdict>;
  expiresMs: number;
}

export class LossDoubts {
  /** Rises with every answer. The verifications must be read after the answer that they go with. */
  answers = 0;
  readonly #parts: LossDoubtsParts;
  readonly #entries = new LRUCache<string, Entry>({ max: CACHED_MAX });

  constructor(parts: LossDoubtsParts) {
    this.#parts = parts;
  }

  /** The ARNs of the destinations in doubt. */
  async of(bucket: BucketRecord): Promise<ReadonlySet<string>> {
    const rules = (bucket.settings?.replication?.Rules ?? []).filter(({ Status }) => Status === 'Enabled');
    const doubts = rules.map(async (rule) => {
      const route = this.#parts.sites.route(bucket, rule);
      if (route.kind !== 'allowed') return [];
      const { isInDoubt } = await this.#verdictOn(route.siteName, { bucket, rule, to: route.bucket });
      return isInDoubt ? [rule.Destination.Bucket] : [];
    });
    return new Set((await Promise.all(doubts)).flat());
  }

  #verdictOn(site: string, target: Target): Promise<Verdict> {
    const { clock } = this.#parts;
    const name = `${target.bucket.id} ${site} ${target.to}`;
    const last = this.#entries.get(name);
    if (last !== undefined && clock.monotonicMs() < last.expiresMs) return last.verdict;
    const renew = async (): Promise<Verdict> => {
      const before = (await last?.verdict) ?? { isInDoubt: false };
      const verdict = await this.#ask(site, target, before).catch((error: unknown) => {
        this.#parts.logger.warn('the losses of a site cannot be checked', { site, reason: messageOf(error) });
        return { ...before, isInDoubt: true };
      });
      const isOpen = verdict !== undefined || before.isInDoubt;
      entry.expiresMs = clock.monotonicMs() + (isOpen ? ANSWER_AGE_MAX_MS : SILENCE_AGE_MAX_MS);
      this.answers += 1;
      return verdict ?? before;
    };
    const entry: Entry = { verdict: renew(), expiresMs: Infinity };
    this.#entries.set(name, entry);
    return entry.verdict;
  }

  /** Undefined if the site does not answer, or is another kind of store. */
  async #ask(name: string, target: Target, before: Verdict): Promise<Verdict | undefined> {
    const site = (await this.#parts.sites.refresh()).find(({ config }) => config.name === name);
    const destination = site && (await this.#describe(site, target));
    if (site === undefined || destination === undefined) return undefined;
    const { losses, refusal } = destination;
    if (losses === LOSSES_UNKNOWN || refusal?.reason === NO_BUCKET.reason)
      return { ...before, isInDoubt: true };
    if (losses === undefined) return refusal === undefined ? { isInDoubt: false } : undefined;
    return this.#judge({ ...target, site: site.config }, destination, before);
  }

  async #judge(place: Place, destination: Destination, { requestedFor }: Verdict): Promise<Verdict> {
    const { values, controls } = this.#parts;
    const { id, losses, epoch, lastDiscard } = destination;
    if (await isNoted(values, place, destination)) return { isInDoubt: false };
    // The request outlives this process, and makes the replicating node ask the site.
    const report = JSON.stringify([id, epoch, losses, lastDiscard]);
    if (report !== requestedFor)
      await controls.verify({ site: place.site.name, bucket: place.bucket.name, lossesOnly: true });
    return { isInDoubt: true, requestedFor: report };
  }

  async #describe(site: RemoteSite, target: Target): Promise<Destination | undefined> {
    const { clock, logger } = this.#parts;
    let described: Destination | undefined;
    const asking = describePredastore(site, target).then(
      (destination) => void (described = destination),
      (error: unknown) =>
        logger.debug('a site does not report its losses', {
          site: site.config.name,
          reason: messageOf(error),
        }),
    );
    await settledWithin(clock, ANSWER_WAIT_MS, asking);
    return described;
  }
}
