// Checks that the policy of a user, role or session can be enforced as it is written. Otherwise an Allow
// would be ignored, and a Deny would apply to more than it names.
//
// A statement may have unsupported parts that can never match a request to this store. Those are removed from
// the form that nodes evaluate, so that nodes of earlier releases come to the same decisions.

import { compileCondition, parseOperator, type ConditionText } from './condition.ts';
import {
  checkFields,
  conditionTexts,
  identityStatement,
  oneOf,
  openDocument,
  PolicyProblem,
  strictEffect,
  textsOf,
  VERSION_WITH_VARIABLES,
  type Json,
} from './document.ts';
import type { Statement } from './statement.ts';
import {
  isOfOtherService,
  matchesAction,
  mayMatchResource,
  OPERATOR_ACTIONS,
  storeActions,
} from './store-requests.ts';
import { checkNewPolicyText } from './policy-text.ts';

/** A policy needs a statement, and this one matches no action. */
export const NO_STATEMENT: Json = { Effect: 'Allow', Action: 'none:null', Resource: '*' };

export interface EnforceablePolicy {
  readonly version: string;
  /** In the form that nodes evaluate. */
  readonly statements: readonly Json[];
  /** Some statement differs from what was written. */
  readonly isReduced: boolean;
}

export interface PolicyScope {
  /** The identity never has the admin API, so a statement about it decides nothing. */
  readonly neverOperator?: boolean;
}

/** Throws PolicyProblem. */
export function openEnforceable(text: string, scope: PolicyScope = {}): EnforceablePolicy {
  checkNewPolicyText(text);
  const { version, statements: written } = openDocument(text);
  const statements = written.map((statement, index) => {
    try {
      return enforceableForm(statement, version, scope);
    } catch (error) {
      if (!(error instanceof PolicyProblem)) throw error;
      throw new PolicyProblem(`Statement ${index + 1}: ${error.message}`, { cause: error });
    }
  });
  return { version, statements, isReduced: statements.some((one, index) => one !== written[index]) };
}

function enforceableForm(statement: Json, version: string, scope: PolicyScope): Json {
  checkGrammar(statement);
  const reduced = evaluatedForm(statement, version, scope);
  if (isSupported(reduced, version)) return reduced;
  throw new PolicyProblem(
    `It can apply to requests to this store, but ${unsupportedPart(reduced, version)}. Remove that part, or limit the statement to the actions of other services.`,
  );
}

/** Removes from an unsupported statement all that can never match. Returns any other statement unchanged. */
export function evaluatedForm(statement: Json, version: string, scope: PolicyScope): Json {
  if (isSupported(statement, version)) return statement;
  const actions = actionsOf(statement, scope);
  const conditions = conditionTexts(statement['Condition']);
  if (!concernsStore(statement, scope) || conditions.some((one) => constantOf(one) === false))
    return NO_STATEMENT;
  const isNamed = (pattern: string): boolean => actions.some((action) => matchesAction(pattern, action));
  const resourceField = statement['NotResource'] === undefined ? 'Resource' : 'NotResource';
  const resources = listOf(statement, resourceField).filter((one) => mayMatchResource(one, actions));
  const Condition: Record<string, Json> = {};
  for (const { operator, key, wanted } of conditions.filter((one) => constantOf(one) === undefined))
    Condition[operator] = { ...Condition[operator], [key]: wanted };
  return {
    Effect: statement['Effect'],
    ...(statement['Action'] === undefined
      ? { NotAction: statement['NotAction'] }
      : { Action: listOf(statement, 'Action').filter(isNamed) }),
    // Only a NotResource can be empty here, and it then excludes nothing.
    ...(resources.length === 0 ? { Resource: '*' } : { [resourceField]: resources }),
    Condition,
  };
}

/** Whether the actions and resources of a valid statement could match some request. */
export function concernsStore(statement: Json, scope: PolicyScope): boolean {
  const actions = actionsOf(statement, scope);
  if (statement['Resource'] === undefined) return actions.length > 0;
  return listOf(statement, 'Resource').some((resource) => mayMatchResource(resource, actions));
}

function actionsOf(statement: Json, { neverOperator = false }: PolicyScope): readonly string[] {
  const isInverted = statement['Action'] === undefined;
  const patterns = listOf(statement, isInverted ? 'NotAction' : 'Action');
  const effect = strictEffect(statement);
  // An Allow grants the admin API only by naming it.
  const mayAdminister = !neverOperator && !(isInverted && effect === 'Allow');
  return storeActions(effect)
    .filter((action) => mayAdminister || !OPERATOR_ACTIONS.includes(action))
    .filter((action) => patterns.some((pattern) => matchesAction(pattern, action)) !== isInverted);
}

/** The result of a condition whose key no request has. Undefined for any other condition. */
function constantOf(text: ConditionText): boolean | undefined {
  if (!isOfOtherService(text)) return undefined;
  // Without a value to compare, only the operator decides, except for Null.
  const wanted = text.operator === 'Null' ? text.wanted : [];
  const condition = compileCondition({ ...text, wanted }, false, () => true);
  return condition.unsupported ? undefined : condition.holds(() => undefined);
}

function checkGrammar(statement: Json): void {
  strictEffect(statement);
  checkFields(statement);
  if ('Principal' in statement || 'NotPrincipal' in statement)
    throw new PolicyProblem('A Principal belongs only in bucket policies and trust policies. Remove it.');
  for (const name of ['Action', 'Resource']) {
    if (textsOf(oneOf(statement, name, `Not${name}`).value) === undefined)
      throw new PolicyProblem(`${name} must be a string or a list of strings.`);
  }
  for (const { operator } of conditionTexts(statement['Condition'])) {
    if (parseOperator(operator) === undefined)
      throw new PolicyProblem(`Unknown condition operator ${operator.slice(0, 100)}`);
  }
}

function unsupportedPart(statement: Json, version: string): string {
  const condition = compiled(statement, version).conditions.find(({ unsupported }) => unsupported);
  if (condition === undefined) return 'a resource has an unsupported variable';
  return `its condition on ${condition.key.slice(0, 100)} has an unsupported key, variable or value`;
}

function isSupported(statement: Json, version: string): boolean {
  return !compiled(statement, version).unsupported;
}

function compiled(statement: Json, version: string): Statement {
  return identityStatement(statement, version === VERSION_WITH_VARIABLES);
}

function listOf(statement: Json, field: string): readonly string[] {
  return textsOf(statement[field]) ?? [];
}
