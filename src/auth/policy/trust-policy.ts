// Parses the trust policy of a role, which says who may assume the role.
//
// Invariant: parsing is strict. An element that could not be enforced as it is written is refused, so a
// misspelled condition never admits more than its author meant. Only an invalid date passes, because earlier
// releases stored some. policy-text.ts refuses it in a new policy.
// Source: https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_iam-condition-keys.html.

import { isNestedTooDeeply } from '../../contracts/document-limits.ts';
import { parseProviderArn, providerName, ROLE_NAME, type ProviderRecord } from '../../contracts/roles.ts';
import { matchesWildcard } from '../../base/core/wildcard.ts';
import { isSupportedInSts } from './condition-keys.ts';
import { compileCondition, invalidDateIn, type Condition, type ConditionText } from './condition.ts';
import {
  checkFields,
  conditionTexts,
  oneOf,
  openDocument,
  PolicyProblem,
  strictEffect,
  textsOf,
  VERSION_WITH_VARIABLES,
  type Json,
} from './document.ts';
import { Principals } from './principal.ts';
import { isObject } from '../../contracts/stored-fields.ts';

export const ASSUME_ROLE = 'sts:assumerole';
export const ASSUME_ROLE_WITH_WEB_IDENTITY = 'sts:assumerolewithwebidentity';
export const TAG_SESSION = 'sts:tagsession';
export const SET_SOURCE_IDENTITY = 'sts:setsourceidentity';
const ADMISSIONS = [ASSUME_ROLE, ASSUME_ROLE_WITH_WEB_IDENTITY];
const ACTIONS = [...ADMISSIONS, TAG_SESSION, SET_SOURCE_IDENTITY];

const ACCOUNT = /^(\*|\d{12}|arn:aws:iam::\d{12}:root)$/;
const KEY_OR_ROLE = new RegExp(
  `^arn:aws:(iam::\\d{12}:(user/[A-Za-z0-9_+=,.@-]{1,128}|role/${ROLE_NAME})|sts::\\d{12}:assumed-role/${ROLE_NAME}/${ROLE_NAME})$`,
);
/** Supported elsewhere, but without a value when a role is assumed. */
const VALUELESS_KEY = /^(s3:|kms:|predastore:|aws:resourceaccount$)|:(sub|aud)$/;

/** AWS has these providers built in, so its policies name them without an ARN. */
const BUILT_IN_PROVIDERS = ['accounts.google.com', 'cognito-identity.amazonaws.com'];
/** Whether the token lists the role in its claim `https://aws.amazon.com/roles`. */
export const AUTHORIZED_BY_IDP_KEY = 'sts:roleauthorizedbyidp';
/** AWS's name for the claim `google.organization_number`. */
export const GOOGLE_ORGANIZATION = 'google/organization_number';

interface TrustedProvider {
  /** As the policy writes it. */
  readonly principal: string;
  /** The `providerName`. */
  readonly name: string;
  /** Absent: that of the role. */
  readonly account?: string;
}

export interface TrustStatement {
  readonly effect: 'Allow' | 'Deny';
  /** In lower case, with wildcards and `NotAction` resolved. */
  readonly actions: readonly string[];
  /** The `AWS` principals. */
  readonly principals: Principals | undefined;
  /** The ARNs of the keys, roles and assumed roles among `principals`. */
  readonly namedArns: readonly string[];
  /** The `Federated` principals. */
  readonly providers: readonly TrustedProvider[];
  readonly conditions: readonly Condition[];
}

/** Throws PolicyProblem. */
export function parseTrustPolicy(text: string): readonly TrustStatement[] {
  if (isNestedTooDeeply(text)) throw new PolicyProblem('The policy is nested too deeply.');
  const { version, statements } = openDocument(text);
  const providers = statements.flatMap((statement) => principalsOf(statement['Principal']).providers);
  return statements.map((one) => trustStatement(one, version === VERSION_WITH_VARIABLES, providers));
}

/** The claim that a condition key in lower case names, if the key belongs to the provider of this name. */
export function claimOfKey(key: string, provider: string): string | undefined {
  const name = provider.toLowerCase();
  const start = [`${name}:`, `${name}/:`].find((one) => key.startsWith(one));
  if (start === undefined) return undefined;
  const claim = key.slice(start.length);
  // The key of an issuer with a port begins like a key of the same host without one.
  return claim === '' || /^\d+[/:]/.test(claim) ? undefined : claim;
}

/** The provider must be of the role's account. */
export function namesProvider(
  { providers }: TrustStatement,
  provider: Pick<ProviderRecord, 'account' | 'issuer'>,
): boolean {
  const wanted = providerName(provider.issuer);
  return providers.some(
    ({ name, account = provider.account }) => name === wanted && account === provider.account,
  );
}

