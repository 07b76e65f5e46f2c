// Computes the policy that a bucket has while an import copies its objects.
//
// Invariants:
//   1. It allows only what both the policy here and the wanted one allow.
//   2. It keeps every Deny of the policy here. A new Deny covers only the reading of objects, because the
//      rest of it could refuse the writes of the import.

import { actionsNamedBy } from '../../../../auth/policy/actions.ts';
import { parseBucketPolicy, PolicyProblem, type Json } from '../../../../auth/policy/document.ts';
import { allOf } from './identities/minio-export.ts';
import { statementsOf, withSortedLists } from './portable-policy.ts';

const READS = ['s3:GetObject', 's3:GetObjectVersion'];
const LISTS = ['Action', 'Resource'] as const;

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
  const added = newDenials
    .flatMap(onlyReads)
    .filter((one) => !isAmong(one, ours.denials) && isValid({ Version, Statement: [one] }, bucket));
  if (added.length === 0 && ours.grants.every((one) => grants.includes(one))) return here;
  const Statement = [...grants, ...ours.denials, ...added];
  return Statement.length === 0 ? undefined : JSON.stringify({ Version, Statement });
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

function onlyReads({ Sid: _unique, Action, NotAction, ...fields }: Json): readonly Json[] {
  const named = allOf(Action ?? NotAction).flatMap((one) => actionsNamedBy(String(one)));
  const reads = READS.filter((action) => named.includes(action.toLowerCase()) === (Action !== undefined));
  return reads.length === 0 ? [] : [{ ...fields, Action: reads }];
}

/** False for a Deny whose resources or conditions concern no reading of objects. */
function isValid(document: Json, bucket: string): boolean {
  try {
    parseBucketPolicy(JSON.stringify(document), { bucket });
    return true;
  } catch (error) {
    if (error instanceof PolicyProblem) return false;
    throw error;
  }
}
