// Finds the buckets whose account Spinifex has removed, for the report of a provisional recovery. Spinifex's
// records do not go back with the store, so it does not delete such a bucket a second time.

import { OPERATOR_ACCOUNT } from '../../auth/operator-keys.ts';
import { messageOf } from '../../base/core/errors.ts';
import { inParallel } from '../../base/platform/parallel.ts';
import { SINGLE } from '../../metadata/records/record-kind.ts';
import { NameList } from '../../objects/recovery/name-list.ts';
import { ACCOUNT_NAMES } from '../accounts/account-names.ts';
import type { FeatureContext } from '../feature.ts';
import { findingOf, type Finding } from './finding.ts';

type Parts = Pick<FeatureContext, 'config' | 'identities' | 'metadata'>;

export async function findRemovedAccounts({
  config,
  identities: { iam },
  metadata,
}: Parts): Promise<readonly Finding[]> {
  if (iam === undefined) return [];
  const own = new Set([
    OPERATOR_ACCOUNT,
    ...config.credentials.map(({ accountId }) => accountId),
    ...(metadata.records(ACCOUNT_NAMES).get(SINGLE)?.accounts ?? []).map(({ account }) => account),
  ]);
  const buckets = (await metadata.buckets.list()).map(({ record }) => record);
  const accounts = new Set(buckets.map(({ account }) => account).filter((account) => !own.has(account)));
  const removed = new Set<string>();
  const names = new NameList();
  try {
    await inParallel(accounts, async (account) => {
      if (!(await iam.hasAccount(account))) removed.add(account);
    });
  } catch (error) {
    // The rest of the report is needed while Spinifex is down too.
    names.add(`unknown, because Spinifex's accounts cannot be read: ${messageOf(error)}`);
  }
  for (const { name, account } of buckets)
    if (removed.has(account)) names.add(`${name} of account ${account}`);
  return findingOf('removed-accounts', names);
}
