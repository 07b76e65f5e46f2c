// Machines for tests of `predastore init` and `join`. Each has its own address, configuration directory and
// data directory, and runs the built programs as an operator would. Needs `npm run build`.
//
// The directories are temporary, so no test touches /etc, /var/lib or systemd.

import { spawn } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, mkdtemp, open, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { S3Client } from '@aws-sdk/client-s3';
import { endpointOf } from '../../src/tools/cli/local/endpoint-probe.ts';
import { NODE_POOL_THREADS } from '../../src/tools/cli/local/local-cluster.ts';
import { NODE_PROCESS_FLAGS } from '../../src/base/platform/process-flags.ts';
import { loadConfig } from '../../src/contracts/config/load-config.ts';
import { readPointer } from '../../src/storage/data-directory/metadata-location.ts';
import { runningProcess, signalProcess } from '../../src/storage/data-directory/process-record.ts';
import { readInstalledNode } from '../../src/cluster/enrollment/installed-node.ts';
import { natsRecordFile } from '../../src/cluster/nats-server/nats-supervisor.ts';
import { COMMAND_FLAGS, ENTRY, PREDASTORE, natsServerPath, sdkClientOf } from './cluster.ts';
import { reserveNetwork } from './reservations.ts';
import { until, untilValue } from './until.ts';

const ROOT = fileURLToPath(new URL('../..', import.meta.url));
const WAIT_LIMIT_MS = 120_000;

export interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface MachineOptions {
  /** Default: the next loopback address of the group. */
  readonly address?: string;
  /** Runs every program of the machine, such as `['ip', 'netns', 'exec', 'host1']`. */
  readonly prefix?: readonly string[];
  readonly environment?: Readonly<Record<string, string>>;
}

/** A group of machines in one temporary directory. */
export class Machines {
  readonly all: Machine[] = [];
  readonly directory: string;
  readonly network: string;
  readonly #natsServer: string;

  private constructor(directory: string, network: string, natsServer: string) {
    this.directory = directory;
    this.network = network;
    this.#natsServer = natsServer;
  }

  /** `network` is the first three bytes of the addresses. */
  static async create(network = reserveNetwork()): Promise<Machines> {
    const natsServer = await natsServerPath();
    return new Machines(await mkdtemp(join(tmpdir(), 'predastore-machines-')), network, natsServer);
  }

  /** A machine on which nothing is set up yet. */
  add(options: MachineOptions = {}): Machine {
    const number = this.all.length + 1;
    const machine = new Machine(join(this.directory, `machine-${number}`), {
      address: options.address ?? `${this.network}.${number}`,
      prefix: options.prefix ?? [],
      environment: { NATS_SERVER_BIN: this.#natsServer, ...options.environment },
    });
    this.all.push(machine);
    return machine;
  }

  /** Kills every node and removes every file. */
  async close(): Promise<void> {
    await Promise.all(this.all.map((machine) => machine.close()));
    await rm(this.directory, { recursive: true, force: true, maxRetries: 5 });
  }
}

export class Machine {
  readonly address: string;
  /** Holds the other two directories. Tests may put more there, such as disks. */
  readonly directory: string;
  readonly configDir: string;
  readonly dataDir: string;
  /** A built checkout of another release, whose programs the machine runs from now on. */
  release: string | undefined;
  readonly #options: Required<MachineOptions>;
  /** A node that waits for its machine has written no record of its process. */
  #waitingPid: (() => number | undefined) | undefined;
  readonly #clients: S3Client[] = [];

  constructor(directory: string, options: Required<MachineOptions>) {
    this.address = options.address;
    this.directory = directory;
    this.configDir = join(directory, 'etc');
    this.dataDir = join(directory, 'data');
    this.#options = options;
  }

  /** `predastore init`; resolves with its JSON output when the node serves. */
  init(...flags: readonly string[]): Promise<Record<string, unknown>> {
    return this.json('init', ...this.setupFlags, ...flags);
  }

  /** `predastore token add`; resolves with the token. */
  async token(...flags: readonly string[]): Promise<string> {
    return (await this.json<{ token: string }>('token', 'add', ...flags)).token;
  }

