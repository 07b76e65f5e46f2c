// Decides who gets a session, of which role or key and for how long.
//
// Invariants:
//   1. The caller has proven its identity: with a signature, a NATS login or a provider's token. Trusted NATS
//      headers are not enough, because the session would outlive that trust and work over HTTP.
//   2. A role that does not exist and a role that does not admit the caller get the same answer. Only an
//      admitted caller learns the role's limit on the duration.
//   3. Spinifex's users and sessions get no session.
//   4. A session has tags or a source identity only if a policy names the action that sets them.

import {
  listsRole,
  mayAssumeRole,
  mayAssumeRoleWithWebIdentity,
  dependsOnAttributes,
  hasAllowFor,
} from '../../auth/policy/trust.ts';
import { evaluate } from '../../auth/policy/document.ts';
import { namesAction } from '../../auth/policy/statement.ts';
import { ASSUME_ROLE } from '../../auth/policy/trust-policy.ts';
import type { Identity } from '../../auth/identity.ts';
import type { OpenedSession } from '../../auth/sessions/session-tokens.ts';
import type { SessionRequest } from '../../auth/sessions/sessions.ts';
import type { OperationCall } from '../../net/bus/rpc/operation.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import {
  parseRoleArn,
  providerName,
  roleArn,
  type NameInAccount,
  type RoleRecord,
} from '../../contracts/roles.ts';
import { deniedBecause, S3Error, validationError } from '../../contracts/s3-errors.ts';
import { federatedUserArn, type AssumedRole } from '../../contracts/sessions.ts';
import type { WebIdentity } from '../../contracts/web-identity.ts';
import { identityOf } from '../../s3/service/access/access.ts';
import { isAuthenticated } from '../../s3/service/access/bus-callers.ts';
import { accessKeyIdOf } from '../../s3/service/access/current-view.ts';
import { callerValuesOf } from '../../s3/service/access/request-values.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import { CLOCK_TOLERANCE_SECONDS } from '../oidc/token-verifier.ts';
import { actionsFor, attributesOf, attributesOfToken, withAttributes } from './session-attributes.ts';
import { DenialReason } from './session-audit.ts';
import { federationPolicyOf, sessionPolicyOf } from './session-policy.ts';
import type { StsParts, StsSource } from './sts-parts.ts';

/** AWS's defaults, and its limit for a role that the session of another role assumes. */
const ROLE_SECONDS_DEFAULT = 3_600;
const KEY_SECONDS_DEFAULT = 43_200;
const CHAINED_SECONDS_MAX = 3_600;
const SESSION_NAME_CHARS_MAX = 64;
const WITH_WEB_IDENTITY = 'sts:AssumeRoleWithWebIdentity';

type Parts = ServiceParts & StsSource;

interface OwnCaller {
  readonly sts: StsParts;
  readonly identity: Identity;
  readonly account: string;
  readonly principalArn: string;
}

export interface RoleSessionOptions {
  /** Absent: it is derived from the caller. */
  readonly sessionName?: string | undefined;
  readonly durationSeconds?: number | undefined;
  /** From `sessionPolicyOf`. */
  readonly policy?: string | undefined;
}

export async function assumeRole(
  parts: Parts,
  call: OperationCall,
  request: Readonly<RequestOf<'AssumeRole'>>,
): Promise<OpenedSession> {
  const {
    RoleArn: arn,
    ExternalId: externalId,
    DurationSeconds: durationSeconds = ROLE_SECONDS_DEFAULT,
  } = request;
  const policy = sessionPolicyOf(request);
  if (arn === undefined) {
    refuseAttributes(request);
    return keySession(parts, call, { durationSeconds, policy });
  }
  const named = roleNamedBy(arn);
  const { sts, identity, principalArn } = await ownCaller(parts, call);
  const sessionName = request.RoleSessionName ?? sessionNameOf(accessKeyIdOf(call));
  const { roles } = sts;
  const role = roles.get(named.account, named.name);
  const attributes = attributesOf(request, identity.assumedRole);
  const actions = actionsFor(attributes);
  const values = withAttributes(callerValuesOf(parts, call, identity), attributes);
  const principalId = (principal: string): string | undefined => roles.principalId(principal);
  const asked = { identity, sessionName, externalId, values, principalId };
  const refusal = (action: string): S3Error =>
    denied(notAuthorized(principalArn, action, arn), role, `${action} of the caller`);
  if (role === undefined) throw refusal('sts:AssumeRole');
  for (const action of ['sts:AssumeRole', ...actions])
    if (!mayAssumeRole(role, { ...asked, action: action.toLowerCase() })) throw refusal(action);
  if (identity.assumedRole !== undefined && durationSeconds > CHAINED_SECONDS_MAX)
    throw validationError(
      'The requested DurationSeconds exceeds the 1 hour session limit for roles assumed by role chaining.',
    );
  return roleSession(
    sts,
    role,
    { durationSeconds, caller: identity },
    {
      sessionName,
      assumedBy: principalArn,
      ...attributes,
      ...inheritedClaims(identity),
      ...(identity.session !== undefined && { assumedBySession: identity.session.id }),
      ...(policy !== undefined && { policy }),
    },
  );
}

