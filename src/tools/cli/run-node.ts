// Runs one node in the foreground. SIGTERM and SIGINT start a graceful shutdown, and SIGHUP reloads the
// encryption key and the certificate.

import { availableParallelism } from 'node:os';
import { natsEnvironment } from '../../cluster/nats-server/nats-environment.ts';
import { RestartableNodes } from '../../node/restartable-nodes.ts';
import { warningsAboutNode } from '../../base/platform/node-release.ts';
import { applyProcessSettings, optimizeEarly } from '../../base/platform/process-flags.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { startTracing } from '../../base/platform/tracing/start-tracing.ts';
import { RUNNING_RELEASE } from '../../base/platform/version.ts';
import { systemClock } from '../../base/platform/clock.ts';
import { createLogger, isExpected } from '../../base/platform/json-logger.ts';
import { ignoreStreamErrors } from '../../base/platform/log-output.ts';
import type { Logger } from '../../base/platform/log.ts';
import { memoryLimitBytes } from '../../base/platform/process-usage.ts';
import { createMetrics } from '../../base/platform/prometheus.ts';
import { systemRandom } from '../../base/platform/random.ts';
import { SocketStore } from '../../base/platform/socket-store.ts';
import { supervise } from '../../base/platform/task.ts';
import { RecentLines } from '../../base/platform/recent-lines.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import { refuseExposedPublishedKey } from '../../contracts/config/published-key.ts';
import type { ResolvedSettings } from './s3d-settings.ts';
import { EXIT } from './command.ts';
import { isSystemdService } from '../../base/platform/journal.ts';
import { exitProcess } from '../../base/platform/exit.ts';
import { emptyDirectoryNotices, requireLateResources } from '../../node/late-resources.ts';
import { waitForMachine } from './wait-for-machine.ts';

/** An unresponsive trace collector must not delay the exit. */
const LAST_TRACES_MS = 2_000;

/** `resolve` is called again while the node waits for its machine, so that a corrected file takes effect. */
export async function runNode(resolve: () => ResolvedSettings, notices: readonly string[]): Promise<void> {
  applyProcessSettings();
  ignoreStreamErrors();
  const asked = signalled();
  // Without a listener, a reload would end a waiting node, which has yet to read its key and certificate.
  process.on('SIGHUP', () => undefined);
  const early = earlyLogOf(resolve);
  const sockets = SocketStore.open(process.env, systemClock, early);
  const command = await Promise.race([whenMachineIsReady(early), asked]);
  if (typeof command !== 'string')
    await serve({ ...command, notices: [...notices, ...command.notices] }, sockets, asked);
}

/** Warns before the node has a logger, with the level and the id that `resolve` has found by then. */
interface EarlyLog extends Pick<Logger, 'warn'> {
  readonly resolve: () => ResolvedSettings;
}

function earlyLogOf(resolve: () => ResolvedSettings): EarlyLog {
  let command: ResolvedSettings | undefined;
  let logger: Logger | undefined;
  return {
    resolve: () => (command = resolve()),
    warn: (message, fields) => {
      logger ??= createLogger(command?.logLevel ?? 'info', { node: command?.settings.node.id });
      logger.warn(message, fields);
    },
  };
}

function whenMachineIsReady(early: EarlyLog): Promise<ResolvedSettings> {
  const isSupervised = process.pid === 1 || isSystemdService();
  const attempt = async (): Promise<ResolvedSettings> => {
    const command = early.resolve();
    refuseExposedPublishedKey(command.settings.config);
    await requireLateResources(command.settings, { isSupervised });
    return { ...command, notices: [...command.notices, ...emptyDirectoryNotices(command.settings)] };
  };
  return waitForMachine(attempt, {
    clock: systemClock,
    isSupervised,
    report: (fields) => early.warn('the start has to wait for this machine', fields),
  });
}

async function serve(
  command: ResolvedSettings,
  sockets: SocketStore | undefined,
  asked: Promise<NodeJS.Signals>,
): Promise<void> {
  const { logLevel } = command;
  const natsServerEnvironment = natsEnvironment(process.env, {
    cores: availableParallelism(),
    memoryBytes: memoryLimitBytes(),
  });
  const settings = { ...command.settings, natsServerEnvironment };
  const reload = (): NodeSettings => ({ ...command.reload(), natsServerEnvironment });
  const log = new RecentLines();
  const logger = createLogger(logLevel, { node: settings.node.id }, log);
  exitOnBugs(logger);
  const tracing = await startTracing(process.env, settings.node.id, logger);
  const runtime: Runtime = {
    clock: systemClock,
    random: systemRandom,
    logger,
    logLevel,
    metrics: createMetrics(),
    tracer: tracing?.tracer,
  };
  const readAgain = (node: RestartableNodes): void => {
    supervise(node.rotateMasterKey(), logger, 'reading the encryption key again');
    supervise(node.renewCertificate(), logger, 'reading the certificate again');
  };
  let ready = undefined as RestartableNodes | undefined;
  let hasOldFiles = false as boolean;
  process.on('SIGHUP', () => {
    // A start may take long, and has read its files at the beginning.
    if (ready === undefined) hasOldFiles = true;
    else readAgain(ready);
  });
  logger.info('starting', { ...RUNNING_RELEASE, pid: process.pid, config: settings.config.file });
  for (const warning of warningsAboutNode(process.versions.node, systemClock.nowMs())) logger.warn(warning);
  for (const notice of command.notices) logger.warn(notice);
  if (sockets === undefined) SocketStore.warnIfInUnit(process.env, logger);
  const nodes = new RestartableNodes(settings, { reload, log, sockets, environment: process.env }, runtime);
  const node = await Promise.race([nodes.start(), asked]);
  if (typeof node === 'string') {
    logger.info('told to end while starting', { signal: node });
    await nodes.stop();
    return;
  }
  optimizeEarly();
  // Operators wait for the word "ready", so the other message must not contain it.
  if (node.isFenced) logger.warn('started fenced: this node answers only status requests and health checks');
  else logger.info('ready');
  ready = node;
  if (hasOldFiles) readAgain(node);
  const signal = await asked;
  logger.info('draining', { signal });
  await node.stop();
  await Promise.race([tracing?.stop(), systemClock.sleep(LAST_TRACES_MS)]);
  logger.info('stopped');
}

/** Resolves with the first termination signal. A second one ends the process at once. */
function signalled(): Promise<NodeJS.Signals> {
  return new Promise((resolve) => {
    let asked = false;
    const listen = (signal: NodeJS.Signals): void => {
      if (asked) exitProcess(EXIT.failed);
      asked = true;
      resolve(signal);
    };
    process.on('SIGTERM', listen);
    process.on('SIGINT', listen);
  });
}

/** After a bug the state of the process cannot be trusted, so it exits, and its supervisor restarts it. */
function exitOnBugs(logger: Logger): void {
  const end = (what: string) => (error: unknown) => {
    // The logger omits the stack of an expected error, but nothing has caught this one.
    const stack = error instanceof Error && isExpected(error) ? error.stack : undefined;
    logger.error(what, { error, stack });
    exitProcess(EXIT.failed);
  };
  process.on('uncaughtException', end('uncaught exception'));
  process.on('unhandledRejection', end('unhandled rejection'));
}
