// One line of JSON for each request, into a file or to standard output.
//
// Lines are buffered for a second, because writing one costs ten times as much as formatting it. They are
// kept as bytes, so that the garbage collector does not copy them. A file that logrotate has moved is created
// again within seconds. If the reader is too slow, lines are dropped and counted; no request waits for its
// line. On a disk of the node, lines that would take the metadata's room are dropped too.
// `problem` says why lines are missing, until the output takes them again.

import { createWriteStream, type WriteStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { parameterOf, type AccessRecord } from '../../s3/gateway/access-record.ts';
import type { Timer } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { CounterMetric } from '../../base/platform/metrics.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { LogOutput, standardOutput } from '../../base/platform/log-output.ts';
import { RepeatedNotice } from '../../base/platform/repeated-notice.ts';
import type { SpaceAccount } from '../../base/platform/space-account.ts';
import { settled } from '../../base/platform/task.ts';
import { batchDeletionsOf, copySourceOf, renameSourceOf, type Access } from './accesses.ts';
import { redacted, redactedName } from './redact.ts';
import { snapshotSourceOf } from './snapshot-sources.ts';

const STANDARD_OUTPUT = '-';
const FILE_MODE = 0o640;
const UNWRITTEN_BYTES_MAX = 16 * 1024 * 1024;
const LOOK_MS = 5_000;
const NOTICE_INTERVAL_MS = 10 * 60_000;
/** An output that takes only some of the lines must not look sound between two losses. */
const LOSS_SHOWN_MS = 30_000;
const GATHER_MS = 1_000;
const GATHERED_BYTES_MAX = 256 * 1024;
/** The maximum UTF-8 size of one UTF-16 code unit. */
const UTF8_BYTES_MAX = 3;

export interface JsonLinesOptions extends Pick<Runtime, 'clock' | 'logger' | 'metrics' | 'spaceAccounts'> {
  /** `-`: standard output. */
  readonly path: string;
}

export class JsonLines {
  readonly #options: JsonLinesOptions;
  readonly #dropped: CounterMetric;
  readonly #notice = new RepeatedNotice(NOTICE_INTERVAL_MS);
  /** Undefined unless the file is on a disk of the node. */
  #space: SpaceAccount | undefined;
  #output: WriteStream | LogOutput;
  #gathered: Buffer | undefined;
  #bytes = 0;
  #lines = 0;
  #look: Timer | undefined;
  #gathering: Timer | undefined;
  #openProblem: string | undefined;
  /** The last loss of lines from an open output, on the monotonic clock. */
  #loss: { readonly reason: string; readonly atMs: number; hasWrittenSince: boolean } | undefined;

  constructor(options: JsonLinesOptions) {
    this.#options = options;
    this.#dropped = options.metrics.counter(
      'predastore_access_log_dropped_total',
      'Lines of the access log that were not written, because their reader is too slow or the disk refuses them',
    );
    this.#output = options.path === STANDARD_OUTPUT ? standardOutput() : this.#open();
    if (options.path !== STANDARD_OUTPUT) this.#lookLater();
  }

  get problem(): string | undefined {
    const loss = this.#loss;
    const isOver =
      loss?.hasWrittenSince === true && this.#options.clock.monotonicMs() - loss.atMs > LOSS_SHOWN_MS;
    return this.#openProblem ?? (isOver ? undefined : loss?.reason);
  }

  add(record: AccessRecord): void {
    const line = lineOf(record);
    const most = line.length * UTF8_BYTES_MAX;
    if (this.#bytes + most > GATHERED_BYTES_MAX) this.#write();
    if (this.#lines === 0) this.#gathering = this.#options.clock.after(GATHER_MS, () => this.#write());
    this.#gathered ??= Buffer.allocUnsafeSlow(Math.max(GATHERED_BYTES_MAX, most));
    this.#bytes += this.#gathered.write(line, this.#bytes);
    this.#lines += 1;
  }

  async stop(): Promise<void> {
    this.#look?.cancel();
    this.#write();
    const output = this.#output;
    if (output instanceof LogOutput) return;
    await new Promise<void>((resolve) => output.end(resolve));
  }

  #write(): void {
    this.#gathering?.cancel();
    const lines = this.#lines;
    const bytes = this.#gathered?.subarray(0, this.#bytes);
    this.#gathered = undefined;
    this.#bytes = this.#lines = 0;
    if (bytes === undefined) return;
    const output = this.#output;
    const obstacle = this.#obstacleTo(bytes.length);
    if (obstacle !== undefined) {
      this.#noteLoss(lines, obstacle);
    } else if (output instanceof LogOutput) {
      output.write(bytes.toString());
      this.#noteWritten();
    } else {
      // The stream reports the cause of a failed write as an error event.
      output.write(bytes, (error) => (error ? this.#dropped.add(lines) : this.#noteWritten()));
    }
  }

  /** If there is none, this takes the room for the bytes. */
  #obstacleTo(bytes: number): string | undefined {
    const output = this.#output;
    if (output instanceof LogOutput)
      return output.isBehind ? 'the reader of its standard output is too slow' : undefined;
    if (output.writableLength > UNWRITTEN_BYTES_MAX) return 'its disk is too slow';
    return output.destroyed || this.#takeRoom(bytes) ? undefined : 'its disk is nearly full';
  }

  #noteLoss(lines: number, reason: string): void {
    this.#dropped.add(lines);
    this.#loss = { reason, atMs: this.#options.clock.monotonicMs(), hasWrittenSince: false };
  }

  #noteWritten(): void {
    if (this.#loss !== undefined) this.#loss.hasWrittenSince = true;
  }

  #takeRoom(bytes: number): boolean {
    if (this.#space === undefined || this.#space.take(bytes, 'copies')) return true;
    const { path, clock, logger } = this.#options;
    if (this.#notice.isDue(path, clock.monotonicMs()))
      logger.error('the access log drops lines until its disk has more free space', { path });
    return false;
  }

  async #measure(): Promise<void> {
    const { path, spaceAccounts } = this.#options;
    this.#space = await spaceAccounts?.ifUsed(systemFiles, dirname(path));
  }

  #open(): WriteStream {
    const { path, logger } = this.#options;
    const file = createWriteStream(path, { flags: 'a', mode: FILE_MODE });
    let isOpen = false;
    file.on('open', () => {
      isOpen = true;
      this.#openProblem = undefined;
    });
    file.on('error', ({ message: reason }) => {
      logger.error('the access log cannot be written', { path, reason });
      if (isOpen) this.#noteLoss(0, reason);
      else this.#openProblem = reason;
    });
    return file;
  }

  #lookLater(): void {
    settled(this.#measure(), 'the next look tries again');
    this.#look = this.#options.clock.after(LOOK_MS, () => {
      settled(this.#reopen(), 'the next look tries again');
      this.#lookLater();
    });
  }

  /** Opens a new file if the previous one was removed or a write to it failed. */
  async #reopen(): Promise<void> {
    const isThere = await stat(this.#options.path).then(
      () => true,
      () => false,
    );
    const before = this.#output;
    if (before instanceof LogOutput || (isThere && !before.destroyed)) return;
    this.#output = this.#open();
    before.end();
  }
}