/** The claims that the caller's role ignored may have been transitive. */
function inheritedClaims({ caller }: Identity): Pick<AssumedRole, 'ignoredClaims'> {
  return caller.hasUnknownTags === true ? { ignoredClaims: true } : {};
}

function refuseAttributes(request: Readonly<RequestOf<'AssumeRole'>>): void {
  if (actionsFor(attributesOf(request)).length > 0)
    throw validationError(
      'Tags and SourceIdentity need a RoleArn. Without a role, GetFederationToken takes Tags.',
    );
}

/**
 * `identity` is the content of a verified token. Unlike at AWS, a role whose policies do not use tags
 * or a source identity ignores those claims, so that one token serves roles of both kinds. Other policies
 * then treat the session's tags as unknown.
 */
export async function assumeRoleAsWebIdentity(
  parts: Parts,
  call: OperationCall,
  request: RoleSessionOptions & { readonly role: NameInAccount; readonly identity: WebIdentity },
): Promise<OpenedSession> {
  const { role: named, identity, policy, durationSeconds = ROLE_SECONDS_DEFAULT } = request;
  const { provider, subject, audience } = identity;
  const { sts } = parts;
  if (listsRole(identity.claims, roleArn(named)) === false)
    throw new S3Error('InvalidIdentityToken', 'The roles claim of the token does not list this role.');
  const sessionName = request.sessionName ?? sessionNameOf(subject);
  const role = sts.roles.get(named.account, named.name);
  const refusal = (action: string): S3Error =>
    denied(`Not authorized to perform ${action}`, role, `${action} of the subject ${subject}`);
  if (role === undefined) throw refusal(WITH_WEB_IDENTITY);
  const isDependent = dependsOnAttributes(role);
  const attributes = attributesOfToken(identity, (action) => isDependent || hasAllowFor(role, action));
  const asked = {
    ...identity,
    sessionName,
    values: withAttributes(callerValuesOf(parts, call, undefined), attributes),
  };
  for (const action of [WITH_WEB_IDENTITY, ...actionsFor(attributes)])
    if (!mayAssumeRoleWithWebIdentity(role, { ...asked, action: action.toLowerCase() }))
      throw refusal(action);
  const webIdentity = { provider: providerName(provider.issuer), providerId: provider.id, subject, audience };
  return roleSession(
    sts,
    role,
    { durationSeconds, signedInMs: earliestIssueMs(identity) },
    {
      sessionName,
      webIdentity,
      ...attributes,
      ...(policy !== undefined && { policy }),
    },
  );
}

function earliestIssueMs({ claims: { iat } }: WebIdentity): number {
  return typeof iat === 'number' ? (iat - CLOCK_TOLERANCE_SECONDS) * 1000 : 0;
}

/** A session with the rights of the caller's access key. As at AWS, it needs no permission. */
export async function keySession(
  parts: Parts,
  call: OperationCall,
  { durationSeconds = KEY_SECONDS_DEFAULT, policy }: Omit<RoleSessionOptions, 'sessionName'>,
): Promise<OpenedSession> {
  const { sts, identity: caller, account } = await keyCaller(parts, call);
  const accessKeyId = accessKeyIdOf(call);
  return sts.sessions.issueSession({ account, caller, accessKeyId, durationSeconds, policy });
}

/**
 * A session of the caller's access key for one of its users. It has no more rights than `keySession`, so it
 * needs no Allow either. Tags can add rights, so a key with a policy needs one that names `sts:TagSession`.
 */
