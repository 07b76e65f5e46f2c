// Downloads nats-server, if necessary, before local nodes start, so that they do not each download it.

import { cacheDirectoryFor } from '../../nats-server/cache-directory.ts';
import type { LocalCluster } from '../local/local-cluster.ts';
import { ensureNatsServer } from '../../nats-server/nats-binary.ts';
import type { LogFields, Logger } from '../../platform/log.ts';
import { say } from './command.ts';

export async function ensureNats({ directory }: LocalCluster): Promise<void> {
  await ensureNatsServer({
    cacheDirectory: await cacheDirectoryFor(directory, process.env),
    environmentPath: process.env['NATS_SERVER_BIN'],
    log: terminal,
  });
}

/** For a terminal, not for a log. */
const terminal: Logger = {
  debug: () => {},
  info: tell,
  warn: tell,
  error: tell,
  child: () => terminal,
};

function tell(message: string, fields: LogFields = {}): void {
  const words = Object.entries(fields).map(([name, value]) => `${name} ${String(value)}`);
  say([message, ...words].join(', '));
}
