// Holds the layout of the cluster as this node knows it: the cluster record if there is one, otherwise the
// configuration file. It follows the record in the metadata, keeps the local copy current, and changes the
// record by compare-and-set.
//
// Invariants:
//   1. The ring is in the metadata before the record is. A change of the machines therefore never changes
//      the placement of shards by itself.
//   2. The id of a removed machine is never used again, and a removed machine does not start.
//   3. A restore of the metadata does not take the layout back: a node writes its newer copy again. A node
//      that only announces its address does not make its copy newer, because that copy may be outdated.

import { isDeepStrictEqual } from 'node:util';
import { nodeOf, type Config, type NodeConfig } from '../../contracts/config/config.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import { withoutUndefined } from '../../contracts/config/schema.ts';
import { clusterFields, type ClusterRecord, type Machine } from '../../contracts/cluster-record.ts';
import { assert, present } from '../../base/core/assert.ts';
import { invalidConfig, messageOf, PredastoreError } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { MemberTable } from '../../metadata/tables/member-table.ts';
import { dataDirectoryOf, type DataDirectory } from '../../storage/data-directory/data-directory.ts';
import { compareAndSet } from '../../metadata/tables/record-table.ts';
import type { Timer } from '../../base/platform/clock.ts';
import { supervise, type TaskOptions } from '../../base/platform/task.ts';
import { ringOfConfig } from '../cluster-ring.ts';
import { isActivationPending } from './activation.ts';
import { AppliedSettings } from './applied-settings.ts';
import { layoutCopyFile, readLayoutCopy, writeLayoutCopy } from './layout-copy.ts';
import {
  machineOf,
  newClusterRecord,
  nextChangeTime,
  overlay,
  seededMachines,
  withFixedErasure,
  withMachine,
} from './machines.ts';
import {
  dropEndedPeers,
  notRestarted,
  readMovedPeers,
  unannounced,
  withMovedPeers,
  type MovedPeer,
  type Starts,
} from './moved-peers.ts';
import { withOwnAddress } from './own-address.ts';

const CHANGE_TRIES_MAX = 20;
const SAVE_RETRY_MS = 5_000;

/** The node was removed from its cluster, and must not start. */
export class RemovedNodeError extends PredastoreError {
  constructor(id: NodeId) {
    const remedy = 'To use this machine again, run `predastore reset`, and join it as a new node';
    super('invalid-config', `node ${id} was removed from the cluster. ${remedy}.`);
  }
}

/** The settings of the cluster have changed since this node last ran. It starts again with the new ones. */
export class SettingsOutdated extends PredastoreError {
  constructor(keys: readonly string[]) {
    super('invalid-config', `the cluster has changed ${keys.join(', ')}`);
  }
}

/** The schedule of a task that acts on the cluster record: it takes a step whenever the record changes. */
export function followingRecord(
  layout: Pick<ClusterLayout, 'onChange'>,
): Pick<TaskOptions, 'wakeOn' | 'retryMs' | 'sharedTickMs'> {
  return { wakeOn: (wake) => layout.onChange(wake), retryMs: 2_000, sharedTickMs: 1_000 };
}

export class ClusterLayout {
  /** The configuration as the file has it, at the address that the machine has now (own-address.ts). */
  readonly file: Config;
  /**
   * The configuration in force. Its `nodes`, `erasure`, `storageClasses` and the tables with live settings
   * are getters, so read them when you need them.
   */
  readonly config: Config;
  readonly settings: AppliedSettings;
  readonly self: NodeId;
  readonly #directory: DataDirectory;
  readonly #runtime: Pick<Runtime, 'clock' | 'random' | 'logger'>;
  readonly #listeners = new Set<() => void>();
  #record: ClusterRecord | undefined;
  #inForce: Config;
  #movedPeers: readonly MovedPeer[];
  #members: MemberTable | undefined;
  #saved: ClusterRecord | undefined;
  #saving: Promise<void> = Promise.resolve();
  #saveRetry: Timer | undefined;
  #unfollow: (() => void) | undefined;
  /** The `changed` of the record in which this node has last announced its address. */
  #announcedIn: string | undefined;
  #hasCheckedSettings = false;

