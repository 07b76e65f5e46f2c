// Reports the progress of an import, the objects that it could not copy, and the final summary.

import { open, type FileHandle } from 'node:fs/promises';
import { bytesText } from '../../../../base/core/amounts.ts';
import { messageOf } from '../../../../base/core/errors.ts';
import { systemClock } from '../../../../base/platform/clock.ts';
import type { Output } from '../output.ts';
import { isTransientFailure, type Outcome } from './copier.ts';

/** On a terminal the line is redrawn. Otherwise a line is printed periodically. */
const DRAWN_EVERY_MS = 200;
const LOGGED_EVERY_MS = 30_000;
/** Further failures appear only in the file. */
const SHOWN_FAILURES_MAX = 20;
const LOCKS_DROPPED =
  'are locked at the source but NOT here: to keep locks, import into a bucket that has Object Lock';

export class ImportReport {
  readonly #output: Output;
  readonly #failures: FileHandle;
  readonly #failureFile: string;
  readonly #startedMs = systemClock.monotonicMs();
  readonly #counts = { copied: 0, unchanged: 0, gone: 0, removed: 0, vanished: 0, failed: 0, bytes: 0 };
  #printedMs = systemClock.monotonicMs();
  #isUnfinished = false;
  #droppedLocks = 0;

  private constructor(output: Output, failures: FileHandle, failureFile: string) {
    this.#output = output;
    this.#failures = failures;
    this.#failureFile = failureFile;
  }

  /** `failureFile` receives one JSON line for each object that was not copied. */
  static async open(output: Output, failureFile: string): Promise<ImportReport> {
    return new ImportReport(output, await open(failureFile, 'w', 0o600), failureFile);
  }

  get failed(): number {
    return this.#counts.failed;
  }

  /**
   * True after a transient failure. The next import then continues this pass instead of starting a new one.
   */
  get isUnfinished(): boolean {
    return this.#isUnfinished;
  }

  count(outcome: Outcome, bucket: string): void {
    this.#counts[outcome.kind] += 1;
    if (outcome.kind === 'copied') this.#counts.bytes += outcome.sizeBytes;
    if (outcome.kind === 'copied' && outcome.dropsLock) this.#droppedLocks += 1;
    this.#show(bucket);
  }

  /** Counts an imported object that was deleted at the source, and whether it was removed here too. */
  countVanished(isRemoved: boolean): void {
    this.#counts[isRemoved ? 'removed' : 'vanished'] += 1;
  }

  async fail(bucket: string, key: string | undefined, error: unknown): Promise<void> {
    this.#counts.failed += 1;
    this.#isUnfinished ||= isTransientFailure(error);
    const reason = messageOf(error);
    const document = { Bucket: bucket, ...(key === undefined ? {} : { Key: key }), Reason: reason };
    await this.#failures.write(`${JSON.stringify(document)}\n`);
    if (this.#counts.failed > SHOWN_FAILURES_MAX) return;
    if (this.#output.isTerminal) this.#output.draw('');
    this.#output.log(`not copied: ${key === undefined ? bucket : `${bucket}/${key}`}: ${reason}`);
  }

  async end(): Promise<void> {
    await this.#failures.close();
    if (this.#output.isTerminal) this.#output.draw('');
    const { copied, unchanged, gone, removed, vanished, failed, bytes } = this.#counts;
    const document = {
      Copied: copied,
      Bytes: bytes,
      Unchanged: unchanged,
      Removed: removed,
      LeftHere: vanished,
      NotCopied: failed,
      LocksNotCopied: this.#droppedLocks,
    };
    const parts = [
      `${copied} objects copied (${bytesText(bytes)})`,
      `${unchanged} were here already`,
      ...(gone > 0 ? [`${gone} were deleted there meanwhile`] : []),
      ...(removed > 0 ? [`${removed} removed here, as there`] : []),
      ...(vanished > 0 ? [`${vanished} are gone there and stay here (--delete removes them)`] : []),
      ...(this.#droppedLocks > 0 ? [`${this.#droppedLocks} ${LOCKS_DROPPED}`] : []),
      ...(failed > 0 ? [`${failed} NOT copied: ${this.#failureFile}`] : []),
    ];
    const text = this.#output.json ? JSON.stringify(document) : parts.join('\n');
    await this.#output.write(`${text}\n`);
  }

  #show(bucket: string): void {
    const nowMs = systemClock.monotonicMs();
    if (nowMs - this.#printedMs < (this.#output.isTerminal ? DRAWN_EVERY_MS : LOGGED_EVERY_MS)) return;
    this.#printedMs = nowMs;
    const { copied, unchanged, failed, bytes } = this.#counts;
    const perSecond = bytes / ((nowMs - this.#startedMs) / 1000);
    const line = `${bucket}: ${copied} copied, ${unchanged} unchanged, ${failed} failed; ${bytesText(bytes)}, ${bytesText(perSecond)}/s`;
    if (this.#output.isTerminal) this.#output.draw(line);
    else this.#output.log(line);
  }
}
