// Runs the pods of a StatefulSet in place of a kubelet: their commands, variables, volumes, user, probes and
// hooks, each pod in its own network, mount and process namespaces. This checkout and the programs of this
// machine stand in for the image, and hosts files for the name service.

import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { chmod, chown, mkdir, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import type { ApiServer } from './api-server.ts';

const run = promisify(execFile);
const CHECKOUT = resolve(import.meta.dirname, '../../..');
const IMAGE = {
  entrypoint: ['s3d'],
  env: [
    'PATH=/opt/predastore/bin:/opt/bin:/usr/bin:/usr/sbin',
    'PREDASTORE_AUTO_SETUP=1',
    'PREDASTORE_BASE_PATH=/var/lib/predastore',
  ],
};
const NETWORK = '10.244.0';
const ROOT_SCRIPT = `set -e
for d in usr bin lib lib64 dev; do [ ! -e /$d ] || { mkdir -p $d; mount --rbind /$d $d; }; done
mkdir -p proc opt/predastore opt/bin; mount -t proc proc proc; mount --bind "$CHECKOUT" opt/predastore
touch opt/bin/node opt/bin/nats-server
mount --bind "$NODE" opt/bin/node; mount --bind "$NATS_SERVER_BIN" opt/bin/nats-server`;

type ProbeName = 'startupProbe' | 'readinessProbe' | 'livenessProbe';

interface Container extends Record<ProbeName, { httpGet: { path: string; port: string; scheme: string } }> {
  command?: string[];
  env?: { name: string; value?: string; valueFrom?: { fieldRef: { fieldPath: string } } }[];
  envFrom?: { configMapRef: { name: string } }[];
  ports: { name: string; containerPort: number }[];
  volumeMounts: { name: string; mountPath: string; readOnly?: boolean }[];
  lifecycle: { preStop: { exec: { command: string[] } } };
}

export interface StatefulSet {
  metadata: { name: string; namespace: string };
  spec: {
    serviceName: string;
    template: {
      spec: {
        securityContext: { runAsUser: number; runAsGroup: number; fsGroup: number };
        initContainers: Container[];
        containers: [Container];
        volumes: { name: string; secret?: { secretName: string; defaultMode: number } }[];
      };
    };
  };
}

interface Pod {
  readonly address: string;
  readonly variables: readonly string[];
  readonly child: ChildProcess;
}

export class Pods {
  /** The output of every pod that was started, by ordinal. */
  readonly logs: string[] = [];
  readonly #api: ApiServer;
  readonly #set: StatefulSet;
  readonly #directory: string;
  readonly #running = new Map<number, Pod>();
  #published = '';
  #starts = 0;

  constructor(api: ApiServer, set: StatefulSet, directory: string) {
    this.#api = api;
    this.#set = set;
    this.#directory = directory;
  }

  static async createNetwork(): Promise<void> {
    await run('sh', ['-ec', `ip link add pods up type bridge; ip addr add ${NETWORK}.1/24 dev pods`]);
  }

  /** Starts a pod at the address that ends in `last`. Other pods learn of it only from `publishNames`. */
  async start(ordinal: number, last: number): Promise<void> {
    const address = `${NETWORK}.${last}`;
    const [name, link] = [this.#nameOf(ordinal), `veth${(this.#starts += 1)}`];
    const network = `ip netns add ${name}; ip link add ${link} type veth peer eth0 netns ${name}
ip link set ${link} master pods up; ip -n ${name} addr add ${address}/24 dev eth0
ip netns exec ${name} sh -c 'echo 1 >/proc/sys/net/ipv4/conf/eth0/arp_notify'
ip -n ${name} link set lo up; ip -n ${name} link set eth0 up; ip neigh flush dev pods`;
    await run('sh', ['-ec', network]);
    await this.#createVolumes(ordinal);
    await this.#writeHosts(ordinal, address);
    const { initContainers, containers } = this.#spec;
    for (const init of initContainers) {
      const [code] = await once(this.#spawn(ordinal, init, await this.#variablesOf(ordinal, init)), 'exit');
      if (code !== 0) throw new Error(`an init container has failed: ${this.logs[ordinal]}`);
    }
    const variables = await this.#variablesOf(ordinal, containers[0]);
    this.#running.set(ordinal, { address, variables, child: this.#spawn(ordinal, containers[0], variables) });
  }

  /** Makes the names of the running pods resolve to their present addresses, and removes the others. */
  async publishNames(): Promise<void> {
    this.#published = [...this.#running]
      .map(([at, { address }]) => `${address} ${this.#hostOf(at)}\n${address} ${this.#service}\n`)
      .join('');
    for (const [ordinal, { address }] of this.#running) await this.#writeHosts(ordinal, address);
  }

  /** Kills every process of these pods, by default of all. */
  async kill(ordinals = [...this.#running.keys()]): Promise<void> {
    const killOne = async (ordinal: number) => {
      const { child } = this.#running.get(ordinal)!;
      if (this.isRunning(ordinal)) {
        const exited = once(child, 'exit');
        process.kill(await this.#firstProcess(ordinal), 'SIGKILL');
        await exited;
      }
      this.#running.delete(ordinal);
      const name = this.#nameOf(ordinal);
      await run('sh', ['-ec', `ip -n ${name} link delete eth0; ip netns delete ${name}`]);
    };
    await Promise.all(ordinals.map(killOne));
  }

  isRunning(ordinal: number): boolean {
    const { child } = this.#running.get(ordinal)!;
    return (child.exitCode ?? child.signalCode) === null;
  }

  addressOf(ordinal: number): string {
    return this.#running.get(ordinal)!.address;
  }

  volumeOf(ordinal: number): string {
    return join(this.#directory, `data-${this.#nameOf(ordinal)}`);
  }

  /** Resolves with the status and the body. */
  async probe(ordinal: number, name: ProbeName): Promise<string> {
    const [container] = this.#spec.containers;
    const { path, port, scheme } = container[name].httpGet;
    const { containerPort } = container.ports.find((one) => one.name === port)!;
    const url = `${scheme.toLowerCase()}://${this.addressOf(ordinal)}:${containerPort}${path}`;
    return (await run('curl', ['-sk', '--noproxy', '*', '-m', '5', '-w', '%{http_code}', url])).stdout;
  }

  /** Like `kubectl exec`. */
  async exec(ordinal: number, command: readonly string[]): Promise<string> {
    const { runAsUser, runAsGroup } = this.#spec.securityContext;
    const target = ['-t', `${await this.#firstProcess(ordinal)}`, '-m', '-n', '-p', '-r', '-w'];
    const user = ['-S', `${runAsUser}`, '-G', `${runAsGroup}`];
    const { variables } = this.#running.get(ordinal)!;
    const { stdout, stderr } = await run('nsenter', [
      ...target,
      ...user,
      'env',
      '-i',
      ...variables,
      ...command,
    ]);
    return stdout + stderr;
  }

  preStop(ordinal: number): Promise<string> {
    return this.exec(ordinal, this.#spec.containers[0].lifecycle.preStop.exec.command);
  }

  get #spec() {
    return this.#set.spec.template.spec;
  }

  get #service(): string {
    return `${this.#set.spec.serviceName}.${this.#set.metadata.namespace}.svc.cluster.local`;
  }

  #nameOf(ordinal: number): string {
    return `${this.#set.metadata.name}-${ordinal}`;
  }

  #hostOf(ordinal: number): string {
    return `${this.#nameOf(ordinal)}.${this.#service}`;
  }

  #pathOf(ordinal: number, ...names: string[]): string {
    return join(this.#directory, this.#nameOf(ordinal), ...names);
  }

  async #firstProcess(ordinal: number): Promise<number> {
    const { pid } = this.#running.get(ordinal)!.child;
    const { stdout } = await run('pgrep', ['-P', `${pid}`]);
    return Number.parseInt(stdout, 10);
  }

  /** As with a kubelet, a pod's own name is always current. */
  async #writeHosts(ordinal: number, address: string): Promise<void> {
    const own = this.#hostOf(ordinal);
    const others = this.#published.split('\n').filter((line) => !line.endsWith(` ${own}`));
    const lines = ['127.0.0.1 localhost', `${address} ${own}`, ...others];
    await writeFile(this.#pathOf(ordinal, 'root/etc/hosts'), lines.join('\n'));
  }

  async #createVolumes(ordinal: number): Promise<void> {
    const { volumes, securityContext } = this.#spec;
    const shared = async (path: string) => {
      await mkdir(path, { recursive: true });
      await chown(path, 0, securityContext.fsGroup);
      await chmod(path, 0o2775);
    };
    await rm(this.#pathOf(ordinal), { recursive: true, force: true });
    await mkdir(this.#pathOf(ordinal, 'root/etc'), { recursive: true });
    await writeFile(this.#pathOf(ordinal, 'root/etc/nsswitch.conf'), 'hosts: files\n');
    await writeFile(this.#pathOf(ordinal, 'root/etc/host.conf'), 'multi on\n');
    await shared(this.volumeOf(ordinal));
    for (const { name, secret } of volumes) {
      await shared(this.#pathOf(ordinal, name));
      if (secret === undefined) continue;
      for (const [key, value] of await this.#dataOf('secret', secret.secretName)) {
        const file = this.#pathOf(ordinal, name, key);
        await writeFile(file, Buffer.from(value, 'base64'), { mode: secret.defaultMode });
      }
    }
  }

  async #dataOf(kind: string, name: string): Promise<[string, string][]> {
    return Object.entries((await this.#api.get<{ data: Record<string, string> }>(kind, name)).data);
  }

  async #variablesOf(ordinal: number, { env = [], envFrom = [] }: Container): Promise<string[]> {
    const maps = await Promise.all(envFrom.map((from) => this.#dataOf('configmap', from.configMapRef.name)));
    const all = new Map(maps.flat());
    const fields: Record<string, string> = { 'metadata.name': this.#nameOf(ordinal) };
    for (const { name, value, valueFrom } of env) {
      const expanded = value?.replace(/\$\((\w+)\)/g, (_, other: string) => all.get(other)!);
      all.set(name, expanded ?? fields[valueFrom!.fieldRef.fieldPath]!);
    }
    return [...IMAGE.env, ...[...all].map(([name, value]) => `${name}=${value}`)];
  }

  #spawn(ordinal: number, container: Container, variables: readonly string[]): ChildProcess {
    const { runAsUser, runAsGroup } = this.#spec.securityContext;
    const mounts = container.volumeMounts.map(({ name, mountPath, readOnly }) => {
      const source = name === 'data' ? this.volumeOf(ordinal) : this.#pathOf(ordinal, name);
      return `mkdir -p .${mountPath}; mount --bind ${readOnly === true ? '-r' : ''} ${source} .${mountPath}`;
    });
    const enter = `exec chroot --userspec=${runAsUser}:${runAsGroup} . env -i "$@"`;
    const script = [ROOT_SCRIPT, ...mounts, enter].join('\n');
    const namespaces = [`--net=/run/netns/${this.#nameOf(ordinal)}`, 'unshare', '-m', '-p', '--kill-child'];
    const command = [...variables, ...(container.command ?? IMAGE.entrypoint)];
    const child = spawn('nsenter', [...namespaces, 'sh', '-c', script, 'sh', ...command], {
      cwd: this.#pathOf(ordinal, 'root'),
      env: { ...process.env, CHECKOUT, NODE: process.execPath },
      stdio: ['ignore', 'pipe', 'pipe'],
    });
    for (const output of [child.stdout, child.stderr])
      output.on(
        'data',
        (text: Buffer) => (this.logs[ordinal] = `${this.logs[ordinal] ?? ''}${String(text)}`),
      );
    return child;
  }
}
