// Knows whether a recovery is provisional, and closes the deletion gate meanwhile. It also closes the gate
// while a node holds a disk (disk-holds.ts).
//
// From cluster version 5 on, one record says so for all nodes. Before that, each node has a mark in its
// maintenance state. It gets the mark when it restores the stream, when its shards were written under the
// stream that was lost, or at its start from a peer. Finalizing the upgrade turns a mark into the record.

import { messageOf } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { DONE, Task, warnOfFailure } from '../../base/platform/task.ts';
import { VERSION_5 } from '../../contracts/cluster-version.ts';
import {
  GATED_STEPS,
  RELEASES_MAX,
  stepFor,
  type GatedStep,
  type SendingStep,
} from '../../contracts/deletion-holds.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { HISTORY } from '../../metadata/records/kinds.ts';
import { SINGLE } from '../../metadata/records/record-kind.ts';
import { RECOVERY, type ProvisionalRecovery } from '../../metadata/recovery/provisional-recovery.ts';
import type { RecordTable } from '../../metadata/tables/record-table.ts';
import type { DeletionGate, Hold } from '../../objects/deletion-gate.ts';
import type { MaintenanceState } from '../../objects/maintenance/maintenance-state.ts';
import { DiskHolds, type DiskHoldsParts } from './disk-holds.ts';
import { cancelPendingDeletions } from './pending-key-deletions.ts';

const LOOK_MS = 2_000;
/** Peers of an earlier release never answer. */
const PEER_LOOKS_MAX = 60;

export interface RecoveryStateParts extends DiskHoldsParts {
  readonly metadata: MetadataPlane;
  readonly maintenanceState: MaintenanceState;
  readonly gate: DeletionGate;
  /** Resolves with undefined if the node does not answer. */
  readonly ask: (
    node: NodeId,
    operation: 'AdminRecovery',
    request: RequestOf<'AdminRecovery'>,
  ) => Promise<ReplyOf<'AdminRecovery'> | undefined>;
}

export class RecoveryState {
  readonly #parts: RecoveryStateParts;
  readonly #records: RecordTable<ProvisionalRecovery>;
  readonly #local: MaintenanceState;
  readonly #diskHolds: DiskHolds;
  /** The peers that have yet to say whether they have a mark. */
  readonly #unasked: Set<NodeId>;
  #looks = 0;
  #task: Task | undefined;

  private constructor(parts: RecoveryStateParts) {
    this.#parts = parts;
    this.#records = parts.metadata.records(RECOVERY);
    this.#local = parts.maintenanceState;
    this.#diskHolds = new DiskHolds(parts, () => this.#peers());
    this.#unasked = new Set(this.#hasRecords() ? [] : this.#peers());
  }

