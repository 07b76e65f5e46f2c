// Connects to the NATS servers of a cluster with operator credentials.

import { connectBus, type Bus, type BusOptions } from '../../bus/connection.ts';
import { deriveNkey } from '../../bus/nkey.ts';
import { isPredastoreError } from '../../core/errors.ts';
import { INBOX_PREFIX } from '../../nats-server/nats-permissions.ts';
import { loginOf } from '../../nats-server/start-bus.ts';
import { systemClock } from '../../platform/clock.ts';
import { silentLogger } from '../../platform/log.ts';
import { systemRandom } from '../../platform/random.ts';
import { readPrivateText } from '../../platform/text-file.ts';
import { refusal, type ClusterAccess } from './cluster-access.ts';

export async function connectOperator(access: ClusterAccess, connectPatienceMs: number): Promise<Bus> {
  const { source, ...login } = await loginFor(access);
  const tls = access.natsEncrypted
    ? { ca: (await access.authorities('nats')).join('') }
    : access.config?.nats.tls;
  try {
    return await connectBus({
      servers: access.natsUrls,
      name: 'predastore operator',
      connectPatienceMs,
      ...login,
      ...(tls === undefined ? {} : { tls }),
      clock: systemClock,
      random: systemRandom,
      log: silentLogger,
    });
  } catch (error) {
    // Another key gives another login, and another authority. Any other error says itself what is wrong.
    const isOtherKey =
      isPredastoreError(error) && (error.code === 'invalid-config' || error.message.includes('certificate'));
    if (!isOtherKey) throw error;
    throw refusal(error.message, `Is ${source} the key of these nodes?`, error);
  }
}

interface Login extends Pick<BusOptions, 'auth' | 'inboxPrefix'> {
  /** The file that it comes from. */
  readonly source: string;
}

async function loginFor(access: ClusterAccess): Promise<Login> {
  const { nkeyFile, config } = access;
  if (nkeyFile !== undefined) return nkeyLogin(readPrivateText(nkeyFile), nkeyFile);
  if (config === undefined || config.nats.urls.length === 0) {
    const seed = await access.withClusterKey((key) => deriveNkey(key, 'operator').seed);
    return nkeyLogin(seed, access.clusterKeyFile);
  }
  const { login, inboxPrefix } = config.nats;
  const auth = loginOf(login, silentLogger);
  return {
    source: config.file,
    ...(auth === undefined ? {} : { auth }),
    ...(inboxPrefix === undefined ? {} : { inboxPrefix }),
  };
}

function nkeyLogin(seed: string, source: string): Login {
  return { source, auth: { kind: 'nkey', seed }, inboxPrefix: INBOX_PREFIX.operator };
}
