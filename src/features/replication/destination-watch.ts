// Requests a verification when a site or a rule begins to point elsewhere, because the records would
// otherwise say that an empty destination has everything.
//
// The addresses of sites are stored in the cluster. The destinations of rules are remembered only by the
// leader: a record names its destination, unless an earlier release wrote it.

import { createHash } from 'node:crypto';
import type { KvBucket } from '../../net/bus/jetstream/kv-bucket.ts';
import type { BucketRecord } from '../../contracts/records.ts';
import { destinationOf } from '../../contracts/replica.ts';
import type { Controls } from './controls.ts';
import type { RemoteSite } from './remote-site.ts';
import type { ReplicationSites } from './sites/replication-sites.ts';

const ADDRESS_PREFIX = 'replication-address.';

export interface DestinationWatchParts {
  readonly values: Pick<KvBucket, 'read' | 'write'>;
  readonly controls: Pick<Controls, 'verify'>;
  readonly sites: Pick<ReplicationSites, 'route'>;
}

export class DestinationWatch {
  readonly #parts: DestinationWatchParts;
  readonly #checkedSites = new WeakSet<RemoteSite>();
  /** By bucket id. They stay when the rules of the bucket are deleted. */
  readonly #destinations = new Map<string, readonly string[]>();

  constructor(parts: DestinationWatchParts) {
    this.#parts = parts;
  }

  /** `buckets` are all that exist. Returns true if a verification was requested. */
  async check(sites: readonly RemoteSite[], buckets: readonly BucketRecord[]): Promise<boolean> {
    const requested: boolean[] = [];
    for (const site of sites) if (!this.#checkedSites.has(site)) requested.push(await this.#checkSite(site));
    for (const bucket of buckets)
      if (bucket.settings?.replication !== undefined) requested.push(await this.#checkRules(bucket));
    const ids = new Set(buckets.map(({ id }) => id));
    for (const id of this.#destinations.keys()) if (!ids.has(id)) this.#destinations.delete(id);
    return requested.includes(true);
  }

  async #checkSite(site: RemoteSite): Promise<boolean> {
    const { values, controls } = this.#parts;
    const { name, endpoint, id = '' } = site.config;
    const key = ADDRESS_PREFIX + name;
    const value = Buffer.from(createHash('sha256').update(`${endpoint} ${id}`).digest('hex'));
    const kept = await values.read(key);
    const isKnown = kept !== undefined && value.equals(kept.payload);
    const hasMoved = kept !== undefined && !isKnown;
    // In this order, the next leader repeats an interrupted request.
    if (hasMoved) await controls.verify({ site: name });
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
    if (isReplaced) await controls.verify({ bucket: bucket.name });
    this.#destinations.set(bucket.id, now);
    return isReplaced;
  }
}
