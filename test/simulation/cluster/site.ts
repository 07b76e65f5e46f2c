// The machines of one simulated cluster, and how an operator sets them up with `init` and `join`.

import { parse, stringify } from 'smol-toml';
import type { NodeId } from '../../../src/base/core/ids.ts';
import type { Health } from '../../../src/cluster/health/verdict.ts';
import type { ReplyOf } from '../../../src/contracts/operations.ts';
import type { NodeCalls } from '../../../src/tools/cli/commands/node-calls.ts';
import type { SeededChance } from '../../support/seeded-chance.ts';
import type { SimTime } from '../sim-time.ts';
import { CallFaults } from './calls/call-faults.ts';
import { installHooks } from './calls/hooks.ts';
import { CONFIG_DIRECTORY, DATA_DIRECTORY, Host, type HostOptions, type Outcome } from './host.ts';
import { natsServerProgram } from './nats/nats-server.ts';
import { Machine, type Program } from './os/machine.ts';
import { Network } from './os/network.ts';
import type { Loader } from './os/node/bundle.ts';
import type { OsProcess } from './os/os-process.ts';
import type * as Programs from './programs/index.ts';
import { Violation } from './violation.ts';
import { DEGRADED_WRITE } from './workload/caller.ts';

const KEY_FILE = `${CONFIG_DIRECTORY}/encryption.key`;
const CONFIG_FILE = `${CONFIG_DIRECTORY}/cluster.toml`;
export const SETUP_FLAGS = ['--data-dir', DATA_DIRECTORY, '--no-start'];
const NATS_PORT = 4222;
/** A client gives a request up soon after this time. */
const PAUSE_MS_MAX = 80_000;
const POLL_MS = 1_000;
/** The longest that anything may take while no fault lasts. */
export const PATIENCE_MS = 5 * 60_000;

const HARM = new RegExp(`"msg":"node is down"|${DEGRADED_WRITE}`);
/** The values from which each machine draws. A seed has one of these rows. */
const SPEEDS = [
  { mbitPerSecond: [10_000], extraSyncMs: [0] },
  { mbitPerSecond: [1_000], extraSyncMs: [0] },
  { mbitPerSecond: [100, 1_000], extraSyncMs: [0, 0, 2] },
  { mbitPerSecond: [20, 100], extraSyncMs: [2, 5] },
];

/** The tables of the configuration file, with the values that differ from the defaults. */
export type Settings = Readonly<Record<string, Readonly<Record<string, number | boolean>>>>;

export interface SiteOptions extends Omit<HostOptions, 'log'> {
  readonly time: SimTime;
  readonly chance: SeededChance;
  readonly load: Loader<typeof Programs>;
  readonly settings: Settings;
  readonly log: (source: string, line: string) => void;
}

export class Site {
  readonly time: SimTime;
  readonly network: Network;
  readonly callFaults: CallFaults;
  /** The machines of the cluster, without those that were removed from it. */
  readonly hosts: Host[] = [];
  /** The machine of the clients. No fault affects it. */
  readonly outside: Host;
  readonly #options: SiteOptions;
  readonly #programs: Record<string, Program>;
  readonly #speedChance: SeededChance;
  #harm: string[] | undefined;
  #monitor: { readonly process: OsProcess; readonly calls: NodeCalls; readonly urls: string } | undefined;

  constructor(options: SiteOptions) {
    const { time, chance, load } = options;
    const log = (source: string, line: string): void => {
      if (this.#harm !== undefined && HARM.test(line)) this.#harm.push(`${source} ${line}`);
      options.log(source, line);
    };
    this.#options = { ...options, log };
    this.#speedChance = chance.fork('speeds');
    this.time = time;
    this.network = new Network(time, chance.fork('network'));
    const { grace_seconds: grace, interval_seconds: interval } = options.settings['orphans']!;
    const beyondGracesMs = Math.min(
      PAUSE_MS_MAX,
      Math.max(this.graceMs + 5_000, 2 * 1000 * (Number(grace) + Number(interval))),
    );
    this.callFaults = new CallFaults({ ...options, chance: chance.fork('calls'), beyondGracesMs });
    installHooks(this.callFaults);
    this.#programs = {
      s3d: (process) => void load(process).s3d(),
      predastore: (process) => void load(process).predastore(),
      'nats-server': natsServerProgram(this.network),
    };
    this.outside = this.newHost('clients', { nextDiskBytes: undefined });
  }

