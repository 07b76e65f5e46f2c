// S3 stores of other people as destinations of copies: MinIO and Garage. `MINIO_BIN` and `GARAGE_BIN` name the programs, else they are
// looked for in PATH. Each listens on an address of this machine, keeps its files in a temporary directory, and is ended by its pid.

import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { S3Client } from '@aws-sdk/client-s3';
import { freePort } from './nats-server.ts';
import { isInstalled } from './outside-client.ts';
import { reserveNetwork } from './reservations.ts';
import { until } from './until.ts';

const run = promisify(execFile);
export const MINIO = process.env['MINIO_BIN'] ?? 'minio';
const GARAGE = process.env['GARAGE_BIN'] ?? 'garage';
export const hasMinio = isInstalled(MINIO, '--version');
export const hasGarage = isInstalled(GARAGE, '--version');
/** Neither may look for news of itself elsewhere. With the variable `CI`, MinIO skips some of its checks. */
const ALONE = { CI: '', MINIO_UPDATE: 'off', MINIO_BROWSER: 'off', RUST_LOG: 'garage=warn' };

export interface OtherStore {
  readonly endpoint: string;
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly client: S3Client;
  /** The drives of MinIO are `data*` in it. */
  readonly directory: string;
  stop(): Promise<void>;
}

type Keys = Pick<OtherStore, 'region' | 'accessKeyId' | 'secretAccessKey'>;

function opened(endpoint: string, keys: Keys, child: ChildProcess, directory: string): OtherStore {
  const client = new S3Client({
    endpoint,
    credentials: keys,
    region: keys.region,
    forcePathStyle: true,
    // Garage answers checksums of checksums as if they were of the whole.
    responseChecksumValidation: 'WHEN_REQUIRED',
  });
  return {
    endpoint,
    ...keys,
    client,
    directory,
    stop: async () => {
      client.destroy();
      const ended = child.exitCode === null ? once(child, 'exit') : undefined;
      child.kill('SIGKILL');
      await ended;
      await rm(directory, { recursive: true, force: true });
    },
  };
}

const addressOfItsOwn = (): string => `${reserveNetwork()}.9`;

/** More than one drive form erasure sets of four. */
export async function startMinio({ drives = 1, variables = {} } = {}): Promise<OtherStore> {
  const directory = await mkdtemp(join(tmpdir(), 'predastore-minio-'));
  const [host, port, consolePort] = [addressOfItsOwn(), await freePort(), await freePort()];
  const keys = {
    region: 'us-east-1',
    accessKeyId: 'copier',
    secretAccessKey: randomBytes(12).toString('hex'),
  };
  const env = { MINIO_ROOT_USER: keys.accessKeyId, MINIO_ROOT_PASSWORD: keys.secretAccessKey };
  const addresses = ['--address', `${host}:${port}`, '--console-address', `${host}:${consolePort}`];
  const data = join(directory, drives === 1 ? 'data' : `data{1...${drives}}`);
  // Without MINIO_CI_CD, it refuses several drives on the root file system.
  const sets = drives > 1 && { MINIO_CI_CD: '1', MINIO_ERASURE_SET_DRIVE_COUNT: '4' };
  const child = spawn(MINIO, ['server', '--quiet', ...addresses, data], {
    env: { ...process.env, HOME: directory, ...ALONE, ...env, ...sets, ...variables },
    stdio: 'ignore',
  });
  const endpoint = `http://${host}:${port}`;
  await until(async () => (await fetch(`${endpoint}/minio/health/cluster`)).ok);
  return opened(endpoint, keys, child, directory);
}

/** With `buckets`, which its key may read and write. */
export async function startGarage(buckets: readonly string[]): Promise<OtherStore> {
  const directory = await mkdtemp(join(tmpdir(), 'predastore-garage-'));
  const [host, port, rpcPort] = [addressOfItsOwn(), await freePort(), await freePort()];
  const file = join(directory, 'garage.toml');
  await writeFile(
    file,
    `metadata_dir = "${directory}/meta"
data_dir = "${directory}/data"
db_engine = "sqlite"
replication_factor = 1
rpc_bind_addr = "${host}:${rpcPort}"
rpc_public_addr = "${host}:${rpcPort}"
rpc_secret = "${randomBytes(32).toString('hex')}"
[s3_api]
s3_region = "garage"
api_bind_addr = "${host}:${port}"
`,
    { mode: 0o600 },
  );
  const env = { ...process.env, ...ALONE };
  const child = spawn(GARAGE, ['-c', file, 'server'], { env, stdio: 'ignore' });
  const garage = async (...args: readonly string[]): Promise<string> =>
    (await run(GARAGE, ['-c', file, ...args], { env })).stdout;
  await until(async () => (await garage('status')).includes('HEALTHY'));
  const [id = ''] = (await garage('node', 'id', '-q')).split('@');
  await garage('layout', 'assign', '-z', 'here', '-c', '10G', id);
  await garage('layout', 'apply', '--version', '1');
  const made = await garage('key', 'create', 'copier');
  const keys = {
    region: 'garage',
    accessKeyId: /Key ID:\s*(\S+)/.exec(made)?.[1] ?? '',
    secretAccessKey: /Secret key:\s*(\S+)/.exec(made)?.[1] ?? '',
  };
  for (const bucket of buckets) {
    await garage('bucket', 'create', bucket);
    await garage('bucket', 'allow', '--read', '--write', '--owner', bucket, '--key', 'copier');
  }
  return opened(`http://${host}:${port}`, keys, child, directory);
}
