// Accepts QUIC connections beside the HTTPS listener, for replication from other sites.

import type { Duplex } from 'node:stream';
import { messageOf } from '../../base/core/errors.ts';
import { nativeCore } from '../../base/native/addon.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { Config } from '../../contracts/config/config.ts';
import { HttpQuicServer } from '../../net/transport/quic/http-over-quic.ts';
import type { OpenListener } from './listeners.ts';

/** Where there is none, other sites use HTTPS. */
export async function openQuicListener(
  config: Config,
  { listener, plan: { address: host, certificate } }: OpenListener,
  { clock, logger }: Pick<Runtime, 'clock' | 'logger'>,
): Promise<HttpQuicServer | undefined> {
  const { quicPort: port = listener.port } = config.s3;
  if (nativeCore === null || certificate === undefined || port === 0) return undefined;
  const onSocket = (socket: Duplex): void => listener.take(socket);
  try {
    const options = { host, port, ...certificate.current, clock, logger, onSocket };
    const server = await HttpQuicServer.open(nativeCore, options);
    certificate.follow((next) => server.secure(next));
    return server;
  } catch (error) {
    logger.warn('cannot open the QUIC listener: replication from other sites uses HTTPS only', {
      udpPort: port,
      reason: messageOf(error),
    });
    return undefined;
  }
}
