// Connects the STS operations to the roles and the keys of the cluster.

import type { Runtime } from '../../base/platform/runtime.ts';
import { present } from '../../base/core/assert.ts';
import { SessionAudit } from './session-audit.ts';
import type { StsParts } from './sts-parts.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import type { FeatureContext } from '../feature.ts';
import { startOidc } from '../oidc/start-oidc.ts';
import { stsOperations } from './operations.ts';
import { signInOperations } from './sign-in.ts';

export function startSts({ metadata, identities, started }: FeatureContext, runtime: Runtime) {
  const { verifyWebIdentity, signIn } = started(startOidc);
  const sts: StsParts = {
    sessions: present(identities.sessions, 'the sessions of a node with a view'),
    roles: metadata.roles,
    ownKeys: identities.ownKeys,
    audit: new SessionAudit({ ...runtime, logger: runtime.logger.child({ part: 'sts' }) }),
  };
  return {
    sts,
    handlers: (service: ServiceParts) => {
      const parts = { ...service, sts, verifyWebIdentity, signIn };
      return { ...stsOperations(parts), ...signInOperations(parts) };
    },
  };
}
