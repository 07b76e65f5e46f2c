// Combines the inline policies of a role or a user into the one document that its record stores.
//
// Only its own policies may grant an imported user anything, but release 0.4.0 does not know that rule. While
// that release may still run, the stored document therefore also denies what it does not allow. This release
// recognizes such a document by its `Id`, and evaluates the inline policies instead.

import { BUCKET_POLICY_BYTES_MAX, POLICY_STATEMENTS_MAX } from '../../base/core/limits.ts';
import { getOrCreate } from '../../base/core/maps.ts';
import type { IamIdentity } from '../../contracts/iam.ts';
import { IS_SNAPSHOT_KEY } from './condition-keys.ts';
import { openDocument, textsOf, VERSION_WITH_VARIABLES, type Json } from './document.ts';
import { evaluatedForm, NO_STATEMENT } from './enforceable.ts';

type Policies = IamIdentity['policies'];

export const OF_TENANT = { neverOperator: true };
const EARLIER_ID = 'for-cluster-version-4';
const DENY_ALL: Json = { Effect: 'Deny', Action: '*', Resource: '*' };
/** The import limits nearly every Allow to live data, and `DENY_SNAPSHOTS` is the opposite of that. */
const PLAIN_CONDITIONS = [{}, { Bool: { [IS_SNAPSHOT_KEY]: ['false'] } }].map((one) => JSON.stringify(one));
const DENY_SNAPSHOTS: Json = { ...DENY_ALL, Condition: { Bool: { [IS_SNAPSHOT_KEY]: 'true' } } };

export function statementsOf(policies: Policies): readonly Json[] {
  return policies.flatMap(({ document }) => openDocument(document).statements);
}

export function sumOf(policies: Policies): string {
  return JSON.stringify({ Version: VERSION_WITH_VARIABLES, Statement: evaluatedStatements(policies) });
}

/** It may allow less than `sumOf`, and it denies everything if it would exceed the limits of a policy. */
export function sumWithExplicitDenies(policies: Policies): string {
  const documentOf = (Statement: readonly Json[]): string =>
    JSON.stringify({ Id: EARLIER_ID, Version: VERSION_WITH_VARIABLES, Statement });
  const own = evaluatedStatements(policies);
  const statements = [...own, ...deniesOutside(own)];
  const text = documentOf(statements);
  const fits =
    statements.length <= POLICY_STATEMENTS_MAX && Buffer.byteLength(text) <= BUCKET_POLICY_BYTES_MAX;
  return fits ? text : documentOf([DENY_ALL]);
}

/** The document that this release evaluates for an imported user with this stored one. */
export function withoutExplicitDenies(stored: string, policies: Policies): string {
  return stored.startsWith(`{"Id":"${EARLIER_ID}"`) ? sumOf(policies) : stored;
}

function evaluatedStatements(policies: Policies): readonly Json[] {
  const statements = statementsOf(policies).map((one) =>
    evaluatedForm(one, VERSION_WITH_VARIABLES, OF_TENANT),
  );
  return statements.length === 0 ? [NO_STATEMENT] : statements;
}

/** An Allow with another condition, a variable or an exclusion has no simple opposite, and is left out. */
function resourcesByAction(statements: readonly Json[]): ReadonlyMap<string, string[]> {
  const allowed = new Map<string, string[]>();
  for (const { Effect, Action, Resource, Condition = {} } of statements) {
    const resources = (textsOf(Resource) ?? []).filter((one) => !one.includes('${'));
    if (Effect !== 'Allow' || !PLAIN_CONDITIONS.includes(JSON.stringify(Condition)) || resources.length === 0)
      continue;
    for (const action of textsOf(Action) ?? []) getOrCreate(allowed, action, () => []).push(...resources);
  }
  return allowed;
}

function deniesOutside(statements: readonly Json[]): readonly Json[] {
  const allowed = resourcesByAction(statements);
  if (allowed.size === 0) return [DENY_ALL];
  const denies = new Map<string, { Effect: string; Action: string[]; NotResource: string[] }>();
  for (const [action, NotResource] of allowed) {
    if (NotResource.includes('*')) continue;
    const deny = getOrCreate(denies, JSON.stringify(NotResource), () => ({
      Effect: 'Deny',
      Action: [],
      NotResource,
    }));
    deny.Action.push(action);
  }
  const NotAction = [...allowed.keys()];
  // The length of a list is limited too.
  if ([NotAction, ...allowed.values()].some((list) => textsOf(list) === undefined)) return [DENY_ALL];
  return [{ Effect: 'Deny', NotAction, Resource: '*' }, DENY_SNAPSHOTS, ...denies.values()];
}
