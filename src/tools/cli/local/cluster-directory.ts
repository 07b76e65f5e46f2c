// Stops and removes the development cluster in a directory. It follows what the directory holds, because a
// configuration file may have changed since the start, or be that of another cluster.
//
// One directory holds one cluster: `logs/`, `run/` (the process records), `certs/`, `encryption.key`,
// `node-<id>/` and `cluster-name`.
//
// Invariants:
//   1. Processes are stopped by their records, never by name, so an unrelated process is never signalled.
//   2. Nothing is deleted while a node uses one of the data directories.
//   3. Nothing is deleted from a directory that `predastore dev` has not prepared for this user.

import { lstat, readdir, rm, rmdir } from 'node:fs/promises';
import { join } from 'node:path';
import { invalidConfig } from '../../../base/core/errors.ts';
import { NODE_ID_MAX, nodeId, type NodeId } from '../../../base/core/ids.ts';
import {
  dataDirectoryOf,
  runningNode,
  userText,
  whileUnused,
} from '../../../storage/data-directory/data-directory.ts';
import { runningProcess, stopRecorded } from '../../../storage/data-directory/process-record.ts';
import { DRAIN_LIMIT_MS } from '../../../node/running-parts.ts';
import { natsRecordFile, natsStopOptions } from '../../../cluster/nats-server/nats-supervisor.ts';
import type { Clock } from '../../../base/platform/clock.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';

/** A stopping node has its own time limit, and this wait is slightly longer. */
const STOP_GRACE_MS = DRAIN_LIMIT_MS + 5_000;
/** The time that a node needs after its NATS server has exited. */
const LAST_STEPS_MS = 5_000;
/** The name of a data directory or of a process record. */
const NODE_ENTRY = /^node-([1-9]\d*)(?:\.json)?$/;
/** Together these identify a development cluster. A production node's base path lacks the first two. */
const MARKERS = ['logs', 'run', 'encryption.key'];
/** Holds the CLUSTER argument that the directory was last prepared for. Earlier releases wrote none. */
export const NAME_FILE = 'cluster-name';

interface ClusterDirectoryOptions {
  readonly clock: Clock;
  /** Periodically receives a line that explains a long wait. */
  readonly onProgress?: (line: string) => void;
}

/** The paths of this user's directories directly below `root`. A symbolic link is not one. */
export async function ownDirectoriesIn(root: string): Promise<readonly string[]> {
  const paths = [];
  for (const name of (await namesIn(root)).sort())
    if (await isOwnDirectory(join(root, name))) paths.push(join(root, name));
  return paths;
}

export class ClusterDirectory {
  readonly path: string;
  readonly #options: ClusterDirectoryOptions;

  constructor(path: string, options: ClusterDirectoryOptions) {
    this.path = path;
    this.#options = options;
  }

  recordFile(id: NodeId): string {
    return join(this.path, 'run', `node-${id}.json`);
  }

  natsRecord(id: NodeId): string {
    return natsRecordFile(dataDirectoryOf(this.path, id).nats);
  }

  /** Drains and ends a node, and a NATS server it may have left behind. */
  async stop(id: NodeId): Promise<boolean> {
    const { clock, onProgress } = this.#options;
    const stoppingServer = natsStopOptions(clock, () =>
      onProgress?.(`node ${id}: waiting for its nats-server to write its state and exit`),
    );
    let serverEndedMs = Infinity;
    // After its grace period, a node either waits for its NATS server or hangs. The server gets the time it
    // needs.
    const mayGoOn = async (waitedMs: number): Promise<boolean> => {
      if (waitedMs < STOP_GRACE_MS) return true;
      if (serverEndedMs === Infinity) {
        await stopRecorded(this.natsRecord(id), stoppingServer);
        serverEndedMs = clock.monotonicMs();
      }
      return clock.monotonicMs() - serverEndedMs < LAST_STEPS_MS;
    };
    const stopped = await stopRecorded(this.recordFile(id), {
      clock,
      mayGoOn,
      afterKillMsMax: STOP_GRACE_MS,
    });
    await stopRecorded(this.natsRecord(id), stoppingServer);
    return stopped;
  }

  /** Stops every node but the unrecorded ones; resolves with how many were running. */
  async stopAll(): Promise<number> {
    const unrecorded = await this.unrecordedNodes();
    const ids = [...new Set([...(await idsIn(this.path)), ...(await idsIn(join(this.path, 'run')))])];
    const stopped = await Promise.all(ids.filter((id) => !unrecorded.has(id)).map((id) => this.stop(id)));
    return stopped.filter(Boolean).length;
  }

  /**
   * The nodes that run in this directory but were not started here, or whose records were removed under
   * them. Each has a line that says how to end it, because it is never signalled (invariant 1).
   */
  async unrecordedNodes(): Promise<ReadonlyMap<NodeId, string>> {
    const lines = new Map<NodeId, string>();
    for (const id of await idsIn(this.path)) {
      const directory = dataDirectoryOf(this.path, id);
      const user = await runningNode(directory);
      if (user === undefined || (await runningProcess(this.recordFile(id))) !== undefined) continue;
      const problem = `${userText(user)}, of which run/ has no record, uses ${directory.path}`;
      lines.set(
        id,
        `node ${id}: ${problem}. End it${user.pid === undefined ? ' first' : ` with: kill ${user.pid}`}`,
      );
    }
    return lines;
  }

  /** False if this user has no development cluster here. Throws if a node would outlast `stopAll`. */
  async mayRemove(): Promise<boolean> {
    const names = (await isOwnDirectory(this.path)) ? await namesIn(this.path) : [];
    if (!MARKERS.every((name) => names.includes(name))) return false;
    const [line] = (await this.unrecordedNodes()).values();
    if (line !== undefined) throw invalidConfig(`${this.path} was not removed: ${line}`);
    return true;
  }

  /** Stops the cluster and removes its files; the directory itself only when nothing else is in it. */
  async remove(): Promise<boolean> {
    if (!(await this.mayRemove())) return false;
    await this.stopAll();
    // Stopping can take a minute, in which a supervisor may have started a node again.
    if (!(await this.mayRemove())) return false;
    const data = (await idsIn(this.path)).map((id) => dataDirectoryOf(this.path, id));
    // The markers go last, so that an interrupted removal can be repeated.
    const others = ['certs', 'cache', ...MARKERS, NAME_FILE].map((name) => join(this.path, name));
    await whileUnused(data, [], async () => {
      for (const path of [...data.map((one) => one.path), ...others])
        await rm(path, { recursive: true, force: true });
    });
    await ifExists(rmdir(this.path), ['ENOTEMPTY', 'ENOTDIR']);
    return true;
  }
}

async function isOwnDirectory(path: string): Promise<boolean> {
  const found = await ifExists(lstat(path), ['ENOTDIR']);
  return found?.isDirectory() === true && found.uid === process.getuid?.();
}

async function idsIn(directory: string): Promise<readonly NodeId[]> {
  const ids = (await namesIn(directory)).map((name) => Number(NODE_ENTRY.exec(name)?.[1]));
  return ids.filter((id) => id <= NODE_ID_MAX).map((id) => nodeId(id));
}

async function namesIn(directory: string): Promise<string[]> {
  return (await ifExists(readdir(directory), ['ENOTDIR'])) ?? [];
}
