// Matches one compiled policy statement against a request.
//
// Invariant: an unsupported element never widens access. An Allow that contains one matches nothing, and a
// Deny matches as if the element were true.

import { appliesAtAddresses, readsAddress, SOURCE_IP } from './client-addresses.ts';
import { isChosenKey, isSessionKey } from './condition-keys.ts';
import type { Condition } from './condition.ts';
import { SENT_RESOURCES, UNKNOWN_VALUE, type RequestValues } from './pattern.ts';
import { ANONYMOUS, type Caller, type Principals, type Reach } from './principal.ts';
import { RESOURCE_TAG_PREFIX, resourceTagValue } from './tag-keys.ts';

export interface PolicyRequest {
  /** Lower case: `s3:getobject`. */
  readonly action: string;
  /** `arn:aws:s3:::bucket` or `arn:aws:s3:::bucket/key`. */
  readonly resource: string;
  readonly caller: Caller;
  readonly values: RequestValues;
}

/** A pattern that a text of the request is matched against. */
export interface TextMatcher {
  /** The names of its variables, in lower case. */
  readonly variables?: readonly string[];
  readonly withoutSlash?: TextMatcher | undefined;
  matches(text: string, values: RequestValues): boolean;
  /** Whether the request has a value for each of its variables. */
  isKnown(values: RequestValues): boolean;
  /** Whether it could match a text that begins with `beginning`. */
  couldBegin(beginning: string): boolean;
  /** Whether it matches every text that begins with `beginning`. */
  matchesAllBeginning(beginning: string, values: RequestValues): boolean;
}

/** Matches if any entry matches or, with `inverted`, if none does. */
export interface Matcher {
  readonly inverted: boolean;
  readonly entries: readonly TextMatcher[];
}

/** A NotResource without entries. */
export const ANY_RESOURCE: Matcher = { inverted: true, entries: [] };

export interface Statement {
  readonly sid?: string;
  readonly effect: 'Allow' | 'Deny';
  /** Absent in policies of identities. */
  readonly principals?: { readonly inverted: boolean; readonly list: Principals };
  readonly actions: Matcher;
  readonly resources: Matcher;
  readonly conditions: readonly Condition[];
  /** Some part could not be understood. */
  readonly unsupported: boolean;
}

/**
 * How a statement applies to a request: not at all, through the caller's account, or directly to the caller.
 */
export function reachOfStatement(statement: Statement, question: PolicyRequest): Reach {
  if (statement.unsupported && statement.effect === 'Allow') return 'none';
  const reach = reachOfPrincipals(statement, question.caller);
  if (reach === 'none') return 'none';
  const speaks =
    includes(statement, 'actions', question) &&
    appliesAtAddress(unknownKeysOf(statement, question), statement, question);
  return speaks ? reach : 'none';
}

type KeyTest = (key: string) => boolean;

const isSpinifexSessionKey: KeyTest = (key) => isSessionKey(key) || isChosenKey(key);

/**
 * The keys that are unsupported for this caller. The store does not know the attributes of Spinifex's
 * sessions. Any account can tag its own sessions, so a statement for everyone trusts only the owner's tags.
 */
function unknownKeysOf({ principals }: Statement, { caller, values }: PolicyRequest): KeyTest | undefined {
  if (caller.ofSpinifex === true) return isSpinifexSessionKey;
  if (caller.hasUnknownTags === true) return isChosenKey;
  const isForEveryone = principals !== undefined && (principals.inverted || principals.list.includesEveryone);
  return isForEveryone && caller.accountId !== values('aws:resourceaccount') ? isChosenKey : undefined;
}

/** If the request may have come from any address, its key counts as unsupported. */
function appliesAtAddress(
  isUnknown: KeyTest | undefined,
  statement: Statement,
  question: PolicyRequest,
): boolean {
  const { values } = question;
  if (values(SOURCE_IP) !== UNKNOWN_VALUE || !dependsOnAddress(statement))
    return appliesWith(isUnknown, statement, question);
  const appliesAt = (address: string | undefined): boolean => {
    const valuesThere: RequestValues = (key) => (key === SOURCE_IP ? address : values(key));
    return appliesWith(isUnknown, statement, { ...question, values: valuesThere });
  };
  return (
    appliesAtAddresses(statement.effect, values, appliesAt) ??
    appliesWith((key) => key === SOURCE_IP || isUnknown?.(key) === true, statement, question)
  );
}

/** The condition keys that a statement reads, also as variables. */
export function keysOf({ conditions, resources }: Statement): readonly string[] {
  return [
    ...conditions.map(({ key }) => key),
    ...[...conditions, ...resources.entries].flatMap((one) => one.variables ?? []),
  ];
}

function dependsOnAddress({ conditions, resources }: Statement): boolean {
  return (
    conditions.some(readsAddress) ||
    resources.entries.some(({ variables = [] }) => variables.includes(SOURCE_IP))
  );
}

