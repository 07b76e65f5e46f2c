// Answers `AdminDisks`: lists the node's disks, adds, drains, removes or replaces one, and sets its kind.
//
// Invariants:
//   1. Changes run one at a time, and all checks come before the first write, so a refusal changes nothing.
//   2. A disk that holds the only copy of a shard on this node is given up only with `force`, or by replacing
//      it after it has failed. No file on it is deleted, and `add` takes it in again with its shards.
//   3. Such a disk is given up only after the metadata has refused the writes that wait for their commit.
//   4. A disk that may hold shards of a storage class keeps its kind.

import { resolve } from 'node:path';
import { counted, bytesText, sumOf } from '../../base/core/amounts.ts';
import { HOLD_REMEDY } from '../../contracts/disk-status.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { invalidRequest, S3Error } from '../../contracts/s3-errors.ts';
import type { DiskKind } from '../../base/core/disk-kind.ts';
import { present } from '../../base/core/assert.ts';
import { errorCodeOf } from '../../base/core/errors.ts';
import { within, type Clock } from '../../base/platform/clock.ts';
import { Limiter } from '../../base/platform/limiter.ts';
import type { Logger } from '../../base/platform/log.ts';
import { systemFiles, type SpaceStat } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import type { Disk } from './disk.ts';
import { checkCandidate, refusal, type Candidate } from './disk-candidate.ts';
import { ofKind, requiredKind } from './disk-kinds.ts';
import { deviceOf } from './disk-probe.ts';
import { DISK_ID_MAX, DISKS_MAX, newEntry, type DiskEntry } from './disk-records.ts';
import { disksStatus, isEmptied, movesOf } from './disk-report.ts';
import { roomBytes } from './disk-space.ts';
import type { NodeDisks } from './node-disks.ts';

type Request = RequestOf<'AdminDisks'>;
type Outcome = Pick<ReplyOf<'AdminDisks'>, 'disk' | 'warnings' | 'notice'>;

/**
 * Runs once the disk has proved usable, and before it takes shards. It rejects to refuse the disk, and may
 * resolve with a sentence for the operator.
 */
type ConfirmDisk = () => Promise<string | undefined>;

/**
 * Runs before a disk is added, changes nothing, and rejects to refuse it. `space` is undefined unless the
 * disk is a new file system.
 */
export type AdmitDisk = (space: SpaceStat | undefined) => Promise<ConfirmDisk>;

interface InstallOptions {
  /** The kind under which the shards in the directory were stored. */
  readonly formerKind?: DiskKind | undefined;
  readonly confirm?: ConfirmDisk | undefined;
}

interface AddOptions {
  readonly kind: DiskKind | undefined;
  readonly admit: AdmitDisk | undefined;
}

const CHANGES_WAITING_MAX = 8;
const CHECK_MS_MAX = 20_000;

export class DiskAdmin {
  readonly #node: NodeDisks;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #changes = new Limiter(1, CHANGES_WAITING_MAX);

  constructor(node: NodeDisks, { clock, logger }: { readonly clock: Clock; readonly logger: Logger }) {
    this.#node = node;
    this.#clock = clock;
    this.#logger = logger;
  }

