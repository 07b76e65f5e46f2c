// Writes the rights that MinIO's policies give one caller as one short policy document. Equal rights give the
// same text, so a second import finds nothing to change.

import { IS_SNAPSHOT_KEY } from '../../../../../auth/policy/condition-keys.ts';
import type { ConditionText } from '../../../../../auth/policy/condition.ts';
import { VERSION_WITH_VARIABLES, type Json } from '../../../../../auth/policy/document.ts';
import { NO_STATEMENT } from '../../../../../auth/policy/enforceable.ts';
import { POLICY_VALUES_MAX } from '../../../../../base/core/limits.ts';
import { getOrCreate } from '../../../../../base/core/maps.ts';
import { IMPORTED_POLICY_BYTES_MAX } from '../../../../../contracts/accounts.ts';
import { ActionRules, type Clause, type PolicyLayers } from './action-rules.ts';
import { grantsOf, listLostHeadBucket, withConditions, type Grant } from './action-table.ts';
import { DIFFERENCES, type ListDifference } from './differences.ts';
import { S3_PREFIX } from './resolve-statements.ts';
import { Effort, TooComplex } from './resource-patterns.ts';

/** A snapshot keeps what was deleted, which MinIO does not. A further policy can still grant that access. */
const NO_SNAPSHOT = { operator: 'Bool', key: IS_SNAPSHOT_KEY, wanted: ['false'] };
const REPLICATION_ACTIONS = ['PutReplicationConfiguration', 'ReplicateObject', 'ReplicateDelete'];
/** No document of the allowed size has more. */
const CLAUSES_MAX = IMPORTED_POLICY_BYTES_MAX / S3_PREFIX.length;
const ORDINARY_CLAUSE_CHARACTERS = 1024;
const CHARACTERS_PER_STEP = 16;

/** A statement with one resource. */
interface Row {
  readonly effect: 'Allow' | 'Deny';
  readonly resource: string;
  readonly except: readonly string[];
  readonly condition: Json | undefined;
}

/** Throws TooComplex. */
export function inlinePolicyOf(layers: PolicyLayers, list: ListDifference, effort = new Effort()): string {
  const rules = new ActionRules(layers, list, effort);
  const grants = grantsOf(rules, list).filter(({ allows }) => allows.length > 0);
  for (const { allows, denies } of grants)
    for (const clause of [...allows, ...denies]) effort.spend(stepsToWrite(clause));
  const statements = statementsOfGrants(
    grants.map((grant) =>
      grant.isGlobal ? grant : { ...grant, allows: withConditions(grant.allows, [NO_SNAPSHOT]) },
    ),
  );
  if (REPLICATION_ACTIONS.some((name) => rules.of(name, 'object').allows.length > 0))
    list(DIFFERENCES.replication);
  listLostHeadBucket(rules, list);
  if (statements.length === 0) list(DIFFERENCES.noRights);
  const Statement = statements.length === 0 ? [NO_STATEMENT] : statements;
  const text = JSON.stringify({ Version: VERSION_WITH_VARIABLES, Statement });
  if (Buffer.byteLength(text) > IMPORTED_POLICY_BYTES_MAX) throw new TooComplex();
  return text;
}

/** A clause is written once for each action, so a long one costs many times its size. */
function stepsToWrite({ resource, except, conditions }: Clause): number {
  const characters = JSON.stringify([resource, except, conditions]).length;
  return Math.max(0, characters - ORDINARY_CLAUSE_CHARACTERS) / CHARACTERS_PER_STEP;
}

/** Joins the actions of equal rows, and then the resources that have the same actions. Throws TooComplex. */
export function statementsOfGrants(grants: readonly Grant[]): readonly Json[] {
  const rows = new Map<string, { readonly row: Row; readonly actions: Set<string> }>();
  for (const grant of grants) {
    for (const row of rowsOf(grant)) {
      const { actions } = getOrCreate(rows, JSON.stringify(row), () => ({ row, actions: new Set<string>() }));
      for (const action of grant.actions) actions.add(action);
    }
  }
  const groups = new Map<string, { readonly row: Row; readonly Action: string[]; readonly all: string[] }>();
  for (const { row, actions } of rows.values()) {
    const Action = [...actions].sort();
    const shared = JSON.stringify([row.effect, row.except, row.condition, Action]);
    getOrCreate(groups, shared, () => ({ row, Action, all: [] })).all.push(row.resource);
  }
  return sortedValues(groups).flatMap(({ row, Action, all }) => statementsFor(row, Action, all.sort()));
}

function sortedValues<T>(map: ReadonlyMap<string, T>): readonly T[] {
  return [...map].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, value]) => value);
}

function statementsFor(row: Row, Action: readonly string[], resources: readonly string[]): readonly Json[] {
  const { effect: Effect, except, condition: Condition } = row;
  if (except.length > 0) return [{ Effect, Action, NotResource: except, Condition }];
  return Array.from({ length: Math.ceil(resources.length / POLICY_VALUES_MAX) }, (_, index) => {
    const Resource = resources.slice(index * POLICY_VALUES_MAX, (index + 1) * POLICY_VALUES_MAX);
    return { Effect, Action, Resource, Condition };
  });
}

function rowsOf({ allows, denies, isGlobal = false }: Grant): readonly Row[] {
  if (allows.length + denies.length > CLAUSES_MAX) throw new TooComplex();
  const arnOf = (pattern: string): string => (isGlobal ? pattern : S3_PREFIX + literal(pattern));
  const rowOf = (effect: Row['effect'], clause: Clause): Row => ({
    effect,
    resource: arnOf(clause.resource),
    except: [...new Set(clause.except)].sort().map(arnOf),
    condition: conditionOf(clause.conditions),
  });
  return [
    ...allows.map((clause) => rowOf('Allow', clause)),
    ...denies.map((clause) => rowOf('Deny', clause)),
  ];
}

/**
 * JSON cannot repeat a key under one operator, but the policies of a user and of its service account may both
 * have it. The case of a condition key does not matter, so a repetition ends in more capital letters.
 */
function conditionOf(conditions: readonly ConditionText[]): Json | undefined {
  const distinct = new Map(conditions.map((condition) => [JSON.stringify(condition), condition]));
  const operators: Record<string, Record<string, readonly string[]>> = {};
  for (const { operator, key, wanted } of sortedValues(distinct)) {
    const keys = (operators[operator] ??= {});
    let [spelled, kept] = [key, key.length];
    while (spelled in keys) {
      if (--kept < 0) throw new TooComplex();
      spelled = key.slice(0, kept) + key.slice(kept).toUpperCase();
    }
    keys[spelled] = wanted.map(literal);
  }
  return distinct.size === 0 ? undefined : operators;
}

/** Escapes what would begin a variable. */
function literal(text: string): string {
  return text.replaceAll('${', () => '${$}{');
}
