// Finds and withdraws what bucket policies grant to a user by its ARN. A policy matches the ARN as text, so
// such a grant would also apply to a later user of the same name.
//
// Invariant: a withdrawal only takes rights away. A Deny that names the user stays.

import { principalArnOf } from '../../auth/credentials.ts';
import { openDocument, type Json } from '../../auth/policy/document.ts';
import { BUCKET_POLICY_BYTES_MAX } from '../../base/core/limits.ts';
import { userIdOf } from '../../contracts/iam.ts';
import type { AccessKeyRecord, BucketRecord } from '../../contracts/records.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { accessOf } from '../../s3/service/access/access.ts';
import { withSetting } from '../../s3/service/bucket-settings.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import type { Logger } from '../../base/platform/log.ts';

/** No user or key has this name, and none has a shorter one. */
const UNUSED_NAME = '!';

interface Parts {
  readonly parts: ServiceParts;
  readonly iam: { readonly buckets: () => readonly BucketRecord[]; readonly logger: Logger };
}
type User = Pick<AccessKeyRecord, 'account' | 'name'>;

/** The buckets of any account whose policy allows the user something, or exempts it from a Deny. */
export function grantingBuckets(parts: Parts, user: User): readonly BucketRecord[] {
  return parts.iam.buckets().filter((bucket) => grants(parts, bucket, user));
}

/**
 * As at AWS, the user's unique id replaces its name in those policies. No user can have that name. Returns
 * the names of the buckets that it has changed.
 */
export async function withdrawGrants(caller: Parts, user: AccessKeyRecord): Promise<readonly string[]> {
  const { parts, iam } = caller;
  const changed: string[] = [];
  for (const bucket of grantingBuckets(caller, user)) {
    const { kind } = await parts.buckets.revise(bucket, (current) => {
      if (!grants(caller, current, user)) return current;
      // A longer policy could not be read, and would deny every request.
      const policy = [userIdOf(user), UNUSED_NAME]
        .map((name) => withName(current.settings?.policy ?? '', user, name))
        .find((text) => Buffer.byteLength(text) <= BUCKET_POLICY_BYTES_MAX);
      return policy === undefined ? undefined : withSetting(current, 'policy', policy);
    });
    if (kind === 'conflict')
      throw new S3Error(
        'ServiceUnavailable',
        'A bucket policy that names the user is being changed. Try again.',
      );
    const fields = { bucket: bucket.name, account: user.account, name: user.name };
    if (kind === 'revised') {
      changed.push(bucket.name);
      iam.logger.info('a bucket policy no longer grants access to a deleted user', fields);
    } else if (kind !== 'absent')
      iam.logger.warn('a bucket policy is too large to change, and still names a deleted user', fields);
  }
  return changed;
}

function grants({ parts }: Parts, bucket: BucketRecord, { account, name }: User): boolean {
  const text = bucket.settings?.policy ?? '';
  // This avoids compiling most policies. JSON may spell the name with escapes.
  if (!text.includes(`user/${name}`) && !text.includes('\\')) return false;
  const { policy } = accessOf(parts, bucket);
  if (typeof policy !== 'object') return false;
  return policy.statements.some(
    ({ effect, principals }) =>
      principals?.inverted === (effect === 'Deny') && principals.list.namesArn(principalArnOf(account, name)),
  );
}

function withName(text: string, user: User, replacement: string): string {
  const quotedArn = (name: string): string => JSON.stringify(principalArnOf(user.account, name));
  const [named, unique] = [quotedArn(user.name), quotedArn(replacement)];
  const Statement = openDocument(text).statements.map((statement) => {
    const field = statement['Effect'] === 'Allow' ? 'Principal' : 'NotPrincipal';
    if (statement[field] === undefined) return statement;
    return {
      ...statement,
      [field]: JSON.parse(JSON.stringify(statement[field]).replaceAll(named, unique)) as unknown,
    };
  });
  return JSON.stringify({ ...(JSON.parse(text) as Json), Statement });
}
