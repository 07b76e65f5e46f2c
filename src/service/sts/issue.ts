// Decides who gets a session, of which role or key and for how long.
//
// Invariants:
//   1. The caller has proven its identity: with a signature, a NATS login or a provider's token. Trusted NATS
//      headers are not enough, because the session would outlive that trust and work over HTTP.
//   2. A role that does not exist and a role that does not admit the caller get the same answer. Only an
//      admitted caller learns the role's limit on the duration.
//   3. Spinifex's users and sessions get no session.

import { mayAssumeRole, mayAssumeRoleWithWebIdentity } from '../../auth/policy/trust.ts';
import type { Identity } from '../../auth/identity.ts';
import type { RequestValues } from '../../auth/policy/pattern.ts';
import type { OpenedSession } from '../../auth/sessions/session-tokens.ts';
import type { OperationCall } from '../../bus/rpc/operation.ts';
import type { RequestOf } from '../../contracts/operations.ts';
import {
  parseRoleArn,
  providerName,
  roleArn,
  type NameInAccount,
  type RoleRecord,
} from '../../contracts/roles.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import type { AssumedRole } from '../../contracts/sessions.ts';
import type { WebIdentity } from '../../contracts/web-identity.ts';
import { identityOf } from '../access/access.ts';
import { isAuthenticated } from '../access/bus-callers.ts';
import { accessKeyIdOf } from '../access/current-view.ts';
import { requestValuesOf } from '../access/request-values.ts';
import type { ServiceParts } from '../handler.ts';
import { DenialReason } from './session-audit.ts';
import { sessionPolicyOf } from './session-policy.ts';
import { requireSts, type StsParts, type StsSource } from './sts-parts.ts';

/** AWS's defaults, and its limit for a role that the session of another role assumes. */
const ROLE_SECONDS_DEFAULT = 3_600;
const KEY_SECONDS_DEFAULT = 43_200;
const CHAINED_SECONDS_MAX = 3_600;
const SESSION_NAME_CHARS_MAX = 64;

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
    if ((externalId ?? request.RoleSessionName) !== undefined)
      throw invalid('ExternalId and RoleSessionName need a RoleArn.');
    return keySession(parts, call, { durationSeconds, policy });
  }
  const named = roleNamedBy(arn);
  const { sts, identity, principalArn } = await ownCaller(parts, call);
  const sessionName = request.RoleSessionName ?? sessionNameOf(accessKeyIdOf(call));
  const { roles } = sts;
  const role = roles.get(named.account, named.name);
  const values = valuesOf(parts, call, identity);
  const principalId = (principal: string): string | undefined => roles.principalId(principal);
  if (
    role === undefined ||
    !mayAssumeRole(role, { identity, sessionName, externalId, values, principalId })
  ) {
    const message = `User: ${principalArn} is not authorized to perform: sts:AssumeRole on resource: ${arn}`;
    throw denied(message, role, 'the caller');
  }
  if (identity.assumedRole !== undefined && durationSeconds > CHAINED_SECONDS_MAX)
    throw invalid(
      'The requested DurationSeconds exceeds the 1 hour session limit for roles assumed by role chaining.',
    );
  return roleSession(sts, role, durationSeconds, {
    sessionName,
    assumedBy: principalArn,
    ...(identity.session !== undefined && { assumedBySession: identity.session.id }),
    ...(policy !== undefined && { policy }),
  });
}

/** `identity` is the content of a verified token. */
export async function assumeRoleAsWebIdentity(
  parts: Parts,
  call: OperationCall,
  request: RoleSessionOptions & { readonly role: NameInAccount; readonly identity: WebIdentity },
): Promise<OpenedSession> {
  const { role: named, identity, policy, durationSeconds = ROLE_SECONDS_DEFAULT } = request;
  const { provider, subject, audience } = identity;
  const sts = requireSts(parts);
  const sessionName = request.sessionName ?? sessionNameOf(subject);
  const role = sts.roles.get(named.account, named.name);
  const values = valuesOf(parts, call, undefined);
  if (role === undefined || !mayAssumeRoleWithWebIdentity(role, { ...identity, sessionName, values }))
    throw denied('Not authorized to perform sts:AssumeRoleWithWebIdentity', role, `the subject ${subject}`);
  const webIdentity = { provider: providerName(provider.issuer), providerId: provider.id, subject, audience };
  return roleSession(sts, role, durationSeconds, {
    sessionName,
    webIdentity,
    ...(policy !== undefined && { policy }),
  });
}

