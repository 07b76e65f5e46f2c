// Creates the worker threads of the gateway (`[s3] workers`), and starts them behind the HTTPS listener.

import type { Config, NodeConfig } from '../../contracts/config/config.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { RequestGate } from '../gateway/request-gate.ts';
import type { ListenAddress } from './protocol.ts';
import type { ShardSources } from './shard-lender.ts';
import { threadPlanOf } from './thread-plan.ts';
import { WorkerPool } from './worker-pool.ts';
import { nativeCore } from '../../base/native/addon.ts';
import type { ServedCertificate } from '../../net/pki/served-certificate.ts';

export interface WorkersPlan {
  readonly config: Config;
  readonly node: NodeConfig;
  /** Absent: plain HTTP. */
  readonly certificate: ServedCertificate | undefined;
  readonly sessionKey: Uint8Array;
  /** Absent on a node that serves no objects itself. */
  readonly sources?: ShardSources | undefined;
}

/** Undefined if the main thread serves all requests. */
export function createGatewayWorkers(
  { config, node, certificate, sessionKey, sources }: WorkersPlan,
  { gate, consoleDirectory }: { readonly gate: RequestGate; readonly consoleDirectory: string },
  { clock, logger: root, metrics, logLevel = 'silent' }: Runtime,
): WorkerPool | undefined {
  const { workers: count, worker: memory } = threadPlanOf(config, node);
  const logger = root.child({ part: 'gateway' });
  // Without TLS the configuration has already warned that the setting has no effect.
  if (certificate === undefined) return undefined;
  if (nativeCore === null && (config.s3.workers ?? 0) > 0)
    logger.warn('[s3] workers has no effect without the native core: the main thread serves all requests');
  if (count === 0) return undefined;
  const { transport } = config;
  const settings = {
    node: node.id,
    logLevel,
    configuredKeys: config.credentials,
    sessionKey,
    consoleDirectory,
    clusterCa: certificate.clusterCa,
    reading: memory && sources && { memory, workers: count, transport, nodeKeyFile: sources.nodeKeyFile },
  };
  return new WorkerPool({ count, settings, gate, clock, logger, metrics });
}

export async function startGatewayWorkers(
  workers: WorkerPool,
  { config, certificate }: WorkersPlan,
  address: ListenAddress,
): Promise<void> {
  const minVersion = config.s3.minTlsVersion;
  certificate?.follow(({ key, cert }) =>
    workers.secure({ key: String(key), cert: String(cert), minVersion }),
  );
  await workers.start(address);
}
