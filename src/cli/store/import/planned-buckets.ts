// Determines which buckets an import copies, and the account that owns each.

import type { BucketConfig } from '../../../config/config.ts';
import { misuse } from '../../command.ts';
import type { S3Source } from './s3-source.ts';

export interface PlannedBucket {
  readonly name: string;
  /** Twelve digits. Absent: the caller's own. */
  readonly account?: string;
}

export interface BucketSources {
  readonly source: S3Source;
  /** `NAME` or `NAME:ACCOUNT`. When there are any, nothing else is copied. */
  readonly named: readonly string[];
  /** Of the source's configuration: its listings leave them out. */
  readonly configured: readonly BucketConfig[];
  /** Tenants, whose buckets only they see, and keys that act in every account. */
  readonly accounts: readonly string[];
  /** Whose the buckets are that the source lists for the key that asks. */
  readonly own: string | undefined;
}

const ACCOUNT = /^\d{12}$/;

export async function planBuckets(sources: BucketSources): Promise<readonly PlannedBucket[]> {
  const { source, named, configured, accounts, own } = sources;
  if (named.length > 0) return named.map((text) => parseNamed(text, configured, own));
  const planned = new Map<string, PlannedBucket>();
  const add = (name: string, account: string | undefined): void => {
    if (!planned.has(name)) planned.set(name, { name, ...(account === undefined ? {} : { account }) });
  };
  for (const { name, accountId } of configured) add(name, accountId);
  for (const name of await source.buckets()) add(name, own);
  for (const account of accounts) {
    if (account === own) continue;
    for (const name of await source.buckets(account)) add(name, account);
  }
  return [...planned.values()];
}

function parseNamed(
  text: string,
  configured: readonly BucketConfig[],
  own: string | undefined,
): PlannedBucket {
  const [name = '', said] = text.split(':');
  if (said !== undefined && !ACCOUNT.test(said))
    throw misuse(`--bucket ${text}: an account has 12 digits, as in ${name}:123456789012`);
  const account = said ?? configured.find((bucket) => bucket.name === name)?.accountId ?? own;
  return { name, ...(account === undefined ? {} : { account }) };
}
