// Rewrites the forms of a bucket policy that only MinIO accepts into AWS's grammar.
//
// Invariant: no Deny changes its meaning, and no Allow grows. A policy that AWS accepts keeps its text.

import { isDeepStrictEqual } from 'node:util';
import { anyFields, isObject, parsed } from '../../../contracts/stored-fields.ts';
import { policyTextProblem } from '../../../auth/policy/policy-text.ts';

/** They allow no request here. */
const MINIO_ACTIONS: ReadonlySet<unknown> = new Set([
  's3:DeleteBucketCors',
  's3:ForceDeleteBucket',
  's3:HeadBucket',
  's3:ListenBucketNotification',
  's3:ListenNotification',
  's3:PutObjectFanOut',
  's3:ResetBucketReplicationState',
]);

/** Undefined for a policy without statements, with which applications make a bucket private. */
export function inAwsGrammar(text: string): string | undefined {
  const document = policyTextProblem(text) === undefined ? parsed(anyFields, text) : undefined;
  const { ID, Id = ID, Version, Statement: written, ...unknown } = document ?? {};
  if (Object.keys(unknown).length > 0 || !(written === null || Array.isArray(written))) return text;
  const Statement = (written ?? []).flatMap(withoutMinioActions).map(withoutEmptyResource);
  if (Statement.length === 0) return undefined;
  return ID === undefined && isDeepStrictEqual(Statement, written)
    ? text
    : JSON.stringify({ Version, Id, Statement });
}

function withoutMinioActions(statement: unknown): readonly unknown[] {
  if (!isObject(statement) || statement['Effect'] !== 'Allow') return [statement];
  const written = [statement['Action']].flat();
  const Action = written.filter((action) => !MINIO_ACTIONS.has(action));
  if (Action.length === written.length) return [statement];
  return Action.length === 0 ? [] : [{ ...statement, Action }];
}

/** MinIO returns a NotResource together with an empty Resource, so a saved policy has both. */
function withoutEmptyResource(statement: unknown): unknown {
  if (!isObject(statement)) return statement;
  const { Resource, ...others } = statement;
  return isDeepStrictEqual(Resource, []) && 'NotResource' in others ? others : statement;
}
