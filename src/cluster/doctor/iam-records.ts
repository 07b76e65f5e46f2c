// Reports the records of Spinifex's IAM buckets that a node cannot read.

import type { IamIdentities } from '../../auth/iam/iam-identities.ts';
import type { BucketInspection } from '../../auth/iam/record-source.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { failed, ok, unknown, warning, type Check } from './check.ts';

const EXAMPLES_MAX = 3;

/** Returns no result on a node without `[iam]`. */
export async function checkIamRecords(iam: IamIdentities | undefined): Promise<readonly Check[]> {
  if (iam === undefined) return [];
  try {
    return checksOf(await iam.inspect());
  } catch (error) {
    if (!(error instanceof PredastoreError)) throw error;
    const remedy = "Start Spinifex's NATS server, or correct [iam] nats_url and nats_token.";
    return [failed('iam', `The node cannot read the IAM records of Spinifex: ${error.message}.`, remedy)];
  }
}

function checksOf(buckets: readonly BucketInspection[]): readonly Check[] {
  const problems = buckets.flatMap((bucket) => [...unreadableIn(bucket), ...versionOf(bucket)]);
  if (problems.length > 0) return problems;
  const records = buckets.reduce((sum, bucket) => sum + bucket.records, 0);
  if (records > 0)
    return [ok('iam', `The node can read the newest IAM records of Spinifex (${records} checked).`)];
  const remedy = "Start Spinifex's gateway, which writes the first records, or correct [iam] nats_url.";
  return [unknown('iam', 'The node finds no IAM records of Spinifex.', remedy)];
}

/** One result for each field and reason, because a new form affects many records in the same way. */
function unreadableIn({ bucket, unreadable }: BucketInspection): readonly Check[] {
  const keysByCause = new Map<string, string[]>();
  for (const { key, field, reason } of unreadable) {
    const cause = `${field === undefined ? 'the record' : `the field ${field}`} ${reason}`;
    keysByCause.set(cause, [...(keysByCause.get(cause) ?? []), key]);
  }
  return [...keysByCause].map(([cause, keys]) => {
    const named = keys.slice(0, EXAMPLES_MAX).join(', ') + (keys.length > EXAMPLES_MAX ? ' and others' : '');
    return failed(
      'iam',
      `Requests that depend on ${named} in ${bucket} are denied: ${cause}.`,
      'Correct the record in Spinifex, or the setting if one is named. If a newer Spinifex wrote the record, upgrade Predastore.',
    );
  });
}

function versionOf({ bucket, unknownVersion }: BucketInspection): readonly Check[] {
  if (unknownVersion === undefined) return [];
  const detail = `${bucket} has the unknown format version ${unknownVersion}, so the node may misread its records.`;
  return [{ ...warning('iam', detail, 'Upgrade Predastore.'), severity: 'warning' }];
}
