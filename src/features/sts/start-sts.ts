// Connects the STS operations to the roles, the keys and the members of the cluster.

import { storageNodes } from '../../contracts/config/config.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { missingSupport } from '../../contracts/cluster-version.ts';
import { present } from '../../base/core/assert.ts';
import { SessionAudit } from './session-audit.ts';
import type { StsParts } from './sts-parts.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import type { FeatureContext } from '../feature.ts';
import { startOidc } from '../oidc/start-oidc.ts';
import { stsOperations } from './operations.ts';
import { signInOperations } from './sign-in.ts';

export function startSts({ config, metadata, identities, started }: FeatureContext, runtime: Runtime) {
  const { verifyWebIdentity, signIn } = started(startOidc);
  const sts: StsParts = {
    sessions: present(identities.sessions, 'the sessions of a node with a view'),
    roles: metadata.roles,
    ownKeys: identities.ownKeys,
    missingSupport: () => missingSupport(metadata.members, storageNodes(config)),
    isFinalized: () => metadata.members.isFinalized,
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
