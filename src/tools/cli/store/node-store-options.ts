// Connects the object commands on a node without variables: to the NATS servers of the node's cluster, with
// the client role, as the account of the first access key in the configuration.

import { deriveNkey } from '../../../net/bus/nkey.ts';
import { CLIENT_INBOX_PREFIX, type Environment, type FoundOptions } from '../../../net/client/environment.ts';
import type { Config } from '../../../contracts/config/config.ts';
import { withoutUndefined } from '../../../contracts/config/schema.ts';
import { busAuthOf } from '../../../cluster/nats-server/start-bus.ts';
import { silentLogger } from '../../../base/platform/log.ts';
import { accessOfNode, variable, type ClusterAccess } from '../commands/cluster-access.ts';
import { defaultNode } from '../commands/default-node.ts';

/**
 * Undefined if no node is installed, or if the environment names another cluster. The caller's flags and
 * variables override each option.
 */
export async function nodeStoreOptions(
  configDir: string | undefined,
  environment: Environment,
): Promise<FoundOptions | undefined> {
  if (configDir === undefined && variable('nats', environment) !== undefined) return undefined;
  const node = defaultNode({ configDir, cluster: variable('config', environment), environment });
  const access = node && accessOfNode(node);
  if (access?.config === undefined) return undefined;
  const { credentials, nats, region } = access.config;
  const [credential] = credentials;
  const signing = credential && { region, credentials: credential };
  return {
    servers: access.natsUrls,
    ...(await loginFor(access, access.config)),
    ...withoutUndefined({
      accountId: credential?.accountId,
      signing: nats.trust === 'signed' ? signing : undefined,
    }),
  };
}

async function loginFor(
  access: ClusterAccess,
  { nats }: Config,
): Promise<Pick<FoundOptions, 'auth' | 'tls' | 'inboxPrefix'>> {
  if (nats.urls.length > 0)
    return withoutUndefined({
      auth: busAuthOf(nats.login, silentLogger),
      tls: nats.tls,
      inboxPrefix: nats.inboxPrefix,
    });
  const seed = await access.withClusterKey((key) => deriveNkey(key, 'client').seed);
  const tls = access.natsEncrypted ? { tls: { ca: (await access.authorities('nats')).join('') } } : {};
  return { auth: { kind: 'nkey', seed }, inboxPrefix: CLIENT_INBOX_PREFIX, ...tls };
}
