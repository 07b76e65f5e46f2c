// Compiles the policies that Spinifex stores: those of its identities and of its VPC endpoints. They were
// written for the Go Predastore 1.29, which differs from AWS in some decisions.
//
// Invariants:
//   1. A statement allows nothing that it does not allow in the Go version, and denies all that it denies
//      there. question-marks.ts ensures that for `?`, which matches a byte there.
//   2. Where the Go version lacks a value that the request has, an Allow must hold both with and without it,
//      and a Deny applies in either case.

import { isObject } from '../../contracts/stored-fields.ts';
import { compileCondition, parseOperator, type Condition } from './condition.ts';
import {
  conditionTexts,
  parseEndpointPolicy,
  parseIdentityPolicy,
  VERSION_WITH_VARIABLES,
  type Json,
  type Policy,
} from './document.ts';
import { NO_STATEMENT } from './enforceable.ts';
import { Pattern, type RequestValue, type RequestValues } from './pattern.ts';
import { Principals } from './principal.ts';
import { withBothReadings } from './question-marks.ts';
import { openSpinifexDocument } from './spinifex-document.ts';
import { ANY_RESOURCE, type Statement } from './statement.ts';
import { storeActions } from './store-requests.ts';

const STRINGS = /^String/;
const EXACT_STRINGS = /^String(Not)?Equals/;
const ADDRESSES = /^(Not)?IpAddress/;
/** It describes the requests of another service, so it has no value here. */
const PASSED_TO_SERVICE = 'iam:PassedToService';

/** The condition keys of an identity's policy in the Go version, with their operators other than Null. */
const OPERATORS_OF_KEY: ReadonlyMap<string, RegExp> = new Map([
  ['aws:CurrentTime', /^Date/],
  ['aws:EpochTime', /^(Date|Numeric)/],
  ['aws:PrincipalAccount', EXACT_STRINGS],
  ['aws:PrincipalType', STRINGS],
  ['aws:SecureTransport', /^Bool/],
  ['aws:SourceIp', ADDRESSES],
  ['aws:SourceVpc', STRINGS],
  ['aws:SourceVpce', STRINGS],
  ['aws:VpcSourceIp', ADDRESSES],
  ['aws:userid', STRINGS],
  ['aws:username', EXACT_STRINGS],
  [PASSED_TO_SERVICE, STRINGS],
  ['s3:max-keys', /^Numeric/],
  ['s3:prefix', STRINGS],
]);
const MONTH = /^\d{4}-\d\d$/;
const OTHER_VARIABLE = /\$\{(?!(?:aws:(?:username|userid|PrincipalAccount)|[*?$])\})/;

const LIST_BUCKET = 's3:listbucket';
const NO_VALUES: RequestValues = () => undefined;
const literal = (text: string): Pattern => new Pattern(text, { wildcards: false, variables: false });
const ACTIONS = new Map(storeActions('Deny').map((action) => [action, literal(action)]));

/** Throws PolicyProblem only if the text is not a policy document at all. */
export function parseSpinifexPolicy(text: string): Policy {
  const { Version, Statement } = openSpinifexDocument(text);
  const enforced = Statement.map((statement) => enforcedForm(statement, Version === VERSION_WITH_VARIABLES));
  return compile(parseIdentityPolicy, Version, enforced);
}

/** Throws PolicyProblem unless every statement can be enforced as it is written. */
export function parseSpinifexEndpointPolicy(text: string): Policy {
  const { Version, Statement } = openSpinifexDocument(text);
  return compile(parseEndpointPolicy, Version, Statement);
}

function compile(parse: (text: string) => Policy, Version: unknown, statements: readonly Json[]): Policy {
  const policy = parse(JSON.stringify({ Version, Statement: statements.map(withPlainConditions) }));
  const compiled = policy.statements
    .map((statement) => withBothReadings(statement, Version === VERSION_WITH_VARIABLES))
    .map(withBucketList)
    .flatMap(withGoValues)
    .flatMap(withNamelessCallers);
  return { ...policy, statements: compiled };
}

/** If the Go version cannot enforce a statement, an Allow grants nothing, and a Deny has no conditions. */
function enforcedForm(statement: Json, hasVariables: boolean): Json {
  const { Condition: conditions = {}, Sid: _, ...rest } = statement;
  const isUnresolvable = (part: unknown): boolean =>
    hasVariables && OTHER_VARIABLE.test(JSON.stringify(part));
  const isSupported = isObject(conditions) && Object.entries(conditions).every(isEnforcedBlock);
  if (isSupported && !('Principal' in rest) && !isUnresolvable([rest, conditions])) return statement;
  if (rest['Effect'] === 'Allow') return NO_STATEMENT;
  return isUnresolvable(rest) ? { ...rest, Resource: '*', NotResource: undefined } : rest;
}

