// Computes the policy that a bucket has while an import copies its objects.
//
// Invariants:
//   1. It allows only what both the policy here and the wanted one allow.
//   2. It keeps every Deny of the policy here. A new Deny covers only the reading of objects, because the
//      rest of it could refuse the writes of the import.
//   3. No objects are copied without a Deny that limits users, because they may have an Allow of their own.

import { isDeepStrictEqual } from 'node:util';
import { actionsNamedBy } from '../../../../auth/policy/actions.ts';
import { ONLY_ANONYMOUS } from '../../../../auth/policy/deny-for-everyone.ts';
import { parseBucketPolicy, PolicyProblem, type Json } from '../../../../auth/policy/document.ts';
import { refuseDerivedNames } from '../../../../auth/policy/snapshot-names.ts';
import { isObject } from '../../../../contracts/stored-fields.ts';
import { allOf } from './identities/minio-export.ts';
import { statementsOf, withSortedLists } from './portable-policy.ts';

const READS = ['s3:GetObject', 's3:GetObjectVersion'];
const LISTS = ['Action', 'Resource'] as const;
const REMEDY =
  'set a policy here with `aws s3api put-bucket-policy` and import again; --skip policy copies without the Deny';

/** Returns `here` itself if there is nothing to withdraw. */
export function interimPolicy(
  here: string | undefined,
  wanted: string | undefined,
  bucket: string,
): string | undefined {
  const [ours, theirs] = [documentOf(here), documentOf(wanted)];
  const Version = ours.version ?? theirs.version;
  const newDenials = theirs.denials.filter((one) => !isAmong(one, ours.denials));
  // The version decides whether `${…}` is a variable.
  const keepsGrants = newDenials.length === 0 && ours.version === theirs.version;
  const grants = keepsGrants ? ours.grants.flatMap((one) => commonParts(one, theirs.grants)) : [];
  const added = missingReadDenials(ours, theirs, bucket);
  if (added.length === 0 && ours.grants.every((one) => grants.includes(one))) return here;
  const Statement = [...grants, ...ours.denials, ...added];
  return Statement.length === 0 ? undefined : JSON.stringify({ Version, Statement });
}

/** Why the policy `here` does not protect new objects as `wanted` does, or never will. */
export function missingDenial(here: string | undefined, wanted: string, bucket: string): string | undefined {
  const theirs = documentOf(wanted);
  const denials = theirs.denials.filter((one) => !isOnlyForAnonymous(one));
  if (denials.length === 0) return undefined;
  const problem = problemOf({ Version: theirs.version, Statement: denials }, bucket);
  if (problem !== undefined) return `this cluster cannot store its Deny statements (${problem}); ${REMEDY}`;
  if (missingReadDenials(documentOf(here), { ...theirs, denials }, bucket).length === 0) return undefined;
  return `this cluster refused its Deny statements; use a key that may set the policy, or ${REMEDY}`;
}

function isOnlyForAnonymous({ Condition }: Json): boolean {
  const keys = isObject(Condition) ? Condition[ONLY_ANONYMOUS.operator] : undefined;
  return isObject(keys) && isDeepStrictEqual(allOf(keys[ONLY_ANONYMOUS.key]), ONLY_ANONYMOUS.wanted);
}

interface Document {
  readonly version: unknown;
  readonly grants: readonly Json[];
  readonly denials: readonly Json[];
}

function documentOf(text: string | undefined): Document {
  if (text === undefined) return { version: undefined, grants: [], denials: [] };
  const statements = statementsOf(text);
  return {
    version: (JSON.parse(text) as Json)['Version'],
    grants: statements.filter(({ Effect }) => Effect !== 'Deny'),
    denials: statements.filter(({ Effect }) => Effect === 'Deny'),
  };
}

/** Whether `others` have each pair of action and resource of a statement, however they group them. */
function isAmong(statement: Json, others: readonly Json[]): boolean {
  const alike = others.filter((other) => isAlike(statement, other));
  return entriesOf(statement, 'Action').every((action) => {
    const naming = alike.filter((other) => entriesOf(other, 'Action').includes(action));
    const resources = new Set(naming.flatMap((other) => entriesOf(other, 'Resource')));
    return entriesOf(statement, 'Resource').every((resource) => resources.has(resource));
  });
}

/** The statement itself, or its actions and resources that one of `others` has too. */
function commonParts(statement: Json, others: readonly Json[]): readonly Json[] {
  if (isAmong(statement, others)) return [statement];
  const { Sid: _unique, ...fields } = statement;
  return others
    .filter((other) => isAlike(statement, other))
    .flatMap((other): readonly Json[] => {
      const lists = LISTS.filter((name) => name in statement).map((name) => {
        const theirs = entriesOf(other, name);
        return [name, entriesOf(statement, name).filter((entry) => theirs.includes(entry))] as const;
      });
      if (lists.some(([, entries]) => entries.length === 0)) return [];
      return [{ ...fields, ...Object.fromEntries(lists) }];
    });
}

/** A statement with NotAction or NotResource has the single entry `undefined`. */
function entriesOf(statement: Json, name: (typeof LISTS)[number]): readonly unknown[] {
  return [statement[name]].flat();
}

/** Whether two statements differ only in their names, actions and resources. */
function isAlike(one: Json, other: Json): boolean {
  const restOf = ({ Effect, Principal, NotPrincipal, NotAction, NotResource, Condition }: Json): string =>
    withSortedLists(JSON.stringify({ Effect, Principal, NotPrincipal, NotAction, NotResource, Condition }));
  return restOf(one) === restOf(other);
}

/** The parts of their Deny statements that cover the reading of objects, and that we lack. */
function missingReadDenials(ours: Document, theirs: Document, bucket: string): readonly Json[] {
  const Version = ours.version ?? theirs.version;
  const isValid = (one: Json): boolean => problemOf({ Version, Statement: [one] }, bucket) === undefined;
  return theirs.denials
    .filter((one) => !isAmong(one, ours.denials))
    .flatMap((one) => formsForReads(one).filter(isValid).slice(0, 1))
    .filter((one) => !isAmong(one, ours.denials));
}

/**
 * The statement for reads only, with names and with patterns. A bucket policy may combine an action with the
 * condition key of another only through a pattern. Neither form is valid if no resource matches an object.
 */
function formsForReads({ Sid: _unique, Action, NotAction, ...fields }: Json): readonly Json[] {
  const named = allOf(Action ?? NotAction).flatMap((one) => actionsNamedBy(String(one)));
  const reads = READS.filter((action) => named.includes(action.toLowerCase()) === (Action !== undefined));
  const patterns = reads.map((action) => `${action.slice(0, -1)}?`);
  return reads.length === 0 ? [] : [reads, patterns].map((actions) => ({ ...fields, Action: actions }));
}

/** Why PutBucketPolicy refuses a document. */
function problemOf(document: Json, bucket: string): string | undefined {
  const text = JSON.stringify(document);
  try {
    refuseDerivedNames(text);
    parseBucketPolicy(text, { bucket });
    return undefined;
  } catch (error) {
    if (error instanceof PolicyProblem) return error.message;
    throw error;
  }
}
