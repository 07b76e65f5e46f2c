// Starts both programs with the same command line, and finds the addresses at which they answer. They listen on
// every address, so each gets its own network namespace, and ends with it.

import { execFile } from 'node:child_process';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { NODE_PROCESS_FLAGS } from '../../../src/base/platform/process-flags.ts';
import { ENTRY, natsServerPath } from '../cluster.ts';
import { MINIO } from '../other-stores.ts';
import { isInstalled } from '../outside-client.ts';
import type { Comparison } from './comparison.ts';

const UNSHARE = ['--map-root-user', '--net', '--pid', '--fork', '--kill-child', '--mount-proc'];
const NETWORK = 'ip link set lo up; ip address add fd00::7 dev lo nodad';
const CERTIFICATE = `mkdir -p .minio/certs; export CURL_CA_BUNDLE=.minio/certs/public.crt
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=store -out $CURL_CA_BUNDLE \
    -addext subjectAltName=IP:127.0.0.1,IP:::1,IP:fd00::7 -keyout .minio/certs/private.key
  chmod 644 .minio/certs/private.key`;

const SECOND_CERTIFICATE = `mkdir .minio/certs/other; cd .minio/certs/other
  openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=other -out public.crt \
    -addext subjectAltName=DNS:other.localhost -keyout private.key
  cd; export CURL_CA_BUNDLE=.minio/certs/other/public.crt`;

interface Start {
  readonly prepare?: string;
  readonly flags?: string;
  /** By the name of the case. MinIO answers at the first one. */
  readonly urls: Readonly<Record<string, string>>;
}

const STARTS: readonly Start[] = [
  {
    flags: '--address 0.0.0.0:9000 --console-address :9001',
    urls: {
      IPv4: 'http://127.0.0.7:9000',
      'localhost as IPv6': 'http://[::1]:9000',
      IPv6: 'http://[fd00::7]:9000',
      'the port of --console-address': 'http://127.0.0.1:9001',
    },
  },
  {
    prepare: `${CERTIFICATE}; export MINIO_ADDRESS=[::]:9100 MINIO_BROWSER=off`,
    urls: {
      'MINIO_ADDRESS and a certificate': 'https://127.0.0.1:9100',
      'IPv6 with a certificate': 'https://[::1]:9100',
      'the default port beside another': 'https://127.0.0.1:9000',
    },
  },
  {
    prepare: 'export MINIO_BROWSER=off',
    flags: '--address 127.0.0.7:9000',
    urls: { 'one host in --address': 'http://127.0.0.7:9000' },
  },
  {
    prepare: 'export MINIO_BROWSER=off',
    flags: '--address [fd00::7]:9000',
    urls: { 'one host in --address': 'http://[fd00::7]:9000' },
  },
  {
    prepare: `${CERTIFICATE}; ${SECOND_CERTIFICATE}; export MINIO_BROWSER=off`,
    urls: { 'a second certificate in a subfolder': 'https://other.localhost:9000' },
  },
  {
    prepare: `${CERTIFICATE}; mv .minio/certs tls; export CURL_CA_BUNDLE=tls/public.crt
      printf 'export MINIO_BROWSER="off"\\nMINIO_CONSOLE_ADDRESS=:9001\\n' > settings
      export MINIO_CONFIG_ENV_FILE=$HOME/settings`,
    flags: '--certs-dir $HOME/tls --address [::]:9100',
    urls: {
      '--certs-dir': 'https://[fd00::7]:9100',
      'IPv4 with --certs-dir': 'https://127.0.0.1:9100',
      'a console that the environment file turns off': 'https://127.0.0.1:9001',
    },
  },
];

export const canCompareListeners = (): boolean =>
  isInstalled('unshare', ...UNSHARE, 'sh', '-ec', `${NETWORK}; curl --version; openssl version`);

/** Resolves with one result for each URL. */
async function answersOf(
  program: readonly string[],
  { prepare = '', flags = '', urls }: Start,
): Promise<string[]> {
  const all = Object.values(urls);
  const script = `${NETWORK}; mkdir data; ${prepare}
    "$@" server "$HOME/data" ${flags} > log 2>&1 &
    until grep -qE '"msg":"ready"|^Docs:' log || ! kill -0 $!; do sleep 0.1; done
    # MinIO announces its console before it opens the port.
    while grep -q ^WebUI: log && ! curl --silent --output /dev/null 127.0.0.1:9001; do sleep 0.1; done
    for url in ${all.join(' ')}; do
      if ! kill -0 $!; then echo 'does not start'
      elif curl --globoff --silent --output /dev/null $url/minio/health/live; then echo answers
      else echo 'no answer'; fi
    done`;
  const cwd = await mkdtemp(join(tmpdir(), 'predastore-listeners-'));
  const env = {
    ...{ PATH: process.env['PATH'], HOME: cwd, NATS_SERVER_BIN: await natsServerPath() },
    ...{ PREDASTORE_AUTO_SETUP: '1', PREDASTORE_BASE_PATH: join(cwd, 'data') },
    ...{ MINIO_ROOT_USER: 'first', MINIO_ROOT_PASSWORD: 'first-secret', MINIO_UPDATE: 'off' },
  };
  try {
    const args = [...UNSHARE, 'bash', '-efc', script, 'bash', ...program];
    const options = { cwd, env, timeout: 120_000, killSignal: 'SIGKILL' } as const;
    return (await promisify(execFile)('unshare', args, options)).stdout.split('\n');
  } finally {
    await rm(cwd, { recursive: true, force: true, maxRetries: 5 });
  }
}

export async function listeners(comparison: Comparison): Promise<void> {
  for (const start of STARTS) {
    const [minio, here] = await Promise.all([
      answersOf([MINIO], start),
      answersOf([process.execPath, ...NODE_PROCESS_FLAGS, ENTRY], start),
    ]);
    expect(minio[0]).toBe('answers');
    for (const [at, name] of Object.keys(start.urls).entries())
      await comparison.compare(name, (store) =>
        Promise.resolve((store === comparison.minio ? minio : here)[at]!),
      );
  }
}
