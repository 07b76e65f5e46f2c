// Decoded copies of the notes that requests ask for all the time, as of the last message delivered.

import type { Quota, RateLimit } from '../../contracts/bucket-settings.ts';
import type { SiteRecord } from '../../contracts/sites.ts';
import { decodeQuota, decodeRateLimit, decodeSite, decodeTruncation } from '../records/record-codec.ts';
import { quotaAccount, rateLimitAccount, siteNameOf, TRUNCATION_SUBJECT } from '../subjects.ts';
import { DecodedRows } from './decoded-rows.ts';

export class ViewNotes {
  /** By account. */
  readonly quotas: DecodedRows<Quota>;
  /** By account. */
  readonly rateLimits: DecodedRows<RateLimit>;
  /** By name. */
  readonly sites: DecodedRows<SiteRecord>;
  readonly #truncation: DecodedRows<number>;

  constructor(onDamage: (id: string, error: unknown) => void) {
    this.quotas = new DecodedRows({ onDamage, decode: decodeQuota });
    this.rateLimits = new DecodedRows({ onDamage, decode: decodeRateLimit });
    this.sites = new DecodedRows({ onDamage, decode: decodeSite, keepsLastOnDamage: true });
    this.#truncation = new DecodedRows({ onDamage, decode: decodeTruncation });
  }

  /** The sequence up to which records may have left the stream. */
  get truncation(): number | undefined {
    return this.#truncation.get(TRUNCATION_SUBJECT)?.record;
  }

  /** `row` is undefined when the note was removed. Other notes are ignored. */
  take(subject: string, row: Buffer | undefined): void {
    if (subject === TRUNCATION_SUBJECT) this.#truncation.take(subject, row);
    const account = quotaAccount(subject);
    if (account !== undefined) this.quotas.take(account, row);
    const limited = rateLimitAccount(subject);
    if (limited !== undefined) this.rateLimits.take(limited, row);
    const site = siteNameOf(subject);
    if (site !== undefined) this.sites.take(site, row);
  }

  clear(): void {
    for (const rows of [this.quotas, this.rateLimits, this.sites, this.#truncation]) rows.clear();
  }
}
