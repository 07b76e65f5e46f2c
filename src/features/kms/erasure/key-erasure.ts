// Removes the secrets of deleted KMS keys from the files of this node, and reports where they may still be.
//
// Nothing is remembered between starts: every pass looks at the files again, so a node that crashed, was
// down, or ran an earlier release does whatever is left.
//
// Invariants:
//   1. No file that may be the only copy of other records is removed or damaged. What cannot be rewritten is
//      reported.
//   2. A key is reported as erased only by a pass that began after its deletion.
//   3. A pass begins only while the deletion gate admits it.

import { createHash } from 'node:crypto';
import { messageOf } from '../../../base/core/errors.ts';
import type { DeletedKeys, KeyErasureSteps } from '../../../metadata/space/key-erasure.ts';
import { settledWithin } from '../../../base/platform/clock.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import type { GaugeMetric } from '../../../base/platform/metrics.ts';
import { Task } from '../../../base/platform/task.ts';
import type { DeletionGate } from '../../../objects/deletion-gate.ts';
import type { KeyCopies } from '../copies/key-copies.ts';
import { FileErasure, type Remainder } from './file-erasure.ts';
import { StreamErasure, type StreamErasureParts } from './stream-erasure.ts';

const TICK_MS = 5_000;
const RETRY_MS_MAX = 5 * 60_000;
/** After a complete pass. An operator may have put an old file back. */
const RECHECK_MS = 3_600_000;
const REPORT_WAIT_MS = 2_000;
const REPORTED_MAX = 16;
const REPORTED_CHARACTERS_MAX = 1024;

export interface KeyErasureParts
  extends Omit<StreamErasureParts, 'signal'>, Pick<Runtime, 'logger' | 'metrics'> {
  readonly gate: Pick<DeletionGate, 'refusalOf'>;
  readonly copies: Pick<KeyCopies, 'erase'>;
  /** The metadata mirrors that were begun before the view was last rewritten, as full sentences. */
  readonly outdatedMirrors?: () => readonly string[];
  /** True if some NATS server does not belong to a storage node, so that no node can search its files. */
  readonly hasOtherNatsServers: () => boolean;
}

export interface ErasureReport {
  /** Where secrets of the key may still be on this node; empty if the last pass found none. */
  readonly pending: string[];
  readonly other_nats_servers: boolean;
}

interface Observation {
  readonly ids: ReadonlySet<string>;
  readonly fingerprint: string;
  readonly viewGeneration: number;
  readonly remainders: readonly Remainder[];
}

export class KeyErasure {
  readonly #parts: KeyErasureParts;
  readonly #stopping = new AbortController();
  #task: Task | undefined;
  /** The error that kept the last attempt from erasing a place. */
  #failure: string | undefined;
  readonly #files: FileErasure;
  readonly #stream: StreamErasure;
  readonly #gauge: GaugeMetric;
  #last: Observation | undefined;
  #passing: Promise<void> | undefined;
  #retryMs = TICK_MS;
  #dueMs = 0;

