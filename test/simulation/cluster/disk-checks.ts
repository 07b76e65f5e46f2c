// Runs the durability checker (test/support/durability/) on the disks of simulated machines. It needs no
// process and draws nothing from chance, so it does not change a history.

import { basename } from 'node:path';
import {
  NODE_FILES,
  parseEnvironment,
  SYSTEM_DIRECTORIES,
} from '../../../src/cluster/enrollment/installed-node.ts';
import { DurabilityChecker, type ListedObject } from '../../support/durability/checker.ts';
import type { Damage } from '../../support/durability/declared-faults.ts';
import { FileValue, type MachineReader, type NodeSource } from '../../support/durability/machine-reader.ts';
import type { UnreadableObject } from '../../support/durability/quiet-check.ts';
import type { Survival } from '../../support/durability/survival.ts';
import type { Health } from '../../support/durability/verdict-check.ts';
import type { SimTime } from '../sim-time.ts';
import { observeStores } from './calls/hooks.ts';
import { AFTER_POWER_CUT, LIVE, readerOf } from './disk-readers.ts';
import type { Machine } from './os/machine.ts';

/** The shortest time between two inspections. Shards are freed only seconds after their records. */
const INSPECTION_INTERVAL_MS = 100;
const ENVIRONMENT_FILE = `${SYSTEM_DIRECTORIES.config}/${NODE_FILES.environment}`;

interface Watched {
  readonly files: MachineReader;
  readonly installed: FileValue<NodeSource>;
  /** The last node that the machine had. It outlasts the loss of the configuration. */
  node?: NodeSource | undefined;
  /** Undefined while `s3d` runs. */
  downSinceMs?: number | undefined;
}

/** Every check throws an error that names the objects, blobs, shards and disks. */
export class DiskChecks {
  readonly #time: SimTime;
  readonly #machines: () => Iterable<Machine>;
  readonly #watched = new Map<Machine, Watched>();
  readonly #checker: DurabilityChecker;
  /** The shards that stores have acknowledged in this event. */
  readonly #acknowledged: { write: string; index: number }[] = [];
  #dueMs = 0;
  #changes = 0;
  /** The paths that the test itself has changed in this event. */
  #tampered: string[] = [];

