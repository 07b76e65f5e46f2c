// Starts, monitors, restarts and stops the embedded NATS server of this process.
//
// Invariants:
//   1. At most one server runs on a data directory. A server left over from a killed run is stopped first; it
//      is found by its process record, never by name.
//   2. A server that exits is restarted with exponential backoff for as long as this process runs. Only
//      repeated exits before it was ever ready fail the start.
//   3. `stop` ends the server in any state. The server also ends when this process exits, except by kill -9.
//   4. Startup and shutdown have no fixed timeout, because their duration grows with the metadata. The
//      supervisor gives up only on a server that makes no progress (progress-watchdog.ts).

import { spawn, type ChildProcess } from 'node:child_process';
import { open, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { PredastoreError, messageOf } from '../../base/core/errors.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { makePrivateDirectory, PRIVATE_MODE, replaceFile } from '../../base/platform/atomic-file.ts';
import { backoffMs } from '../../base/platform/random.ts';
import { AT_ONCE, supervise, Task } from '../../base/platform/task.ts';
import { SILENCE_MAX_MS, ProgressWatchdog } from './progress-watchdog.ts';
import { greetingAt } from './port-probes.ts';
import { currentActivityIn, tailOf } from './log-tail.ts';
import {
  endProcess,
  recordOf,
  stopRecorded,
  writeRecord,
  type StopOptions,
} from '../../storage/data-directory/process-record.ts';
import { counted } from '../../base/core/amounts.ts';
import { joinHostPort } from '../../base/core/host-port.ts';

const READY_POLL_MS = 50;
/** After this many exits before the server was ever ready, the supervisor gives up. */
const EARLY_EXITS_MAX = 3;
const RESTART_DELAY_MS = { least: 200, base: 400, max: 15_000 };
/** A server that ran this long was healthy, so the restart delay is reset. */
const HEALTHY_UPTIME_MS = 60_000;

export interface NatsSupervisorOptions extends Pick<Runtime, 'clock' | 'logger' | 'random'> {
  readonly binary: string;
  /** The environment of the server. Default: that of this process. */
  readonly environment?: NodeJS.ProcessEnv | undefined;
  /** Configuration, process record, log and JetStream store live here. */
  readonly directory: string;
  /** The text of nats.conf. */
  readonly conf: string;
  readonly serverName: string;
  readonly host: string;
  readonly port: number;
}

/** The path of the server's process record. */
export function natsRecordFile(directory: string): string {
  return join(directory, 'nats.process.json');
}

/**
 * A nats-server may take as long to stop as it makes progress. `onWait` is called periodically to report that
 * it still does.
 */
export function natsStopOptions(clock: Clock, onWait: (waitedMs: number) => void): StopOptions {
  const watch = new ProgressWatchdog(clock, onWait);
  return { clock, mayGoOn: async (_waitedMs, pid) => !(await watch.isSilent(pid)) };
}

export function natsConfFile(directory: string): string {
  return join(directory, 'nats.conf');
}

type Reporting = Pick<NatsSupervisorOptions, 'clock' | 'logger'>;

/** Stops the server that a killed process has left running in `directory`, if there is one. */
export async function stopLeftoverServer(directory: string, reporting: Reporting): Promise<void> {
  const options = loggedStop('the nats-server of an earlier run', reporting);
  if (await stopRecorded(natsRecordFile(directory), options))
    reporting.logger.warn('ended the nats-server of an earlier run', { directory });
}

function loggedStop(name: string, { clock, logger }: Reporting): StopOptions {
  return natsStopOptions(clock, (waitedMs) =>
    logger.info(`${name} is writing its state: waiting for it to exit`, { waitedS: inSeconds(waitedMs) }),
  );
}

/** Servers of this process that were not stopped yet. */
const living = new Set<NatsSupervisor>();

export class NatsSupervisor {
  readonly #options: NatsSupervisorOptions;
  readonly #stopping = new AbortController();
  #child: ChildProcess | undefined;
  #conf: string;
  #exits = 0;
  #lastEnding = '';
  #guarding: Promise<void> = Promise.resolve();
  readonly #endWithUs = (): void => void this.#child?.kill('SIGTERM');

  private constructor(options: NatsSupervisorOptions) {
    this.#options = options;
    this.#conf = options.conf;
  }

  /** Resolves when the server answers, however long it takes to restore its streams. */
  static async start(options: NatsSupervisorOptions): Promise<NatsSupervisor> {
    const { directory } = options;
    await makePrivateDirectory(directory);
    const supervisor = new NatsSupervisor(options);
    await stopLeftoverServer(directory, options);
    await replaceFile(natsConfFile(directory), options.conf, PRIVATE_MODE);
    living.add(supervisor);
    process.once('exit', supervisor.#endWithUs);
    supervisor.#guarding = supervisor.#guard();
    supervise(supervisor.#guarding, options.logger, 'watching nats-server');
    try {
      await supervisor.#untilReady();
    } catch (error) {
      await supervisor.stop();
      throw error;
    }
    return supervisor;
  }

  /** The process that runs now, if any. */
  get pid(): number | undefined {
    return this.#child?.pid;
  }

  /** How often the server has ended before `stop`. */
  get exits(): number {
    return this.#exits;
  }

  /** Ends every server of this process, also those that are still starting and have no owner yet. */
  static async stopAll(): Promise<void> {
    await Promise.all([...living].map((supervisor) => supervisor.stop()));
  }

  /** Stops the server and its supervision, however long the server takes to flush. It is idempotent. */
  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#endChild();
    await this.#guarding;
    await rm(natsRecordFile(this.#options.directory), { force: true });
    process.off('exit', this.#endWithUs);
    living.delete(this);
  }

  /** Ends the running process, which is then started again like one that has exited by itself. */
  async restart(): Promise<void> {
    await this.#endChild();
  }

  async #endChild(): Promise<void> {
    const child = this.#child?.pid === undefined ? undefined : await recordOf(this.#child.pid);
    if (child !== undefined) await endProcess(child, loggedStop('nats-server', this.#options));
  }

  /** Replaces nats.conf and makes the server read it again. Its connections stay open. */
  async reconfigure(conf: string): Promise<void> {
    if (conf === this.#conf) return;
    await replaceFile(natsConfFile(this.#options.directory), conf, PRIVATE_MODE);
    this.#conf = conf;
    this.#child?.kill('SIGHUP');
  }

  #guard(): Promise<void> {
    const { clock, random, logger } = this.#options;
    let attempt = 0;
    const step = async (task: Task): Promise<number> => {
      const startedMs = clock.monotonicMs();
      const ending = await this.#runOnce().catch((error: unknown) => messageOf(error));
      if (this.#isStopping()) return AT_ONCE;
      task.noteFailure(ending);
      this.#exits += 1;
      this.#lastEnding = ending;
      attempt = clock.monotonicMs() - startedMs > HEALTHY_UPTIME_MS ? 0 : attempt + 1;
      const { least, base, max } = RESTART_DELAY_MS;
      const delayMs = least + backoffMs(random, attempt, base, max);
      logger.error('nats-server exited; restarting it', { ending, delayMs, output: await this.#logTail() });
      return delayMs;
    };
    return new Task({ name: 'watching nats-server', clock, signal: this.#stopping.signal, step }).run();
  }

  /** Runs the server until it exits, and resolves with a description of the exit. */
  async #runOnce(): Promise<string> {
    const { binary, directory, environment } = this.#options;
    const output = await open(join(directory, 'nats.out'), 'w', PRIVATE_MODE);
    try {
      // Use a separate session, so that Ctrl-C reaches only s3d, which then stops the server cleanly.
      const child = spawn(binary, ['-c', natsConfFile(directory)], {
        stdio: ['ignore', output.fd, output.fd],
        detached: true,
        ...(environment === undefined ? {} : { env: environment }),
      });
      const ended = endingOf(child);
      this.#child = child;
      // An earlier `stop` has not seen this child. A later one lets it save its state.
      if (this.#isStopping()) child.kill('SIGKILL');
      if (child.pid !== undefined) await this.#record(child.pid);
      const ending = await ended;
      this.#child = undefined;
      return ending;
    } finally {
      await output.close();
    }
  }

  /** A failure is not fatal: the record is needed only to find a server that outlives a killed s3d. */
  async #record(pid: number): Promise<void> {
    try {
      await writeRecord(natsRecordFile(this.#options.directory), pid);
    } catch (error) {
      this.#options.logger.error('failed to write the process record of nats-server', { pid, error });
    }
  }

  async #untilReady(): Promise<void> {
    const { clock, host, port, serverName, logger } = this.#options;
    const watch = new ProgressWatchdog(clock, (waitedMs) => {
      const waiting = async (): Promise<void> => {
        const says = currentActivityIn(await tailOf(this.#logFile));
        logger.info('waiting for nats-server to load its streams', {
          waitedS: inSeconds(waitedMs),
          says,
        });
      };
      supervise(waiting(), logger, 'looking at the log of nats-server');
    });
    while (this.#exits < EARLY_EXITS_MAX) {
      if ((await greetingAt(host, port))?.serverName === serverName) return;
      if (this.#isStopping())
        throw new PredastoreError('cancelled', 'shutdown was requested while nats-server was starting');
      if (this.pid !== undefined && (await watch.isSilent(this.pid))) {
        const silence = `does not answer on ${joinHostPort({ host, port })} and has made no progress for ${inSeconds(SILENCE_MAX_MS)} s`;
        throw await this.#unsuitable(silence);
      }
      await clock.sleep(READY_POLL_MS);
    }
    // A further run would be cut short, and would hide the cause from `predastore recover`.
    this.#stopping.abort();
    const { directory } = this.#options;
    // Commands that only stop a server must not load the metadata layer.
    const { findStoreDamage } = await import('./store-damage.ts');
    const damage = await findStoreDamage(directory, clock);
    if (damage?.stopsMetadata !== true)
      throw await this.#unsuitable(`ended ${counted(this.#exits, 'time')} (${this.#lastEnding})`);
    throw new PredastoreError(
      'store-damaged',
      `nats-server cannot load its store in ${directory} (${damage.reason}). Stop the node, run "predastore recover --apply", and start it (docs/guide/recovery.md).`,
    );
  }

  async #unsuitable(what: string): Promise<PredastoreError> {
    return new PredastoreError('server-unsuitable', `nats-server ${what}: ${(await this.#logTail()).trim()}`);
  }

  #isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  get #logFile(): string {
    return join(this.#options.directory, 'nats.log');
  }

  /** The last lines of the server's log, for error messages. */
  async #logTail(): Promise<string> {
    const files = [join(this.#options.directory, 'nats.out'), this.#logFile];
    return (await Promise.all(files.map((file) => tailOf(file)))).join('');
  }
}

function inSeconds(ms: number): number {
  return Math.round(ms / 1000);
}

function endingOf(child: ChildProcess): Promise<string> {
  return new Promise((resolve) => {
    child.once('error', (error) => resolve(messageOf(error)));
    child.once('exit', (code, signal) => resolve(signal ?? `exit code ${String(code)}`));
  });
}
