// A process of a simulated machine: its arguments, output, signals and exit.

import { EventEmitter } from 'node:events';
import type { Timer } from '../../../../src/base/platform/clock.ts';
import type { SeededChance } from '../../../support/seeded-chance.ts';
import { SimProcess } from '../../sim-process.ts';
import type { Machine } from './machine.ts';
import type { Endpoint } from './network.ts';

export interface Launch {
  /** The program and its arguments. */
  readonly argv: readonly string[];
  readonly env?: Readonly<Record<string, string | undefined>>;
  /** Receives what the process writes to its standard output and error. */
  readonly output?: (text: string, stream: 'stdout' | 'stderr') => void;
}

export interface Exit {
  readonly code: number | null;
  readonly signal: NodeJS.Signals | null;
}

export class OsProcess extends SimProcess {
  readonly machine: Machine;
  readonly pid: number;
  readonly argv: readonly string[];
  readonly env: Record<string, string | undefined>;
  readonly chance: SeededChance;
  readonly startedMs: number;
  readonly monotonicStartMs: number;
  /** The handlers of signals. A signal without one ends the process. */
  readonly signals = new EventEmitter();
  readonly write: NonNullable<Launch['output']>;
  /** The connections that the process has open. */
  readonly endpoints = new Set<Endpoint>();
  /** Undefined while the process runs. */
  exited: Exit | undefined;
  /** The number of events that have run in the process. /proc shows it as CPU time. */
  events = 0;
  /** Runs before each event. The bundled programs switch to the variables of this process in it. */
  onEvent: (() => void) | undefined;
  readonly #cleanups = new Set<(exit: Exit) => void>();

  constructor(machine: Machine, pid: number, { argv, env = {}, output = () => undefined }: Launch) {
    super(machine.time);
    this.machine = machine;
    this.pid = pid;
    this.argv = argv;
    this.env = { ...env };
    this.write = output;
    this.chance = machine.chance.fork(`process ${pid}`);
    this.startedMs = machine.time.nowMs;
    this.monotonicStartMs = this.clock.monotonicMs();
  }

  /** The wall clock of the machine. */
  nowMs(): number {
    return this.clock.nowMs() + this.machine.skewMs;
  }

  /** Runs `action` in this process: late if the process is paused, and never if it has ended. */
  after(delayMs: number, action: () => void): Timer {
    return this.clock.after(delayMs, action);
  }

  override run(action: () => void): void {
    super.run(() => {
      this.events += 1;
      this.onEvent?.();
      try {
        action();
      } catch (error) {
        // The signal has ended the process in the middle of this event.
        if (this.exited?.signal !== 'SIGBUS') throw error;
      }
    });
  }

  /** Runs `work` in this process. The caller, which is outside any process, continues in a later event. */
  call<T>(work: () => Promise<T> | T): Promise<T> {
    const { time } = this.machine;
    return new Promise((resolve, reject) =>
      this.after(0, () => {
        new Promise<T>((done) => done(work())).then(
          (value) => time.after(0, () => resolve(value)),
          (error: unknown) => time.after(0, () => reject(error)),
        );
      }),
    );
  }

  /**
   * Registers what the kernel releases when the process ends, or a parent that waits for it. `cleanup` runs
   * outside any process. Returns the function that cancels the registration.
   */
  onExit(cleanup: (exit: Exit) => void): () => void {
    if (this.exited === undefined) this.#cleanups.add(cleanup);
    else cleanup(this.exited);
    return () => this.#cleanups.delete(cleanup);
  }

  signal(name: NodeJS.Signals): void {
    if (name === 'SIGSTOP') this.freeze();
    else if (name === 'SIGCONT') this.thaw();
    else if (name === 'SIGKILL' || this.signals.listenerCount(name) === 0)
      this.#end({ code: null, signal: name });
    else this.after(0, () => this.signals.emit(name, name));
  }

  exit(code: number): void {
    this.#end({ code, signal: null });
  }

  #end(exit: Exit): void {
    if (this.exited !== undefined) return;
    this.exited = exit;
    this.machine.time.note(`${this.machine.name} ${this.pid} ends with ${exit.signal ?? exit.code}`);
    this.kill();
    for (const cleanup of [...this.#cleanups]) cleanup(exit);
    this.#cleanups.clear();
  }
}