/** A session with the rights of the caller's access key. As at AWS, it needs no permission. */
export async function keySession(
  parts: Parts,
  call: OperationCall,
  { durationSeconds = KEY_SECONDS_DEFAULT, policy }: Omit<RoleSessionOptions, 'sessionName'>,
): Promise<OpenedSession> {
  const { sts, identity, account } = await ownCaller(parts, call);
  if (identity.session !== undefined || identity.assumedRole !== undefined) {
    const what = call.operation === 'AssumeRole' ? 'AssumeRole without a RoleArn' : call.operation;
    throw new S3Error('AccessDenied', `Cannot call ${what} with session credentials`);
  }
  return sts.sessions.issueSession({ account, accessKeyId: accessKeyIdOf(call), durationSeconds, policy });
}

export function roleNamedBy(arn: string): NameInAccount {
  const named = parseRoleArn(arn);
  if (named !== undefined) return named;
  throw invalid('RoleArn must have the form arn:aws:iam::ACCOUNT:role/NAME, without a path.');
}

/** Resolves a caller that holds an access key or a session of this cluster, and refuses every other one. */
async function ownCaller(parts: Parts, call: OperationCall): Promise<OwnCaller> {
  const { context } = call;
  const { accountId: account, principalArn } = context;
  const identity = isAuthenticated(context) ? await identityOf(parts, context) : undefined;
  if (identity === undefined || account === undefined || principalArn === undefined)
    throw new S3Error(
      'AccessDenied',
      `Sign the request: ${call.operation} needs an access key or a session.`,
    );
  const sts = requireSts(parts);
  if (context.sessionToken === undefined) {
    const key = await sts.ownKeys.find(accessKeyIdOf(call));
    if (key?.principalArn !== principalArn)
      throw new S3Error(
        'AccessDenied',
        "Only this store's own access keys get sessions. Spinifex has its own STS.",
      );
  }
  return { sts, identity, account, principalArn };
}

function roleSession(
  { sessions }: StsParts,
  { account, name, id, generation, maxSessionSeconds }: RoleRecord,
  durationSeconds: number,
  session: Omit<AssumedRole, 'name' | 'id' | 'generation'>,
): Promise<OpenedSession> {
  if (durationSeconds > maxSessionSeconds)
    throw invalid(
      `The requested DurationSeconds exceeds the MaxSessionDuration set for this role: ${maxSessionSeconds}.`,
    );
  return sessions.issueSession({ account, durationSeconds, role: { name, id, generation, ...session } });
}

function sessionNameOf(caller: string): string {
  return caller
    .replace(/[^\w+=,.@-]/g, '-')
    .slice(-SESSION_NAME_CHARS_MAX)
    .padEnd(2, '-');
}

function valuesOf(
  parts: Parts,
  { context, operation }: OperationCall,
  identity: Identity | undefined,
): RequestValues {
  const nothing = { request: {}, bucket: undefined, object: undefined };
  return requestValuesOf({
    context,
    operation,
    identity,
    ...nothing,
    region: parts.region,
    nowMs: parts.nowMs(),
  });
}

/** Only the log of the node gets the reason. */
function denied(message: string, role: RoleRecord | undefined, caller: string): S3Error {
  const reason =
    role === undefined
      ? 'the role does not exist'
      : `the policies do not admit ${caller} to ${roleArn(role)}`;
  return new S3Error('AccessDenied', message, {}, new DenialReason(reason));
}

function invalid(message: string): S3Error {
  return new S3Error('ValidationError', message);
}
