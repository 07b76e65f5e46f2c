// Connects the object commands to the cluster that operator commands find (cluster-access.ts): with the
// client role, as the account of the first access key in the configuration.

import { deriveNkey } from '../../../net/bus/nkey.ts';
import { CLIENT_INBOX_PREFIX, type Environment, type FoundOptions } from '../../../net/client/environment.ts';
import { withoutUndefined } from '../../../contracts/config/schema.ts';
import { INBOX_PREFIX } from '../../../cluster/nats-server/nats-permissions.ts';
import { busAuthOf } from '../../../cluster/nats-server/start-bus.ts';
import { silentLogger } from '../../../base/platform/log.ts';
import { readPrivateText } from '../../../base/platform/text-file.ts';
import {
  accessOfNode,
  clusterAccess,
  type AccessInput,
  type ClusterAccess,
} from '../commands/cluster-access.ts';

/** The caller's own login, account and CA override each option. */
export async function nodeStoreOptions(
  flags: AccessInput['flags'],
  environment: Environment,
): Promise<FoundOptions> {
  const found = clusterAccess({ flags, cluster: undefined }, environment);
  // A shell may hold the operator's variables of another cluster. They must not divert these commands from
  // a node whose own files are complete.
  const own = found.node && accessOfNode(found.node, flags);
  const access = own?.hasLogin === true ? own : found;
  const { config, natsUrls: servers } = access;
  const [credential] = config?.credentials ?? [];
  const signing = config && credential && { region: config.region, credentials: credential };
  return {
    servers,
    ...(await loginFor(access)),
    ...withoutUndefined({
      accountId: credential?.accountId,
      signing: config?.nats.trust === 'signed' ? signing : undefined,
    }),
  };
}

async function loginFor(access: ClusterAccess): Promise<Pick<FoundOptions, 'auth' | 'tls' | 'inboxPrefix'>> {
  const { config, nkeyFile, caFile } = access;
  if (config !== undefined && config.nats.urls.length > 0) {
    const { login, tls, inboxPrefix } = config.nats;
    return withoutUndefined({ auth: busAuthOf(login, silentLogger), tls, inboxPrefix });
  }
  const namedCa = caFile === undefined ? {} : { tls: { caFile } };
  if (nkeyFile !== undefined) {
    const auth = { kind: 'nkey', seed: readPrivateText(nkeyFile) } as const;
    return { auth, inboxPrefix: INBOX_PREFIX.operator, ...(access.natsEncrypted && namedCa) };
  }
  // Only the servers are known. The caller may have a login of its own.
  if (!access.hasKeySource) return access.natsEncrypted ? namedCa : {};
  const seed = await access.withClusterKey((key) => deriveNkey(key, 'client').seed);
  const tls = access.natsEncrypted ? { tls: { ca: (await access.authorities('nats')).join('') } } : {};
  return { auth: { kind: 'nkey', seed }, inboxPrefix: CLIENT_INBOX_PREFIX, ...tls };
}
