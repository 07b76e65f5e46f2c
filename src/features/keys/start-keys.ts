// Starts the access keys and the KMS keys that are created while the cluster runs.

import { ConfiguredCredentials } from '../../auth/credentials.ts';
import type { Bus } from '../../net/bus/connection.ts';
import { natsNodes, storageNodes, type Config } from '../../contracts/config/config.ts';
import { missingSupport } from '../../contracts/cluster-version.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { KeyErasure } from '../kms/erasure/key-erasure.ts';
import { KmsKeys } from '../kms/kms-keys.ts';
import { PeerClocks } from '../kms/peer-clocks.ts';
import { VaultTransit } from '../kms/vault-transit.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { AccessKeyChanges } from '../../cluster/access-key-changes.ts';
import { UserKeys } from '../../cluster/user-keys.ts';
import type { DataDirectory } from '../../storage/data-directory/data-directory.ts';
import { natsStoreOf } from '../../cluster/nats-server/nats-conf.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { deriveSecret } from '../../base/platform/master-key.ts';
import { Revocations } from '../roles/revocations.ts';
import { PositionTokens } from '../../s3/watch/position-tokens.ts';
import { accessKeyCipher, kmsKeyCipher } from '../../cluster/start-identities.ts';

export interface ClusterKeys {
  readonly adminKeys: AccessKeyChanges;
  readonly userKeys: UserKeys;
  readonly keyService: KmsKeys;
  readonly vault: Pick<VaultTransit, 'problem'> | undefined;
  readonly positionTokens: PositionTokens;
  stop(): Promise<void>;
}

interface KeysPlan {
  readonly config: Config;
  readonly node: NodeSettings['node'];
  readonly bus: Bus;
  readonly clusterKey: Uint8Array;
  readonly directory: DataDirectory;
  readonly outdatedMirrors: () => readonly string[];
}

export function startKeys(
  metadata: MetadataPlane,
  { config, node, bus, clusterKey, directory, outdatedMirrors }: KeysPlan,
  { clock, random, logger, metrics }: Runtime,
): ClusterKeys {
  const nodes = (): readonly NodeId[] => storageNodes(config).map(({ id }) => id);
  const configured = new ConfiguredCredentials(config.credentials);
  const cipher = accessKeyCipher(clusterKey);
  const common = {
    keys: metadata.accessKeys,
    cipher,
    clock,
    random,
    logger: logger.child({ part: 'access keys' }),
  };
  const userKeys = new UserKeys({
    ...common,
    configured,
    roleTables: metadata,
    missingSupport: () => missingSupport(metadata.members, storageNodes(config)),
    isFinalized: () => metadata.members.isFinalized,
  });
  const { endRoleSessions, endUser } = new Revocations(metadata, common.logger);
  const adminKeys = new AccessKeyChanges({
    ...common,
    isConfigured: (id) => configured.find(id) !== undefined,
    hasEnded: userKeys.hasEnded,
    roleKeyExpiry: userKeys.roleKeyExpiry,
    rolesOfTenant: (account) =>
      metadata.roles
        .list()
        .flatMap((role) => (role.account === account && role.iam !== undefined ? role.name : [])),
    endRoleSessions,
    endUser,
  });
  const runtime = { clock, random, metrics, logger: logger.child({ part: 'key service' }) };
  const vault = config.vault && new VaultTransit(config.vault, runtime);
  const erasure = new KeyErasure({
    ...runtime,
    steps: metadata.keyErasure,
    outdatedMirrors,
    directories: { ...directory, natsStore: natsStoreOf(directory.nats) },
    needsBackup: () => storageNodes(config).length === 1 && config.maintenance.copies.enabled,
    hasOtherNatsServers: () =>
      config.nats.urls.length > 0 || natsNodes(config).some(({ storage }) => storage === undefined),
  });
  const peerClocks = new PeerClocks({ connection: bus.control, self: node.id, nodes, clock });
  const keyService = new KmsKeys({
    ...runtime,
    keys: metadata.kmsKeys,
    peerClocks,
    buckets: () => metadata.usage.buckets(),
    cipher: kmsKeyCipher(clusterKey),
    vault,
    erasure,
    region: config.region,
  });
  for (const part of [vault, erasure, keyService]) part?.start();
  const stop = async (): Promise<void> => {
    vault?.stop();
    peerClocks.stop();
    await Promise.all([keyService.stop(), erasure.stop()]);
  };
  const positionTokens = new PositionTokens(deriveSecret(clusterKey, 'watch positions v1'));
  return { adminKeys, userKeys, keyService, vault, positionTokens, stop };
}
