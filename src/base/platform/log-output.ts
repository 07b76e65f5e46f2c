// Writes to standard output or standard error in such a way that no state of the reader stops the process.
//
// Invariants:
//   O1. No write throws or makes the event loop wait. Text that the output refuses stays in a bounded buffer
//       and is tried again, whatever the error was. Lines beyond that bound are dropped and counted.
//   O2. A pipe, a socket or a terminal is written without blocking. A blocked write would hang the exit even
//       in the thread pool, because Node.js joins those threads.
//   O3. An exit writes what remains, and waits a limited time for a slow reader.
//
// These hold for a node. The log of a command is part of its output, all of which is delivered (exit.ts).

import { constants, fstatSync, openSync, write, writeSync } from 'node:fs';
import { systemCodeOf, undefinedOn } from '../core/errors.ts';
import { systemClock } from './clock.ts';
import { runsAsCommand } from './exit.ts';

type StreamName = 'stdout' | 'stderr';

const DESCRIPTORS = { stdout: 1, stderr: 2 } as const;
const WAITING_CHARACTERS_MAX = 10_000_000;
/** The rest of the buffer is for the node's own lines, which the access log must not displace. */
const BEHIND_CHARACTERS = 8_000_000;
/** A reader that is only slow must not be limited by the pause, so it starts short and doubles. */
const RETRY_MS = { first: 1, max: 250 };
const EXIT_PAUSE_MS = 10;
const EXIT_PAUSES_MAX = 200;
const NOTHING = Buffer.alloc(0);

export class LogOutput {
  /** Called with the number of dropped lines when there is room again. */
  onDropped: ((lines: number) => void) | undefined;
  readonly #name: StreamName;
  readonly #descriptor: number;
  readonly #mayBlock: boolean;
  /** What is being written. */
  #batch: Buffer = NOTHING;
  #waiting: string[] = [];
  #waitingCharacters = 0;
  #dropped = 0;
  #state: 'idle' | 'writing' | 'in-thread-pool' = 'idle';
  #retryMs = RETRY_MS.first;

  constructor(name: StreamName) {
    const descriptor = nonBlockingDescriptorOf(name);
    this.#name = name;
    this.#descriptor = descriptor ?? DESCRIPTORS[name];
    this.#mayBlock = descriptor === undefined;
    process.on('exit', () => this.#finish());
  }

  get isBehind(): boolean {
    return this.#waitingCharacters > BEHIND_CHARACTERS;
  }

  /** `text` ends with a line break. */
  write(text: string): void {
    if (runsAsCommand()) {
      process[this.#name].write(text);
      return;
    }
    if (this.#waitingCharacters >= WAITING_CHARACTERS_MAX) {
      this.#dropped += 1;
      return;
    }
    this.#waiting.push(text);
    this.#waitingCharacters += text.length;
    if (this.#state === 'idle') this.#continue();
  }

  #continue(): void {
    this.#state = 'writing';
    while (this.#hasBatch()) {
      if (this.#mayBlock) this.#writeInThreadPool();
      else if (this.#writeNow() === undefined) continue;
      else this.#retryLater();
      return;
    }
    this.#state = 'idle';
  }

  /** Makes the waiting lines the next batch if the previous one is written. */
  #hasBatch(): boolean {
    if (this.#batch.length > 0) return true;
    const dropped = this.#dropped;
    this.#batch = this.#waiting.length === 0 ? NOTHING : Buffer.from(this.#waiting.join(''));
    this.#waiting = [];
    this.#waitingCharacters = this.#dropped = 0;
    if (dropped > 0) this.onDropped?.(dropped);
    return this.#batch.length > 0;
  }

  /** Returns the code of the error if the output took nothing. */
  #writeNow(): string | undefined {
    try {
      this.#advance(writeSync(this.#descriptor, this.#batch));
      return undefined;
    } catch (error) {
      return systemCodeOf(error) ?? 'unknown';
    }
  }

  #writeInThreadPool(): void {
    this.#state = 'in-thread-pool';
    write(this.#descriptor, this.#batch, (error, bytes) => {
      if (error !== null) {
        this.#retryLater();
        return;
      }
      this.#advance(bytes);
      this.#continue();
    });
  }

  #advance(bytes: number): void {
    this.#batch = this.#batch.subarray(bytes);
    this.#retryMs = RETRY_MS.first;
  }

  #retryLater(): void {
    this.#state = 'writing';
    systemClock.after(this.#retryMs, () => this.#continue());
    this.#retryMs = Math.min(2 * this.#retryMs, RETRY_MS.max);
  }

  #finish(): void {
    if (this.#state === 'in-thread-pool') {
      // The thread pool completes its batch before the process ends. The pause lets it go first.
      this.#batch = NOTHING;
      pauseThread();
    }
    for (let pauses = 0; pauses < EXIT_PAUSES_MAX && this.#hasBatch();) {
      const failure = this.#writeNow();
      if (failure === undefined) continue;
      if (failure !== 'EAGAIN') return;
      pauses += 1;
      pauseThread();
    }
  }
}

let standard: LogOutput | undefined;

/** All loggers of the main thread and the access log share it, so that their lines do not cut each other. */
export function standardOutput(): LogOutput {
  standard ??= new LogOutput('stdout');
  return standard;
}

/** Node.js writes its own warnings through these streams, and a failure would be an uncaught exception. */
export function ignoreStreamErrors(): void {
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);
}

/** Undefined for a file, and for a terminal that this user may not open. */
function nonBlockingDescriptorOf(name: StreamName): number | undefined {
  const kind = fstatSync(DESCRIPTORS[name]);
  if (kind.isFIFO() || kind.isCharacterDevice()) {
    // The inherited descriptor shares its mode with other processes, which may change it at any time.
    const flags = constants.O_WRONLY | constants.O_NONBLOCK | constants.O_NOCTTY;
    const own = undefinedOn(
      (error) => systemCodeOf(error) !== undefined,
      () => openSync(`/proc/self/fd/${DESCRIPTORS[name]}`, flags),
    );
    if (own !== undefined) return own;
  }
  // Node.js makes a pipe or a socket non-blocking when it creates the stream for it.
  return kind.isFIFO() || kind.isSocket() ? process[name].fd : undefined;
}

function pauseThread(): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, EXIT_PAUSE_MS);
}
