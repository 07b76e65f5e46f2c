// Imports a bucket policy of MinIO. MinIO applies it to anonymous requests only, so it is translated like the
// policy of a user, for the anonymous caller.
//
// Invariants:
//   1. The result allows no request that MinIO refuses, or the difference is listed.
//   2. An Allow gets no action that it does not name, because `mc anonymous set private` removes only the
//      actions that `mc` grants, and would leave the others public.

import { isDeepStrictEqual } from 'node:util';
import { keyAppliesTo, ruleOfKey } from '../../../../auth/policy/condition-keys.ts';
import { ONLY_ANONYMOUS } from '../../../../auth/policy/deny-for-everyone.ts';
import { VERSION_WITH_VARIABLES, type Json } from '../../../../auth/policy/document.ts';
import { BUCKET_POLICY_BYTES_MAX } from '../../../../base/core/limits.ts';
import { S3Error } from '../../../../contracts/s3-errors.ts';
import { isObject } from '../../../../contracts/stored-fields.ts';
import { statementsOf, withSortedLists, type PortablePolicy } from './portable-policy.ts';
import { UnknownParts } from './unknown-parts.ts';
import { ActionRules } from './identities/action-rules.ts';
import { grantsOf, listLostHeadBucket, withConditions, type Grant } from './identities/action-table.ts';
import { DIFFERENCES, type ListDifference } from './identities/differences.ts';
import { statementsOfGrants } from './identities/inline-policy.ts';
import { allOf, MINIO_STATEMENT, type MinioStatement } from './identities/minio-export.ts';
import {
  namesMinioAction,
  resolveStatement,
  type ResolvedStatement,
} from './identities/resolve-statements.ts';
import { Effort, hasWildcard, TooComplex } from './identities/resource-patterns.ts';

const CALLER = { userName: '', type: 'Anonymous', groups: [] } as const;
const TITLE = 'the policy';
/** The principals that match the empty name at MinIO. */
const ANONYMOUS_PRINCIPAL = /^\**(\?|$)/;
/** The notes that are listed beside the losses. */
const LISTED_NOTES = [
  DIFFERENCES.questionMark,
  DIFFERENCES.sourceIp,
  DIFFERENCES.currentVersion,
  DIFFERENCES.deniedHeadBucket,
];
const NAMES_USERS = 'Its statements for named users have no effect at MinIO, and were left out.';
const TOO_LARGE = 'its translation is too large; write a shorter policy here';

/** Throws S3Error if the text is no policy of MinIO. */
export function anonymousPolicyOf(text: string, bucket: string): PortablePolicy {
  const written = statementsOf(text);
  const listed = new Set(written.some((one) => isForAnonymous(one) === false) ? [NAMES_USERS] : []);
  const list: ListDifference = (difference) => {
    if (difference.isLoss || LISTED_NOTES.includes(difference)) listed.add(difference.message);
  };
  const resolved = written
    .filter((one) => isForAnonymous(one) ?? unknownPartsOf(one, list).remainsWithout(['its principal']))
    .flatMap((one) => resolveStatement(checked(one), { caller: CALLER, title: TITLE, list }));
  try {
    const value = documentOf(statementsOfGrants(grantsIn(bucket, resolved, list)), text);
    return { value, ...(listed.size > 0 && { leftOut: [...listed].join(' ') }) };
  } catch (error) {
    if (error instanceof TooComplex) return { value: undefined, leftOut: TOO_LARGE };
    throw error;
  }
}

/** Undefined if the principal has a form that MinIO does not write. */
function isForAnonymous({ Principal, NotPrincipal }: Json): boolean | undefined {
  const { AWS, ...others } = isObject(Principal) ? Principal : { AWS: Principal === '*' ? '*' : undefined };
  const names = allOf(AWS);
  const isKnown = NotPrincipal === undefined && Object.keys(others).length === 0 && names.length > 0;
  if (!isKnown || !names.every((name) => typeof name === 'string')) return undefined;
  return names.some((name) => ANONYMOUS_PRINCIPAL.test(name));
}

