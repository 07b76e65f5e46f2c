// A simulated machine: an address, a clock, disks, and the processes that run on it.

import { basename } from 'node:path';
import type { SeededChance } from '../../../support/seeded-chance.ts';
import type { SimTime } from '../../sim-time.ts';
import { MachineFiles } from './files/machine-files.ts';
import { Link } from './link.ts';
import type { Network } from './network.ts';
import { OsProcess, type Launch } from './os-process.ts';

/** Runs as the first event of a new process, which lives until it calls `exit` or is killed. */
export type Program = (process: OsProcess) => void;

export interface MachineOptions {
  readonly name: string;
  readonly address: string;
  readonly time: SimTime;
  readonly network: Network;
  readonly chance: SeededChance;
  /** The installed programs, by the last part of their path. */
  readonly programs: Readonly<Record<string, Program>>;
}

const START_MS = 5;

export class Machine {
  readonly name: string;
  readonly address: string;
  readonly time: SimTime;
  readonly network: Network;
  readonly chance: SeededChance;
  readonly files: MachineFiles;
  readonly link = new Link();
  readonly processes = new Map<number, OsProcess>();
  /** How far the wall clock is off. */
  skewMs = 0;
  isOn = true;
  boots = 1;
  bootedMs: number;
  /** The kernel does not run either, as in a paused virtual machine. */
  isPaused = false;
  /** Mapped files do not stay in memory, so processes see many page faults. */
  lacksMemory = false;
  readonly #programs: MachineOptions['programs'];
  #lastPid = 100;

  constructor({ name, address, time, network, chance, programs }: MachineOptions) {
    this.name = name;
    this.address = address;
    this.time = time;
    this.bootedMs = time.nowMs;
    this.network = network;
    this.chance = chance;
    this.files = new MachineFiles(time, chance.fork('files'));
    this.#programs = programs;
    network.attach(this);
  }

  /** Returns undefined if no such program is installed. */
  spawn(launch: Launch, program = this.#programs[basename(launch.argv[0]!)]): OsProcess | undefined {
    if (program === undefined || !this.isOn) return undefined;
    const process = new OsProcess(this, (this.#lastPid += 1), launch);
    this.processes.set(process.pid, process);
    process.onExit(() => this.processes.delete(process.pid));
    if (this.isPaused) process.freeze();
    process.after(START_MS, () => program(process));
    return process;
  }

  /** Peers are not told, and the disks keep an arbitrary part of what was not synced. */
  cutPower(): void {
    if (!this.isOn) return;
    this.isOn = false;
    this.isPaused = false;
    for (const process of [...this.processes.values()]) process.signal('SIGKILL');
    this.files.cutPower();
  }

  boot(): void {
    if (this.isOn) return;
    this.isOn = true;
    this.boots += 1;
    this.bootedMs = this.time.nowMs;
    this.network.retransmit();
  }

  pause(): void {
    this.isPaused = true;
    for (const process of this.processes.values()) process.freeze();
  }

  resume(): void {
    this.isPaused = false;
    for (const process of this.processes.values()) process.thaw();
    this.network.retransmit();
  }
}
