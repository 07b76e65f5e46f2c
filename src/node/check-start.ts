// Reads the files that a start would read, while the node still runs. It changes nothing.

import { aliasOf } from '../base/platform/clock.ts';
import { silentLogger } from '../base/platform/log.ts';
import { noMetrics } from '../base/platform/metrics.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import { ClusterLayout } from '../cluster/layout/cluster-layout.ts';
import type { NodeSettings } from '../contracts/config/node-settings.ts';
import { watchCertificateFiles } from '../net/pki/served-certificate.ts';
import { dataDirectoryOf } from '../storage/data-directory/data-directory.ts';
import { loadNodeKeys, zeroizeKeys } from '../storage/data-directory/node-keys.ts';
import { requireKeyOfDisks } from '../storage/disks/stored-disks.ts';

/** Rejects as a start would if the copy of the cluster record, a key or the certificate cannot be used. */
export async function checkStart(settings: NodeSettings, runtime: Runtime): Promise<void> {
  const { config, node } = new ClusterLayout(settings, runtime);
  const directory = dataDirectoryOf(settings.basePath, node.id);
  const keys = await loadNodeKeys(settings, directory);
  try {
    await requireKeyOfDisks(directory, keys);
  } finally {
    zeroizeKeys(keys);
  }
  if (settings.tls === undefined || !config.s3.tls || node.gateway === undefined) return;
  // The trial must not appear in the log, the metrics or the tasks of the node.
  const unobserved = { ...runtime, clock: aliasOf(runtime.clock), logger: silentLogger, metrics: noMetrics };
  await (await watchCertificateFiles(settings.tls, unobserved)).stop();
}