  constructor(parts: KeyErasureParts) {
    const { signal } = this.#stopping;
    this.#parts = parts;
    this.#files = new FileErasure({ ...parts, signal });
    this.#stream = new StreamErasure({ ...parts, signal });
    this.#gauge = parts.metrics.gauge(
      'predastore_kms_erasure_pending',
      '1 while files of this node may still hold secrets of deleted KMS keys',
    );
  }

  start(): void {
    this.#task = new Task({
      name: 'erasing deleted KMS keys',
      clock: this.#parts.clock,
      signal: this.#stopping.signal,
      everyMs: TICK_MS,
      step: async (task) => {
        await this.#pass({ onlyIfDue: true });
        // Most steps only wait for the next attempt, and must not count as a success.
        if (this.#failure !== undefined) task.noteFailure(this.#failure);
      },
    }).start(this.#parts.logger);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#passing;
  }

  /** Starts a pass and waits a moment for it, so that a report is recent. */
  refresh(): Promise<void> {
    return settledWithin(this.#parts.clock, REPORT_WAIT_MS, this.#pass());
  }

  reportOn(id: string): ErasureReport {
    return { pending: this.#pendingFor(id), other_nats_servers: this.#parts.hasOtherNatsServers() };
  }

  #pendingFor(id: string): string[] {
    const places =
      this.#last?.ids.has(id) === true
        ? this.#last.remainders.filter(({ ids }) => ids?.has(id) !== false).map(({ text }) => text)
        : ['The node has not finished checking its files.'];
    const hold = places.length > 0 ? this.#parts.gate.refusalOf('keys') : undefined;
    return [hold ?? [], places]
      .flat()
      .slice(0, REPORTED_MAX)
      .map((text) => text.slice(0, REPORTED_CHARACTERS_MAX));
  }

  #pass({ onlyIfDue = false } = {}): Promise<void> {
    this.#passing ??= this.#erase(onlyIfDue)
      .catch((error: unknown) => {
        if (this.#stopping.signal.aborted) return;
        this.#last = undefined;
        this.#task?.noteFailure(messageOf(error));
        this.#parts.logger.warn('Cannot check for secrets of deleted KMS keys', { reason: messageOf(error) });
      })
      .finally(() => {
        this.#passing = undefined;
      });
    return this.#passing;
  }

  async #erase(onlyIfDue: boolean): Promise<void> {
    const { steps, clock } = this.#parts;
    this.#stopping.signal.throwIfAborted();
    const deleted = deletedKeysOf(steps);
    const { fingerprint, records } = deleted;
    const isKnown =
      this.#last?.fingerprint === fingerprint && this.#last.viewGeneration === steps.viewGeneration;
    if (onlyIfDue && isKnown && clock.monotonicMs() < this.#dueMs) return;
    this.#failure = undefined;
    if (records.length === 0) return;
    if (!isKnown) {
      this.#retryMs = TICK_MS;
      this.#gauge.set(1);
    }
    if (this.#parts.gate.refusalOf('keys') !== undefined) return;
    const view = await this.#attempt('The metadata view', async () => {
      await steps.compactView(deleted, this.#stopping.signal);
      return [];
    });
    const { viewGeneration } = steps;
    const remainders = [
      ...view,
      ...(await this.#attempt('The copies of the keys', () => this.#parts.copies.erase(records))),
      ...(await this.#attempt('The data directory', () => this.#files.erase(deleted))),
      ...(await this.#attempt('The metadata stream', () => this.#stream.erase(deleted))),
      ...(this.#parts.outdatedMirrors?.() ?? []).map((text) => ({ text })),
    ];
    this.#record({ ids: new Set(records.map(({ id }) => id)), fingerprint, viewGeneration, remainders });
  }

  /** A failure in one place does not keep the secrets in the others. */
  async #attempt(place: string, erase: () => Promise<readonly Remainder[]>): Promise<readonly Remainder[]> {
    try {
      return await erase();
    } catch (error) {
      this.#stopping.signal.throwIfAborted();
      this.#failure = `${place} could not be erased yet: ${messageOf(error)}.`;
      return [{ text: this.#failure }];
    }
  }

  #record(observation: Observation): void {
    const { clock, logger } = this.#parts;
    const [before, pending] = [this.#last, observation].map((one) => one?.remainders.map(({ text }) => text));
    const isComplete = observation.remainders.length === 0;
    if (JSON.stringify(before) !== JSON.stringify(pending)) {
      this.#retryMs = TICK_MS;
      if (isComplete) logger.info('No file of this node holds secrets of deleted KMS keys');
      else logger.info('Erasure of deleted KMS keys is not complete', { pending });
    }
    this.#last = observation;
    this.#gauge.set(Number(!isComplete));
    this.#dueMs = clock.monotonicMs() + (isComplete ? RECHECK_MS : this.#retryMs);
    this.#retryMs = Math.min(RETRY_MS_MAX, 2 * this.#retryMs);
  }
}

function deletedKeysOf(steps: KeyErasureSteps): DeletedKeys {
  const deleted = steps.keys().filter(({ record }) => record.state === 'deleted');
  const hash = createHash('sha256');
  for (const { record } of deleted) hash.update(`${record.id} ${record.created}\n`);
  return {
    records: deleted.map(({ record }) => record),
    fingerprint: hash.digest('base64url'),
    revision: deleted.reduce((highest, { revision }) => Math.max(highest, revision), 0),
  };
}