  /** `predastore join` with a token, or with a new token of a node; resolves when this node is in the ring. */
  async join(via: Machine | string, ...flags: readonly string[]): Promise<Record<string, unknown>> {
    const token = typeof via === 'string' ? via : await via.token();
    return documentOf('join', await this.tryJoin(token, '--json', ...flags));
  }

  tryJoin(token: string, ...flags: readonly string[]): Promise<Outcome> {
    return this.run([...this.#command, 'join', '-', ...this.setupFlags, ...flags], token);
  }

  get setupFlags(): readonly string[] {
    return ['--address', this.address, '--data-dir', this.dataDir];
  }

  /** Runs a command on this machine, whatever its exit code. */
  predastore(...args: readonly string[]): Promise<Outcome> {
    return this.run([...this.#command, ...args]);
  }

  /** Runs a command with `--json`. Throws unless it exits with 0. */
  async json<T = Record<string, unknown>>(...args: readonly string[]): Promise<T> {
    return documentOf(args.join(' '), await this.predastore(...args, '--json'));
  }

  /**
   * Runs `predastore metadata` with a change of the members. A node that is starting or answers late counts as
   * not running, and that refusal changes nothing, so the command is then repeated.
   */
  async changeMembers(...args: readonly string[]): Promise<void> {
    const outcome = await untilValue(
      () => this.predastore('metadata', ...args, '--json'),
      ({ stderr }) => !stderr.includes('is not running'),
      WAIT_LIMIT_MS,
    );
    documentOf(`metadata ${args.join(' ')}`, outcome);
  }

  /** Runs any program with this machine's prefix and variables. `predastore` and `s3d` are on its PATH. */
  run(command: readonly string[], input = ''): Promise<Outcome> {
    const [program = '', ...args] = [...this.#options.prefix, ...command];
    const child = spawn(program, args, { env: this.#environment });
    return new Promise((resolve, reject) => {
      const output = { stdout: '', stderr: '' };
      for (const name of ['stdout', 'stderr'] as const)
        child[name].on('data', (chunk: Buffer) => (output[name] += chunk.toString()));
      child.once('error', reject).once('close', (code) => resolve({ code, ...output }));
      // A command that refuses its flags does not read its input.
      child.stdin.on('error', () => undefined).end(input);
    });
  }

  /** The node id, once the machine is set up. */
  get id(): number {
    return readInstalledNode(this.configDir).id!;
  }

  /** `<data directory>/node-<id>` */
  get nodeDir(): string {
    return join(this.dataDir, `node-${this.id}`);
  }

  get endpoint(): string {
    const config = loadConfig(join(this.configDir, 'cluster.toml'));
    return endpointOf(
      config,
      config.nodes.find(({ id }) => id === this.id)!,
    )!;
  }

  /** What an S3 client needs to act as the admin. */
  get access(): { region: string; accessKeyId: string; secretAccessKey: string; ca: Buffer } {
    const { region, credentials } = loadConfig(join(this.configDir, 'cluster.toml'));
    const { accessKeyId, secretAccessKey } = credentials[0]!;
    return { region, accessKeyId, secretAccessKey, ca: readFileSync(join(this.configDir, 'ca.pem')) };
  }

  /** A client of this node's endpoint, in the network namespace of the test. It is closed with the machine. */
  s3(maxAttempts = 1, otherKey?: { accessKeyId: string; secretAccessKey: string }): S3Client {
    const { region, ca, ...credentials } = this.access;
    const { endpoint } = this;
    const client = sdkClientOf(ca, { endpoint, region, credentials: otherKey ?? credentials, maxAttempts });
    this.#clients.push(client);
    return client;
  }

  /** Starts `s3d` without flags, and waits for nothing. Resolves with a function that says whether it has ended. */
  async launch(): Promise<() => boolean> {
    await mkdir(this.dataDir, { recursive: true });
    const { length } = await this.log();
    const log = await open(join(this.dataDir, 's3d.log'), 'a');
    // The code cache of s3d is valid only with these flags.
    const s3d = [process.execPath, ...NODE_PROCESS_FLAGS, this.#program(ENTRY)];
    const [program = '', ...args] = [...this.#options.prefix, ...s3d];
    const child = spawn(program, args, {
      env: { UV_THREADPOOL_SIZE: NODE_POOL_THREADS, ...this.#environment },
      stdio: ['ignore', log.fd, log.fd],
      detached: true,
    });
    child.unref();
    await log.close();
    const hasEnded = (): boolean => (child.exitCode ?? child.signalCode) !== null;
    const isWaiting = async () => (await this.log()).includes('has to wait for this machine', length);
    // From here on `kill` and `stop` find the process.
    await until(async () => hasEnded() || (await this.pid()) !== undefined || isWaiting(), WAIT_LIMIT_MS);
    if (await isWaiting()) this.#waitingPid = () => (hasEnded() ? undefined : child.pid);
    return hasEnded;
  }

  /** Starts the node and waits until it logs that it is ready. Throws with the log if it ends instead. */
  async start(): Promise<void> {
    const { length } = await this.log();
    const newLog = async (): Promise<string> => (await this.log()).slice(length);
    const hasEnded = await this.launch();
    await until(async () => hasEnded() || (await newLog()).includes('"msg":"ready"'), WAIT_LIMIT_MS);
    if (hasEnded()) throw new Error(`node ${this.id} has ended: ${(await newLog()).slice(-2000)}`);
  }

  /** A graceful shutdown. */
  async stop(): Promise<void> {
    const pid = await this.pid();
    if (pid !== undefined) signalProcess(pid, 'SIGTERM');
    await until(async () => (await this.pids()).length === 0, WAIT_LIMIT_MS);
  }

  /** Kills s3d and its NATS server at once, as a power cut would. */
  async kill(): Promise<void> {
    await until(async () => (await this.signal('SIGKILL')) === 0, WAIT_LIMIT_MS);
  }

  /** Signals s3d and its NATS server, for example with SIGSTOP. Resolves with the number of processes. */
  async signal(signal: NodeJS.Signals): Promise<number> {
    return (await this.pids()).filter((pid) => signalProcess(pid, signal)).length;
  }

  /** Of s3d; undefined if it does not run. */
  async pid(): Promise<number | undefined> {
    return (await runningProcess(join(this.nodeDir, 's3d.process.json')))?.pid ?? this.#waitingPid?.();
  }

  async log(): Promise<string> {
    const file = join(this.dataDir, 's3d.log');
    return existsSync(file) ? readFile(file, 'utf8') : '';
  }

  async close(): Promise<void> {
    for (const client of this.#clients) client.destroy();
    if (existsSync(join(this.configDir, 'environment'))) await this.kill();
  }

  get #command(): readonly string[] {
    return [process.execPath, ...COMMAND_FLAGS, this.#program(PREDASTORE)];
  }

  #program(path: string): string {
    if (this.release === undefined) return path;
    // Earlier releases have no bundle of s3d.
    return join(this.release, relative(ROOT, path).replace('s3d.cjs', 's3d.js'));
  }

  async pids(): Promise<number[]> {
    const metadata = readPointer(this.nodeDir)?.path ?? this.nodeDir;
    const nats = await runningProcess(natsRecordFile(join(metadata, 'nats')));
    return [await this.pid(), nats?.pid].filter((pid) => pid !== undefined);
  }

  get #environment(): NodeJS.ProcessEnv {
    const inherited = Object.entries(process.env).filter(([name]) => !/^(PREDA|NATS_)/.test(name));
    return {
      ...Object.fromEntries(inherited),
      PATH: `${join(this.release ?? ROOT, 'bin')}:${process.env['PATH'] ?? ''}`,
      PREDASTORE_CONFIG_DIR: this.configDir,
      ...this.#options.environment,
    };
  }
}

function documentOf<T>(command: string, { code, stdout, stderr }: Outcome): T {
  if (code !== 0) throw new Error(`predastore ${command} exited with ${code}: ${stderr}${stdout}`);
  return JSON.parse(stdout) as T;
}
