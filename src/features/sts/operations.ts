// The handlers of the STS operations. issue.ts makes their decisions.

import type { OpenedSession } from '../../auth/sessions/session-tokens.ts';
import type { OperationCall, OperationHandler } from '../../net/bus/rpc/operation.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { providerArn } from '../../contracts/roles.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { assumedRoleId, federatedUserArn, type FederatedUser } from '../../contracts/sessions.ts';
import type { WebIdentity } from '../../contracts/web-identity.ts';
import { present } from '../../base/core/assert.ts';
import { identityOf } from '../../s3/service/access/access.ts';
import { resultHandlers, type ServiceParts } from '../../s3/service/handler.ts';
import { assumeRole, assumeRoleAsWebIdentity, federatedSession, keySession, roleNamedBy } from './issue.ts';
import { sessionPolicyOf } from './session-policy.ts';
import type { StsSource } from './sts-parts.ts';

type Names =
  'AssumeRole' | 'AssumeRoleWithWebIdentity' | 'GetCallerIdentity' | 'GetFederationToken' | 'GetSessionToken';
type Parts = ServiceParts & StsSource;
type WebIdentityReply = ReplyOf<'AssumeRoleWithWebIdentity'>;

export function stsOperations(parts: Parts): Record<Names, OperationHandler> {
  return resultHandlers<Names>({
    AssumeRole: async (request, call) => {
      const session = await audited(parts, call, assumeRole(parts, call, request));
      const user = session.claims.role && { AssumedRoleUser: assumedRoleUserOf(session) };
      return { Credentials: credentialsOf(session), ...user, ...sourceIdentityOf(session) };
    },
    AssumeRoleWithWebIdentity: async (request, call) => {
      const session = await audited(parts, call, exchangeToken(parts, call, request));
      const { provider, subject, audience } = session.identity;
      return {
        Credentials: credentialsOf(session),
        SubjectFromWebIdentityToken: subject,
        AssumedRoleUser: assumedRoleUserOf(session),
        Provider: providerArn(provider),
        Audience: audience,
        ...sourceIdentityOf(session),
      };
    },
    GetSessionToken: async ({ DurationSeconds: durationSeconds }, call) => ({
      Credentials: credentialsOf(await audited(parts, call, keySession(parts, call, { durationSeconds }))),
    }),
    GetFederationToken: async (request, call) => {
      const session = await audited(parts, call, federatedSession(parts, call, request));
      const user = federatedUserOf(session.claims.account, { name: request.Name });
      return { Credentials: credentialsOf(session), FederatedUser: user };
    },
    GetCallerIdentity: async (_request, { context }) => {
      const identity = await identityOf(parts, context);
      const account = identity?.caller.accountId;
      if (identity === undefined || account === undefined) throw new S3Error('AccessDenied');
      const federated = identity.session?.key?.federatedUser;
      if (federated !== undefined) {
        const { FederatedUserId: UserId, Arn } = federatedUserOf(account, federated);
        return { UserId, Account: account, Arn };
      }
      const arn = identity.caller.arns[0] ?? `arn:aws:iam::${account}:root`;
      return { UserId: identity.userId ?? account, Account: account, Arn: arn };
    },
  });
}

/**
 * Anonymous callers share one account in admission control, so they cannot take the slots of others. A call
 * that waits for a provider gives its slot back, and the verifier limits how many wait.
 */
async function exchangeToken(
  parts: Parts,
  call: OperationCall,
  request: Readonly<RequestOf<'AssumeRoleWithWebIdentity'>>,
): Promise<OpenedSession & { readonly identity: WebIdentity }> {
  const { WebIdentityToken: token, RoleSessionName: sessionName, DurationSeconds: durationSeconds } = request;
  const role = roleNamedBy(request.RoleArn);
  const policy = sessionPolicyOf(request);
  if (parts.verifyWebIdentity === undefined) throw new S3Error('InvalidIdentityToken');
  // A token file usually ends with a newline, and SDKs send it unchanged.
  const identity = await parts.verifyWebIdentity(token.trim(), role.account, () =>
    call.admission?.yieldSlot(),
  );
  const asked = { role, identity, sessionName, durationSeconds, policy };
  return { ...(await assumeRoleAsWebIdentity(parts, call, asked)), identity };
}

/** Logs and counts the outcome of a request for a session. */
export async function audited<Session extends OpenedSession>(
  { sts }: StsSource,
  call: OperationCall,
  issuing: Promise<Session>,
): Promise<Session> {
  try {
    const session = await issuing;
    sts.audit.issued(call, session);
    return session;
  } catch (error) {
    sts.audit.refused(call, error);
    throw error;
  }
}

function credentialsOf({ claims, credential }: OpenedSession): WebIdentityReply['Credentials'] {
  return {
    AccessKeyId: credential.accessKeyId,
    SecretAccessKey: credential.secretAccessKey,
    SessionToken: credential.sessionToken,
    Expiration: new Date(claims.expiresMs).toISOString().replace('.000', ''),
  };
}

function sourceIdentityOf({ claims: { role } }: OpenedSession): Pick<WebIdentityReply, 'SourceIdentity'> {
  return role?.sourceIdentity === undefined ? {} : { SourceIdentity: role.sourceIdentity };
}

function federatedUserOf(
  account: string,
  user: FederatedUser,
): ReplyOf<'GetFederationToken'>['FederatedUser'] {
  return { FederatedUserId: `${account}:${user.name}`, Arn: federatedUserArn(account, user) };
}

function assumedRoleUserOf({ claims, credential }: OpenedSession): WebIdentityReply['AssumedRoleUser'] {
  return {
    AssumedRoleId: assumedRoleId(present(claims.role, 'the role of a session')),
    Arn: credential.principalArn,
  };
}
