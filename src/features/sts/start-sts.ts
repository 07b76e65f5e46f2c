// Connects the STS operations to the roles, the keys and the members of the cluster.

import { storageNodes, type Config } from '../../contracts/config/config.ts';
import type { Runtime } from '../../contracts/config/node-settings.ts';
import { missingSupport } from '../../contracts/cluster-version.ts';
import { present } from '../../base/core/assert.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { SessionAudit } from '../../s3/service/sts/session-audit.ts';
import type { StsParts } from '../../s3/service/sts/sts-parts.ts';
import type { Identities } from '../../cluster/start-identities.ts';

interface StsPlan {
  readonly config: Config;
  readonly metadata: Pick<MetadataPlane, 'roles' | 'members'>;
  readonly identities: Identities;
}

export function stsParts({ config, metadata, identities }: StsPlan, runtime: Runtime): StsParts {
  return {
    sessions: present(identities.sessions, 'the sessions of a node with a view'),
    roles: metadata.roles,
    ownKeys: identities.ownKeys,
    missingSupport: () => missingSupport(metadata.members, storageNodes(config)),
    isFinalized: () => metadata.members.isFinalized,
    audit: new SessionAudit({ ...runtime, logger: runtime.logger.child({ part: 'sts' }) }),
  };
}