  async answer(request: Request, admit?: AdmitDisk): Promise<ReplyOf<'AdminDisks'>> {
    rejectUnusedFields(request);
    const { action, node } = request;
    const self = this.#node.plan.owner.node;
    if (node !== undefined && node !== self)
      throw refusal(`this is node ${self}, not node ${node}`, `Send the request to s3.admin.${node}.disks`);
    const outcome =
      action === undefined ? { warnings: [] } : await this.#changes.run(() => this.#change(request, admit));
    if (action !== undefined) this.#logger.info('the disks were changed', { ...request, ...outcome });
    const moves = await this.#moves();
    return {
      node_id: String(self),
      ...outcome,
      ...disksStatus(this.#node),
      moves,
    };
  }

  async #moves(): Promise<ReplyOf<'AdminDisks'>['moves']> {
    const moves = movesOf(this.#node);
    const devices = moves.some(({ complete }) => complete) ? await this.#metadataDevices() : [];
    const holders = this.#node.all.filter(({ device }) => devices.includes(device));
    return moves.map((move) =>
      move.complete && holders.some(({ id }) => id === move.disk) ? { ...move, holds_metadata: true } : move,
    );
  }

  /** The file systems that the node needs even if they hold no shards. */
  async #metadataDevices(): Promise<readonly (string | undefined)[]> {
    const { path, metadata } = this.#node.directory;
    const identities = await Promise.all(
      [path, metadata].map((one) => ifExists(systemFiles.identityOf(one))),
    );
    return identities.flatMap((identity) => (identity === undefined ? [] : deviceOf(identity)));
  }

  /** Adds the directory that the configuration names, once. An operator may remove it afterwards. */
  async addConfigured(): Promise<void> {
    const { configuredPath } = this.#node.plan;
    if (configuredPath === undefined || configuredPath === this.#node.fields.configuredPath) return;
    if (!this.#node.all.some(({ path }) => path === configuredPath)) await this.#add(configuredPath);
    await this.#node.exchange({ fields: { configuredPath } });
  }

  #change({ action, disk, path = '', force = false, kind }: Request, admit?: AdmitDisk): Promise<Outcome> {
    if (action === 'add') return this.#add(normalized(path), kind, admit);
    const named = this.#find(disk ?? '');
    if (action === 'set') return this.#setKind(named, present(kind, 'the kind'));
    if (action === 'drain') return this.#drain(named);
    if (action === 'remove') return this.#remove(named, force);
    return this.#replace(named, path === '' ? named.path : normalized(path), force);
  }

  #find(name: string): Disk {
    const { all, plan } = this.#node;
    const disk = all.find(({ id, path }) => String(id) === name || path === normalized(name));
    if (disk !== undefined) return disk;
    const known = all.map(({ id }) => id).join(', ');
    throw new S3Error('NoSuchDisk', `node ${plan.owner.node} has no disk ${name}. Its disks are: ${known}.`);
  }

