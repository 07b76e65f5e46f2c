// Reads the files that a start would read, while the node still runs. It changes nothing.

import { PredastoreError } from '../base/core/errors.ts';
import { aliasOf } from '../base/platform/clock.ts';
import { pathExists } from '../base/platform/if-exists.ts';
import { silentLogger } from '../base/platform/log.ts';
import { deriveSecret } from '../base/platform/master-key.ts';
import { noMetrics } from '../base/platform/metrics.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import { ClusterLayout } from '../cluster/layout/cluster-layout.ts';
import type { NodeSettings } from '../contracts/config/node-settings.ts';
import { watchCertificateFiles } from '../net/pki/served-certificate.ts';
import { loadNodeKey } from '../net/transport/node-key.ts';
import { dataDirectoryOf } from '../storage/data-directory/data-directory.ts';
import { loadNodeKeys, zeroizeKeys } from '../storage/data-directory/node-keys.ts';
import { requireClusterKeyOfDisks } from '../storage/disks/cluster-key-of-disks.ts';
import { pathsWithoutProblem, requireKeyOfDisks, storedDisks } from '../storage/disks/stored-disks.ts';

/** Rejects as a start would if the copy of the cluster record, a key or the certificate cannot be used. */
export async function checkStart(settings: NodeSettings, runtime: Runtime): Promise<void> {
  const { config, node } = new ClusterLayout(settings, runtime);
  await checkKeys({ ...settings, node });
  if (settings.tls === undefined || !config.s3.tls || node.gateway === undefined) return;
  // The trial must not appear in the log, the metrics or the tasks of the node.
  const unobserved = { ...runtime, clock: aliasOf(runtime.clock), logger: silentLogger, metrics: noMetrics };
  await (await watchCertificateFiles(settings.tls, unobserved)).stop();
}

/** Identifies a cluster key, so that a node can recognize it without keeping it. */
export function fingerprintOf(clusterKey: Uint8Array): Buffer {
  return deriveSecret(clusterKey, 'key file fingerprint v1');
}

/** Rejects with `invalid-key-file` unless the files open the disks, and hold the cluster key `inUse`. */
export async function checkKeys(
  settings: NodeSettings,
  stores?: readonly string[],
  inUse?: Buffer,
): Promise<void> {
  const directory = dataDirectoryOf(settings.basePath, settings.node.id);
  if (pathExists(directory.nodeKeyFile)) await loadNodeKey(directory.nodeKeyFile);
  const keys = await loadNodeKeys(settings, directory);
  try {
    const present = stores ?? pathsWithoutProblem(await storedDisks(directory));
    await requireKeyOfDisks(directory, keys, settings.encryptionKeyFile, present);
    if (inUse === undefined) await requireClusterKeyOfDisks(present, keys);
    if (inUse?.equals(fingerprintOf(keys.clusterKey)) === false)
      throw new PredastoreError('invalid-key-file', `${keys.clusterKeyFile} is not the cluster key in use`);
  } finally {
    zeroizeKeys(keys);
  }
}