export async function federatedSession(
  parts: Parts,
  call: OperationCall,
  request: Readonly<RequestOf<'GetFederationToken'>>,
): Promise<OpenedSession> {
  const { Name: name, DurationSeconds: durationSeconds = KEY_SECONDS_DEFAULT } = request;
  const policy = federationPolicyOf(request);
  const attributes = attributesOf(request);
  const { sts, identity, account, principalArn } = await keyCaller(parts, call);
  const federatedUser = { name, ...attributes };
  const resource = federatedUserArn(account, federatedUser);
  const values = withAttributes(callerValuesOf(parts, call, identity), attributes);
  const { caller, policies } = identity;
  const needingAllow = actionsFor(attributes);
  for (const action of ['sts:GetFederationToken', ...needingAllow]) {
    const question = { action: action.toLowerCase(), resource, caller, values };
    const isNamed = policies?.some(({ statements }) => namesAction(statements, question, [ASSUME_ROLE]));
    const isDenied = policies?.some((one) => evaluate(one, question) === 'deny');
    if (isDenied === true || (isNamed === false && needingAllow.includes(action)))
      throw new S3Error('AccessDenied', notAuthorized(principalArn, action, resource));
  }
  const accessKeyId = accessKeyIdOf(call);
  return sts.sessions.issueSession({
    account,
    caller: identity,
    accessKeyId,
    durationSeconds,
    policy,
    federatedUser,
  });
}

async function keyCaller(parts: Parts, call: OperationCall): Promise<OwnCaller> {
  const caller = await ownCaller(parts, call);
  const { identity } = caller;
  if (identity.session !== undefined || identity.assumedRole !== undefined) {
    const what = call.operation === 'AssumeRole' ? 'AssumeRole without a RoleArn' : call.operation;
    throw deniedBecause(`Cannot call ${what} with session credentials`);
  }
  return caller;
}

export function roleNamedBy(arn: string): NameInAccount {
  const named = parseRoleArn(arn);
  if (named !== undefined) return named;
  throw validationError('RoleArn must have the form arn:aws:iam::ACCOUNT:role/NAME, without a path.');
}

/** Resolves a caller that holds an access key or a session of this cluster, and refuses every other one. */
async function ownCaller(parts: Parts, call: OperationCall): Promise<OwnCaller> {
  const { context } = call;
  const { accountId: account, principalArn } = context;
  const identity = isAuthenticated(context) ? await identityOf(parts, context) : undefined;
  if (identity === undefined || account === undefined || principalArn === undefined)
    throw deniedBecause(`Sign the request: ${call.operation} needs an access key or a session.`);
  const { sts } = parts;
  if (context.sessionToken === undefined) {
    const key = await sts.ownKeys.find(accessKeyIdOf(call));
    if (key?.principalArn !== principalArn)
      throw deniedBecause("Only this store's own access keys get sessions. Spinifex has its own STS.");
  }
  return { sts, identity, account, principalArn };
}

function roleSession(
  { sessions }: StsParts,
  { account, name, id, generation, maxSessionSeconds }: RoleRecord,
  request: Pick<SessionRequest, 'durationSeconds' | 'caller'> & { readonly signedInMs?: number },
  session: Omit<AssumedRole, 'name' | 'id' | 'generation'>,
): Promise<OpenedSession> {
  if (request.durationSeconds > maxSessionSeconds)
    throw validationError(
      `The requested DurationSeconds exceeds the MaxSessionDuration set for this role: ${maxSessionSeconds}.`,
    );
  const role = { name, id, generation, ...session };
  return sessions.issueSession({ ...request, account, role });
}

function sessionNameOf(caller: string): string {
  return caller
    .replace(/[^\w+=,.@-]/g, '-')
    .slice(-SESSION_NAME_CHARS_MAX)
    .padEnd(2, '-');
}

function notAuthorized(principalArn: string, action: string, resource: string): string {
  return `User: ${principalArn} is not authorized to perform: ${action} on resource: ${resource}`;
}

/** Only the log of the node gets the reason. */
function denied(message: string, role: RoleRecord | undefined, request: string): S3Error {
  const reason =
    role === undefined
      ? 'the role does not exist'
      : `the policies do not allow ${request} on ${roleArn(role)}`;
  return new S3Error('AccessDenied', message, {}, new DenialReason(reason));
}
