// Keeps the small tables of the view decoded in memory, because every request reads them.
//
// Invariant: they are as of the last message delivered, and so never behind the rows of the view.

import { LRUCache } from 'lru-cache';
import type { TailBatch } from '../../net/bus/jetstream/stream-tail.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import type { VersionRecord } from '../../contracts/cluster-version.ts';
import type {
  AccessKeyRecord,
  BucketRecord,
  KmsKeyRecord,
  NodeRecord,
  RingRecord,
} from '../../contracts/records.ts';
import type { Versioned } from '../records/commits.ts';
import * as codec from '../records/record-codec.ts';
import { QUOTAS, RATE_LIMITS, type History } from '../records/kinds.ts';
import type { RecordKind } from '../records/record-kind.ts';
import { SnapshotCatalog } from './snapshot-catalog.ts';
import {
  CLUSTER_SUBJECT,
  kmsKeyOf,
  parseSubject,
  snapshotNumberOf,
  TRUNCATION_SUBJECT,
  VERSION_SUBJECT,
  type RecordName,
} from '../subjects.ts';
import { DecodedRows, rowsOfKind, type DecodedRowsOptions } from './decoded-rows.ts';
import { HistoryNotes } from './history-notes.ts';
import { SessionNotes } from './session-notes.ts';
import { smallTableLocation } from '../rows/stored-row.ts';
import { rowOf } from './view-batch.ts';
import { RING_ROW } from '../rows/view-rows.ts';
import type { ViewTables } from '../rows/view-tables.ts';

/** More ends of uploads than the tail can deliver before LMDB has them (view-writer.ts). */
const ENDED_UPLOADS_MAX = 16_384;

export class DecodedTables {
  /** By name, and also by id. */
  readonly buckets: DecodedRows<BucketRecord>;
  /** Also by account. */
  readonly accessKeys: DecodedRows<AccessKeyRecord>;
  /** Also by account and alias. */
  readonly kmsKeys: DecodedRows<KmsKeyRecord>;
  readonly snapshots: SnapshotCatalog;
  readonly sessions: SessionNotes;
  readonly #history: HistoryNotes;
  readonly #nodes: DecodedRows<NodeRecord>;
  readonly #rings: DecodedRows<RingRecord>;
  readonly #cluster: DecodedRows<ClusterRecord>;
  readonly #version: DecodedRows<VersionRecord>;
  readonly #truncation: DecodedRows<number>;
  readonly #kinds = new Map<RecordKind<unknown>, DecodedRows<unknown>>();
  /** The rows of the notes that belong to no kind in use, by subject. */
  readonly #otherNotes = new Map<string, Buffer>();
  readonly #onDamage: (id: string, error: unknown) => void;
  readonly #tables: { clear(): void }[] = [this.#otherNotes];
  /** The revisions at which recent uploads ended. Parts in flight are checked against them. */
  readonly #endedUploads = new LRUCache<string, number>({ max: ENDED_UPLOADS_MAX });

  constructor(
    onDamage: (id: string, error: unknown) => void,
    onBucketChange: (before: BucketRecord | undefined, after: BucketRecord | undefined) => void,
  ) {
    const table = <T>(options: Omit<DecodedRowsOptions<T>, 'onDamage'>): DecodedRows<T> => {
      const rows = new DecodedRows({ onDamage, ...options });
      this.#tables.push(rows);
      return rows;
    };
    this.buckets = table({ decode: codec.decodeBucket, nameOf: ({ id }) => id, onChange: onBucketChange });
    this.accessKeys = table({ decode: codec.decodeAccessKey, nameOf: ({ account }) => account });
    // Objects could not be read if a damaged row removed their key.
    this.kmsKeys = table({ decode: codec.decodeKmsKey, nameOf: aliasOf, keepsLastOnDamage: true });
    this.#onDamage = onDamage;
    // Damage to these is noticed when the view loads them, and not only when a request reads them.
    for (const kind of [QUOTAS, RATE_LIMITS]) this.of<unknown>(kind);
    this.snapshots = new SnapshotCatalog(onDamage);
    this.#tables.push(this.snapshots);
    this.sessions = new SessionNotes(onDamage);
    this.#history = new HistoryNotes(onDamage);
    this.#tables.push(this.sessions, this.#history);
    this.#nodes = table({ decode: codec.decodeNode });
    this.#rings = table({ decode: codec.decodeRing, keepsLastOnDamage: true });
    this.#cluster = table({ decode: codec.decodeCluster, keepsLastOnDamage: true });
    // It is not cleared, so the version does not decrease while the view is being rebuilt.
    this.#version = new DecodedRows({ onDamage, decode: codec.decodeVersion, keepsLastOnDamage: true });
    this.#truncation = table({ decode: codec.decodeTruncation });
  }

