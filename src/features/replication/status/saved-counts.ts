// The last complete counts, stored in the cluster so that they outlive the leader.
// docs/internals/metadata-formats.md has the format.

import type { KvBucket } from '../../../net/bus/jetstream/kv-bucket.ts';
import { mergeCounts, type Counts, type SiteCounts } from './counts.ts';

const KEY = 'replication-status';
const VERSION = 1;
/** A value has at most 4 KiB. The counts of further sites are added up under the empty name. */
const SITES_MAX = 6;

export class SavedCounts {
  readonly #values: Pick<KvBucket, 'read' | 'write'>;
  #text: string | undefined;

  constructor(values: Pick<KvBucket, 'read' | 'write'>) {
    this.#values = values;
  }

  /** Empty if nothing was saved, or if a later release saved it in another format. */
  async load(): Promise<SiteCounts> {
    const payload = (await this.#values.read(KEY))?.payload ?? [];
    this.#text = Buffer.from(payload).toString('utf8');
    if (payload.length === 0) return new Map();
    const saved = JSON.parse(this.#text) as { readonly v: number; readonly sites: [string, Counts][] };
    return new Map(saved.v === VERSION ? saved.sites : []);
  }

  /** Writes only if the counts have changed. */
  async save(counts: SiteCounts): Promise<void> {
    const largest = [...counts].sort(([, one], [, other]) => other.pendingVersions - one.pendingVersions);
    const kept: SiteCounts = new Map();
    for (const [index, [site, ofSite]] of largest.entries())
      mergeCounts(kept, new Map([[index < SITES_MAX ? site : '', ofSite]]));
    const text = JSON.stringify({ v: VERSION, sites: [...kept] });
    if (text === this.#text) return;
    const expectedSequence = (await this.#values.read(KEY))?.sequence ?? 0;
    const outcome = await this.#values.write({ key: KEY, value: Buffer.from(text), expectedSequence });
    if (outcome.kind === 'written') this.#text = text;
  }
}