  async #add(path: string, kind?: DiskKind, admit?: AdmitDisk): Promise<Outcome> {
    const node = this.#node;
    const listed = node.all.find((disk) => disk.path === path);
    if (listed?.entry.state === 'draining' && listed.store !== undefined) {
      const confirm = await admit?.(undefined);
      if (kind !== undefined) await this.#setKind(listed, kind);
      await confirm?.();
      await node.setState(listed, 'active');
      return { disk: listed.id, warnings: [] };
    }
    const failed = listed?.condition === 'failed' ? listed : undefined;
    const candidate = await this.#check(path, failed);
    const known = node.all.find(({ entry }) => entry.store !== undefined && entry.store === candidate.store);
    if (known !== undefined) return this.#reattach(known, path, candidate, { kind, admit });
    if (failed !== undefined)
      throw refusal(
        `${path} is disk ${failed.id}, which has failed`,
        `Mount it, or run \`predastore disk replace ${failed.id} --node ${this.#nodeId}\``,
      );
    return this.#addUnlisted(path, candidate, { kind, admit });
  }

  /** A printed command names its node, because the operator may have asked from another machine. */
  get #nodeId(): number {
    return this.#node.plan.owner.node;
  }

  /** A disk that was removed gets its former kind back with its shards. */
  async #addUnlisted(path: string, candidate: Candidate, { kind, admit }: AddOptions): Promise<Outcome> {
    const node = this.#node;
    const { nextId } = node.fields;
    if (node.all.length >= DISKS_MAX || nextId > DISK_ID_MAX)
      throw refusal(`a node can have at most ${DISKS_MAX} disks`, 'Remove one first');
    const { store } = candidate;
    const former = store === undefined ? undefined : await node.cluster?.formerKind(path, store);
    const entry = this.#entry(nextId, path, candidate, kind ?? former);
    const isNew = store === undefined && node.all.every(({ device }) => device !== candidate.device);
    const confirm = await admit?.(isNew ? await systemFiles.statfs(path) : undefined);
    return this.#install(entry, candidate, undefined, { formerKind: former, confirm });
  }

  async #setKind(disk: Disk, kind: DiskKind): Promise<Outcome> {
    if (disk.entry.kind !== kind) {
      const remedy = `Drain it, and then run \`predastore disk add ${disk.path} --kind ${kind} --node ${this.#nodeId}\``;
      // The kind changes in the same synchronous step, so no shard of the old kind can arrive in between.
      if (disk.writers > 0 || disk.totals?.shards !== 0) this.#requireSameKind(disk.entry.kind, kind, remedy);
      this.#requireEnoughOfKindWithout(disk);
      await this.#node.setKind(disk, kind);
    }
    return { disk: disk.id, warnings: [] };
  }

  /** For a disk that may hold shards. */
  #requireSameKind(former: DiskKind | undefined, kind: DiskKind | undefined, remedy: string): void {
    if (former === undefined || former === kind || !this.#node.plan.classKinds().includes(former)) return;
    throw refusal(
      `the disk may hold shards of a storage class that uses or used ${former} disks`,
      `${remedy}. If no class uses them any more, wait until \`predastore class list\` shows nothing to move`,
    );
  }

  /** The directory holds a listed disk, which has been mounted somewhere else or is to be tried again now. */
  async #reattach(
    disk: Disk,
    path: string,
    candidate: Candidate,
    { kind, admit }: AddOptions,
  ): Promise<Outcome> {
    if (disk.condition !== 'failed')
      throw refusal(
        `${path} is a copy of disk ${disk.id} (${disk.path})`,
        'Empty it, or name another directory',
      );
    const other = this.#node.all.find((one) => one !== disk && one.path === path);
    if (other !== undefined)
      throw refusal(
        `disk ${disk.id} is mounted in the place of disk ${other.id}`,
        `Mount it at ${disk.path}`,
      );
    const confirm = await admit?.(undefined);
    return this.#install(
      { ...this.#entry(disk.id, path, candidate, kind ?? disk.entry.kind), state: disk.entry.state },
      candidate,
      disk,
      { formerKind: disk.entry.kind, confirm },
    );
  }

  async #drain(disk: Disk): Promise<Outcome> {
    if (disk.store === undefined) {
      const remedy = `Run \`predastore disk replace ${disk.id} --node ${this.#nodeId}\`, or \`predastore disk remove ${disk.id} --force --node ${this.#nodeId}\``;
      throw refusal(`disk ${disk.id} has failed, so its shards cannot be copied`, remedy);
    }
    if (disk.holdReason !== undefined)
      throw refusal(`disk ${disk.id} is held: ${disk.holdReason}`, HOLD_REMEDY);
    if (disk.entry.state === 'draining') return { disk: disk.id, warnings: [] };
    this.#requireEnoughWithout(disk);
    const kind = requiredKind(disk.entry, this.#node.plan.classKinds());
    this.#requireRoomFor(disk, isEmptied(disk, this.#node) ? undefined : kind);
    const warnings = this.#checkToleranceWithout(disk);
    await this.#node.setState(disk, 'draining');
    return { disk: disk.id, warnings };
  }

  /**
   * No node takes a shard at that cost (placement/shard-moves.ts), so the drain may never end. A cluster
   * without classes only gets a warning, because earlier releases accept such a drain.
   */
  #checkToleranceWithout(disk: Disk): string[] {
    const active = this.#node.all.filter(({ entry }) => entry.state === 'active');
    for (const kind of new Set([undefined, disk.entry.kind])) {
      const reason = this.#node.cluster?.whyLessTolerant(kind, ofKind(active, kind).length);
      if (reason === undefined) continue;
      if (this.#node.plan.classKinds().length === 0) return [toleranceWarning(disk, reason)];
      const added = kind === undefined ? 'a disk' : `a disk with \`--kind ${kind}\``;
      throw refusal(`without disk ${disk.id}, ${reason}`, `Add ${added} to this node first`);
    }
    return [];
  }

  #requireRoomFor(disk: Disk, kind: DiskKind | undefined): void {
    const { plan } = this.#node;
    const all = ofKind(this.#node.all, kind);
    const others = all.filter((other) => other !== disk && other.takesShards);
    const leaving = all.filter((other) => other === disk || other.entry.state === 'draining');
    const needed = sumOf(leaving, ({ totals }) => totals?.liveBytes ?? 0);
    const room = roomBytes(others);
    if (others.length > 0 && needed <= room) return;
    const cause = `draining disk ${disk.id} needs ${bytesText(needed)}, but the other ${kind === undefined ? '' : `${kind} `}disks have room for ${bytesText(room)}`;
    if (kind === undefined) throw refusal(cause, 'Add a disk first, or delete objects');
    throw refusal(
      `${cause}, and a storage class keeps its shards on that kind`,
      `Add a disk with \`--kind ${kind}\` to this node first, or run \`predastore node drain ${plan.owner.node}\``,
    );
  }

  async #remove(disk: Disk, force: boolean): Promise<Outcome> {
    const node = this.#node;
    const mustStay = (await this.#metadataDevices()).includes(disk.device) ? [metadataWarning(disk)] : [];
    this.#requireEnoughWithout(disk);
    const isEmpty = isEmptied(disk, node);
    if (!isEmpty && !force) throw notEmpty(disk, this.#nodeId);
    // This stops new shards in the same synchronous step as the check above.
    const { state } = disk.entry;
    disk.entry = { ...disk.entry, state: 'draining' };
    try {
      if (!isEmpty) await node.cluster?.refusePendingWrites();
      await node.exchange({ removed: disk });
    } catch (error) {
      disk.entry = { ...disk.entry, state };
      throw error;
    }
    return { disk: disk.id, warnings: [...(isEmpty ? [] : await this.#afterLoss(disk)), ...mustStay] };
  }

  async #replace(disk: Disk, path: string, force: boolean): Promise<Outcome> {
    const isEmpty = isEmptied(disk, this.#node);
    if (disk.store !== undefined && !(disk.condition === 'read-only' && isEmpty)) {
      const remedy = `Add the new disk, then drain and remove disk ${disk.id}`;
      throw refusal(`disk ${disk.id} can still be read, and replacing it would discard its shards`, remedy);
    }
    const candidate = await this.#check(path, disk);
    const known = this.#node.all.find(
      ({ entry }) => entry.store !== undefined && entry.store === candidate.store,
    );
    if (known !== undefined)
      throw refusal(
        `${path} holds disk ${known.id}, not a new disk`,
        `Run \`predastore disk add ${path} --node ${this.#nodeId}\` to use it`,
      );
    if (!force && disk.entry.isSeparate && candidate.store === undefined)
      await this.#requireMounted(path, candidate);
    if (!isEmpty) await this.#prepareLoss(disk);
    const outcome = await this.#install(
      this.#entry(disk.id, path, candidate, disk.entry.kind),
      candidate,
      disk,
    );
    return isEmpty
      ? outcome
      : { ...outcome, warnings: [...outcome.warnings, ...(await this.#afterLoss(disk))] };
  }

  /** A paused writer must not count a shard that is given up with the disk. */
  async #prepareLoss(disk: Disk): Promise<void> {
    await this.#node.cluster?.refusePendingWrites();
    if (disk.store !== undefined) throw refusal(`disk ${disk.id} has returned`, 'It needs no replacement');
  }

  /** Also refuses the writes that stored a shard while the disk was given up. Resolves with warnings. */
  async #afterLoss(disk: Disk): Promise<string[]> {
    try {
      await this.#node.cluster?.refusePendingWrites();
      return [lossWarning(disk)];
    } catch (error) {
      const risk = `Uploads in progress may still count shards of disk ${disk.id}, because the metadata did not answer (${errorCodeOf(error)}).`;
      return [lossWarning(disk), risk];
    }
  }

  /** A bare mount point is on the root file system, or on the one of the data directory. */
  async #requireMounted(path: string, { device }: Candidate): Promise<void> {
    for (const place of [this.#node.directory.path, '/']) {
      if (device !== deviceOf(await systemFiles.identityOf(place))) continue;
      const cause = `${path} is on the same file system as ${place}, so no disk seems to be mounted there`;
      throw refusal(cause, 'Mount the new disk, or use --force');
    }
  }

  #requireEnoughWithout(disk: Disk): void {
    const { all, cluster, plan } = this.#node;
    const left = all.filter((other) => other !== disk && other.entry.state === 'active').length;
    if (left === 0) {
      const remedy = `Add another disk first, or run \`predastore node drain ${plan.owner.node}\``;
      throw refusal(`disk ${disk.id} is the last active disk of node ${plan.owner.node}`, remedy);
    }
    const reason = disk.entry.state === 'active' ? cluster?.whyTooFew(left) : undefined;
    if (reason !== undefined)
      throw refusal(`without disk ${disk.id}, ${reason}`, 'Add a disk first, or replace this one');
    this.#requireEnoughOfKindWithout(disk);
  }

  #requireEnoughOfKindWithout(disk: Disk): void {
    const { kind, state } = disk.entry;
    if (kind === undefined || state !== 'active') return;
    const left = ofKind(this.#node.all, kind).filter(
      (other) => other !== disk && other.entry.state === 'active',
    );
    const reason = this.#node.cluster?.whyTooFewOfKind(kind, left.length);
    if (reason !== undefined)
      throw refusal(
        `without disk ${disk.id}, ${reason}`,
        `Add a disk with \`--kind ${kind}\` first, or change the class`,
      );
  }

  #check(path: string, ignored: Disk | undefined): Promise<Candidate> {
    const { all, directory, plan } = this.#node;
    const context = { directory, owner: plan.owner, disks: all.filter((disk) => disk !== ignored) };
    const silent = (): Error => refusal(`${path} does not answer`, 'Check the disk and the kernel log');
    return within(this.#clock, CHECK_MS_MAX, checkCandidate(path, context), silent);
  }

  #entry(id: number, path: string, { store }: Candidate, kind: DiskKind | undefined): DiskEntry {
    const entry = {
      ...newEntry(id, path === this.#node.directory.segments ? undefined : path),
      ...(kind && { kind }),
    };
    return store === undefined ? entry : { ...entry, store, hasDuplicates: true };
  }

  async #install(
    entry: DiskEntry,
    candidate: Candidate,
    removed: Disk | undefined,
    { formerKind, confirm }: InstallOptions = {},
  ): Promise<Outcome> {
    const node = this.#node;
    const neighbor = node.all.find((disk) => disk !== removed && disk.device === candidate.device);
    const added = node.create(entry);
    if (removed !== undefined) removed.isBeingReplaced = true;
    let notice: string | undefined;
    try {
      await added.start(candidate.store === undefined);
      if (added.condition !== 'ok')
        throw invalidRequest(`${added.path} cannot be used: ${added.problem ?? ''}`);
      if (added.totals?.shards !== 0) this.#requireSameKind(formerKind, entry.kind, 'Add it without --kind');
      notice = await confirm?.();
      await this.#enlist(added, candidate, removed);
    } catch (error) {
      if (!node.all.includes(added)) await added.stop();
      if (removed !== undefined) removed.isBeingReplaced = false;
      throw error;
    }
    const warnings = warningsFor(added, neighbor, node.plan.classKinds(), this.#nodeId);
    return { disk: added.id, warnings, ...(notice !== undefined && { notice }) };
  }

  #enlist(added: Disk, { store }: Candidate, removed: Disk | undefined): Promise<void> {
    const node = this.#node;
    const fields = { nextId: Math.max(node.fields.nextId, added.id + 1) };
    const add = (): Promise<void> => node.exchange({ added, fields, ...(removed && { removed }) });
    const isUnknown = store !== undefined && store !== removed?.entry.store;
    return isUnknown && node.cluster !== undefined ? node.cluster.whileAddingShards(add) : add();
  }
}

