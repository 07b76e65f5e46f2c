// The two sides of the comparison: a real MinIO, and a store that is set up with MinIO's command.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { NODE_PROCESS_FLAGS } from '../../../src/base/platform/process-flags.ts';
import { ENTRY, natsServerPath } from '../cluster.ts';
import { startMinio } from '../other-stores.ts';
import { reserveNetwork } from '../reservations.ts';
import { until } from '../until.ts';
import { sign, transmit, type Key, type RawRequest, type Reply, type Signing } from './requests.ts';

export const MINIO_DOMAIN = 'store.test';

interface Server extends Key {
  readonly endpoint: string;
  /** Here, it is the value of PREDASTORE_BASE_PATH for commands. */
  readonly directory: string;
  stop(): Promise<void>;
}

export interface Store extends Server {
  /** Signs with the root user's key, unless `signing` has another. */
  sign(request: RawRequest, signing?: Partial<Signing>): RawRequest;
  /** Adds no signature, so the request is anonymous unless it comes from `sign`. */
  transmit(request: RawRequest): Promise<Reply>;
  /** Signs and transmits. */
  send(request: RawRequest, signing?: Partial<Signing>): Promise<Reply>;
}

function storeOf(server: Server): Store {
  const { host, hostname, port } = new URL(server.endpoint);
  const addressed = (request: RawRequest) => ({ ...request, headers: { host, ...request.headers } });
  const store: Store = {
    ...server,
    sign: (request, signing) => sign(addressed(request), { key: server, ...signing }),
    transmit: (request) => transmit(hostname, Number(port), addressed(request)),
    send: (request, signing) => store.transmit(store.sign(request, signing)),
  };
  return store;
}

export const startOriginal = async (): Promise<Store> =>
  storeOf(await startMinio({ variables: { MINIO_DOMAIN } }));

export async function startReplacement({ accessKeyId, secretAccessKey }: Key): Promise<Store> {
  const directory = await mkdtemp(join(tmpdir(), 'predastore-volume-'));
  const host = `${reserveNetwork()}.1`;
  const env = {
    ...{ PREDASTORE_AUTO_SETUP: '1', PREDASTORE_BASE_PATH: directory },
    ...{ PREDASTORE_ADDRESS: host, PREDASTORE_HOST: host, NATS_SERVER_BIN: await natsServerPath() },
    ...{ MINIO_ROOT_USER: accessKeyId, MINIO_ROOT_PASSWORD: secretAccessKey, MINIO_DOMAIN },
  };
  const child = spawn(process.execPath, [...NODE_PROCESS_FLAGS, ENTRY, 'server', directory], { env });
  const ended = once(child, 'close');
  const stop = async (): Promise<void> => {
    child.kill();
    await ended;
    await rm(directory, { recursive: true, force: true });
  };
  let log = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (log += chunk));
  await until(() => log.includes('"ready"')).catch(async (cause: unknown) => {
    await stop();
    throw new Error(`the store has not started: ${log}`, { cause });
  });
  return storeOf({ endpoint: `http://${host}:9000`, accessKeyId, secretAccessKey, directory, stop });
}
