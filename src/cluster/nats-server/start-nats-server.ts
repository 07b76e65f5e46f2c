// Starts the embedded NATS server of this node, if the configuration gives it one, and has nats-server check
// a configuration before the node relies on it.

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { certificateFilesIn } from '../../net/pki/certificate-files.ts';
import { natsEncrypted, type Config, type NatsNode } from '../../contracts/config/config.ts';
import {
  makePrivateDirectory,
  PRIVATE_MODE,
  PUBLIC_MODE,
  replaceFile,
} from '../../base/platform/atomic-file.ts';
import type { Logger } from '../../base/platform/log.ts';
import { cacheDirectoryFor } from './cache-directory.ts';
import { ensureNatsServer } from './nats-binary.ts';
import { issueNatsCertificate, natsAuthorityPem } from '../../net/pki/nats-certificates.ts';
import { natsServerName, renderNatsConf, type NatsConfInput } from './nats-conf.ts';
import { natsConfFile, NatsSupervisor } from './nats-supervisor.ts';
import { carryOverSingleServer, type CarryOverPlan } from './single-server-store.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { requireAcceptedFile } from './server-program.ts';

export type NatsServerPlan = Omit<CarryOverPlan, 'settings' | 'startServer'> &
  Pick<NatsConfInput, 'voters' | 'address'>;

export async function startNatsServer(
  settings: NodeSettings,
  plan: NatsServerPlan,
  runtime: Runtime,
): Promise<NatsSupervisor> {
  const logger = runtime.logger.child({ part: 'nats-server' });
  const { directory } = plan;
  if (natsEncrypted(settings.config)) await writeCertificate(plan, runtime);
  const binary = await natsBinaryFor(settings, logger);
  const startServer = (config: Config, node: NatsNode): Promise<NatsSupervisor> =>
    NatsSupervisor.start({
      binary,
      environment: settings.natsServerEnvironment,
      directory,
      conf: natsConfOf(config, { ...plan, node }),
      serverName: natsServerName(node),
      host: node.natsServer.host,
      port: node.natsServer.port,
      clock: runtime.clock,
      random: runtime.random,
      logger,
    });
  await carryOverSingleServer({ ...plan, settings, startServer }, runtime);
  return startServer(settings.config, plan.node);
}

/** Throws `server-unsuitable` if nats-server would refuse this configuration. It changes nothing. */
export async function requireAcceptedConf(
  settings: NodeSettings,
  plan: NatsServerPlan,
  runtime: Runtime,
): Promise<void> {
  const { config, natsServerEnvironment } = settings;
  const binary = await natsBinaryFor(settings, runtime.logger);
  const directory = join(plan.directory, 'check');
  await makePrivateDirectory(directory);
  try {
    const tls = natsEncrypted(config) && { tls: certificateFilesIn(directory) };
    if (tls !== false) await writeCertificate({ ...plan, directory }, runtime);
    await replaceFile(natsConfFile(directory), renderNatsConf({ ...plan, config, ...tls }), PRIVATE_MODE);
    await requireAcceptedFile(binary, natsConfFile(directory), natsServerEnvironment);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/** Finds the nats-server binary, or downloads it. */
export async function natsBinaryFor(settings: NodeSettings, logger: Logger): Promise<string> {
  return ensureNatsServer({
    cacheDirectory: await cacheDirectoryFor(settings.basePath, settings.natsServerEnvironment ?? {}),
    environmentPath: settings.natsServerBinary,
    logger,
  });
}

export function natsConfOf(config: Config, plan: NatsServerPlan): string {
  return renderNatsConf({
    ...plan,
    config,
    ...(natsEncrypted(config) && { tls: certificateFilesIn(plan.directory) }),
  });
}

async function writeCertificate(plan: NatsServerPlan, { random }: Runtime): Promise<void> {
  const { node, directory, masterKey } = plan;
  const { certPem, keyPem } = await issueNatsCertificate(masterKey, [node.natsServer.host], random);
  const files = certificateFilesIn(directory);
  await makePrivateDirectory(directory);
  await replaceFile(files.keyFile, keyPem, PRIVATE_MODE);
  await replaceFile(files.certFile, certPem, PUBLIC_MODE);
  await replaceFile(files.caFile, await natsAuthorityPem(masterKey), PUBLIC_MODE);
}