/** Leaves a relative path as it is, for `checkCandidate` to refuse. */
function normalized(path: string): string {
  return path.startsWith('/') ? resolve(path) : path;
}

function warningsFor(
  added: Disk,
  neighbor: Disk | undefined,
  classKinds: readonly DiskKind[],
  node: number,
): string[] {
  const { id, path, detectedKind, entry } = added;
  const warnings: string[] = [];
  const setKind = `\`predastore disk set ${id} --kind ${detectedKind ?? 'KIND'} --node ${node}\``;
  if (neighbor !== undefined)
    warnings.push(
      `${path} is on the same file system as disk ${neighbor.id}. It adds no capacity, and the two fail together. Is the disk mounted?`,
    );
  if (entry.kind === undefined && classKinds.length > 0)
    warnings.push(`The kind of disk ${id} is unknown, so no defined storage class uses it. Run ${setKind}.`);
  if (entry.kind !== undefined && detectedKind !== undefined && entry.kind !== detectedKind)
    warnings.push(
      `Disk ${id} has the kind ${entry.kind}, but was detected as ${detectedKind}. To change it, run ${setKind}.`,
    );
  return warnings;
}

function rejectUnusedFields({ action, node, disk, path, force, kind, parity }: Request): void {
  const onListed = ['drain', 'remove', 'replace', 'set'];
  const changes = ['add', ...onListed];
  const rules = [
    ['node', node, ['', ...changes], changes],
    ['disk', disk, onListed, onListed],
    ['path', path, ['add', 'replace'], ['add']],
    ['force', force, ['remove', 'replace'], []],
    ['kind', kind, ['add', 'set'], ['set']],
    ['parity', parity, ['add'], []],
  ] as const;
  for (const [name, value, allowed, required] of rules) {
    const isIn = (actions: readonly string[]): boolean => actions.includes(action ?? '');
    if (value === undefined && isIn(required)) throw refusal(`${name} is missing`, 'Add it to the request');
    if (value !== undefined && !isIn(allowed)) throw refusal(`${name} has no effect here`, 'Remove it');
  }
}

function notEmpty(disk: Disk, node: number): S3Error {
  const force =
    'use --force to give up its shards. Repair rebuilds only those whose objects have enough others';
  if (disk.totals === undefined)
    return refusal(`disk ${disk.id} has failed and may hold shards`, `Mount it, or ${force}`);
  const first =
    disk.entry.state === 'draining'
      ? 'Wait for its drain'
      : `Run \`predastore disk drain ${disk.id} --node ${node}\``;
  return refusal(
    `disk ${disk.id} still holds ${counted(disk.totals.shards + disk.writers, 'shard')}`,
    `${first}, or ${force}`,
  );
}

function toleranceWarning({ id }: Disk, reason: string): string {
  return `Without disk ${id}, ${reason}, and the drain may not end. Add a disk to this node, or cancel the drain by adding this disk again.`;
}

function metadataWarning({ id }: Disk): string {
  return `Do not unmount or wipe disk ${id}: its file system still holds the data directory or the metadata of this node.`;
}

function lossWarning({ id }: Disk): string {
  return `Repair rebuilds the shards of disk ${id} if their objects have parity. Keep the old disk until \`predastore status\` is healthy.`;
}