function trustStatement(
  statement: Json,
  variables: boolean,
  allProviders: readonly TrustedProvider[],
): TrustStatement {
  checkFields(statement);
  const prohibited = ['Resource', 'NotResource', 'NotPrincipal'].find((name) => name in statement);
  if (prohibited !== undefined)
    throw new PolicyProblem(`A trust policy cannot have the field ${prohibited}.`);
  const effect = strictEffect(statement);
  const named = principalsOf(statement['Principal']);
  const actions = actionsOf(statement, effect);
  const coversAnyProvider = effect === 'Deny' && named.principals?.includesEveryone === true;
  if (!coversAnyProvider) requireFittingActions(named, actions);
  const providers = coversAnyProvider ? allProviders : named.providers;
  const isClaim = (key: string): boolean =>
    providers.some(({ name }) => key === AUTHORIZED_BY_IDP_KEY || claimOfKey(key, name) !== undefined);
  const conditions = conditionTexts(statement['Condition']).map((text) =>
    strictCondition(text, variables, isClaim),
  );
  return { effect, actions, conditions, ...named };
}

type Named = Pick<TrustStatement, 'principals' | 'namedArns' | 'providers'>;

function principalsOf(value: unknown): Named {
  if (value === undefined) throw new PolicyProblem('Missing required field Principal');
  const byKind = value === '*' ? { AWS: value } : value;
  const kinds = isObject(byKind) ? Object.keys(byKind) : [];
  if (!isObject(byKind) || kinds.length === 0 || kinds.some((kind) => kind !== 'AWS' && kind !== 'Federated'))
    throw new PolicyProblem('The Principal of a trust policy must have AWS, Federated or both, and no more.');
  const names = namesOf(byKind['AWS'], (name) => ACCOUNT.test(name) || KEY_OR_ROLE.test(name), {
    expected: 'an account, "*", or an ARN such as arn:aws:iam::ACCOUNT:user/ACCESS_KEY_ID or …:role/NAME',
  });
  const isProvider = (name: string): boolean =>
    BUILT_IN_PROVIDERS.includes(name) || parseProviderArn(name) !== undefined;
  const providers = namesOf(byKind['Federated'], isProvider, {
    expected: `an ARN such as arn:aws:iam::ACCOUNT:oidc-provider/HOST/PATH, or ${BUILT_IN_PROVIDERS.join(' or ')}`,
  }).map((principal) => ({ principal, name: principal, ...parseProviderArn(principal) }));
  const principals = Principals.parse({ AWS: names });
  if (names.length > 0 && principals === undefined)
    throw new PolicyProblem('The principal "*" cannot be listed together with other principals.');
  return { principals, namedArns: names.filter((name) => !ACCOUNT.test(name)), providers };
}

function namesOf(
  value: unknown,
  isValid: (name: string) => boolean,
  { expected }: { readonly expected: string },
): readonly string[] {
  if (value === undefined) return [];
  const names = textsOf(value) ?? [''];
  const invalid = names.find((name) => !isValid(name));
  if (invalid === undefined) return names;
  throw new PolicyProblem(`Invalid principal in policy: "${invalid.slice(0, 200)}". It must be ${expected}.`);
}

/** An Allow must name the actions that set tags and the source identity: `sts:*` does not include them. */
function actionsOf(statement: Json, effect: TrustStatement['effect']): readonly string[] {
  const { inverted, value } = oneOf(statement, 'Action', 'NotAction');
  const matches = (textsOf(value) ?? ['']).map((pattern) => {
    const matched = ACTIONS.filter((action) => matchesWildcard(pattern.toLowerCase(), action));
    if (matched.length > 0) return matched;
    throw new PolicyProblem(
      `A trust policy cannot have the action "${pattern.slice(0, 100)}". Use sts:AssumeRole or sts:AssumeRoleWithWebIdentity.`,
    );
  });
  const covered = ACTIONS.filter((action) => matches.flat().includes(action) !== inverted);
  if (effect === 'Deny') return covered;
  const named = matches.filter((matched) => !ADMISSIONS.some((action) => matched.includes(action))).flat();
  return covered.filter((action) => ADMISSIONS.includes(action) || named.includes(action));
}

/** A statement that pairs a principal with the action of the other kind would apply to no caller. */
function requireFittingActions({ principals, providers }: Named, actions: readonly string[]): void {
  const [signed, federated] = [
    actions.includes(ASSUME_ROLE),
    actions.includes(ASSUME_ROLE_WITH_WEB_IDENTITY),
  ];
  if (principals !== undefined && federated && !signed)
    throw new PolicyProblem('An AWS principal needs the action sts:AssumeRole.');
  if (providers.length > 0 && signed && !federated)
    throw new PolicyProblem('A Federated principal needs the action sts:AssumeRoleWithWebIdentity.');
}

function strictCondition(
  text: ConditionText,
  variables: boolean,
  isClaim: (key: string) => boolean,
): Condition {
  const key = text.key.toLowerCase();
  const shown = text.key.slice(0, 300);
  if (!isClaim(key) && (!isSupportedInSts(key) || VALUELESS_KEY.test(key))) {
    throw new PolicyProblem(
      `The condition key ${shown} has no value in this statement. The key of a claim is the issuer of the statement's Federated principal without https://, then a colon and the claim.`,
    );
  }
  const condition = compileCondition(text, variables, () => true);
  if ((condition.unsupported && invalidDateIn(text) === undefined) || text.wanted.length === 0)
    throw new PolicyProblem(`The condition on ${shown} has an invalid operator, value or variable.`);
  return condition;
}
