// A real kube-apiserver with its etcd on loopback, and `helm` and `kubectl` for it. No controller runs.

import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { until } from '../until.ts';

export const NAMESPACE = 'storage';

export class ApiServer {
  readonly #directory: string;
  readonly #children: ChildProcess[] = [];

  constructor(directory: string) {
    this.#directory = directory;
  }

  async start(): Promise<void> {
    const path = (name: string) => join(this.#directory, name);
    const token = randomUUID();
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    await writeFile(path('accounts.key'), privateKey.export({ type: 'sec1', format: 'pem' }));
    await writeFile(path('tokens.csv'), `${token},admin,admin,system:masters\n`);
    const cluster = { server: 'https://127.0.0.1:6443', 'certificate-authority': path('apiserver.crt') };
    const kubeconfig = {
      ...{ apiVersion: 'v1', kind: 'Config', 'current-context': 'test' },
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'admin', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin', namespace: NAMESPACE } }],
    };
    await writeFile(path('kubeconfig'), JSON.stringify(kubeconfig), { mode: 0o600 });
    const serverFlags = Object.entries({
      'etcd-servers': 'http://127.0.0.1:2379',
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'endpoint-reconciler-type': 'none',
      'service-cluster-ip-range': '10.96.0.0/24',
      'cert-dir': this.#directory,
      'token-auth-file': path('tokens.csv'),
      'service-account-issuer': 'test',
      'service-account-key-file': path('accounts.key'),
      'service-account-signing-key-file': path('accounts.key'),
      // Both need a controller.
      'disable-admission-plugins': 'ServiceAccount,StorageObjectInUseProtection',
    }).map(([name, value]) => `--${name}=${value}`);
    const options = { stdio: 'ignore', env: { PATH: process.env['PATH'] } } as const;
    this.#children.push(spawn('etcd', ['--data-dir', path('etcd'), '--unsafe-no-fsync'], options));
    this.#children.push(spawn('kube-apiserver', serverFlags, options));
    const ready = ['-skf', '--noproxy', '*', '--oauth2-bearer', token, `${cluster.server}/readyz`];
    await until(() => promisify(execFile)('curl', ready).then(() => true), 300_000);
    const labels = { 'pod-security.kubernetes.io/enforce': 'restricted' };
    await this.create({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: NAMESPACE, labels } });
  }

  /** Resolves with the standard output. The error of a failure contains the standard error. */
  async run(program: 'helm' | 'kubectl', args: readonly string[], input = ''): Promise<string> {
    const env = {
      PATH: process.env['PATH'],
      HOME: this.#directory,
      KUBECONFIG: join(this.#directory, 'kubeconfig'),
    };
    const running = promisify(execFile)(program, args, { env });
    running.child.stdin!.end(input);
    return (await running).stdout;
  }

  create(object: object, ...flags: string[]): Promise<string> {
    return this.run('kubectl', ['create', '--validate=false', '-f', '-', ...flags], JSON.stringify(object));
  }

  async get<T>(kind: string, name: string): Promise<T> {
    return JSON.parse(await this.run('kubectl', ['get', kind, name, '-o', 'json'])) as T;
  }

  async stop(): Promise<void> {
    const running = this.#children.filter((child) => (child.exitCode ?? child.signalCode) === null);
    const exits = running.map((child) => once(child, 'exit'));
    for (const child of running) child.kill('SIGKILL');
    await Promise.all(exits);
  }
}