function isEnforcedBlock([operator, keys]: readonly [string, unknown]): boolean {
  return Object.keys(keys ?? {}).every((key) => {
    const operators = OPERATORS_OF_KEY.get(key);
    return operators !== undefined && (operator === 'Null' || operators.test(operator));
  });
}

/** Replaces the conditions on a key that no request has by their result, and completes dates. */
function withPlainConditions(statement: Json): Json {
  const { Condition: written, ...rest } = statement;
  if (!isObject(written)) return statement;
  const blocks = Object.entries(written).filter(([, keys]) => keys !== null);
  const Condition: Record<string, Json> = {};
  for (const text of conditionTexts(Object.fromEntries(blocks))) {
    const { operator, key } = text;
    const wanted = text.wanted.map((one) =>
      operator.startsWith('Date') && MONTH.test(one) ? `${one}-01` : one,
    );
    const ofOther = key.toLowerCase() === PASSED_TO_SERVICE.toLowerCase();
    const constant = ofOther ? compileCondition(text, false, () => true) : undefined;
    if (constant?.unsupported !== false) Condition[operator] = { ...Condition[operator], [key]: wanted };
    else if (!constant.holds(NO_VALUES))
      return { ...rest, Action: NO_STATEMENT['Action'], NotAction: undefined };
  }
  return { ...rest, Condition };
}

/** The resource of ListBuckets is `*` here, and `arn:aws:s3:::*` in the Go version. */
function withBucketList(statement: Statement): Statement {
  const { inverted, entries } = statement.resources;
  if (!entries.some((entry) => entry.matches('arn:aws:s3:::*', NO_VALUES))) return statement;
  return { ...statement, resources: { inverted, entries: [...entries, literal('*')] } };
}

/** The Go version gives `s3:prefix` only to `s3:ListBucket`, so that action needs a statement of its own. */
function withGoValues(statement: Statement): readonly Statement[] {
  const { effect, actions, conditions } = statement;
  const judging = (isListing: boolean): Statement => ({
    ...statement,
    conditions: conditions.map((condition) => goCondition(condition, effect, isListing)),
  });
  if (!conditions.some(({ key }) => key === 's3:prefix')) return [judging(false)];
  const named = [...ACTIONS].filter(
    ([action]) => actions.entries.some((entry) => entry.matches(action, NO_VALUES)) !== actions.inverted,
  );
  return [true, false].map((isListing) => {
    const entries = named.flatMap(([action, entry]) => ((action === LIST_BUCKET) === isListing ? entry : []));
    return { ...judging(isListing), actions: { inverted: false, entries } };
  });
}

function goCondition(condition: Condition, effect: Statement['effect'], isListing: boolean): Condition {
  const { key, variables } = condition;
  const operator = parseOperator(condition.operator)?.operator;
  const isNegated = typeof operator === 'object' && operator.negated;
  const holds = (values: RequestValues): boolean => {
    const lacksVariable = variables.some((name) => values(name) === undefined);
    const holdsWith = (value: RequestValue): boolean =>
      // A variable without a value may stand for anything.
      lacksVariable && value !== undefined && (effect === 'Deny' || isNegated)
        ? effect === 'Deny'
        : condition.holds((name) => (name === key ? value : values(name)));
    const readings = readingsOf(key, values, isListing);
    return effect === 'Deny' ? readings.some(holdsWith) : readings.every(holdsWith);
  };
  return { ...condition, holds };
}

/** The values of a key with which a condition is evaluated. */
function readingsOf(key: string, values: RequestValues, isListing: boolean): readonly RequestValue[] {
  const value = values(key);
  switch (key) {
    case 's3:prefix':
      return isListing ? [value ?? ''] : [value, undefined];
    case 'aws:currenttime':
      // The Go version counts whole seconds.
      return [values('aws:epochtime')];
    case 'aws:principaltype':
      return value === 'User' || value === 'AssumedRole' ? [value] : [value, undefined];
    default:
      return [value];
  }
}

/**
 * A Deny covers every resource for a caller who lacks one of its variables, such as the name of a user. A
 * Deny for certain accounts also covers anonymous callers.
 */
function withNamelessCallers(statement: Statement): readonly Statement[] {
  if (statement.effect === 'Allow') return [statement];
  const lacking = (key: string, changes: Partial<Statement>): Statement => {
    const isAbsent = compileCondition({ operator: 'Null', key, wanted: ['true'] }, false);
    return { ...statement, ...changes, conditions: [...statement.conditions, isAbsent] };
  };
  const variables = new Set(statement.resources.entries.flatMap((entry) => entry.variables ?? []));
  const everyone = statement.principals?.list.includesEveryone === false ? Principals.parse('*') : undefined;
  return [
    statement,
    ...[...variables].map((name) => lacking(name, { resources: ANY_RESOURCE })),
    ...(everyone
      ? [lacking('aws:principalaccount', { principals: { inverted: false, list: everyone } })]
      : []),
  ];
}
