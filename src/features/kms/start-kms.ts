// Starts the KMS keys, handles their admin operations, and reports unreadable keys and the state of Vault.

import { natsNodes, storageNodes } from '../../contracts/config/config.ts';
import { KeyFiles } from '../../objects/recovery/key-files.ts';
import { highestParity } from '../../storage/placement/wanted-layout.ts';
import { DiskCipher } from '../../storage/disks/disk-cipher.ts';
import { DiskKeyFiles } from '../../storage/disks/disk-key-files.ts';
import { NodeKeyFiles } from './copies/node-key-files.ts';
import { KeyCopies } from './copies/key-copies.ts';
import { KeyErasure } from './erasure/key-erasure.ts';
import { KmsKeys } from './kms-keys.ts';
import { RefusedSecret } from './refused-secret.ts';
import { vaultSample } from './vault-secrets.ts';
import { VaultTransit } from './vault-transit.ts';
import { natsStoreOf } from '../../cluster/nats-server/nats-conf.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { kmsKeyCipher } from '../../cluster/start-identities.ts';
import type { StatusFields } from '../../cluster/node-status.ts';
import { resultHandlers } from '../../s3/service/handler.ts';
import type { MetadataContext } from '../feature.ts';

/** The limit of the schema. */
const UNREADABLE_KEYS_MAX = 10;

export function startKms(node: MetadataContext, { clock, random, logger, metrics, spaceAccounts }: Runtime) {
  const { config, time, gate, metadata, clusterKey, previousKey, directory, outdatedMirrors } = node;
  const runtime = { clock, random, metrics, logger: logger.child({ part: 'key service' }) };
  const vault =
    config.vault &&
    new VaultTransit(config.vault, {
      ...runtime,
      refused: new RefusedSecret({ ...runtime, directory: directory.path }),
      sample: () => vaultSample(metadata.kmsKeys.unordered()),
    });
  const copies = keyCopiesOf(node, runtime);
  const erasure = new KeyErasure({
    ...runtime,
    spaceAccounts,
    steps: metadata.keyErasure,
    gate,
    copies,
    outdatedMirrors,
    disks: node.keyDisks,
    directories: { ...directory, natsStore: natsStoreOf(directory.nats) },
    needsBackup: () => storageNodes(config).length === 1 && config.maintenance.copies.enabled,
    hasOtherNatsServers: () =>
      config.nats.urls.length > 0 || natsNodes(config).some(({ storage }) => storage === undefined),
  });
  const keyService = new KmsKeys({
    ...runtime,
    keys: metadata.kmsKeys,
    time,
    gate,
    buckets: () => metadata.usage.buckets(),
    cipher: kmsKeyCipher(clusterKey),
    previousCipher: previousKey && kmsKeyCipher(previousKey),
    vault,
    copies,
    erasure,
    region: config.region,
  });
  for (const part of [vault, copies, erasure, keyService]) part?.start();
  const stop = async (): Promise<void> => {
    vault?.stop();
    await Promise.all([keyService.stop(), erasure.stop()]);
    await copies.stop();
  };
  const vaultStatus = (): StatusFields => {
    if (vault === undefined) return {};
    const { problem } = vault;
    return problem === undefined
      ? { vault_up: true }
      : { vault_up: false, vault_problem: problem.slice(0, 1024) };
  };
  const status = (): StatusFields => {
    const ids = keyService.unreadableKeys().slice(0, UNREADABLE_KEYS_MAX).sort();
    return { ...vaultStatus(), ...(ids.length > 0 && { unreadable_kms_keys: ids }) };
  };
  return { keyService, handlers: () => kmsOperations(keyService), status, stop };
}

function keyCopiesOf(
  { config, self, bus, metadata, directory, untilMirrored, keyDisks, clusterKey }: MetadataContext,
  { clock, logger, random }: Runtime,
): KeyCopies {
  return new KeyCopies({
    ...{ self, clock, logger, untilMirrored },
    connection: bus.control,
    keys: metadata.kmsKeys,
    files: new NodeKeyFiles({
      home: new KeyFiles(directory.path, self, logger),
      onDisks: new DiskKeyFiles(new DiskCipher(clusterKey), random),
      disks: keyDisks,
      logger,
    }),
    nodes: () =>
      storageNodes(config).map(({ id, storage }) => ({
        id,
        host: storage.host,
      })),
    parity: () => highestParity(config),
  });
}

/** @internal Tests serve the operations without a node. */
export const kmsOperations = (keys: KmsKeys) =>
  resultHandlers({
    AdminKms: (request) => keys.answer(request),
    AdminKmsUse: (request) => keys.use(request),
  });
