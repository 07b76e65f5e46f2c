// The dependencies of the operations that issue sessions.

import type { CredentialSource } from '../../auth/credentials.ts';
import type { Sessions } from '../../auth/sessions/sessions.ts';
import type { RoleTable } from '../../contracts/roles.ts';
import type { VerifyWebIdentity } from '../../contracts/web-identity.ts';
import type { SessionAudit } from './session-audit.ts';

export interface StsParts {
  readonly sessions: Pick<Sessions, 'issueSession'>;
  readonly roles: Pick<RoleTable, 'get' | 'principalId'>;
  /** The keys of the configuration and those created at run time, but not Spinifex's. */
  readonly ownKeys: CredentialSource;
  readonly audit: SessionAudit;
}

export interface StsSource {
  readonly sts: StsParts;
  /** Absent: every web identity token is refused. */
  readonly verifyWebIdentity?: VerifyWebIdentity;
}
