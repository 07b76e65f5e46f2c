// Runs the nodes of an `s3d` process, and restarts them on request without ending the process. A restart
// therefore needs no supervisor, and looks the same to systemd, a container runtime and `predastore dev up`.
//
// Invariants:
//   1. A restart does not give up. If the nodes cannot start with the new settings, they start with the
//      previous ones, and if that fails too, both are tried again.
//   2. A restart that could not apply a change is refused before anything stops.
//   3. The S3 ports belong to the process, and stay open during a restart.

import { execFile } from 'node:child_process';
import { dirname } from 'node:path';
import { promisify } from 'node:util';
import { present } from '../base/core/assert.ts';
import { instanceOf, invalidConfig, messageOf, PredastoreError, undefinedOn } from '../base/core/errors.ts';
import type { ProcessControl } from '../base/platform/process-control.ts';
import { restartProgram } from '../base/platform/process-flags.ts';
import type { RecentLines } from '../base/platform/recent-lines.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import type { SocketStore } from '../base/platform/socket-store.ts';
import { supervise } from '../base/platform/task.ts';
import { installedRelease, releaseText, RUNNING_RELEASE } from '../base/platform/version.ts';
import { exitProcess } from '../base/platform/exit.ts';
import { NodeAccessError, readEnvironment } from '../cluster/enrollment/installed-node.ts';
import { NatsSupervisor } from '../cluster/nats-server/nats-supervisor.ts';
import type { NodeSettings } from '../contracts/config/node-settings.ts';
import { S3Endpoint } from '../s3/endpoint/s3-endpoint.ts';
import { checkStart } from './check-start.ts';
import { startNodes } from './node-process.ts';
import type { RunningNode } from './node.ts';

const RETRY_MS = 5_000;
const TRIAL_MS = 30_000;
/** EX_TEMPFAIL, after which both `Restart=always` and `on-failure` start the next process. */
const EXIT_TO_RESTART = 75;
const FROM_OUTSIDE = 'Restart it on its machine, for example with `systemctl restart predastore`';

interface RestartSources {
  /** Reads the settings from the files again. */
  readonly reload: () => NodeSettings;
  readonly log: RecentLines;
  readonly sockets: SocketStore | undefined;
  /** For the process that replaces this one. */
  readonly environment: NodeJS.ProcessEnv;
}

export class RestartableNodes implements ProcessControl, Omit<RunningNode, 'stopCompletely'> {
  startId = '';
  restartProblem: string | undefined;
  readonly #sources: RestartSources;
  readonly #runtime: Runtime;
  readonly #environmentText: string | undefined;
  readonly #sockets: SocketStore | undefined;
  readonly #endpoint: S3Endpoint;
  #settings: NodeSettings;
  /** Undefined while the nodes start. */
  #running: RunningNode | undefined;
  /** The first start, and the restarts that follow it one after the other. */
  #settled: Promise<unknown> = Promise.resolve();
  #isEnding = false;

  constructor(settings: NodeSettings, sources: RestartSources, runtime: Runtime) {
    this.#settings = settings;
    this.#sources = sources;
    this.#runtime = { ...runtime, processControl: this };
    this.#environmentText = environmentTextOf(settings);
    this.#sockets = sources.sockets;
    this.#endpoint = new S3Endpoint(runtime, this.#sockets);
  }

  get isFenced(): boolean {
    return this.#running?.isFenced === true;
  }