function appliesWith(isUnknown: KeyTest | undefined, statement: Statement, question: PolicyRequest): boolean {
  const holds = (condition: Condition): boolean =>
    condition.unsupported || (isUnknown && (isUnknown(condition.key) || condition.variables.some(isUnknown)))
      ? statement.effect === 'Deny'
      : holdsFor(condition, statement, question);
  return includesResource(isUnknown, statement, question) && statement.conditions.every(holds);
}

function holdsFor(condition: Condition, { effect }: Statement, { action, values }: PolicyRequest): boolean {
  if (!condition.key.startsWith(RESOURCE_TAG_PREFIX)) return condition.holds(values);
  const tag = resourceTagValue(condition.key, action, values);
  if (tag === UNKNOWN_VALUE) return effect === 'Deny';
  return condition.holds((key) => (key === condition.key ? tag : values(key)));
}

/** Whether an Allow applies through an action pattern that is too narrow to match any of `ordinary`. */
export function namesAction(
  statements: readonly Statement[],
  question: PolicyRequest,
  ordinary: readonly string[],
): boolean {
  return statements.some((statement) => {
    if (statement.effect !== 'Allow' || statement.actions.inverted) return false;
    const entries = statement.actions.entries.filter(
      (entry) => !ordinary.some((action) => entry.matches(action, question.values)),
    );
    return reachOfStatement({ ...statement, actions: { inverted: false, entries } }, question) !== 'none';
  });
}

/** In MinIO's dialect, `/a` is stored as `a`. A Deny that names `/a` covers the request and the object. */
function deniesOtherSpelling({ effect, resources }: Statement, { resource, values }: PolicyRequest): boolean {
  const sent = effect === 'Deny' && !resources.inverted ? values(SENT_RESOURCES) : undefined;
  if (typeof sent !== 'object') return false;
  const arns = resource.startsWith('arn:aws:s3:') && resource.includes('/') ? sent : [];
  return resources.entries.some(
    (entry) =>
      entry.withoutSlash?.matches(resource, values) === true ||
      arns.some((arn) => entry.matches(arn, values)),
  );
}

function includesResource(
  isUnknown: KeyTest | undefined,
  statement: Statement,
  question: PolicyRequest,
): boolean {
  if (deniesOtherSpelling(statement, question)) return true;
  if (isUnknown === undefined) return includes(statement, 'resources', question);
  const { inverted, entries } = statement.resources;
  const known = entries.filter(({ variables = [] }) => !variables.some(isUnknown));
  if (known.length === entries.length) return includes(statement, 'resources', question);
  if (statement.effect === 'Allow') return false;
  return (
    !inverted || includes({ ...statement, resources: { inverted, entries: known } }, 'resources', question)
  );
}

/** Whether a statement allows anonymous callers the action on some resource, under some condition. */
export function mayAllowAnonymous(statement: Statement, action: string): boolean {
  if (statement.effect !== 'Allow' || reachOfPrincipals(statement, ANONYMOUS) === 'none') return false;
  return includes(statement, 'actions', { action, resource: '', caller: ANONYMOUS, values: () => undefined });
}

/** Whether a statement allows the action under some condition, on a resource pattern that `counts`. */
export function mayAllow(
  statement: Statement,
  question: Omit<PolicyRequest, 'resource'>,
  counts: (resource: TextMatcher) => boolean,
): boolean {
  const { effect, resources } = statement;
  if (effect !== 'Allow' || reachOfPrincipals(statement, question.caller) === 'none') return false;
  if (!includes(statement, 'actions', { ...question, resource: '' })) return false;
  return resources.inverted || resources.entries.some(counts);
}

function reachOfPrincipals({ principals, effect }: Statement, caller: Caller): Reach {
  if (principals === undefined) return 'principal';
  const { federatedArn } = caller;
  const addsName = federatedArn !== undefined && effect === 'Deny' && !principals.inverted;
  const reach = principals.list.reachOf(
    addsName ? { ...caller, arns: [federatedArn, ...caller.arns] } : caller,
  );
  if (!principals.inverted) return reach;
  return reach === 'none' ? 'principal' : 'none';
}

function includes(
  statement: Statement,
  list: 'actions' | 'resources',
  { action, resource, values }: PolicyRequest,
): boolean {
  const { inverted, entries } = statement[list];
  const subject = list === 'actions' ? action : resource;
  if (!inverted) return entries.some((entry) => entry.matches(subject, values));
  // An inverted list may have a variable without a value. Only a Deny may treat that as matching everything.
  const nameless = entries.some((entry) => !entry.isKnown(values));
  if (nameless) return statement.effect === 'Deny';
  return !entries.some((entry) => entry.matches(subject, values));
}
