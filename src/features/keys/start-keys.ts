// Starts the access keys that are created while the cluster runs.

import { ConfiguredCredentials } from '../../auth/credentials.ts';
import { AccessKeyChanges } from '../../cluster/access-key-changes.ts';
import { UserKeys } from '../../cluster/user-keys.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { Revocations } from '../roles/revocations.ts';
import { accessKeyCipher } from '../../cluster/start-identities.ts';
import type { ServiceParts } from '../../s3/service/handler.ts';
import type { MetadataContext } from '../feature.ts';
import { UserRemoval } from './user-removal.ts';
import { adminOrigins, keyOperations } from './operations.ts';

export type ClusterKeys = ReturnType<typeof startKeys>;

export function startKeys(
  { config, metadata, clusterKey, time }: MetadataContext,
  { random, logger }: Runtime,
) {
  const configured = new ConfiguredCredentials(config.credentials);
  const cipher = accessKeyCipher(clusterKey);
  const common = {
    keys: metadata.accessKeys,
    cipher,
    random,
    logger: logger.child({ part: 'access keys' }),
  };
  const userKeys = new UserKeys({
    ...common,
    configured,
    time,
    roleTables: metadata,
  });
  const revocations = new Revocations(metadata, common.logger, time);
  const removal = new UserRemoval(metadata, revocations, common.logger);
  const adminKeysOf = (service: ServiceParts) =>
    new AccessKeyChanges({
      ...common,
      clock: { nowMs: () => time.latestMs() },
      isConfigured: (id) => configured.find(id) !== undefined,
      hasEnded: userKeys.hasEnded,
      keyExpiry: userKeys.keyExpiry,
      rolesOfTenant: (account) =>
        metadata.roles
          .list()
          .flatMap((role) => (role.account === account && role.iam !== undefined ? role.name : [])),
      endRoleSessions: revocations.endRoleSessions,
      endUser: async (user) => (await removal.end(service, user)).keys,
    });
  const handlers = (service: ServiceParts) =>
    keyOperations(adminKeysOf(service), service, adminOrigins(metadata, service));
  return { userKeys, revocations, removal, handlers };
}
