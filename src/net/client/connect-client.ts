// Creates a client with its own NATS connection, for programs that run outside a node.

import { type BusAuth, type BusTls, connectBus } from '../bus/connection.ts';
import { localServerFirst } from '../bus/local-server.ts';
import type { AccessKeyLogin } from '../bus/logins/access-key-login.ts';
import { type Client, createClient } from './client.ts';
import type { SigningOptions } from './request-signer.ts';
import { systemClock } from '../../base/platform/clock.ts';
import { type Logger, silentLogger } from '../../base/platform/log.ts';
import { readCaFile } from '../../base/platform/pem.ts';
import { systemRandom } from '../../base/platform/random.ts';

export interface ConnectedClient {
  readonly client: Client;
  /** Fails all pending calls and disconnects. */
  close(): Promise<void>;
}

/**
 * Connects a low-level client, which makes raw calls without retries. `connectStore` adds typed methods and
 * retries.
 */
export async function connectClient(options: ConnectOptions): Promise<ConnectedClient> {
  const logger = options.logger ?? silentLogger;
  // The library reads the file again for each connection, and skips what it cannot parse.
  if (options.tls?.caFile !== undefined) await readCaFile(options.tls.caFile);
  const { firstServer } = localServerFirst(options.servers, logger);
  const bus = await connectBus({
    clock: systemClock,
    random: systemRandom,
    ...(firstServer !== undefined && { firstServer }),
    ...options,
    logger,
    name: options.name ?? 'predastore-client',
  });
  const client = createClient({
    bus,
    staysNear: true,
    ...(firstServer !== undefined && {
      homeFirst: [firstServer, ...options.servers.filter((url) => url !== firstServer)],
    }),
    sendsAddress: options.sendsAddress === true,
    ...(options.signing === undefined ? {} : { signing: options.signing }),
  });
  const close = async (): Promise<void> => {
    client.close();
    await bus.close();
  };
  try {
    await client.hearsReplies();
  } catch (error) {
    await close();
    throw error;
  }
  return { client, close };
}

export interface ConnectOptions {
  /** `nats://host:4222`, one or more. */
  readonly servers: readonly string[];
  /** Shown in the server's list of connections. */
  readonly name?: string;
  readonly auth?: BusAuth;
  /**
   * The access key to log in with if there is no `auth` and the server is an embedded one. An external server
   * never receives it.
   */
  readonly fallbackLogin?: AccessKeyLogin;
  readonly tls?: BusTls;
  readonly inboxPrefix?: string;
  /** How long the first connection may take. Default: 60 s. */
  readonly connectTimeoutMs?: number;
  /** Signs every request (AWS Signature Version 4), which identifies the caller as the owner of the key. */
  readonly signing?: SigningOptions;
  /**
   * A login names its address in each request, so that conditions on `aws:SourceIp` can be evaluated. Every
   * node must be upgraded. Default: false.
   */
  readonly sendsAddress?: boolean;
  readonly logger?: Logger;
}
