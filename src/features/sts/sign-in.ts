// Handles the console's sign-in through an OIDC provider, and issues the sessions of the user.
//
// Invariants:
//   1. Sign-in is accepted only from gateways, which apply `[s3] console` and the rule about HTTPS.
//   2. A step that may wait for a provider gives its request slot back first. The limits of that provider
//      bound it instead. The list of providers waits for the metadata, so it keeps its slot.
//   3. A group only proposes a role. The role's trust policy decides, as for AssumeRoleWithWebIdentity.

import type { OperationCall } from '../../net/bus/rpc/operation.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { deniedBecause, isS3Error, S3Error } from '../../contracts/s3-errors.ts';
import type { SignedInUser, WebIdentity } from '../../contracts/web-identity.ts';
import { resultHandlers, type ServiceParts } from '../../s3/service/handler.ts';
import { assumeRoleAsWebIdentity } from './issue.ts';
import { audited } from './operations.ts';
import type { StsSource } from './sts-parts.ts';
import type { ConsoleSignIn } from '../oidc/console-sign-in.ts';

type Session = ReplyOf<'FinishSignIn'>['sessions'][number];
type Parts = ServiceParts & StsSource & { readonly signIn: ConsoleSignIn };

export const signInOperations = (parts: Parts) =>
  resultHandlers({
    ListSignInProviders: (_request, call) => signInOf(parts, call).list(),
    StartSignIn: (request, call) => admitSignIn(parts, call).start(request),
    FinishSignIn: async (request, call) => {
      const user = await admitSignIn(parts, call)
        .finish(request)
        .catch((error: unknown) => refuse(parts, call, error));
      const issued = await Promise.all(user.roles.map((role) => sessionOf(parts, call, user.identity, role)));
      const sessions = issued.filter((session) => session !== undefined);
      return sessions.length > 0 ? { user: user.name, sessions } : refuse(parts, call, noRole(user));
    },
  });

function signInOf(parts: Parts, { context }: OperationCall): ConsoleSignIn {
  if (context.origin === undefined)
    throw deniedBecause('Only the console signs in this way. Use AssumeRoleWithWebIdentity.');
  return parts.signIn;
}

function admitSignIn(parts: Parts, call: OperationCall): ConsoleSignIn {
  const signIn = signInOf(parts, call);
  call.admission?.yieldSlot();
  return signIn;
}

/** Undefined if the role does not exist or does not trust the user. */
async function sessionOf(
  parts: Parts,
  call: OperationCall,
  identity: WebIdentity,
  name: string,
): Promise<Session | undefined> {
  const { account } = identity.provider;
  const durationSeconds = parts.sts.roles.get(account, name)?.maxSessionSeconds;
  try {
    const issuing = assumeRoleAsWebIdentity(parts, call, {
      role: { account, name },
      identity,
      durationSeconds,
    });
    const { claims, credential } = await audited(parts, call, issuing);
    return {
      account,
      role: name,
      access_key_id: credential.accessKeyId,
      secret_access_key: credential.secretAccessKey,
      session_token: credential.sessionToken,
      expiration: new Date(claims.expiresMs).toISOString(),
    };
  } catch (error) {
    if (isS3Error(error) && error.code === 'AccessDenied') return undefined;
    throw error;
  }
}

function noRole({ roles }: SignedInUser): S3Error {
  const reason =
    roles.length === 0
      ? 'none of your groups is mapped to a role'
      : 'no role of your groups trusts this sign-in';
  return new S3Error('IDPRejectedClaim', `You signed in at the provider, but ${reason}. Ask an operator.`);
}

function refuse({ sts }: StsSource, call: OperationCall, error: unknown): never {
  sts.audit.refused(call, error);
  throw error;
}
