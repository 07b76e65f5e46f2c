// A machine with Predastore installed: it runs commands, and keeps `s3d` running as the systemd unit does.

import type { Archive } from './os/files/machine-files.ts';
import type { Machine } from './os/machine.ts';
import type { OsProcess } from './os/os-process.ts';
import { INSTALLED_AT } from './os/node/bundle.ts';
import { provideKernelFiles } from './os/proc.ts';
import type { LimitChange } from './small-limits.ts';

export const CONFIG_DIRECTORY = '/etc/predastore';
export const DATA_DIRECTORY = '/var/lib/predastore';
const ENVIRONMENT = {
  PREDASTORE_NATIVE: 'off',
  PREDASTORE_CONFIG_DIR: CONFIG_DIRECTORY,
  NATS_SERVER_BIN: '/usr/bin/nats-server',
  HOME: '/home/predastore',
};
/** `RestartSec` and `RestartPreventExitStatus` of config/predastore.service. */
const RESTART_MS = 2_000;
export const MISUSE = 2;
const RECENT_LINES = 40;
/** The operator presses Ctrl-C after this time. */
const WAIT_MS_MAX = 20_000;

export interface Outcome {
  readonly code: number | null;
  readonly stdout: string;
  readonly stderr: string;
}

export interface Command {
  readonly process: OsProcess;
  /** Grows while the command runs. */
  readonly output: { stdout: string; stderr: string };
  readonly outcome: Promise<Outcome>;
}

export interface HostOptions {
  readonly log: (line: string) => void;
  /** Called with the arguments of `predastore`, before it runs. Its result is called when it has succeeded. */
  readonly onCommand: (args: readonly string[]) => () => void;
  readonly limitChanges: readonly LimitChange[];
  /** Gives the size of each new disk. Absent: no client can fill it. */
  readonly nextDiskBytes?: (() => number) | undefined;
}

export class Host {
  readonly machine: Machine;
  /** The mount points of the disks that the node has taken, beside the data directory. */
  readonly disks: string[] = [];
  /** The last lines of the node's log, since the operator last started it. */
  recentLog: string[] = [];
  /** The running `s3d` has logged that it is ready. */
  isReady = false;
  /** When the last scrub that the node has finished began. */
  scrubbedMs = 0;
  node: OsProcess | undefined;
  /** A snapshot of the data directory from an earlier episode, and the number of further disks then. */
  backup: { readonly files: Archive; readonly disks: number } | undefined;
  #isEnabled = false;
  #scrubStartedMs = 0;
  #nodeId: number | undefined;
  readonly #log: HostOptions['log'];
  readonly #onCommand: HostOptions['onCommand'];
  readonly #nextDiskBytes: HostOptions['nextDiskBytes'];
  readonly #environment: Record<string, string>;

  constructor(machine: Machine, { log, onCommand, limitChanges, nextDiskBytes }: HostOptions) {
    this.#environment = { ...ENVIRONMENT, ...Object.fromEntries(limitChanges.map((name) => [name, 'yes'])) };
    this.#nextDiskBytes = nextDiskBytes;
    this.#onCommand = onCommand;
    this.machine = machine;
    this.#log = log;
    machine.files.hasHoles = machine.chance.fork('holes').chance(0.5);
    provideKernelFiles(machine);
    machine.files.writeFile(`${INSTALLED_AT}/package.json`, '{ "version": "0.0.0" }');
    this.#mount(DATA_DIRECTORY);
  }

  get name(): string {
    return this.machine.name;
  }

  /** Known once `init` or `join` has run. */
  get id(): number {
    const read = () => this.machine.files.readFile(`${CONFIG_DIRECTORY}/environment`).toString();
    return (this.#nodeId ??= Number(/NODE=["']?(\d+)/.exec(read())![1]));
  }

  get nodeDirectory(): string {
    return `${DATA_DIRECTORY}/node-${this.id}`;
  }

  get natsServer(): OsProcess | undefined {
    return [...this.machine.processes.values()].find(({ argv }) => argv[0] === ENVIRONMENT.NATS_SERVER_BIN);
  }

  /** Mounts a new, empty disk, and returns its path. */
  attachDisk(): string {
    const path = `/mnt/disk${this.machine.files.disks.length}`;
    this.#mount(path);
    return path;
  }

  /** Starts `predastore` with these arguments. The machine must be on. */
  launch(args: readonly string[], program = 'predastore'): Command {
    const output = { stdout: '', stderr: '' };
    const { time } = this.machine;
    const onSuccess = this.#onCommand(args);
    const process = this.machine.spawn({
      argv: [program, ...args],
      env: this.#environment,
      output: (text, stream) => (output[stream] += text),
    })!;
    this.#log(`$ ${program} ${args.join(' ')}`);
    const outcome = new Promise<Outcome>((resolve) =>
      process.onExit(({ code }) => {
        this.#log(`${program} ${args[0]} exits with ${code}: ${output.stdout}${output.stderr}`.trim());
        time.after(0, () => {
          if (code === 0) onSuccess();
          resolve({ code, ...output });
        });
      }),
    );
    return { process, output, outcome };
  }

  /** Runs a command that may wait for as long as a fault lasts. */
  runBriefly(args: readonly string[]): Promise<Outcome> {
    const { process, outcome } = this.launch(args);
    const timer = this.machine.time.after(WAIT_MS_MAX, () => process.signal('SIGKILL'));
    return outcome.finally(() => timer.cancel());
  }

  /** `systemctl enable --now predastore` */
  start(): void {
    this.#isEnabled = true;
    this.recentLog = [];
    this.#startNode();
  }

  /** `systemctl disable --now predastore` */
  async stop(): Promise<void> {
    this.#isEnabled = false;
    const { node, machine } = this;
    if (node === undefined) return;
    node.signal('SIGTERM');
    await new Promise((resolve) => node.onExit(() => machine.time.after(0, () => resolve(undefined))));
  }

  boot(): void {
    this.machine.boot();
    this.#startNode();
  }

  #mount(path: string): void {
    const { totalBytes, hasHoles } = this.machine.files.mount(path, { totalBytes: this.#nextDiskBytes?.() });
    this.#log(`${path} has ${totalBytes} bytes, and ${hasHoles ? 'can' : 'cannot'} have holes`);
  }

  #startNode(): void {
    if (!this.#isEnabled || this.node !== undefined) return;
    this.node = this.machine.spawn({
      argv: ['s3d'],
      env: this.#environment,
      output: (text) => this.#noteLog(text),
    });
    this.node?.onExit(({ code, signal }) => {
      this.#log(`s3d ends with ${signal ?? code}`);
      [this.node, this.isReady] = [undefined, false];
      // KillMode=mixed
      this.natsServer?.signal('SIGKILL');
      if (code !== MISUSE) this.machine.time.after(RESTART_MS, () => this.#startNode());
    });
  }

  #noteLog(text: string): void {
    this.isReady ||= text.includes('"msg":"ready"');
    if (text.includes('scrub pass started')) this.#scrubStartedMs = this.machine.time.nowMs;
    if (text.includes('scrub pass finished')) this.scrubbedMs = this.#scrubStartedMs;
    if (this.recentLog.push(text) > RECENT_LINES) this.recentLog.shift();
    this.#log(text.trimEnd());
  }
}
