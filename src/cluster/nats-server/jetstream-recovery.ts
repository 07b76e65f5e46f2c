// Restarts the embedded NATS server if JetStream has stopped after a write error and the disk works again.
//
// On a full disk nats-server disables JetStream. After another write error it stops the stream or Raft group
// concerned. The process keeps running in both cases, and resumes only when it is started again.
//
// Invariants:
//   1. The server is restarted only on its own report of such a fault, never because it is slow or silent.
//   2. It is restarted only after a probe has been written and synced in its store, with room to spare. Until
//      then it keeps routing messages, and a single server keeps answering what it can.
//   3. If the fault returns although the probe succeeds, the pause between restarts doubles, to a limit.
//   4. A server that is being removed from the cluster is not restarted. It disables JetStream too, and
//      must not run on its store again (local-server.ts). The removal can reach the server before its record
//      reaches the node, so a leaving member takes a disabled JetStream for the removal, unless it has seen
//      its disk fail.

import { messageOf } from '../../base/core/errors.ts';
import { systemFiles, type Files } from '../../base/platform/files.ts';
import { RepeatedNotice } from '../../base/platform/repeated-notice.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { Task } from '../../base/platform/task.ts';
import { WORKING_ROOM_BYTES } from '../../base/platform/space-account.ts';
import { natsUrlOf } from '../../contracts/config/config.ts';
import { connectBus, type Bus } from '../../net/bus/connection.ts';
import { ServerAdmin } from '../../net/bus/jetstream/server-admin.ts';
import { probeWrite } from '../../storage/disks/disk-probe.ts';
import { natsServerName, natsStoreOf, type NatsConfInput } from './nats-conf.ts';
import type { NatsSupervisor } from './nats-supervisor.ts';
import { busOptionsOf } from './start-bus.ts';

const LOOK_INTERVAL_MS = 5_000;
const PAUSE_MS = { least: 10_000, max: 300_000 };
const NOTICE_INTERVAL_MS = 60_000;
/** The complaints of the server's health check that only a restart ends. */
const STOPPED =
  /not enabled|write error|meta layer is not running|no space left|input\/output error|read-only file system/i;
const DISABLED = /not enabled/i;
/**
 * These also occur while streams are created or moved. They count if they outlast a fault of the disk, as on
 * a server that started during that fault.
 */
const NOT_LOADED = /could not be recovered|stream not found|node missing|monitor goroutine not running/;

/** `leaving`: an operator has asked for the removal of the server. `evicted`: that removal has begun. */
export type Membership = 'staying' | 'leaving' | 'evicted';

interface RecoveryParts extends Pick<Runtime, 'clock' | 'logger'> {
  /** Rejects if the server does not answer. */
  readonly complaints: () => Promise<readonly string[]>;
  readonly restart: () => Promise<void>;
  readonly membership: () => Membership;
  readonly files: Files;
  /** The directory of the server's streams. */
  readonly store: string;
}

interface RecoveryPlan extends Pick<RecoveryParts, 'membership'>, Omit<NatsConfInput, 'tls'> {
  readonly supervisor: Pick<NatsSupervisor, 'restart'>;
}

export async function startJetStreamRecovery(
  { config, node, masterKey, directory, supervisor, membership }: RecoveryPlan,
  { clock, random, ...runtime }: Runtime,
): Promise<{ stop(): Promise<void> }> {
  const logger = runtime.logger.child({ part: 'nats-server' });
  const login = { config, masterKey, role: 'system', name: `predastore-${node.id} supervisor` } as const;
  const options = await busOptionsOf(
    { ...login, servers: () => [natsUrlOf(node)], connectTimeoutMs: 0 },
    { clock, random, logger },
  );
  let bus: Bus | undefined;
  const recovery = new JetStreamRecovery({
    complaints: async () => {
      bus ??= await connectBus(options);
      return new ServerAdmin(bus.control).complaints(natsServerName(node));
    },
    restart: () => supervisor.restart(),
    membership,
    files: systemFiles,
    store: natsStoreOf(directory),
    clock,
    logger,
  });
  const task = new Task({
    name: 'watching JetStream',
    clock,
    everyMs: LOOK_INTERVAL_MS,
    sharedTickMs: LOOK_INTERVAL_MS,
    step: () => recovery.look(),
    onFailure: (reason) => logger.debug('nats-server did not report its health', { reason }),
  }).start(logger);
  return { stop: () => task.stop().then(() => bus?.close()) };
}

/** @internal */
export class JetStreamRecovery {
  readonly #parts: RecoveryParts;
  readonly #notice = new RepeatedNotice(NOTICE_INTERVAL_MS);
  #restartedMs = -Infinity;
  #pauseMs = 0;
  #hasDiskFailed = false;

  constructor(parts: RecoveryParts) {
    this.#parts = parts;
  }

  /** Asks the server once, and restarts it if that is due. */
  async look(): Promise<void> {
    const { clock, logger, store } = this.#parts;
    const complaints = await this.#parts.complaints();
    const stopped = complaints.find((complaint) => STOPPED.test(complaint));
    const fault = stopped ?? complaints.find((complaint) => NOT_LOADED.test(complaint));
    if (complaints.length === 0) this.#hasDiskFailed = false;
    const membership = this.#parts.membership();
    if (fault === undefined || membership === 'evicted') return;
    const obstacle = await this.#obstacle().catch(messageOf);
    if (obstacle === undefined) {
      if (this.#hasDiskFailed) await this.#restartIfDue(fault);
      else if (membership === 'leaving' && DISABLED.test(fault)) this.#noteLeaving();
      else if (stopped !== undefined) await this.#restartIfDue(fault);
      return;
    }
    this.#hasDiskFailed = true;
    if (this.#notice.isDue(obstacle, clock.monotonicMs()))
      logger.error('JetStream has stopped, and is restarted once its disk takes writes', {
        fault,
        obstacle,
        store,
      });
  }

  #noteLeaving(): void {
    const { clock, logger } = this.#parts;
    if (this.#notice.isDue('leaving', clock.monotonicMs()))
      logger.info('JetStream has stopped on this leaving member; restart the node if its removal stalls');
  }

  async #restartIfDue(fault: string): Promise<void> {
    const { clock, logger } = this.#parts;
    const sinceMs = clock.monotonicMs() - this.#restartedMs;
    if (sinceMs < this.#pauseMs) return;
    // A disk that was seen to fail explains the fault, so the previous restart was not in vain.
    const isRepeated = !this.#hasDiskFailed && sinceMs < 2 * PAUSE_MS.max;
    this.#pauseMs = isRepeated ? Math.min(2 * this.#pauseMs, PAUSE_MS.max) : PAUSE_MS.least;
    this.#hasDiskFailed = false;
    logger.warn('JetStream has stopped, and its disk takes writes: restarting nats-server', { fault });
    await this.#parts.restart();
    this.#restartedMs = clock.monotonicMs();
  }

  /** Why the server could not work on its disk; undefined if it could. Rejects on an I/O error. */
  async #obstacle(): Promise<string | undefined> {
    const { files, store } = this.#parts;
    const { availableBytes } = await files.statfs(store);
    if (availableBytes < WORKING_ROOM_BYTES) return 'the disk is full';
    const state = await probeWrite(files, store);
    return state === 'writable' ? undefined : `the disk is ${state}`;
  }
}