  /** `machines` may include those without a node, and those that have left the cluster. */
  constructor(time: SimTime, machines: () => Iterable<Machine>) {
    this.#time = time;
    this.#machines = machines;
    const nodes = () => [...machines()].flatMap((machine) => this.#nodeOf(machine) ?? []);
    this.#checker = new DurabilityChecker({
      nodes,
      nowMs: () => time.nowMs,
      isAtomic: true,
      hasUniqueSizes: true,
    });
  }

  /** Call it after every event. No object may survive fewer failures than before. */
  afterStep(): void {
    if (this.#acknowledged.length > 0) this.#checker.checkDurable(this.#acknowledged.splice(0));
    if (this.#time.nowMs < this.#dueMs) return;
    this.#tampered = [];
    this.#dueMs = this.#time.nowMs + INSPECTION_INTERVAL_MS;
    this.#noteProcesses();
    this.#noteFailingDisks();
    const changes = [...this.#machines()].reduce((sum, { files }) => sum + files.version, 0);
    if (changes === this.#changes) return;
    this.#changes = changes;
    this.#checker.checkProtection();
  }

  /**
   * Call it after the damage, in the same event. It excuses the shards that were intact before the event and
   * are not after it. A power cut is no damage, because every inspection assumes one.
   */
  noteDamage(machine: Machine, kind: Damage['kind']): void {
    const node = this.#nodeOf(machine)?.id;
    if (node === undefined) return;
    const sparesMetadata =
      this.#tampered.length > 0 && this.#tampered.every((path) => /\.(seg|idx)$/.test(path));
    this.#checker.noteDamage({ node, kind, isNodeDown: !runsNode(machine), sparesMetadata });
    this.#dueMs = this.#changes = 0;
  }

  /**
   * During `work`, each shard must be durable when its store acknowledges it, because a later sync would hide
   * a missing one from the next inspection. This is costly, and `work` must not damage anything.
   */
  async checkingEachShard(work: () => Promise<void>): Promise<void> {
    const deleted = new Set<string>();
    observeStores({
      deleting: (keys) => keys.forEach(({ writeId }) => deleted.add(writeId)),
      stored: ({ writeId, index }) =>
        deleted.has(writeId) || this.#acknowledged.push({ write: writeId, index }),
    });
    await work();
    observeStores(undefined);
  }

  /** A scrub that began at that time has ended, so the node must know of all earlier corruption. */
  noteScrubbed(machine: Machine, startedMs: number): void {
    this.#checker.noteScrubbed(this.#nodeOf(machine)!.id, startedMs);
  }

  /** Call it before the command runs, with the arguments of `predastore`. */
  noteOperatorCommand(args: readonly string[]): void {
    this.#checker.noteOperatorCommand(args);
  }

  noteSelfCopy(requestId: string): void {
    this.#checker.noteSelfCopy(requestId);
  }

  checkVerdict(health: Health, askedAtMs: number): void {
    this.#noteProcesses();
    const down = [...this.#watched.values()].filter(({ downSinceMs = Infinity }) => downSinceMs <= askedAtMs);
    this.#checker.checkVerdict(
      health,
      askedAtMs,
      down.flatMap(({ node }) => node?.id ?? []),
    );
  }

  /** Call it when a command has exited with 0. If it waits for a state, the disks must show that state. */
  checkAwaited(args: readonly string[], startedMs: number): void {
    this.#checker.checkAwaited(args, startedMs);
  }

  unreadableObjects(): readonly UnreadableObject[] {
    return this.#checker.unreadableObjects();
  }

  /** The `objects` of `predastore lost list --json`, with all nodes up and no client at work. */
  checkLostList(objects: readonly ListedObject[]): void {
    this.#checker.checkLostList(objects);
  }

  /** Wait until this is empty, or for as long as the cluster may take, and then call `checkQuiet`. */
  unfinishedWork(): readonly string[] {
    return this.#checker.unfinishedWork();
  }

  incompleteBlobs(): readonly string[] {
    return this.unfinishedWork().filter((work) => work.includes('still lacks shards'));
  }

  narrowedBlobs(): readonly string[] {
    return this.#checker.narrowedBlobs();
  }

  /** The failures that every object survives. */
  survival(): Survival {
    return this.#checker.survival();
  }

  checkQuiet(): void {
    this.#checker.checkQuiet();
  }

  #noteProcesses(): void {
    for (const [machine, watched] of this.#watched)
      watched.downSinceMs = runsNode(machine) ? undefined : (watched.downSinceMs ?? this.#time.nowMs);
  }

  #noteFailingDisks(): void {
    for (const { name, files } of this.#watched.keys()) {
      for (const disk of files.disks) {
        if (disk.hasFailedCall || disk.failWrites || disk.failAll || disk.isReadOnly || disk.isHung)
          this.#checker.noteFailingDisk(`${name}:${disk.device}`);
        disk.hasFailedCall = false;
      }
    }
  }

  /** Inspects the disks before the first such change of an event, and again after the event. */
  readonly #beforeTampering = (path: string): void => {
    this.#dueMs = 0;
    if (this.#tampered.push(path) === 1) this.#checker.checkProtection();
  };

  #nodeOf(machine: Machine): NodeSource | undefined {
    const watched = this.#watched.get(machine) ?? {
      files: readerOf(machine.files, LIVE),
      installed: new FileValue(),
    };
    this.#watched.set(machine, watched);
    machine.files.beforeTampering = this.#beforeTampering;
    const { files, installed } = watched;
    watched.node =
      installed.get(files, ENVIRONMENT_FILE, () => installedNode(machine, files)) ?? watched.node;
    return watched.node;
  }
}

function runsNode({ processes }: Machine): boolean {
  return [...processes.values()].some(({ argv }) => basename(argv[0]!) === 's3d');
}

function installedNode(machine: Machine, liveFiles: MachineReader): NodeSource | undefined {
  const variables = parseEnvironment(String(liveFiles.read(ENVIRONMENT_FILE)));
  const { PREDASTORE_NODE: id, PREDASTORE_BASE_PATH: base = SYSTEM_DIRECTORIES.data } = variables;
  const keyFile = `${SYSTEM_DIRECTORIES.config}/${NODE_FILES.encryptionKey}`;
  if (id === undefined) return undefined;
  const files = readerOf(machine.files, AFTER_POWER_CUT);
  return {
    id: Number(id),
    machine: machine.name,
    files,
    liveFiles,
    directory: `${base}/node-${id}`,
    keyFile,
  };
}
