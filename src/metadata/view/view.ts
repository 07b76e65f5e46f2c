// The local picture of the metadata stream: ordered, in LMDB, rebuildable at any time from the stream.
//
// Owns: objects in key order, open uploads and their parts, buckets, members, how many records name each blob, the reclaim queue,
// the position in the stream and the identity of the stream it pictures. Refuses: deciding anything. Compare-and-set and "absent" are the leader's; this is for listing,
// for waiting, and as a witness against the leader.
//
// Invariants:
//   1. Rows and position change in one transaction (LMDB syncs it); a message at or below the position changes nothing.
//   2. Rows of another format version are thrown away and made anew, never interpreted.

import { renameSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import type { Transaction } from 'lmdb';
import type { TailMessage } from '../../bus/stream-session.ts';
import type { TailBatch, TailPosition } from '../../bus/stream-tail.ts';
import type { Quota } from '../../contracts/bucket-settings.ts';
import type {
  AccessKeyRecord,
  BucketRecord,
  KmsKeyRecord,
  NodeRecord,
  RingRecord,
} from '../../contracts/records.ts';
import type { Usage } from '../../contracts/usage.ts';
import { messageOf, PredastoreError } from '../../core/errors.ts';
import type { WriteId } from '../../core/ids.ts';
import { nextTurn, type Clock } from '../../platform/clock.ts';
import { systemFiles } from '../../platform/files.ts';
import { causeOfCommit, lmdbCommit } from '../../platform/lmdb-commit.ts';
import type { Logger } from '../../platform/log.ts';
import { pageWaits } from '../../platform/process-reading.ts';
import { supervise } from '../../platform/supervise.ts';
import { ViewBlobs } from '../blobs/view-blobs.ts';
import {
  decodeAccessKey,
  decodeBucket,
  decodeKmsKey,
  decodeNode,
  decodeQuota,
  decodeRing,
  decodeTruncation,
  namingRecord,
} from '../records/record-codec.ts';
import { queuedBlob } from '../blobs/blob-references.ts';
import { ReclaimQueue } from '../blobs/reclaim-queue.ts';
import type { Versioned } from '../log/commits.ts';
import { kmsKeyOf, parseSubject, quotaAccount, TRUNCATION_SUBJECT, type RecordName } from '../subjects.ts';
import { DecodedRows } from './decoded-rows.ts';
import { ViewImage } from './view-image.ts';
import {
  databaseOf,
  openTables,
  RowChanges,
  writeChanges,
  type Rows,
  type ViewTables,
} from './view-tables.ts';
import { checkRows, recordsOf, smallPlace, storedRow, type ViewRecord } from './stored-row.ts';
import { TombstoneRows } from './tombstone-rows.ts';
import { addUsage, countRecord, usageIn } from './usage-rows.ts';
import { rowOf, ViewBatch } from './view-batch.ts';
import {
  canBeOpened,
  dropFetched,
  dropFetches,
  setAside,
  takeEarlier,
  tellOfLater,
  VIEW_FILE,
} from './view-file.ts';
import { prefetchFor } from './view-prefetch.ts';
import { decodedRow, RING_ROW, isRot } from './view-rows.ts';

const FORMAT = 'predastore-view-8';
/** The keys in its groups of rows have no check. */
const FIRST_GROUPED = 'predastore-view-7';
/** Its rows lie alone, and every blob has a count. */
const UNGROUPED = 'predastore-view-6';
/** Its records are not packed either. */
export const PLAIN_FORMAT = 'predastore-view-5';
/** Its rows have no checks either, and nobody counted what is in each bucket. */
const UNCHECKED = 'predastore-view-4';
/** Formats of views that another node may hand over. */
export const FETCHED_FORMATS: readonly string[] = [FORMAT, FIRST_GROUPED, UNGROUPED, PLAIN_FORMAT];
/** Views whose state and reclaim queue can be read: emptied and filled again. The last is one that was being emptied. */
const REFILLABLE: ReadonlySet<string> = new Set([
  'predastore-view-1',
  'predastore-view-2',
  'predastore-view-3',
  '',
]);
/** Each may have to wait for the disk, on the one thread that requests and heartbeats have. */
const GATHERED_AT_ONCE = 128;
/** Waits for the disk in a batch, at least, and for each of its messages, from which on the next batch has its pages read ahead. */
const COLD_WAITS_MIN = 16;
const COLD_WAITS_PER_MESSAGE = 0.5;
const COUNTED_AT_ONCE = 100_000;
/** Ends of uploads that are kept in memory: more than the tail can deliver before LMDB has it (view-writer.ts). */
const ENDED_UPLOADS_MAX = 16_384;

export interface ViewOptions {
  readonly directory: string;
  readonly clock: Clock;
  readonly logger: Logger;
}

/** What survives a restart beside the rows. */
interface ViewState {
  readonly format: string;
  readonly position: TailPosition;
  /** `created` of the pictured stream; empty before the first session. */
  readonly stream: string;
  /** Why the stream is not trusted any more; empty while it is. Only removing the view lifts a fence. */
  readonly fence: string;
  /** Absent: filled by a version that passed over access keys. */
  readonly knowsAccessKeys?: true;
  /** Up to where the view took the notes of the cluster as well: behind `position` where an earlier version went on with it. */
  readonly notesTo?: number;
}

/** The view as it was at one moment. Pages that it sees are not used anew until `close`, so the file may grow: a copy has to end. */
export interface ViewSnapshot {
  readonly state: Pick<ViewState, 'stream' | 'position'>;
  /** Every record, as the stream had it; an upload before its parts. */
  records(): Generator<ViewRecord>;
  /** Writes that no record names any more and whose shards may still be there. */
  replaced(): Generator<WriteId>;
  /** Closing twice is harmless. */
  close(): void;
}

const BLANK: ViewState = {
  format: FORMAT,
  position: { applied: 0, safe: 0 },
  stream: '',
  fence: '',
  knowsAccessKeys: true,
  notesTo: 0,
};
const STATE_KEY = Buffer.from('state');

export class View {
  readonly #tables: ViewTables;
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #directory: string;
  readonly blobs: ViewBlobs;
  readonly reclaim: ReclaimQueue;
  readonly tombstones: TombstoneRows;
  // Decoded copies of small tables, as of the last message delivered: never behind the rows.
  readonly buckets: DecodedRows<BucketRecord>;
  readonly #nodes: DecodedRows<NodeRecord>;
  /** By its one row. */
  readonly #rings: DecodedRows<RingRecord>;
  /** Also by account. */
  readonly accessKeys: DecodedRows<AccessKeyRecord>;
  /** Also by account and alias. */
  readonly kmsKeys: DecodedRows<KmsKeyRecord>;
  /** What accounts may have. */
  readonly quotas: DecodedRows<Quota>;
  /** By its one row. */
  readonly #truncation: DecodedRows<number>;
  /** When uploads ended that ended lately, oldest first: enough to judge the parts that were on their way meanwhile. */
  readonly #endedUploads = new Map<string, number>();
  /** Of the snapshots that are open: resolve when they are closed. */
  readonly #snapshots = new Set<Promise<void>>();
  #state: ViewState;
  /** The last batch found its pages on the disk. */
  #isCold = false;
  /** What was found first to have rotted. */
  rot: string | undefined;

  private constructor(tables: ViewTables, options: ViewOptions) {
    const { clock, logger, directory } = options;
    this.#tables = tables;
    this.#clock = clock;
    this.#logger = logger;
    this.#directory = directory;
    this.blobs = new ViewBlobs(this, logger);
    this.reclaim = new ReclaimQueue(tables, logger);
    this.tombstones = new TombstoneRows(tables);
    const onDamage = (id: string, error: unknown): void => {
      logger.error('unreadable record in the metadata view', { id, reason: messageOf(error) });
      this.#notice(error);
    };
    this.buckets = new DecodedRows({ onDamage, decode: decodeBucket });
    this.#nodes = new DecodedRows({ onDamage, decode: decodeNode });
    this.#rings = new DecodedRows({ onDamage, decode: decodeRing, outlivesDamage: true });
    this.accessKeys = new DecodedRows({
      onDamage,
      decode: decodeAccessKey,
      nameOf: ({ account }) => account,
    });
    // Without one that is in force objects could not be read.
    this.kmsKeys = new DecodedRows({ onDamage, decode: decodeKmsKey, nameOf: aliasOf, outlivesDamage: true });
    this.quotas = new DecodedRows({ onDamage, decode: decodeQuota });
    this.#truncation = new DecodedRows({ onDamage, decode: decodeTruncation });
    this.#state = readState(tables.state);
    this.#rememberAll();
  }

  #rememberAll(): void {
    const { buckets, nodes, accessKeys, notes } = this.#tables;
    for (const { key, value } of buckets.getRange()) this.buckets.take(key.toString('utf8'), value);
    for (const { key, value } of nodes.getRange())
      (key.equals(RING_ROW) ? this.#rings : this.#nodes).take(key.toString('utf8'), value);
    for (const { key, value } of accessKeys.getRange()) this.#rememberKey(key.toString('utf8'), value);
    for (const { key, value } of notes.getRange()) this.#rememberNote(key.toString('latin1'), value);
  }

  #forgetAll(): void {
    const { buckets, accessKeys, kmsKeys, quotas } = this;
    for (const rows of [buckets, this.#nodes, this.#rings, accessKeys, kmsKeys, quotas, this.#truncation])
      rows.clear();
  }

  /** Opens the view; a damaged or foreign one is set aside, and an empty one takes its place. */
  static async open(options: ViewOptions): Promise<View> {
    const path = join(options.directory, VIEW_FILE);
    await mkdir(options.directory, { recursive: true });
    await dropFetches(options.directory);
    await tellOfLater(options);
    await takeEarlier(options, async (earlier) => {
      const [its, ours] = [await View.#stateAt(earlier, options), await View.#stateAt(path, options)];
      return its.stream === ours.stream && its.position.applied > ours.position.applied;
    });
    if (await canBeOpened(path)) {
      const view = View.#tryOpen(path, options);
      if (view !== undefined && [...FETCHED_FORMATS, UNCHECKED].includes(view.#state.format)) {
        if (view.#state.format === UNCHECKED) await view.#countUsage();
        if (view.#state.format !== FORMAT) await view.#saveState({ ...view.#state, format: FORMAT });
        return view;
      }
      if (view !== undefined && REFILLABLE.has(view.#state.format)) {
        options.logger.warn('the metadata view is of an older format: filling it anew', { path });
        await view.reset();
        return view;
      }
      await view?.close();
    }
    const aside = await setAside(options.directory);
    options.logger.error('the metadata view is damaged or of another format: making another one', { aside });
    return new View(openTables(path), options);
  }

  /** `undefined` when LMDB refuses. */
  static #tryOpen(path: string, options: ViewOptions): View | undefined {
    try {
      return new View(openTables(path), options);
    } catch (error) {
      options.logger.error('the metadata view does not open', { reason: messageOf(error) });
      return undefined;
    }
  }

  static async #stateAt(path: string, options: ViewOptions): Promise<ViewState> {
    const view = (await canBeOpened(path)) ? View.#tryOpen(path, options) : undefined;
    await view?.close();
    return view === undefined ? BLANK : view.#state;
  }

  get position(): TailPosition {
    return this.#state.position;
  }

  /** How its rows are written. */
  get format(): string {
    return this.#state.format;
  }

  get stream(): string {
    return this.#state.stream;
  }

  get fence(): string {
    return this.#state.fence;
  }

  /** As of now: LMDB would go on showing what was there at the last look of this turn. */
  get tables(): ViewTables {
    this.#tables.root.resetReadTxn();
    return this.#tables;
  }

  /** What `look` finds in the tables. The view learns of rot that it meets. */
  read<T>(look: (tables: ViewTables) => T): T {
    try {
      return look(this.tables);
    } catch (error) {
      this.#notice(error);
      throw error;
    }
  }

  #notice(error: unknown): void {
    if (isRot(error)) this.rot ??= messageOf(error);
  }

  *#noticing(records: Generator<ViewRecord>): Generator<ViewRecord> {
    try {
      yield* records;
    } catch (error) {
      this.#notice(error);
      throw error;
    }
  }

  /** Reads everything; rejects where something has rotted. */
  check(signal: AbortSignal): Promise<void> {
    return checkRows(this.tables, signal);
  }

  get objectCount(): number {
    let count = 0;
    for (const { value } of this.#tables.usage.getRange()) count += usageIn(value).objects;
    return count;
  }

  /** How much is in a bucket. */
  usage(bucketId: string): Usage {
    return usageIn(this.tables.usage.getBinary(Buffer.from(bucketId, 'latin1')));
  }

  nodes(): readonly NodeRecord[] {
    return [...this.#nodes.records().values()].sort((a, b) => a.id - b.id);
  }

  /** Which nodes take new shards, once that was ever changed. */
  get ring(): Versioned<RingRecord> | undefined {
    return this.#rings.get(RING_ROW.toString());
  }

  /** The record of a subject, whatever it names. Throws `metadata-corrupt` where it rotted. */
  recordAt(subject: string): Versioned<Buffer> | undefined {
    return this.read((tables) => {
      const row = storedRow(tables, subject);
      return row && decodedRow(row, (record) => record);
    });
  }

  /** When an upload ended that ended lately: the revision of that, as of the last message delivered. */
  uploadEnd(uploadId: string): number | undefined {
    return this.#endedUploads.get(uploadId);
  }

  /** Takes small records and ends of uploads of a batch into memory, ahead of `apply`. Returns whether membership changed. */
  anticipate(batch: TailBatch): boolean {
    let membersChanged = false;
    for (const message of batch.messages) {
      const { subject, payload, sequence } = message;
      const name = parseSubject(subject);
      if (name.kind === 'upload' && payload.length === 0) this.#rememberEnd(name.uploadId, sequence);
      if (smallPlace(name, subject) !== undefined) this.#remember(name, subject, rowOf(message));
      if (name.kind === 'node' || name.kind === 'ring') membersChanged = true;
    }
    return membersChanged;
  }

  /** Applies a batch and its position in one transaction. */
  async apply(batch: TailBatch): Promise<void> {
    try {
      const waitsBefore = pageWaits();
      if (this.#isCold) await prefetchFor(this.#tables, batch.messages);
      await this.#apply(batch);
      const waitsMax = Math.max(COLD_WAITS_MIN, COLD_WAITS_PER_MESSAGE * batch.messages.length);
      this.#isCold = pageWaits() - waitsBefore > waitsMax;
    } catch (error) {
      this.#notice(error);
      causeOfCommit(error).catch((cause: unknown) => this.#notice(cause));
      throw error;
    }
  }

  async #apply(batch: TailBatch): Promise<void> {
    const nowMs = this.#clock.nowMs();
    const changes = new ViewBatch({ tables: this.#tables, logger: this.#logger, nowMs });
    const { applied } = this.#state.position;
    for (const [at, message] of batch.messages.entries()) {
      if (message.sequence > applied) changes.gather(message);
      if ((at + 1) % GATHERED_AT_ONCE === 0) await nextTurn();
    }
    const position = { applied: batch.applied, safe: batch.safe };
    const state = { ...this.#state, position, ...(this.knowsNotes && { notesTo: batch.applied }) };
    changes.tables.state.set(STATE_KEY, Buffer.from(JSON.stringify(state)));
    await changes.write();
    // What else was saved meanwhile stays.
    this.#state = {
      ...this.#state,
      position,
      ...(state.notesTo !== undefined && { notesTo: state.notesTo }),
    };
  }

  /** Empties the view, to be filled from the beginning of the same stream. What is queued for reclaim stays queued. */
  async reset(): Promise<void> {
    // A crash on the way leaves a view without a format, which `open` empties again.
    const { stream, fence } = this.#state;
    await this.#saveState({ ...this.#state, format: '' });
    const { root, reclaim: _reclaim, state: _state, ...records } = this.#tables;
    for (const rows of Object.values(records)) await lmdbCommit(databaseOf(rows).clearAsync());
    await this.reclaim.recount();
    this.#forgetAll();
    await this.#saveState({ ...BLANK, stream, fence });
    root.resetReadTxn();
  }

  /** Empties the view, to be filled from another stream that took the place of the one it pictured. */
  async beginAnew(): Promise<void> {
    await this.reset();
    await this.#saveState(BLANK);
  }

  /** Every record, as the stream had it. */
  records(): Generator<ViewRecord> {
    return recordsOf(this.tables);
  }

  /** The view as it is now, whatever is applied meanwhile. The caller closes it, soon. */
  snapshot(): ViewSnapshot {
    const tables = { ...this.tables };
    const transaction = tables.root.useReadTransaction();
    let tellClosed: (() => void) | undefined;
    const closed = new Promise<void>((resolve) => {
      tellClosed = resolve;
    });
    this.#snapshots.add(closed);
    return {
      state: readState(tables.state, transaction),
      records: () => this.#noticing(recordsOf(tables, transaction)),
      *replaced() {
        for (const { value } of tables.reclaim.getRange({ transaction })) yield queuedBlob(value).write;
      },
      close: () => {
        if (!this.#snapshots.delete(closed)) return;
        transaction.done();
        tellClosed?.();
      },
    };
  }

  /** While one is open, every transaction makes the file longer. */
  get hasSnapshots(): boolean {
    return this.#snapshots.size > 0;
  }

  /** The file of the view as it is now. The caller closes it, soon. */
  async image(): Promise<{ readonly applied: number; readonly image: ViewImage }> {
    const snapshot = this.snapshot();
    const { root } = this.#tables;
    try {
      const image = await ViewImage.open(this.path, () => snapshot.close());
      if (root === this.#tables.root) return { applied: snapshot.state.position.applied, image };
      await image.close();
      throw new PredastoreError('metadata-unavailable', 'the view was replaced meanwhile');
    } catch (error) {
      snapshot.close();
      throw error;
    }
  }

  /** Where the rows lie. */
  get path(): string {
    return join(this.#directory, VIEW_FILE);
  }

  /** Where a view may be written that `replaceWith` takes. */
  get fetchedPath(): string {
    return join(this.#directory, `records.fetching-${this.#clock.nowMs()}.lmdb`);
  }

  /** The view of another node (`image`), which lies whole and durable at a `fetchedPath`. `server-unsuitable`: it is of another stream or format. */
  async openFetched(path: string): Promise<View> {
    const other = new View(openTables(path), {
      directory: this.#directory,
      clock: this.#clock,
      logger: this.#logger,
    });
    const { stream, format } = other;
    other.#state = { ...other.#state, format: FORMAT, fence: this.fence };
    if (FETCHED_FORMATS.includes(format) && stream === this.stream) return other;
    await other.close();
    await dropFetched(path);
    throw new PredastoreError('server-unsuitable', `a view of ${stream} (${format}) was fetched`);
  }

  /** Has that take the place of this one, with all that is in it: a process that dies on the way has the one view or the other. */
  async replaceWith(path: string): Promise<void> {
    const other = await this.openFetched(path);
    const { root } = this.#tables;
    // In one step: an image takes the file at `path` for that of the tables.
    renameSync(path, this.path);
    Object.assign(this.#tables, other.#tables);
    this.rot = undefined;
    this.#forgetAll();
    this.#rememberAll();
    supervise(
      Promise.all(this.#snapshots).then(() => root.close()),
      this.#logger,
      'closing the replaced view',
    );
    // Before the others hear how far this view goes: they let records leave the stream for it.
    await systemFiles.syncDirectory(this.#directory).finally(() => {
      this.#state = { ...other.#state, fence: this.fence };
    });
    await dropFetched(path);
  }

  /** Binds the view to a stream that continues at its position. The rows stay, and a fence is lifted. */
  async adopt(stream: string): Promise<void> {
    await this.#saveState({ ...this.#state, stream, fence: '' });
  }

  get knowsAccessKeys(): boolean {
    return this.#state.knowsAccessKeys === true;
  }

  /** Up to where records may have left the stream, where the view knows of any. A hint: commits find out by themselves. */
  get truncatedTo(): number | undefined {
    return this.#truncation.get(TRUNCATION_SUBJECT)?.record;
  }

  /** Whether the view has everything that the cluster noted of itself. */
  get knowsNotes(): boolean {
    return this.#state.notesTo === this.#state.position.applied;
  }

  /** Takes notes that an earlier version passed over, as the leader has them now. */
  async learnNotes(notes: readonly TailMessage[]): Promise<void> {
    for (const { subject, payload, sequence } of notes) {
      const row = rowOf({ subject, payload, sequence });
      if (row !== undefined) await lmdbCommit(this.#tables.notes.put(Buffer.from(subject, 'latin1'), row));
      this.#rememberNote(subject, row);
    }
    await this.#saveState({ ...this.#state, notesTo: this.#state.position.applied });
  }

  /** From now on the view has every access key. */
  async learnAccessKeys(): Promise<void> {
    await this.#saveState({ ...this.#state, knowsAccessKeys: true });
  }

  /** Remembers for good that the stream cannot be trusted. */
  async raiseFence(reason: string): Promise<void> {
    await this.#saveState({ ...this.#state, fence: reason });
  }

  async close(): Promise<void> {
    await this.#tables.root.close();
  }

  /** Counts all that is there, once. A crash on the way has it counted again. */
  async #countUsage(): Promise<void> {
    const { root, usage } = this.#tables;
    await lmdbCommit(usage.clearAsync());
    const changes = new RowChanges(usage);
    let records = 0;
    for (const { subject, payload } of this.records()) {
      const name = parseSubject(subject);
      if (name.kind === 'upload') addUsage(changes, name.bucketId, 'uploads', 1);
      if (name.kind === 'object' || name.kind === 'version' || name.kind === 'part')
        countRecord(changes, name, undefined, namingRecord(subject, payload));
      records += 1;
      if (records % COUNTED_AT_ONCE !== 0) continue;
      this.#logger.info('counting what is in each bucket', { records });
      await nextTurn();
    }
    await writeChanges(root, [changes]);
  }

  async #saveState(state: ViewState): Promise<void> {
    // In memory first: a fence holds from here on, also when the disk refuses it.
    this.#state = state;
    await lmdbCommit(this.#tables.state.put(STATE_KEY, Buffer.from(JSON.stringify(state))));
  }

  #remember(name: RecordName, subject: string, row: Buffer | undefined): void {
    if (name.kind === 'bucket') this.buckets.take(name.name, row);
    if (name.kind === 'node') this.#nodes.take(name.id, row);
    if (name.kind === 'ring') this.#rings.take(RING_ROW.toString(), row);
    if (name.kind === 'accessKey') this.#rememberKey(name.id, row);
    if (name.kind === 'note') this.#rememberNote(subject, row);
  }

  #rememberEnd(uploadId: string, revision: number): void {
    this.#endedUploads.set(uploadId, revision);
    const [oldest = ''] = this.#endedUploads.keys();
    if (this.#endedUploads.size > ENDED_UPLOADS_MAX) this.#endedUploads.delete(oldest);
  }

  /** Keys to the store and those of its key service are in one table. */
  #rememberKey(id: string, row: Buffer | undefined): void {
    const kmsId = kmsKeyOf(id);
    if (kmsId === undefined) this.accessKeys.take(id, row);
    else this.kmsKeys.take(kmsId, row);
  }

  /** The notes that are asked for all the time. */
  #rememberNote(subject: string, row: Buffer | undefined): void {
    if (subject === TRUNCATION_SUBJECT) this.#truncation.take(subject, row);
    const account = quotaAccount(subject);
    if (account !== undefined) this.quotas.take(account, row);
  }
}

/** What a key of the key service is found by; one that is gone leaves its name to another. */
function aliasOf({ account, alias, state }: KmsKeyRecord): string | undefined {
  return alias === '' || state === 'deleted' ? undefined : aliasName(account, alias);
}

export function aliasName(account: string, alias: string): string {
  return `${account}/${alias}`;
}

function readState(states: Rows, transaction?: Transaction): ViewState {
  const bytes = states.get(STATE_KEY, transaction && { transaction });
  return bytes === undefined ? BLANK : (JSON.parse(bytes.toString('utf8')) as ViewState);
}
