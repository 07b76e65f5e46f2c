// Determines the buckets that an import copies, with their owners, and those that it leaves out.

import { isPredastoreError } from '../../../../base/core/errors.ts';
import { ACCOUNT_ID_PATTERN } from '../../../../base/core/ids.ts';
import type { BucketConfig } from '../../../../contracts/config/config.ts';
import { isS3Error } from '../../../../contracts/s3-errors.ts';
import { misuse } from '../../command.ts';
import { accountsOfKeys, systemKeyOf, tenantsOf, type ImportOptions } from './import-options.ts';
import type { S3Source } from './s3-source.ts';

export interface PlannedBucket extends Owned {
  readonly name: string;
}

export interface Owned {
  /** Twelve digits. Absent: the caller's own. */
  readonly account?: string;
}

/** The buckets named with --bucket, or else all that are found. `caller` is the caller's account here. */
export async function planBuckets(
  source: S3Source,
  options: ImportOptions,
  caller: string | undefined,
): Promise<readonly PlannedBucket[]> {
  const { bucket: named = [] } = options;
  const own = caller ?? systemKeyOf(options.source)?.accountId;
  if (named.length > 0) return named.map((text) => parseNamed(text, options.source?.buckets ?? [], own));
  const found = await findBuckets(source, options, await tenantsOf(options), own);
  if (found.length > 0) return found;
  throw misuse('the source lists no bucket: name them with --bucket, or its configuration with --config');
}

/** The buckets of the source besides the `planned` ones. `isComplete` is false if it may have more. */
export async function otherBuckets(
  source: S3Source,
  options: ImportOptions,
  planned: readonly string[],
): Promise<{ readonly names: readonly string[]; readonly isComplete: boolean }> {
  const { source: config } = options;
  const isSelective = (options.bucket ?? options.accounts) !== undefined;
  const knowsAccounts = config === undefined ? source.isMinio : !isSelective || config.iam === undefined;
  if (!isSelective) return { names: [], isComplete: knowsAccounts };
  try {
    const all = await findBuckets(source, options, accountsOfKeys(config), undefined);
    const names = all.map(({ name }) => name).filter((name) => !planned.includes(name));
    return { names, isComplete: knowsAccounts };
  } catch (error) {
    // A key for some buckets need not be allowed to list the others, and a proxy may serve only their paths.
    if (!isPredastoreError(error) && !isS3Error(error)) throw error;
    return { names: [], isComplete: false };
  }
}

/** Those in the source's configuration, which its listings omit, those of the key, and those of `tenants`. */
async function findBuckets(
  source: S3Source,
  { source: config }: ImportOptions,
  tenants: readonly string[],
  own: string | undefined,
): Promise<readonly PlannedBucket[]> {
  const found = new Map<string, PlannedBucket>();
  const add = (name: string, account: string | undefined): void => {
    if (!found.has(name)) found.set(name, { name, ...(account === undefined ? {} : { account }) });
  };
  for (const { name, accountId } of config?.buckets ?? []) add(name, accountId);
  for (const name of await source.buckets()) add(name, own);
  for (const account of new Set(tenants)) {
    if (account === systemKeyOf(config)?.accountId) continue;
    for (const name of await source.buckets(account)) add(name, account);
  }
  return [...found.values()];
}

function parseNamed(
  text: string,
  configured: readonly BucketConfig[],
  own: string | undefined,
): PlannedBucket {
  const [name = '', namedAccount] = text.split(':');
  if (namedAccount !== undefined && !ACCOUNT_ID_PATTERN.test(namedAccount))
    throw misuse(`--bucket ${text}: an account has 12 digits, as in ${name}:123456789012`);
  const account = namedAccount ?? configured.find((bucket) => bucket.name === name)?.accountId ?? own;
  return { name, ...(account === undefined ? {} : { account }) };
}