/** Undefined fields are omitted. */
function lineOf(record: AccessRecord): string {
  const source = copySourceOf(record);
  const renamed = renameSourceOf(record);
  const snapshot = snapshotSourceOf(record.call);
  const line = {
    time: new Date(record.endedMs).toISOString(),
    request_id: record.requestId,
    remote: record.remote,
    vpc_endpoint: record.endpoint?.id,
    vpc: record.endpoint?.vpcId,
    account: record.account,
    principal: optional(record.principal),
    method: record.method,
    operation: record.operation,
    bucket: redactedName(record.bucket, record),
    key: redactedName(record.key, record),
    version_id: optional(redacted(parameterOf(record.call, 'VersionId'))),
    copy_source: source && { bucket: redactedName(source.bucket, source), ...objectOf(source) },
    rename_source: renamed && objectOf(renamed),
    snapshot_source: snapshot && { bucket: redacted(snapshot.bucket), snapshot: redacted(snapshot.snapshot) },
    delete_keys: batchDeletionsOf(record)?.map((one) => ({ ...objectOf(one), error: optional(one.error) })),
    status: record.status,
    error: optional(record.error),
    bytes_in: record.receivedBytes,
    bytes_out: record.sentBytes,
    ms: Math.round(record.elapsedMs * 10) / 10,
    user_agent: redacted(record.userAgent),
    via: record.via,
  };
  return `${JSON.stringify(line)}\n`;
}

function objectOf(access: Access): { readonly key: string; readonly version_id: string | undefined } {
  return { key: redactedName(access.key, access), version_id: optional(redacted(access.versionId)) };
}

function optional(text: string): string | undefined {
  return text === '' ? undefined : text;
}
