// Hosts with IPv6 and IPv4 addresses, each in a network namespace on one bridge, and a hosts file for them.
// Everything lives in a user namespace, so it needs no privileges and reaches nothing outside.

import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { isInstalled } from './outside-client.ts';

const UNSHARE = ['--map-root-user', '--net', '--mount'];
const SET_UP = `mount -t tmpfs tmpfs /run; ip link add br0 type bridge; ip link set br0 up
  ip address add fd00:ffff::1/64 dev br0`;

export function hasPrivateNetworks(): boolean {
  return isInstalled('unshare', ...UNSHARE, 'sh', '-ec', `${SET_UP}; ip link add type veth`);
}

export class PrivateNetwork {
  readonly #holder: ChildProcess;
  readonly #enter: readonly string[];
  readonly #hostsFile: string;

  private constructor(holder: ChildProcess, hostsFile: string) {
    this.#holder = holder;
    this.#enter = ['-t', String(holder.pid), '--user', '--mount', '--net', '--preserve-credentials'];
    this.#hostsFile = hostsFile;
  }

  static async create(directory: string): Promise<PrivateNetwork> {
    const hostsFile = join(directory, 'hosts');
    await writeFile(hostsFile, '');
    const script = `${SET_UP}; mount --bind "$0" /etc/hosts; echo ready; exec cat`;
    const holder = spawn('unshare', [...UNSHARE, 'sh', '-ec', script, hostsFile], {
      stdio: ['pipe', 'pipe', 'inherit'],
    });
    await Promise.race([once(holder.stdout, 'data'), once(holder, 'exit')]);
    if (holder.exitCode !== null) throw new Error('the network namespace cannot be set up');
    return new PrivateNetwork(holder, hostsFile);
  }

  /** Resolves with the words that run a command on the new host. */
  async addHost(number: number, addresses: readonly string[]): Promise<string[]> {
    const name = `host${number}`;
    await this.#run(`ip netns add ${name}; ip link add ${name} type veth peer name eth0 netns ${name}
      ip link set ${name} master br0 up`);
    await this.setAddresses(number, addresses);
    return ['nsenter', ...this.#enter, 'nsenter', `--net=/run/netns/${name}`];
  }

  /** An IPv6 address is in a network of 64 bits, and an IPv4 address in one of 24. */
  async setAddresses(number: number, addresses: readonly string[]): Promise<void> {
    const commands = [
      ...['link set lo up', 'link set eth0 up', 'address flush dev eth0 scope global'],
      ...addresses.map((one) => `address add ${one}/${one.includes(':') ? '64 nodad' : '24'} dev eth0`),
    ];
    await this.#run(commands.map((one) => `nsenter --net=/run/netns/host${number} ip ${one}`).join('\n'));
  }

  /** Replaces all names, for every host. */
  setNames(names: Readonly<Record<string, readonly string[]>>): Promise<void> {
    const all = Object.entries({ localhost: ['127.0.0.1', '::1'], ...names });
    const lines = all.flatMap(([name, addresses]) => addresses.map((address) => `${address} ${name}\n`));
    return writeFile(this.#hostsFile, lines.join(''));
  }

  close(): void {
    this.#holder.stdin?.end();
  }

  async #run(script: string): Promise<void> {
    await promisify(execFile)('nsenter', [...this.#enter, 'sh', '-ec', script]);
  }
}