  /** Applies the local copy. Throws `invalid-config` if it is unusable or the node was removed. */
  constructor(
    given: Pick<NodeSettings, 'config' | 'node' | 'basePath' | 'ignoresClusterSettings'>,
    runtime: Pick<Runtime, 'clock' | 'random' | 'logger'>,
  ) {
    const { config, node, basePath } = given;
    this.self = node.id;
    this.#directory = dataDirectoryOf(basePath, node.id);
    this.#runtime = runtime;
    this.#record = this.#saved = readLayoutCopy(this.#directory, config);
    if (this.isRemoved) throw new RemovedNodeError(node.id);
    this.file = withOwnAddress(config, this.#record, { mayTakeNew: true });
    this.#movedPeers = readMovedPeers(this.#directory);
    this.#inForce = this.#record === undefined ? config : this.#overlay(this.#record);
    const inForce = (): Config => this.#inForce;
    const settings = (this.settings = new AppliedSettings(given, this.#record?.settings));
    this.config = Object.freeze({
      ...settings.config,
      get reclaim() {
        return settings.config.reclaim;
      },
      get maintenance() {
        return settings.config.maintenance;
      },
      get nodes() {
        return inForce().nodes;
      },
      get erasure() {
        return inForce().erasure;
      },
      get storageClasses() {
        return inForce().storageClasses;
      },
      ...(this.#record && { clusterId: this.#record.id }),
    });
  }

  /** Undefined while the configuration file defines the layout. */
  get record(): ClusterRecord | undefined {
    return this.#record;
  }

  /** This node, with the role that it has now. */
  get node(): NodeConfig {
    return nodeOf(this.#inForce, this.self);
  }

  get isRemoved(): boolean {
    return this.#record?.removed.includes(this.self) === true;
  }

  /** The node has joined with a token, and is about to enter the record. */
  get isJoining(): boolean {
    return isActivationPending(this.#directory);
  }

  /**
   * Rejects with `SettingsOutdated` if the node has learned of other settings during its first start. Call it
   * before the node serves. If the copy cannot be written, another start would not help.
   */
  async requireCurrentSettings({ mayRestart } = { mayRestart: true }): Promise<void> {
    const { pending } = this.settings;
    if (mayRestart && !this.#hasCheckedSettings && pending.length > 0) {
      // `#saveInBackground` logs a failure.
      const [saving] = await Promise.allSettled([this.saved()]);
      if (saving.status === 'fulfilled') throw new SettingsOutdated(pending);
    }
    this.#hasCheckedSettings = true;
  }

  /** Calls `listener` after every change of the record. The returned function ends that. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  /**
   * Follows the record in a view that has caught up. Rejects with `invalid-config` if the metadata belongs to
   * another cluster than the data directory, or says that this node was removed.
   */
  async follow(members: MemberTable): Promise<void> {
    const [ours, theirs] = [this.#record?.id, members.cluster?.record.id];
    if (ours !== undefined && theirs !== undefined && ours !== theirs) {
      throw invalidConfig(
        `${layoutCopyFile(this.#directory)} belongs to cluster ${ours}, but the NATS servers hold the metadata of cluster ${theirs}. Check the data directory and the addresses in ${this.file.file}.`,
      );
    }
    this.#unfollow?.();
    this.#members = members;
    this.#take(members.cluster?.record);
    if (this.isRemoved) {
      await this.saved();
      throw new RemovedNodeError(this.self);
    }
    this.#forgetRestartedPeers();
    this.#unfollow = members.onChange(() => {
      this.#take(members.cluster?.record);
      this.#forgetRestartedPeers();
      this.#announceAgain();
    });
  }

  /** Writes this node's address into the record, if that lists it. Call it once the node has registered. */
  async announce(): Promise<void> {
    if (this.#record === undefined) return;
    const { changed } = await this.change((record) => this.#withOwnAddress(record), { keepsTime: true });
    this.#announcedIn = changed;
  }

  #withOwnAddress(record: ClusterRecord): ClusterRecord {
    const known = record.machines.find(({ id }) => id === this.self);
    return known === undefined ? record : withMachine(record, announced(machineOf(this.node), known));
  }

  /** A newer copy that another node has written back does not have the address that this one announced. */
  #announceAgain(): void {
    const record = this.#record;
    if (record === undefined || (this.#announcedIn ?? record.changed) === record.changed) return;
    this.#announcedIn = record.changed;
    if (!isDeepStrictEqual(this.#withOwnAddress(record), record))
      supervise(this.announce(), this.#runtime.logger, 'announcing the address again');
  }

  /**
   * Changes the record, and seeds it from the file if there is none. `edit` may run several times, and may
   * throw to refuse; then nothing changes. The epoch, the time and the list of removed ids are set here. When
   * this resolves, the result is in force on this node. `keepsTime` is for announcements (invariant 3).
   */
  change(
    edit: (record: ClusterRecord) => ClusterRecord,
    { keepsTime } = { keepsTime: false },
  ): Promise<ClusterRecord> {
    return this.#change(edit, keepsTime);
  }

  async #change(edit: (record: ClusterRecord) => ClusterRecord, keepsTime: boolean): Promise<ClusterRecord> {
    const members = present(this.#members, 'the metadata of the layout');
    const place = {
      what: 'the cluster record',
      triesMax: CHANGE_TRIES_MAX,
      read: members.readCluster,
      write: members.changeCluster,
    };
    const record = await compareAndSet(place, async (stored) => {
      this.#take(stored?.record);
      const before = { ...(this.#record ?? this.#seed(members)), erasure: this.config.erasure };
      const result = edit(before);
      // Stored objects follow the code of the record then, so no file may choose another one.
      const movesObjects = (result.reencoding ?? result.storageClasses) !== undefined;
      const setsCode = movesObjects || !isDeepStrictEqual(result.erasure, before.erasure);
      const edited = setsCode ? withFixedErasure(result) : result;
      if (stored !== undefined && isDeepStrictEqual(edited, stored.record)) return stored.record;
      // A copy is written back as it is. With a new time, an outdated copy would replace the newer ones.
      const next = isDeepStrictEqual(edited, this.#record)
        ? edited
        : this.#successor(before, edited, keepsTime);
      if (members.ring === undefined) await members.changeRing(ringOfConfig(this.config), 'absent');
      return next;
    });
    this.#take(record);
    return record;
  }

  /** Takes a record that a peer has passed on. One that is outdated or of another cluster is ignored. */
  adopt(record: ClusterRecord): void {
    if ((this.#record?.id ?? record.id) === record.id) this.#take(record);
  }

  /** Resolves when the local copy durably holds the current record. Rejects if it cannot be written. */
  saved(): Promise<void> {
    const save = async (): Promise<void> => {
      const record = this.#record;
      if (record === undefined || record === this.#saved) return;
      await writeLayoutCopy(this.#directory, record);
      await dropEndedPeers(this.#directory, record, this.#starts());
      this.#saved = record;
    };
    this.#saving = this.#saving.then(save, save);
    return this.#saving;
  }

  async stop(): Promise<void> {
    this.#unfollow?.();
    this.#unfollow = undefined;
    this.#saveRetry?.cancel();
    await this.saved();
  }

  #overlay(record: ClusterRecord): Config {
    this.#movedPeers = unannounced(this.#movedPeers, record);
    return overlay(this.file, withMovedPeers(record, this.#movedPeers), this.self);
  }

  #starts(): Starts {
    return { members: this.#members?.list() ?? [], nowMs: this.#runtime.clock.nowMs() };
  }

  /** A peer that starts at its old address announces nothing new, so the record does not change. */
  #forgetRestartedPeers(): void {
    if (this.#record === undefined || this.#movedPeers.length === 0) return;
    const kept = notRestarted(this.#movedPeers, this.#directory, this.#starts());
    if (kept.length === this.#movedPeers.length) return;
    this.#movedPeers = kept;
    // `saved` and the listeners act only on another object.
    this.#apply({ ...this.#record });
  }

  #seed(members: MemberTable): ClusterRecord {
    const machines = seededMachines(
      this.file,
      members.list(),
      members.ring?.record ?? ringOfConfig(this.file),
    );
    const first = newClusterRecord({ machines, erasure: this.file.erasure }, this.#runtime);
    return { ...first, epoch: 0, erasureFromFiles: true };
  }

  #successor(before: ClusterRecord, edited: ClusterRecord, keepsTime: boolean): ClusterRecord {
    const kept = new Set(edited.machines.map(({ id }) => id));
    const gone = before.machines.map(({ id }) => id).filter((id) => !kept.has(id));
    const next = {
      ...edited,
      id: before.id,
      epoch: before.epoch + 1,
      changed: keepsTime ? before.changed : nextChangeTime(before, this.#runtime.clock.nowMs()),
      removed: [...new Set([...before.removed, ...edited.removed, ...gone])].sort((a, b) => a - b),
    };
    const flaw = clusterFields(next);
    assert(flaw === undefined, `an edit leaves the cluster record valid${flaw ?? ''}`);
    return next;
  }

  #take(record: ClusterRecord | undefined): void {
    if (record === undefined || record === this.#record || !replaces(record, this.#record)) return;
    this.#apply(record);
  }

  #apply(record: ClusterRecord): void {
    const { logger } = this.#runtime;
    this.#record = record;
    this.#inForce = this.#overlay(record);
    this.settings.take(record.settings);
    logger.info('the cluster layout changed', { epoch: record.epoch, machines: record.machines.length });
    if (this.isRemoved) logger.error('this node was removed from the cluster: run `predastore reset` here');
    this.#saveInBackground();
    for (const listener of this.#listeners) listener();
  }

  #saveInBackground(): void {
    const { clock, logger } = this.#runtime;
    this.saved().catch((error: unknown) => {
      logger.error('cannot write the local copy of the cluster record', { reason: messageOf(error) });
      this.#saveRetry?.cancel();
      if (this.#unfollow !== undefined)
        this.#saveRetry = clock.after(SAVE_RETRY_MS, () => this.#saveInBackground());
    });
  }
}

/**
 * A record with a lower epoch is from a view that is behind or was restored. It wins only if it was changed
 * later, that is, after the restore.
 *
 * The step from one metadata member to three is never undone. The first node, restored from a backup of its
 * time alone, can change its record without a quorum. Members that took it would delete their stores.
 */
export function replaces(record: ClusterRecord, known: ClusterRecord | undefined): boolean {
  if (known === undefined) return true;
  const hasGrown = record.metadata?.carriedFrom !== undefined;
  if (hasGrown !== (known.metadata?.carriedFrom !== undefined)) return hasGrown;
  return record.changed === known.changed ? record.epoch > known.epoch : record.changed > known.changed;
}

/** The addresses are the node's own. The record keeps deciding whether it runs a NATS server. */
function announced(own: Machine, known: Machine): Machine {
  const hasMoved = known.host !== own.host || known.shardPort !== own.shardPort;
  const { id, host, shardPort, s3Port, runBy } = own;
  const nats = known.nats && { ...known.nats, host: undefined, ...own.nats };
  return withoutUndefined({
    ...known,
    ...{ id, host, shardPort, s3Port, runBy },
    nats: nats && withoutUndefined(nats),
    seeded: hasMoved ? undefined : known.seeded,
  });
}
