// Containers on one bridge, each with a network namespace, and with the image's variables. Everything runs in
// namespaces without a route to another host, and ends with them.

import { execFile, spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { natsServerPath } from '../cluster.ts';

export type Family = 'IPv4' | 'IPv6';

const UNSHARE = ['--map-root-user', '--net', '--mount', '--pid', '--fork', '--kill-child', '--mount-proc'];
const BRIDGE = `mount -t tmpfs tmpfs /run; ip link set lo up; ip link add pods up type bridge
  ip address add 10.244.0.254/24 dev pods; ip address add fd00:244::254/64 dev pods nodad`;

export const hasPodNetwork =
  spawnSync('unshare', [...UNSHARE, 'sh', '-ec', `${BRIDGE}; ip netns add a; curl --version`]).status === 0;

/** The bridge has the number 254. Commands outside the containers connect from there. */
export const addressOf = (family: Family, number: number): string =>
  family === 'IPv4' ? `10.244.0.${number}` : `fd00:244::${number}`;

export class PodNetwork {
  readonly directory = mkdtempSync(join(tmpdir(), 'predastore-pods-'));
  readonly #variables = new Map<number, Readonly<Record<string, string>>>();
  readonly #holder: ChildProcess;

  private constructor() {
    this.setNames([]);
    const script = `${BRIDGE}; mount --bind hosts /etc/hosts; echo ready; exec cat`;
    // It ends with its input, and so with this process.
    this.#holder = spawn('unshare', [...UNSHARE, 'sh', '-ec', script], { cwd: this.directory });
  }

  static async create(): Promise<PodNetwork> {
    const network = new PodNetwork();
    await once(network.#holder.stdout!, 'data');
    return network;
  }

  /** Replaces the name service with these lines of /etc/hosts. */
  setNames(lines: readonly string[]): void {
    writeFileSync(join(this.directory, 'hosts'), ['127.0.0.1 localhost', ...lines, ''].join('\n'));
  }

  /** Gives a container these families, instead of those that it had. */
  async connect(number: number, families: readonly Family[]): Promise<void> {
    const ip = `ip -n pod${number}`;
    const addresses = families.map((family) => {
      const rest = family === 'IPv4' ? '24' : '64 nodad';
      return `${ip} address add dev eth0 ${addressOf(family, number)}/${rest}`;
    });
    await this.run(`if [ ! -e /run/netns/pod${number} ]; then
        ip netns add pod${number}; ip link add pod${number} up master pods type veth peer eth0 netns pod${number}
        ${ip} link set lo up; ${ip} link set eth0 up
      fi
      ${ip} address flush dev eth0 scope global; ${addresses.join('; ')}`);
  }

  /** Starts `s3d` on the container's volume. */
  async start(number: number, variables: Readonly<Record<string, string>>): Promise<void> {
    const volume = join(this.directory, `volume${number}`);
    const image = { PREDASTORE_AUTO_SETUP: '1', PREDASTORE_BASE_PATH: volume };
    this.#variables.set(number, { ...image, NATS_SERVER_BIN: await natsServerPath(), ...variables });
    await this.exec(
      number,
      `mkdir -p ${volume}; : >log${number}; rm -f ended${number}
      (s3d & echo $! >pid${number}; wait; touch ended${number}) >>log${number} 2>&1 </dev/null &`,
    );
  }

  async stop(number: number): Promise<void> {
    await this.run(`kill "$(cat pid${number})"; until [ -e ended${number} ]; do sleep 0.1; done`);
  }

  log(number: number): string {
    return readFileSync(join(this.directory, `log${number}`), 'utf8');
  }

  /** As `docker exec`. */
  exec(number: number, script: string): Promise<string> {
    return this.#enter(['nsenter', `--net=/run/netns/pod${number}`], script, this.#variables.get(number));
  }

  /** Runs a script on the machine of the containers. */
  run(script: string): Promise<string> {
    return this.#enter([], script);
  }

  async close(): Promise<void> {
    const closed = once(this.#holder, 'close');
    this.#holder.stdin!.end();
    await closed;
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 5 });
  }

  async #enter(prefix: readonly string[], script: string, variables = {}): Promise<string> {
    const { pid } = this.#holder;
    const first = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').trim();
    const namespaces = ['--user', '--preserve-credentials', '--net', '--mount', '--pid', '--wd'];
    const env = {
      PATH: `${resolve('bin')}:${dirname(process.execPath)}:${process.env['PATH']}`,
      ...variables,
    };
    const args = ['--target', first, ...namespaces, ...prefix, 'sh', '-ec', script];
    return (await promisify(execFile)('nsenter', args, { env, timeout: 180_000 })).stdout;
  }
}
