// Rejects a new policy that has the derived bucket name of a snapshot. A request for a snapshot is evaluated
// with the name of its source bucket, so such a statement would never match, and a Deny would deny nothing.
//
// Stored policies are not checked, because they must stay readable.

import { namedResourcesOf, PolicyProblem } from './document.ts';

/** What an ARN or a copy source has in front of the bucket name. */
const BEFORE_BUCKET = /^(?:arn:[^:]*:s3:::|\/)/;

/** Throws PolicyProblem, also if the text is no policy document. */
export function refuseDerivedNames(text: string): void {
  for (const resource of namedResourcesOf(text)) {
    const [bucket = ''] = resource.replace(BEFORE_BUCKET, '').split('/', 1);
    // The alias of an AWS access point has the same suffix, but no `-snap-`.
    if (!/-s3alias\*?$/.test(bucket) || !/-snap-|\*./.test(bucket)) continue;
    throw new PolicyProblem(
      `${bucket.slice(0, 100)} is the name of a snapshot, which has no effect in a policy. Name its source bucket, and use the condition key predastore:IsSnapshot to select its snapshots.`,
    );
  }
}