  get natsUrls(): string[] {
    return this.hosts.map(({ machine }) => `tls://${machine.address}:${NATS_PORT}`);
  }

  get clusterKey(): Buffer {
    return this.outside.machine.files.readFile(KEY_FILE);
  }

  /** How long the shards of a deleted object are kept. */
  get graceMs(): number {
    return 1000 * Number(this.#options.settings['reclaim']!['grace_seconds']);
  }

  note(line: string): void {
    this.#options.log('simulation', line);
  }

  /** Gives each machine of the cluster a link rate and a sync time. */
  drawSpeeds(): void {
    const chance = this.#speedChance;
    const { mbitPerSecond, extraSyncMs } = chance.pick(SPEEDS);
    for (const { name, link, files } of this.hosts.map(({ machine }) => machine)) {
      link.mbitPerSecond = chance.pick(mbitPerSecond);
      files.extraMs.sync = chance.pick(extraSyncMs);
      this.note(
        `${name} has ${link.mbitPerSecond} Mbit/s, and its syncs take ${files.extraMs.sync} ms longer`,
      );
    }
  }

  /** During `work`, no node may count as down, and no write may lack a shard. */
  async withoutHarm(work: () => Promise<unknown>): Promise<void> {
    const harm: string[] = (this.#harm = []);
    await work();
    this.#harm = undefined;
    if (harm.length > 0)
      throw new Violation(`load alone has caused ${harm.length} lines such as: ${harm[0]}`);
  }

  newHost(name = `m${this.network.machines.size}`, options: Partial<HostOptions> = {}): Host {
    const { time, network } = this;
    const address = `10.0.0.${network.machines.size || 100}`;
    const chance = this.#options.chance.fork(name);
    const machine = new Machine({ name, address, time, network, chance, programs: this.#programs });
    return new Host(machine, { ...this.#options, ...options, log: (line) => this.#options.log(name, line) });
  }

  async init(): Promise<void> {
    const host = this.newHost();
    await this.#setUp(host, 'init');
    this.outside.machine.files.writeFile(KEY_FILE, host.machine.files.readFile(KEY_FILE));
    const { files } = host.machine;
    // The machines that join copy these settings.
    files.writeFile(
      CONFIG_FILE,
      withSettings(files.readFile(CONFIG_FILE).toString(), this.#options.settings),
    );
    await this.start(host);
    if (!files.exists(`${host.nodeDirectory}/view/last-start`, 'synced'))
      throw new Violation(`after a power cut, ${host.name} would take its data directory for a copy`);
  }

  /** Sets up a new machine. Without `token`, a node of the cluster creates one. */
  async join(flags: readonly string[] = [], token?: string): Promise<Host> {
    const host = this.newHost();
    const create = async () => JSON.parse((await this.insist('token', 'add', '--json')).stdout).token;
    await this.#setUp(host, 'join', token ?? (await create()), ...flags);
    await this.start(host);
    return host;
  }

  /** A machine on which the operator can type now. */
  get console(): Host | undefined {
    const usable = this.hosts.filter(({ machine }) => machine.isOn && !machine.isPaused);
    return usable.find(({ isReady }) => isReady) ?? usable[0];
  }

  /** Runs a command, whatever its exit code. */
  async run(host: Host, ...args: readonly string[]): Promise<Outcome> {
    const { process, outcome } = host.launch(args);
    await this.within(`"predastore ${args.join(' ')}" ends`, outcome, () => process.signal('SIGKILL'));
    return outcome;
  }

  /** Runs a command that has to succeed. */
  async require(host: Host, ...args: readonly string[]): Promise<Outcome> {
    const outcome = await this.run(host, ...args);
    if (outcome.code === 0) return outcome;
    throw new Violation(`"predastore ${args.join(' ')}" failed on ${host.name}: ${outcome.stderr}`);
  }

  /** Repeats a command that an election or a restart may make fail. */
  insist(...args: readonly string[]): Promise<Outcome> {
    return this.#insistOn(() => this.console!, args);
  }

  async #insistOn(host: () => Host, args: readonly string[]): Promise<Outcome> {
    for (let tries = 1; tries < 6; tries += 1) {
      const outcome = await this.run(host(), ...args);
      if (outcome.code === 0) return outcome;
      await this.time.sleep(5 * tries * POLL_MS);
    }
    return this.require(host(), ...args);
  }

  /** Undefined if no node answers. */
  async health(): Promise<Health | undefined> {
    const monitor = await this.#connectMonitor();
    // A command fails with an error, and the monitor must outlast it.
    return monitor?.process.call(() => monitor.calls.askAny('AdminHealth', {}).catch(() => undefined));
  }

  /** The status of each node that answers. */
  async statuses(): Promise<Map<Host, ReplyOf<'AdminStatus'>>> {
    const monitor = await this.#connectMonitor();
    const statuses = new Map<Host, ReplyOf<'AdminStatus'>>();
    for (const host of this.hosts) {
      const id = host.id as NodeId;
      const answer = await monitor?.process.call(() =>
        monitor.calls.ask<ReplyOf<'AdminStatus'>>(id, 'AdminStatus', {}),
      );
      if (answer !== undefined && 'result' in answer) statuses.set(host, answer.result);
    }
    return statuses;
  }

  /** Starts a process on the clients' machine, which does only what `call` gives it. */
  startOutside(name: string): { process: OsProcess; programs: () => typeof Programs } {
    const launch = {
      argv: [name],
      env: { PREDASTORE_NATIVE: 'off' },
      output: (text: string) => this.#options.log(name, text.trimEnd()),
    };
    const process = this.outside.machine.spawn(launch, () => undefined)!;
    return { process, programs: () => this.#options.load(process) };
  }

  async until(what: string, holds: () => boolean): Promise<void> {
    const deadlineMs = this.time.nowMs + PATIENCE_MS;
    while (!holds()) {
      if (this.time.nowMs > deadlineMs) throw new Violation(`the simulation waited in vain until ${what}`);
      await this.time.sleep(POLL_MS / 4);
    }
  }

  within<T>(what: string, work: Promise<T>, onTimeout?: () => void): Promise<T> {
    return new Promise((resolve, reject) => {
      const timer = this.time.after(PATIENCE_MS, () => {
        reject(new Violation(`the simulation waited in vain until ${what}`));
        onTimeout?.();
      });
      void work.then(resolve, reject).finally(() => timer.cancel());
    });
  }

  /** The keys must survive a power cut right after the command. */
  async #setUp(host: Host, ...args: readonly string[]): Promise<void> {
    await this.#insistOn(() => host, [...args, ...SETUP_FLAGS]);
    const { files } = host.machine;
    const written = [CONFIG_DIRECTORY, DATA_DIRECTORY].flatMap((path) => files.filesBelow(path));
    const unsynced = written.filter((path) => !files.exists(path, 'synced'));
    if (unsynced.length > 0) throw new Violation(`${args[0]} has not synced ${unsynced.join(', ')}`);
  }

  /** Starts the node of a machine that has been set up. */
  async start(host: Host): Promise<void> {
    this.hosts.push(host);
    host.start();
    await this.until(`${host.name} is ready`, () => host.isReady);
  }

  async #connectMonitor() {
    const urls = this.natsUrls;
    if (this.#monitor?.urls === urls.join()) return this.#monitor;
    this.#monitor?.process.exit(0);
    const { process, programs } = this.startOutside('monitor');
    const connect = async () => (await programs().monitor()).connectMonitor(urls, KEY_FILE);
    const calls = await process.call(() => connect().catch(() => undefined));
    if (calls === undefined) process.exit(1);
    return (this.#monitor = calls && { process, calls, urls: urls.join() });
  }
}

/** QUIC needs a native library, which would use real sockets. */
function withSettings(text: string, settings: Settings): string {
  const config = parse(text);
  for (const [name, table] of Object.entries(settings))
    config[name] = { ...(config[name] as object), ...table };
  return stringify({ ...config, transport: 'tls' });
}
