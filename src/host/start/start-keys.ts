// Keys that are made while the cluster runs: those to the store, and those that objects are encrypted under.

import type { Config } from '../../config/config.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { AccessKeyChanges } from '../cluster/access-key-changes.ts';
import { KmsKeys } from '../../kms/kms-keys.ts';
import { VaultTransit } from '../../kms/vault-transit.ts';
import type { Runtime } from '../node-settings.ts';
import { accessKeyCipher, kmsKeyCipher } from './start-identities.ts';

export interface ClusterKeys {
  readonly adminKeys: AccessKeyChanges;
  readonly keyService: KmsKeys;
  stop(): Promise<void>;
}

export function startKeys(
  metadata: Pick<MetadataPlane, 'accessKeys' | 'kmsKeys' | 'usage'>,
  { config, clusterKey }: { readonly config: Config; readonly clusterKey: Uint8Array },
  { clock, random, log }: Runtime,
): ClusterKeys {
  const configured = new Set(config.credentials.map(({ accessKeyId }) => accessKeyId));
  const adminKeys = new AccessKeyChanges({
    keys: metadata.accessKeys,
    cipher: accessKeyCipher(clusterKey),
    isConfigured: (id) => configured.has(id),
    clock,
    random,
    log: log.child({ part: 'access keys' }),
  });
  const keyLog = log.child({ part: 'key service' });
  const keyService = new KmsKeys({
    keys: metadata.kmsKeys,
    buckets: () => metadata.usage.buckets(),
    cipher: kmsKeyCipher(clusterKey),
    guard: config.keyGuard && new VaultTransit(config.keyGuard, clock, keyLog),
    region: config.region,
    clock,
    random,
    log: keyLog,
  });
  keyService.start();
  return { adminKeys, keyService, stop: () => keyService.stop() };
}