  async start(): Promise<this> {
    await (this.#settled = this.#startWith(this.#settings));
    // After a crash, a port that stays open would keep Viperblock from the other gates until the next start.
    if (!this.#endpoint.hasSpareSpinifexGate) await this.#sockets?.noteStarted();
    return this;
  }

  async stop(): Promise<void> {
    this.#isEnding = true;
    await this.#endpoint.drain('this node is stopping');
    // Of nodes that are starting, only a nats-server may have to write before it ends.
    await (this.#running?.stop() ?? NatsSupervisor.stopAll());
    await this.#endpoint.close();
  }

  async rotateMasterKey(): Promise<void> {
    await this.#settled;
    await this.#running?.rotateMasterKey();
  }

  async renewCertificate(): Promise<void> {
    await this.#settled;
    await this.#running?.renewCertificate();
  }

  recentLog(): string {
    return this.#sources.log.text;
  }

  async checkRestart(): Promise<void> {
    const [next, now] = [this.#sources.reload(), this.#settings];
    if (environmentTextOf(now) !== this.#environmentText)
      throw refusal('its environment file has changed, and only a new process reads that file');
    if (next.node.id !== now.node.id || next.basePath !== now.basePath)
      throw refusal('its files now name another node id or data directory');
    await checkStart(next, this.#runtime);
    if (isOtherReleaseInstalled()) await requireInstalledProgram(this.#canReplaceProgram);
  }

  restart(): void {
    const { startId } = this;
    const restarted = this.#settled.then(() => (startId === this.startId ? this.#restart() : undefined));
    this.#settled = restarted;
    supervise(restarted, this.#runtime.logger, 'restarting');
  }

  async #restart(): Promise<void> {
    const { logger, clock } = this.#runtime;
    logger.info('restarting on request');
    await this.#endpoint.drain('this node is restarting');
    await present(this.#running, 'the running nodes').stopCompletely();
    this.#running = undefined;
    await this.#runInstalledRelease();
    const previous = this.#settings;
    for (;;) {
      this.restartProblem = undefined;
      this.restartProblem = await this.#tryStart(this.#sources.reload, 'its files');
      if (this.restartProblem === undefined) return;
      if ((await this.#tryStart(() => previous, 'its previous settings')) === undefined) return;
      // A node that cannot start refuses connections.
      await Promise.all([this.#sockets?.clear(), this.#endpoint.close()]);
      await clock.sleep(RETRY_MS);
    }
  }

  get #canReplaceProgram(): boolean {
    return (this.#sockets ?? restartProgram) !== undefined;
  }

  /** Does not return if another release is installed, because that program replaces this one. */
  async #runInstalledRelease(): Promise<void> {
    const { logger } = this.#runtime;
    try {
      if (!this.#canReplaceProgram || !isOtherReleaseInstalled()) return;
      // Node.js aborts if it cannot run the program, which may have changed while the nodes stopped.
      await requireInstalledProgram(true);
      if (this.#isEnding) return;
      logger.info('starting the installed release', { ...installedRelease() });
      await this.#endpoint.close();
      // Node.js passes no socket on to the next program, and systemd passes them only to a new process.
      if (this.#sockets !== undefined) exitProcess(EXIT_TO_RESTART);
      else restartProgram?.(process.execArgv, this.#sources.environment);
    } catch (error) {
      logger.error('cannot start the installed release', { error });
    }
  }

  /** Resolves with the reason of a failure. Nothing is started once the process is ending. */
  async #tryStart(settingsOf: () => NodeSettings, source: string): Promise<string | undefined> {
    const { logger } = this.#runtime;
    if (this.#isEnding) return undefined;
    try {
      await this.#startWith(settingsOf());
      logger.info(this.isFenced ? 'started fenced' : 'ready');
      return undefined;
    } catch (error) {
      logger.error(`the node cannot start with ${source}`, { error });
      return messageOf(error);
    }
  }

  async #startWith(settings: NodeSettings): Promise<void> {
    this.startId = this.#runtime.random.bytes(8).toString('hex');
    this.#running = await startNodes(settings, this.#endpoint, this.#runtime);
    this.#settings = settings;
  }
}

/** Undefined if only the service manager may read the file. */
function environmentTextOf({ config }: NodeSettings): string | undefined {
  return undefinedOn(instanceOf(NodeAccessError), () => readEnvironment(dirname(config.file)));
}

function isOtherReleaseInstalled(): boolean {
  return releaseText(installedRelease()) !== releaseText(RUNNING_RELEASE);
}

async function requireInstalledProgram(canReplace: boolean): Promise<void> {
  const installed = `release ${releaseText(installedRelease())} is installed`;
  if (!canReplace)
    throw refusal(`${installed}, but Node.js ${process.versions.node} cannot replace a running program`);
  try {
    await promisify(execFile)(process.execPath, [...process.argv.slice(1, 2), '--version'], {
      timeout: TRIAL_MS,
    });
  } catch (error) {
    const message = `${installed}, but it does not run: ${messageOf(error)}. Install it again.`;
    throw invalidConfig(message, error);
  }
}

function refusal(problem: string): PredastoreError {
  return invalidConfig(`${problem}. ${FROM_OUTSIDE}.`);
}