  /** The hold is in force when this resolves. */
  static async start(parts: RecoveryStateParts): Promise<RecoveryState> {
    const { gate, clock, logger } = parts;
    const state = new RecoveryState(parts);
    gate.holdWhile(() => holdOf(state.#known));
    gate.holdWhile(() => state.#diskHolds.hold);
    await state.#noticeRestore();
    await state.#askPeers();
    // A full stream must not keep the node down. The gate is closed, and `accept` repeats the step.
    await state.#cancelKeyDeletions(state.#known).catch((error: unknown) => {
      logger.warn('cannot cancel the pending deletions of KMS keys yet', { reason: messageOf(error) });
    });
    await state.#diskHolds.start();
    if (state.#isSettled()) return state;
    const name = 'sharing the state of a recovery';
    const onFailure = warnOfFailure(logger, `${name} was interrupted`);
    state.#task = new Task({ name, clock, everyMs: LOOK_MS, step: () => state.#share(), onFailure }).start(
      logger,
    );
    return state;
  }

  async read(): Promise<ProvisionalRecovery | undefined> {
    return (await this.#records.read(SINGLE)) ?? this.#local.notes.provisional;
  }

  /** False if the recovery has kept its stream below cluster version 6, which cannot record a new history. */
  hasEndedSessions({ upTo }: ProvisionalRecovery): boolean {
    const { metadata } = this.#parts;
    return (
      metadata.records(HISTORY).get(SINGLE) !== undefined || (metadata.lineage.history?.upTo ?? -1) >= upTo
    );
  }

  /** Before cluster version 5, it has to be called on every node. So does `release`. */
  async accept(): Promise<void> {
    const { stream } = this.#parts.metadata.blobs;
    await this.#cancelKeyDeletions(await this.read());
    this.#unasked.clear();
    if (this.#local.notes.provisional !== undefined)
      await this.#local.update({
        provisional: undefined,
        ...(this.#local.isOfOtherStream(stream) && { stream }),
      });
    await this.#records.change(SINGLE, () => undefined);
  }

  /** Allows one step while the recovery stays provisional. */
  async release(step: GatedStep): Promise<void> {
    if (step === 'orphans') this.#diskHolds.allowOrphans();
    await this.#addRelease(step, RELEASES_MAX);
  }

  /**
   * Allows a step for the bucket or webhook whose destination a client has just named. Above the limit it
   * stays held, as its status says.
   */
  async releaseFor(step: SendingStep, id: string): Promise<void> {
    if (this.#parts.gate.admit(step, id) !== undefined) return;
    await this.#addRelease(stepFor(step, id), RELEASES_MAX - GATED_STEPS.length);
  }

  /** Allows re-encoding and moves between classes on every node. */
  async resumeMoves(): Promise<void> {
    await this.release('protection');
    if (this.#local.notes.provisional === undefined) return;
    await Promise.all(this.#peers().map((id) => this.#parts.ask(id, 'AdminRecovery', { action: 'resume' })));
  }

  async stop(): Promise<void> {
    await Promise.all([this.#task?.stop(), this.#diskHolds.stop()]);
  }

  async #addRelease(name: string, releasesMax: number): Promise<void> {
    const edit = (before: ProvisionalRecovery | undefined): ProvisionalRecovery | undefined => {
      const released = before?.released ?? [];
      return before === undefined || released.includes(name) || released.length >= releasesMax
        ? before
        : { ...before, released: [...released, name] };
    };
    const { provisional } = this.#local.notes;
    if (provisional !== undefined) await this.#local.update({ provisional: edit(provisional) });
    if (this.#records.get(SINGLE) !== undefined) await this.#records.change(SINGLE, edit);
  }

  /** As of the local view. */
  get #known(): ProvisionalRecovery | undefined {
    return this.#records.get(SINGLE) ?? this.#local.notes.provisional;
  }

  async #cancelKeyDeletions(recovery: ProvisionalRecovery | undefined): Promise<void> {
    if (recovery !== undefined) await cancelPendingDeletions(this.#parts.metadata.kmsKeys, recovery);
  }

  #hasRecords(): boolean {
    return this.#parts.metadata.members.clusterVersion >= VERSION_5;
  }

  #isSettled(): boolean {
    return this.#unasked.size === 0 && this.#local.notes.provisional === undefined;
  }

  #peers(): readonly NodeId[] {
    const { metadata, self } = this.#parts;
    return metadata.members.list().flatMap(({ id }) => (id === self ? [] : id));
  }

  async #noticeRestore(): Promise<void> {
    const { lineage, blobs } = this.#parts.metadata;
    const upTo = this.#hasRecords() ? undefined : lineage.restoredUpTo;
    if (upTo === undefined) return;
    const { provisional } = this.#local.notes;
    const isNew = provisional ? provisional.since < blobs.stream : this.#local.isOfOtherStream(blobs.stream);
    if (isNew) await this.#local.update({ provisional: { v: 1, since: blobs.stream, upTo } });
  }

  async #askPeers(): Promise<void> {
    if ((this.#looks += 1) > PEER_LOOKS_MAX || this.#local.notes.provisional !== undefined)
      this.#unasked.clear();
    const askOne = async (id: NodeId): Promise<void> => {
      const reply = await this.#parts.ask(id, 'AdminRecovery', {});
      if (reply === undefined || !this.#unasked.delete(id)) return;
      const { since, up_to: upTo, released = [] } = reply;
      if (since !== undefined && upTo !== undefined)
        await this.#local.update({ provisional: { v: 1, since, upTo, released } });
    };
    await Promise.all([...this.#unasked].map(askOne));
  }

  async #share(): Promise<typeof DONE | undefined> {
    await this.#askPeers();
    if (this.#hasRecords() && this.#local.notes.provisional !== undefined) {
      await this.#records.change(SINGLE, (before) => {
        const own = this.#local.notes.provisional;
        const namesReport = own?.reportedBy !== undefined && own.since === before?.since;
        return namesReport ? own : (before ?? own);
      });
      await this.#local.update({ provisional: undefined });
    }
    return this.#isSettled() ? DONE : undefined;
  }
}

export function holdOf(recovery: ProvisionalRecovery | undefined): Hold | undefined {
  if (recovery === undefined) return undefined;
  return {
    cause: 'recovery',
    steps: GATED_STEPS.filter((step) => recovery.released?.includes(step) !== true),
    released: recovery.released,
    reason: 'The last recovery may have lost changes, and is provisional.',
    remedy: 'Review it with "predastore recovery status", and then run "predastore recovery accept".',
  };
}