function unknownPartsOf({ Effect }: Json, list: ListDifference): UnknownParts {
  return new UnknownParts(Effect !== 'Allow', TITLE, list);
}

function checked({ Principal: _, NotPrincipal: _excluded, ...statement }: Json): MinioStatement {
  if (MINIO_STATEMENT(statement) === undefined) return statement as MinioStatement;
  throw new S3Error('MalformedPolicy', 'A statement has an unknown form. Write the policy again here.');
}

function grantsIn(bucket: string, all: readonly ResolvedStatement[], list: ListDifference): readonly Grant[] {
  const effort = new Effort();
  const of = (statements: readonly ResolvedStatement[]): readonly Grant[] =>
    grantsOf(new ActionRules([statements], list, effort, bucket), list).filter(({ isGlobal }) => !isGlobal);
  listLostHeadBucket(new ActionRules([all], list, effort, bucket), list);
  if (all.some(grantsOnlyVersions)) list(DIFFERENCES.currentVersion);
  // The Allow statements are limited too, or a signature of any account would get around a Deny. The
  // condition also keeps `mc anonymous` from removing only some of the actions that replace a pattern.
  const isLimited = all.some(
    (one) => one.isDeny || one.notActions.length > 0 || one.actions.some(hasWildcard),
  );
  const added = isLimited ? [ONLY_ANONYMOUS] : [];
  const allowed = all.flatMap((statement) =>
    of([statement]).map(({ actions, allows }) => ({
      actions: actions.filter((action) => namesMinioAction(statement, action.replace('s3:', ''))),
      allows: withConditions(allows, added),
      denies: [],
    })),
  );
  const denied = of(all).map(({ actions, denies }) => ({
    actions,
    allows: [],
    denies: withConditions(denies, added),
  }));
  return [...allowed, ...denied].filter(({ actions }) => actions.length > 0).map(withAcceptedActions);
}

function grantsOnlyVersions({ isDeny, actions, notActions }: ResolvedStatement): boolean {
  const others = actions.filter((action) => action !== 's3:GetObjectVersion');
  return (
    !isDeny &&
    others.length < actions.length &&
    !namesMinioAction({ actions: others, notActions }, 'GetObject')
  );
}

/** A bucket policy may combine an action with the condition key of another only through a pattern. */
function withAcceptedActions(grant: Grant): Grant {
  const rules = [...grant.allows, ...grant.denies]
    .flatMap(({ conditions }) => conditions)
    .flatMap(({ key }) => ruleOfKey(key.toLowerCase()) ?? []);
  const actions = grant.actions.map((action) =>
    rules.every((rule) => keyAppliesTo(rule, action.toLowerCase())) ? action : `${action.slice(0, -1)}?`,
  );
  return { ...grant, actions };
}

/** Keeps the `original` text if the translation has only regrouped its statements. */
function documentOf(statements: readonly Json[], original: string): string | undefined {
  if (statements.length === 0) return undefined;
  const Statement = statements.map((one) => ({ Principal: { AWS: ['*'] }, ...one }));
  const text = JSON.stringify({ Version: VERSION_WITH_VARIABLES, Statement });
  if (isDeepStrictEqual(partsOf(text), partsOf(original))) return original;
  if (Buffer.byteLength(text) > BUCKET_POLICY_BYTES_MAX) throw new TooComplex();
  return text;
}

/** The fields of a document, and its statements split by action and resource. */
function partsOf(text: string): ReadonlySet<string> {
  const rows = statementsOf(withSortedLists(text)).flatMap((one) => {
    const shared = Object.entries(one)
      .filter(([field]) => !['Sid', 'Action', 'Resource'].includes(field))
      .sort(([a], [b]) => (a < b ? -1 : 1));
    return allOf(one['Action'] ?? '').flatMap((action) =>
      allOf(one['Resource'] ?? '').map((resource) => JSON.stringify([shared, action, resource])),
    );
  });
  return new Set([...Object.keys(JSON.parse(text) as Json), ...rows]);
}
