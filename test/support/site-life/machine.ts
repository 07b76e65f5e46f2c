// A machine of the site: a Debian root that boots systemd in a container, with its own disks, link and clock.

import assert from 'node:assert/strict';
import { execFile, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, mkdirSync, openSync, readFileSync, rmSync, statfsSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import * as hosts from '../growth/hosts.ts';
import { until, untilValue } from '../until.ts';
import { MachineClock } from './machine-clock.ts';

const SYSTEM_DISK_SIZE = '2G';
const COMMAND_LIMIT_MS = 900_000;
const VARIABLES = ['PATH=/usr/sbin:/usr/bin:/sbin:/bin', 'HOME=/root'];

export interface MachinePlan {
  readonly number: number;
  /** They are mounted at /mnt/disk1, /mnt/disk2 and so on. */
  readonly disksMib: readonly number[];
  readonly linkMbit: number;
  readonly syncDelayMs: number;
  /** For each disk, the directory of its image. Default: beside the root. */
  readonly images?: readonly string[];
}

export interface Outcome {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

export class Machine {
  readonly plan: MachinePlan;
  readonly root: string;
  readonly clock: MachineClock;
  network = hosts.NETWORK;
  readonly #work: string;
  readonly #mounted = new Set<number>();
  #running: { readonly systemd: number; readonly ended: Promise<unknown> } | undefined;

  constructor(work: string, bareRoot: string, plan: MachinePlan) {
    this.plan = plan;
    this.#work = work;
    this.root = join(work, `machine${plan.number}`);
    this.clock = new MachineClock(this.root, () => this.processes('nats-server'));
    hosts.createHost(plan.number);
    hosts.limitLink(plan.number, plan.linkMbit);
    hosts.formatImage(`${this.root}.img`, SYSTEM_DISK_SIZE);
    hosts.mountImage(`${this.root}.img`, this.root);
    execFileSync('cp', ['-a', `${bareRoot}/.`, this.root]);
    for (const file of ['machine-id', 'hostname']) rmSync(join(this.root, 'etc', file));
    appendFileSync(`${this.root}.delay`, '');
    for (const disk of this.disks) {
      hosts.formatImage(this.#imageOf(disk), `${plan.disksMib[disk - 1]}M`);
      // The source does not exist, so the mount unit of a late disk fails, as it does when a device times out.
      appendFileSync(join(this.root, 'etc/fstab'), `/disk${disk} /mnt/disk${disk} ext4 nofail\n`);
    }
    this.mountDataDisks();
  }

  get address(): string {
    return `${this.network}.${this.plan.number}`;
  }

  get disks(): number[] {
    return this.plan.disksMib.map((_, at) => at + 1);
  }

  get isOn(): boolean {
    return this.#running !== undefined;
  }

  mountSystemDisk(): void {
    hosts.mountImage(`${this.root}.img`, this.root);
  }

  /** A machine that runs sees them appear. */
  mountDataDisks(): void {
    for (const disk of this.disks.filter((one) => !this.#mounted.has(one))) {
      hosts.mountImage(this.#imageOf(disk), this.#pathOf(disk));
      this.#mounted.add(disk);
    }
  }

  connect(): void {
    hosts.setAddress(this.plan.number, this.network);
  }

  slowDown(): void {
    truncateSync(`${this.root}.delay`, this.plan.syncDelayMs);
  }

  async boot(): Promise<void> {
    const name = `machine${this.plan.number}`;
    const groups = process.env['SITE_CGROUPS']
      .split(' ')
      .map((group) => join(group, `${name}-${Date.now()}`));
    for (const group of groups) mkdirSync(group);
    const enter = `${groups.map((group) => `echo $$ >${group}/cgroup.procs;`).join(' ')} exec "$@"`;
    const delay = this.plan.syncDelayMs > 0 ? [join(this.#work, 'delay-syncs'), `${this.root}.delay`] : [];
    const container = [
      ...['systemd-nspawn', '--quiet', '--boot', '--register=no', '--keep-unit', '--link-journal=no'],
      ...['--console=pipe', '--resolv-conf=off', '--machine', name, '--directory', this.root],
      `--network-namespace-path=/run/netns/host${this.plan.number}`,
    ];
    const log = openSync(`${this.root}.boot.log`, 'a');
    const child = spawn('sh', ['-ec', enter, 'sh', ...delay, ...container], { stdio: ['ignore', log, log] });
    const systemd = await untilValue(async () => descendantsOf(child.pid, 'systemd')[0], Boolean);
    this.#running = { systemd, ended: once(child, 'exit') };
    await until(async () => (await this.try('systemctl is-active multi-user.target')).code === 0, 180_000);
  }

  async shutDown(): Promise<void> {
    const { systemd, ended } = this.#running;
    this.#running = undefined;
    // This is SIGRTMIN+4, which powers off.
    process.kill(systemd, 38);
    await ended;
    hosts.setAddress(this.plan.number);
    this.#unmountAll();
  }

  /** The peers get no reset, and the disks lose what the kernel had not written. */
  async cutPower(): Promise<void> {
    const { systemd, ended } = this.#running;
    this.#running = undefined;
    hosts.setAddress(this.plan.number);
    process.kill(systemd, 'SIGKILL');
    for (const path of [...this.disks.map((disk) => this.#pathOf(disk)), this.root]) hosts.pullDisk(path);
    await ended;
    this.#unmountAll();
  }

  /** Every further access fails with EIO. */
  breakDisk(disk: number): void {
    hosts.pullDisk(this.#pathOf(disk));
  }

  /** Mounts an empty disk in the place of a broken one, which the node may still have open. */
  exchangeDisk(disk: number): void {
    execFileSync('umount', ['--lazy', this.#pathOf(disk)]);
    this.#mounted.delete(disk);
    hosts.formatImage(this.#imageOf(disk), `${this.plan.disksMib[disk - 1]}M`);
    this.mountDataDisks();
  }

  /** Runs a line of shell as root. */
  try(line: string): Promise<Outcome> {
    const enter = ['--target', String(this.#running.systemd), '--mount', '--uts', '--ipc', '--net', '--pid'];
    const shell = ['env', '-i', ...VARIABLES, ...this.clock.variables, 'sh', '-ec', line];
    return new Promise((resolve) => {
      execFile('nsenter', [...enter, ...shell], { timeout: COMMAND_LIMIT_MS }, (error, stdout, stderr) =>
        resolve({ code: error === null ? 0 : Number(error.code ?? 1), stdout, stderr }),
      );
    });
  }

  async run(line: string): Promise<string> {
    const { code, stdout, stderr } = await this.try(line);
    assert.equal(code, 0, `"${line}" has failed on machine ${this.plan.number}: ${stdout}${stderr}`);
    return stdout;
  }

  async install(deb: string): Promise<void> {
    execFileSync('cp', [deb, join(this.root, 'root/predastore.deb')]);
    await this.run('dpkg -i /root/predastore.deb; rm /root/predastore.deb');
  }

  /** The processes of the service, or those of them that have this name. */
  processes(name?: string): number[] {
    if (this.#running === undefined) return [];
    const isOfService = (pid: number) => readProcess(pid, 'cgroup').includes('predastore.service');
    return descendantsOf(this.#running.systemd, name).filter(isOfService);
  }

  usedBytes(): number {
    const systems = this.disks.map((disk) => statfsSync(this.#pathOf(disk)));
    return systems.reduce((sum, { blocks, bfree, bsize }) => sum + (blocks - bfree) * bsize, 0);
  }

  saveLog(): void {
    const journal = ['--directory', join(this.root, 'var/log/journal'), '--merge', '--output=short-iso'];
    const stdio = ['ignore', openSync(`${this.root}.log`, 'w'), 'inherit'] as const;
    execFileSync('journalctl', journal, { stdio: [...stdio] });
  }

  #unmountAll(): void {
    for (const disk of this.#mounted) hosts.unmountDisk(this.#pathOf(disk));
    this.#mounted.clear();
    hosts.unmountDisk(this.root);
  }

  #imageOf(disk: number): string {
    return join(this.plan.images?.[disk - 1] ?? this.#work, `machine${this.plan.number}-disk${disk}.img`);
  }

  #pathOf(disk: number): string {
    return join(this.root, `mnt/disk${disk}`);
  }
}

/** A file of /proc, which is empty once the process has ended. */
export function readProcess(pid: number, file: string): string {
  try {
    return readFileSync(`/proc/${pid}/${file}`, 'utf8');
  } catch (error) {
    if (error.code === 'ENOENT' || error.code === 'ESRCH') return '';
    throw error;
  }
}

function descendantsOf(pid: number, name?: string): number[] {
  const children = readProcess(pid, `task/${pid}/children`).split(' ').filter(Boolean).map(Number);
  const matches = (child: number) => name === undefined || readProcess(child, 'comm').trim() === name;
  return children.flatMap((child) => [...[child].filter(matches), ...descendantsOf(child, name)]);
}
