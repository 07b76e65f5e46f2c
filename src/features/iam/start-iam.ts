// Connects the IAM operations to the metadata, and starts tracking the use of access keys.

import { principalArnOf } from '../../auth/credentials.ts';
import type { Bus } from '../../net/bus/connection.ts';
import type { OperationServer } from '../../net/bus/rpc/operation-server.ts';
import { storageNodes, type Config } from '../../contracts/config/config.ts';
import type { Runtime } from '../../contracts/config/node-settings.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { checkIssuer } from '../oidc/provider-settings.ts';
import type { IamParts } from '../../s3/service/iam/iam-parts.ts';
import { KeyUses } from '../../s3/service/iam/key-uses.ts';
import type { Identities } from '../../cluster/start-identities.ts';
import { createRoleAdmin } from '../roles/start-roles.ts';

type Iam = IamParts & { readonly keyUses: KeyUses };
type Server = Pick<OperationServer, 'direct' | 'stop'>;

interface IamPlan {
  readonly config: Config;
  readonly self: NodeId;
  readonly bus: Bus;
  readonly metadata: MetadataPlane;
  readonly identities: Identities;
}

export function startIam(plan: IamPlan, runtime: Runtime): Iam {
  const { config, self, bus, metadata, identities } = plan;
  const { roles, providers, accessKeys: keys, members, room } = metadata;
  const logger = runtime.logger.child({ part: 'iam api' });
  const isFinalized = (): boolean => members.isFinalized;
  const keyUses = new KeyUses({
    table: metadata.keyUses,
    arnOfKey: (id) => {
      const key = keys.get(id);
      return identities.accounts.principalOf(id) ?? (key && principalArnOf(key.account, id));
    },
    isFinalized,
    connection: bus.control,
    self,
    nodes: () => storageNodes(config).map(({ id }) => id),
    clock: runtime.clock,
    logger,
  });
  return {
    roles,
    roleRules: createRoleAdmin(plan, runtime),
    providers,
    checkIssuer,
    keys,
    ownKeys: identities.ownKeys,
    keyUses,
    isFinalized,
    requireCapacity: () => room.require('change'),
    random: runtime.random,
    logger,
  };
}

/** Makes the server stop the tracking of access keys when it stops itself. */
export function withKeyUses(server: Server, { keyUses }: Iam): Server {
  return {
    direct: server.direct.bind(server),
    stop: (drainMs) => {
      keyUses.stop();
      return server.stop(drainMs);
    },
  };
}
