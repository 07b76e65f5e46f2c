// Connects the IAM operations to the metadata, and starts tracking the use of access keys.

import { principalArnOf } from '../../auth/credentials.ts';
import { storageNodes } from '../../contracts/config/config.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { checkIssuer } from '../oidc/provider-settings.ts';
import type { IamParts, IamSource } from './iam-parts.ts';
import { KEY_USES, KeyUses } from './key-uses.ts';
import { startKeys } from '../keys/start-keys.ts';
import { createRoleAdmin } from '../roles/start-roles.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import type { FeatureContext } from '../feature.ts';
import { userKeyOperations } from './access-keys.ts';
import { iamProviderOperations } from './providers.ts';
import { iamRoleOperations } from './roles.ts';
import { iamUserOperations } from './users.ts';

export function startIam(plan: FeatureContext, runtime: Runtime) {
  const { config, self, bus, metadata, identities } = plan;
  const { roles, providers, accessKeys: keys, room } = metadata;
  const logger = runtime.logger.child({ part: 'iam api' });
  const keyUses = new KeyUses({
    table: metadata.records(KEY_USES),
    arnOfKey: (id) => {
      const key = keys.get(id);
      return identities.accounts.principalOf(id) ?? (key && principalArnOf(key.account, id));
    },
    connection: bus.control,
    self,
    nodes: () => storageNodes(config).map(({ id }) => id),
    clock: runtime.clock,
    time: plan.time,
    logger,
  });
  const iam: IamParts = {
    roles,
    roleRules: createRoleAdmin(plan, runtime),
    providers,
    checkIssuer: (issuer) => checkIssuer(issuer, config.s3.internalOidcHosts),
    keys,
    ownKeys: identities.ownKeys,
    keyUses,
    removal: plan.started(startKeys).removal,
    revokedSessions: metadata.revokedSessions,
    buckets: () => metadata.usage.buckets(),
    requireCapacity: () => room.require('change'),
    random: runtime.random,
    logger,
  };
  return {
    iam,
    keyUses,
    handlers: (service: ServiceParts) => iamOperations({ ...service, iam }),
    // With `[iam]`, a node takes part in the removal of accounts.
    status: () => (identities.iam === undefined ? {} : { removes_accounts: true }),
  };
}

export const iamOperations = (parts: ServiceParts & IamSource) => ({
  ...iamProviderOperations(parts),
  ...iamRoleOperations(parts),
  ...iamUserOperations(parts),
  ...userKeyOperations(parts),
});