  /** The records of a kind, by name. They are kept decoded from the first call on. */
  of<Kept>(kind: RecordKind<Kept>): DecodedRows<Kept> {
    const known = this.#kinds.get(kind);
    if (known !== undefined) return known as DecodedRows<Kept>;
    const rows = rowsOfKind(kind, this.#onDamage);
    this.#kinds.set(kind, rows as DecodedRows<unknown>);
    this.#tables.push(rows);
    for (const [subject, row] of this.#otherNotes)
      if (this.#takeOfKind(subject, row)) this.#otherNotes.delete(subject);
    return rows;
  }

  nodes(): readonly NodeRecord[] {
    return [...this.#nodes.records().values()].sort((a, b) => a.id - b.id);
  }

  /** Which nodes take new shards; undefined if that was never changed. */
  get ring(): Versioned<RingRecord> | undefined {
    return this.#rings.get(RING_ROW.toString());
  }

  get cluster(): Versioned<ClusterRecord> | undefined {
    return this.#cluster.get(CLUSTER_SUBJECT);
  }

  /** The cluster version. Undefined in the cluster of an early release until a node has raised it. */
  get version(): Versioned<VersionRecord> | undefined {
    return this.#version.get(VERSION_SUBJECT);
  }

  /** The number in `version`, or 0. */
  get clusterVersion(): number {
    return this.version?.record.version ?? 0;
  }

  /** The last time that the store went back (recovery/history.ts). Undefined if it never has. */
  get history(): History | undefined {
    return this.#history.current;
  }

  /** The sequence up to which records may have left the stream. */
  get truncation(): number | undefined {
    return this.#truncation.get(TRUNCATION_SUBJECT)?.record;
  }

  /** The revision at which an upload ended, if that was recent. */
  uploadEnd(uploadId: string): number | undefined {
    return this.#endedUploads.peek(uploadId);
  }

  load({ buckets, nodes, accessKeys, notes }: ViewTables): void {
    for (const { key, value } of buckets.getRange()) this.buckets.take(key.toString('utf8'), value);
    for (const { key, value } of nodes.getRange())
      (key.equals(RING_ROW) ? this.#rings : this.#nodes).take(key.toString('utf8'), value);
    for (const { key, value } of accessKeys.getRange()) this.#takeKey(key.toString('utf8'), value);
    for (const { key, value } of notes.getRange()) this.takeNote(key.toString('latin1'), value);
  }

  /** Forgets all records. The ends of uploads stay. */
  clear(): void {
    for (const rows of this.#tables) rows.clear();
  }

  /** Takes a batch into memory before the view applies it. Returns whether membership changed. */
  anticipate(batch: TailBatch): boolean {
    let membersChanged = false;
    for (const message of batch.messages) {
      const { subject, payload, sequence } = message;
      const name = parseSubject(subject);
      if (name.kind === 'upload' && payload.length === 0) this.#endedUploads.set(name.uploadId, sequence);
      if (smallTableLocation(name, subject) !== undefined) this.#take(name, subject, rowOf(message));
      const isOfCluster = subject === CLUSTER_SUBJECT || subject === VERSION_SUBJECT;
      if (name.kind === 'node' || name.kind === 'ring' || isOfCluster) membersChanged = true;
    }
    return membersChanged;
  }

  /** `row` is undefined when the note was removed. */
  takeNote(subject: string, row: Buffer | undefined): void {
    if (subject === TRUNCATION_SUBJECT) this.#truncation.take(subject, row);
    if (subject === CLUSTER_SUBJECT) this.#cluster.take(subject, row);
    if (subject === VERSION_SUBJECT) this.#version.take(subject, row);
    const snapshot = snapshotNumberOf(subject);
    if (snapshot !== undefined) {
      this.snapshots.take(snapshot, row);
      return;
    }
    this.#history.take(subject, row);
    this.sessions.take(subject, row);
    if (this.#takeOfKind(subject, row)) return;
    if (row === undefined) this.#otherNotes.delete(subject);
    else this.#otherNotes.set(subject, Buffer.from(row));
  }

  /** Returns false if the note belongs to no kind in use. */
  #takeOfKind(subject: string, row: Buffer | undefined): boolean {
    for (const [kind, rows] of this.#kinds) {
      const name = kind.nameIn(subject);
      if (name === undefined) continue;
      rows.take(name, row);
      return true;
    }
    return false;
  }

  #take(name: RecordName, subject: string, row: Buffer | undefined): void {
    if (name.kind === 'bucket') this.buckets.take(name.name, row);
    if (name.kind === 'node') this.#nodes.take(name.id, row);
    if (name.kind === 'ring') this.#rings.take(RING_ROW.toString(), row);
    if (name.kind === 'accessKey') this.#takeKey(name.id, row);
    if (name.kind === 'note') this.takeNote(subject, row);
  }

  /** Access keys and KMS keys share one table of the view. */
  #takeKey(id: string, row: Buffer | undefined): void {
    const kmsId = kmsKeyOf(id);
    if (kmsId === undefined) this.accessKeys.take(id, row);
    else this.kmsKeys.take(kmsId, row);
  }
}

/** A deleted key has none, so that its alias can be used again. */
function aliasOf({ account, alias, state }: KmsKeyRecord): string | undefined {
  return alias === '' || state === 'deleted' ? undefined : aliasName(account, alias);
}

/** The name under which a KMS key is indexed. An alias is unique within its account. */
export function aliasName(account: string, alias: string): string {
  return `${account}/${alias}`;
}
