// Knows whether a recovery is provisional, and closes the deletion gate meanwhile. It also closes the gate
// while a node holds a disk (disk-holds.ts).

import { messageOf } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import {
  GATED_STEPS,
  RELEASES_MAX,
  stepFor,
  type GatedStep,
  type SendingStep,
} from '../../contracts/deletion-holds.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { HISTORY } from '../../metadata/records/kinds.ts';
import { SINGLE } from '../../metadata/records/record-kind.ts';
import { RECOVERY, type ProvisionalRecovery } from '../../metadata/recovery/provisional-recovery.ts';
import type { RecordTable } from '../../metadata/tables/record-table.ts';
import type { DeletionGate, Hold } from '../../objects/deletion-gate.ts';
import { DiskHolds, type DiskHoldsParts } from './disk-holds.ts';
import { cancelPendingDeletions } from './pending-key-deletions.ts';

const RECOVERY_TEXTS = {
  reason: 'The last recovery may have lost changes, and is provisional.',
  remedy: 'Review it with "predastore recovery status", and then run "predastore recovery accept".',
};
const COPY_TEXTS = {
  reason: 'A node has started from a copy of its data directory, which may lack changes.',
  remedy:
    'If you have only moved the directory, run "predastore recovery accept". If it is from a backup, follow "predastore recovery status".',
};

export interface RecoveryStateParts extends DiskHoldsParts {
  readonly metadata: MetadataPlane;
  readonly gate: DeletionGate;
}

export class RecoveryState {
  readonly #parts: RecoveryStateParts;
  readonly #records: RecordTable<ProvisionalRecovery>;
  readonly #diskHolds: DiskHolds;

  private constructor(parts: RecoveryStateParts) {
    this.#parts = parts;
    this.#records = parts.metadata.records(RECOVERY);
    this.#diskHolds = new DiskHolds(parts, () => this.#peers());
  }

  /** The hold is in force when this resolves. */
  static async start(parts: RecoveryStateParts): Promise<RecoveryState> {
    const { gate, logger } = parts;
    const state = new RecoveryState(parts);
    gate.holdWhile(() => holdOf(state.#known));
    gate.holdWhile(() => state.#diskHolds.hold);
    // A full stream must not keep the node down. The gate is closed, and `accept` repeats the step.
    await state.#cancelKeyDeletions(state.#known).catch((error: unknown) => {
      logger.warn('cannot cancel the pending deletions of KMS keys yet', { reason: messageOf(error) });
    });
    await state.#diskHolds.start();
    return state;
  }

  read(): Promise<ProvisionalRecovery | undefined> {
    return this.#records.read(SINGLE);
  }

  /** False for a copy, and for a recovery from below cluster version 6 that has kept its stream. */
  hasEndedSessions({ upTo, copied }: ProvisionalRecovery): boolean {
    if (copied === true) return false;
    const { metadata } = this.#parts;
    return (
      metadata.records(HISTORY).get(SINGLE) !== undefined || (metadata.lineage.history?.upTo ?? -1) >= upTo
    );
  }

  async accept(): Promise<void> {
    await this.#cancelKeyDeletions(await this.read());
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

  async stop(): Promise<void> {
    await this.#diskHolds.stop();
  }

  async #addRelease(name: string, releasesMax: number): Promise<void> {
    const edit = (before: ProvisionalRecovery | undefined): ProvisionalRecovery | undefined => {
      const released = before?.released ?? [];
      return before === undefined || released.includes(name) || released.length >= releasesMax
        ? before
        : { ...before, released: [...released, name] };
    };
    if (this.#records.get(SINGLE) !== undefined) await this.#records.change(SINGLE, edit);
  }

  /** As of the local view. */
  get #known(): ProvisionalRecovery | undefined {
    return this.#records.get(SINGLE);
  }

  async #cancelKeyDeletions(recovery: ProvisionalRecovery | undefined): Promise<void> {
    if (recovery !== undefined) await cancelPendingDeletions(this.#parts.metadata.kmsKeys, recovery);
  }

  #peers(): readonly NodeId[] {
    const { metadata, self } = this.#parts;
    return metadata.members.list().flatMap(({ id }) => (id === self ? [] : id));
  }
}

export function holdOf(recovery: ProvisionalRecovery | undefined): Hold | undefined {
  if (recovery === undefined) return undefined;
  return {
    cause: 'recovery',
    steps: GATED_STEPS.filter((step) => recovery.released?.includes(step) !== true),
    released: recovery.released,
    ...(recovery.copied === true ? COPY_TEXTS : RECOVERY_TEXTS),
  };
}
