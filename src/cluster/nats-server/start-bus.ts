// Connects to NATS: to the embedded servers with derived credentials, this node's own server first, or to
// external servers with the configured credentials.

import {
  connectBus,
  type Bus,
  type BusAuth,
  type BusOptions,
  type BusTls,
} from '../../net/bus/connection.ts';
import { localServerFirst } from '../../net/bus/local-server.ts';
import { deriveNkey, type KeyRole } from '../../net/bus/nkey.ts';
import { natsEncrypted, natsUrls, type Config, type NatsLogin } from '../../contracts/config/config.ts';
import type { Logger } from '../../base/platform/log.ts';
import { readSecretFile } from '../../base/platform/text-file.ts';
import { INBOX_PREFIX } from './nats-permissions.ts';
import type { Runtime } from '../../base/platform/runtime.ts';

export interface BusPlan {
  readonly config: Config;
  readonly masterKey: Uint8Array;
  readonly role: KeyRole;
  /** Shown in NATS's own reports. */
  readonly name: string;
  /** The servers in the order in which to try them. Default: those of `config`, in random order. */
  readonly servers?: () => readonly string[];
  /** How long the first connection may take. */
  readonly connectTimeoutMs?: number;
}

export async function startBus(plan: BusPlan, runtime: Omit<Runtime, 'metrics'>): Promise<Bus> {
  return connectBus(await busOptionsOf(plan, runtime));
}

/** The options contain only secrets that are derived from the key, so they can outlive it. */
export async function busOptionsOf(plan: BusPlan, runtime: Omit<Runtime, 'metrics'>): Promise<BusOptions> {
  const { config, role, servers } = plan;
  const embedded = config.nats.urls.length === 0;
  const auth: BusAuth | undefined = embedded
    ? { kind: 'nkey', seed: deriveNkey(plan.masterKey, role).seed }
    : busAuthOf((role === 'system' ? config.nats.system : undefined) ?? config.nats.login, runtime.logger);
  const tls = natsEncrypted(config) ? await embeddedTls(plan.masterKey) : config.nats.tls;
  const ownPrefix = role === 'system' ? undefined : INBOX_PREFIX[role];
  const inboxPrefix = embedded ? ownPrefix : config.nats.inboxPrefix;
  return {
    get servers() {
      return servers?.() ?? natsUrls(config);
    },
    inOrder: servers !== undefined,
    ...localServerFirst(config.nats.urls, runtime.logger),
    name: plan.name,
    ...(auth === undefined ? {} : { auth }),
    ...(tls === undefined ? {} : { tls }),
    // An external NATS server may allow only the default prefix.
    ...(inboxPrefix === undefined ? {} : { inboxPrefix }),
    ...(plan.connectTimeoutMs === undefined ? {} : { connectTimeoutMs: plan.connectTimeoutMs }),
    clock: runtime.clock,
    random: runtime.random,
    logger: runtime.logger.child({ part: 'bus' }),
  };
}

/** Loads the library for certificates only where it is needed: commands without TLS start faster. */
async function embeddedTls(masterKey: Uint8Array): Promise<BusTls> {
  const { natsAuthorityPem } = await import('../../net/pki/nats-certificates.ts');
  return { ca: await natsAuthorityPem(masterKey) };
}

/** Reads what the login needs from its files; world-readable secrets cause a warning. */
export function busAuthOf(login: NatsLogin, logger: Logger): BusAuth | undefined {
  const read = (file: string): string => readSecretFile(file, (notice) => logger.warn(notice));
  switch (login.kind) {
    case 'none':
      return undefined;
    case 'nkey':
      return { kind: 'nkey', seed: read(login.seedFile) };
    case 'credentials':
      return { kind: 'creds', creds: read(login.file) };
    case 'token':
      return { kind: 'token', token: read(login.file) };
    case 'token-text':
      return { kind: 'token', token: login.token };
    case 'password':
      return { kind: 'password', user: login.user, password: read(login.passwordFile) };
  }
}
