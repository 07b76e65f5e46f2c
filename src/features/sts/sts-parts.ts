// The dependencies of the operations that issue sessions.

import type { CredentialSource } from '../../auth/credentials.ts';
import type { Sessions } from '../../auth/sessions/sessions.ts';
import type { RoleTable } from '../../contracts/roles.ts';
import { invalidRequest } from '../../contracts/s3-errors.ts';
import type { VerifyWebIdentity } from '../../contracts/web-identity.ts';
import type { SessionAudit } from './session-audit.ts';

export interface StsParts {
  readonly sessions: Pick<Sessions, 'issueSession'>;
  readonly roles: Pick<RoleTable, 'get' | 'principalId'>;
  /** The keys of the configuration and those created at run time, but not Spinifex's. */
  readonly ownKeys: CredentialSource;
  /** Why the cluster cannot use sessions yet; undefined if it can. */
  readonly missingSupport: () => string | undefined;
  /** Until then, a node of the previous release may get the token, and would ignore its newer claims. */
  readonly isFinalized: () => boolean;
  readonly audit: SessionAudit;
}

export interface StsSource {
  readonly sts: StsParts;
  /** Absent: every web identity token is refused. */
  readonly verifyWebIdentity?: VerifyWebIdentity;
}

export function requireFinalized({ isFinalized }: StsParts, feature: string): void {
  if (isFinalized()) return;
  throw invalidRequest(`${feature} is available after "predastore upgrade finalize".`);
}

/** Throws unless every node enforces the limits of sessions. */
export function requireSts({ sts }: StsSource): StsParts {
  const problem = sts.missingSupport();
  if (problem !== undefined) throw invalidRequest(problem);
  return sts;
}
