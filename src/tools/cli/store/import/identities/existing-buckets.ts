// Finds the buckets of the account that imported users would reach, although they did not come from MinIO.
//
// Invariant: only the resources of Allow statements count, so it may name a bucket that a Deny or a condition
// protects, but misses none.

import { conditionTexts, openDocument, textsOf, type Json } from '../../../../../auth/policy/document.ts';
import { getOrCreate } from '../../../../../base/core/maps.ts';
import { matchesWildcard } from '../../../../../base/core/wildcard.ts';
import { allPages, type NodeCalls } from '../../../commands/node-calls.ts';
import { S3_PREFIX } from './resolve-statements.ts';
import { hasWildcard } from './resource-patterns.ts';

/** The conditions of `implied` in action-table.ts, whose grants have no effect without another one. */
const OF_IMPLIED_GRANTS = ['Null s3:ObjectCreationOperation false', 'Null aws:ResourceAccount true'];

/** What one pattern for bucket names reaches. */
export interface Reach {
  /** The policy spells out the name of the bucket. */
  readonly isByName: boolean;
  readonly buckets: readonly string[];
  /** The keys whose policy has the pattern. */
  readonly ids: readonly string[];
}

/** `fromMinio` has the time of each bucket's creation, because a later bucket can have the same name. */
export async function otherBuckets(
  calls: NodeCalls,
  account: string,
  fromMinio: ReadonlyMap<string, string>,
): Promise<readonly string[]> {
  const pages = await allPages((cursor) => calls.askAny('AdminUsage', { account, ...cursor }));
  return pages
    .flatMap((page) => page.buckets)
    .filter(({ bucket, created }) => created === undefined || created !== fromMinio.get(bucket))
    .flatMap((one) => (one.deleted_bucket === undefined ? one.bucket : []));
}

/** `policies` are by the id of the key. */
export function reachesOf(
  policies: ReadonlyMap<string, string>,
  buckets: readonly string[],
): readonly Reach[] {
  const [patternsOfPolicy, idsOfPattern] = [
    new Map<string, ReadonlySet<string>>(),
    new Map<string, string[]>(),
  ];
  for (const [id, policy] of policies)
    for (const pattern of getOrCreate(patternsOfPolicy, policy, () => bucketPatternsIn(policy)))
      getOrCreate(idsOfPattern, pattern, () => []).push(id);
  const known = new Set(buckets);
  return [...idsOfPattern].flatMap(([pattern, ids]): Reach[] => {
    if (!hasWildcard(pattern)) return known.has(pattern) ? [{ isByName: true, buckets: [pattern], ids }] : [];
    const reached = buckets.filter((bucket) => matchesWildcard(pattern, bucket));
    return reached.length === 0 ? [] : [{ isByName: false, buckets: reached, ids }];
  });
}

function isImplied(statement: Json): boolean {
  return conditionTexts(statement['Condition']).some(({ operator, key, wanted }) =>
    OF_IMPLIED_GRANTS.includes([operator, key, ...wanted].join(' ')),
  );
}

/** A wildcard can match the slash and a part of the key, so whatever follows it excludes no bucket. */
function bucketPatternsIn(policy: string): ReadonlySet<string> {
  const resources = openDocument(policy)
    .statements.filter((statement) => statement['Effect'] === 'Allow' && !isImplied(statement))
    .flatMap((statement) => textsOf(statement['Resource']) ?? [`${S3_PREFIX}*`])
    // The translation writes a bare `*` only for actions that are about no bucket.
    .filter((resource) => resource.startsWith(S3_PREFIX));
  return new Set(
    resources.map((one) =>
      one
        .slice(S3_PREFIX.length)
        .replace(/\/.*/s, '')
        .replace(/[*?].*/s, '*'),
    ),
  );
}
