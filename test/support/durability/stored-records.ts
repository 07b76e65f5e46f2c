// Decodes the records of a view that name blobs, and those that describe the cluster
// (docs/internals/metadata-formats.md). A row that has not changed keeps its decoded object.

import { crc32 } from 'node:zlib';
import type { ClusterRecord } from '../../../src/contracts/cluster-record.ts';
import type { ObjectRecord, PartRecord, RingRecord } from '../../../src/contracts/records.ts';
import type { StoredSnapshot } from '../../../src/contracts/snapshots.ts';
import * as codec from '../../../src/metadata/records/record-codec.ts';
import { markIn } from '../../../src/metadata/rows/retained-rows.ts';
import { decodeSnapshot } from '../../../src/metadata/records/snapshot-codec.ts';
import {
  CLUSTER_SUBJECT,
  parseSubject,
  RING_SUBJECT,
  snapshotNumberOf,
  SUCCESSION_SUBJECT,
  versionName,
} from '../../../src/metadata/subjects.ts';
import { bytesOf, decodeGroup, NO_NEXT, rowsOf } from '../../../src/metadata/rows/row-group.ts';
import { subjectOfRow } from '../../../src/metadata/rows/stored-row.ts';
import { revisionIn, storedRecord } from '../../../src/metadata/rows/view-rows.ts';
import type { StoredState } from '../../../src/metadata/rows/view-state.ts';
import type { Tables } from './machine-reader.ts';

const TABLES = ['buckets', 'objects', 'versions', 'uploads', 'parts', 'retained', 'nodes', 'notes'] as const;
type Table = (typeof TABLES)[number];

/** Something whose bytes must be kept. */
export interface Holder {
  /** Stays the same when a version becomes noncurrent. */
  readonly id: string;
  readonly bucket: string;
  readonly key: string;
  readonly heldBy: 'current' | 'version' | 'snapshot' | 'upload';
  /** Absent if the object was never versioned. */
  readonly versionId?: string;
  readonly uploadId?: string;
  readonly snapshot?: number;
  /** A snapshot shows the record of the current object. */
  readonly isShared?: boolean;
  readonly storageClass: string | undefined;
  readonly record: ObjectRecord | PartRecord;
  readonly revision: number;
}

export interface Records {
  readonly holders: readonly Holder[];
  /** Retained records that no snapshot shows, and parts without an upload. Their blobs are not needed. */
  readonly leftovers: readonly Holder[];
  /** The keys of which a snapshot has lost a record. */
  readonly markedKeys: ReadonlySet<string>;
  readonly ring: RingRecord | undefined;
  readonly cluster: ClusterRecord | undefined;
}

interface Row {
  readonly subject: string;
  readonly revision: number;
  readonly bucketId: string;
  readonly key: string;
  /** Of a retained record, or a part. */
  readonly number: number;
  readonly uploadId: string;
  /** Undefined for a mark, and for a kind of record that the checker does not need. */
  readonly record;
  readonly isLost: boolean;
}

export function viewStateOf(tables: Tables): StoredState {
  const [row] = tables('state');
  if (row?.value.readUInt32BE() !== crc32(row?.value.subarray(4) ?? ''))
    throw new Error('the state of the view is corrupt');
  return JSON.parse(row.value.toString('utf8', 4));
}

/** The stream that the stream of this view has replaced, if any. */
export function predecessorOf(tables: Tables): string | undefined {
  const notes = [...decodeTable(tables, 'notes', new Map()).values()];
  return notes.find(({ subject }) => subject === SUCCESSION_SUBJECT)?.record.from;
}

export class StoredRecords {
  readonly #tables = new Map<Table, { readonly totals: string; readonly rows: Map<string, Row> }>();
  #records: Records | undefined;

  /** The same object for as long as the records do not change, whichever view is given. */
  read(tables: Tables, { totals }: StoredState): Records {
    for (const name of TABLES) {
      const known = this.#tables.get(name);
      if (known?.totals === totals[name].join()) continue;
      const rows = decodeTable(tables, name, known?.rows ?? new Map());
      if (rows.size !== totals[name][0]) throw new Error(`the table ${name} of the view lacks rows`);
      this.#tables.set(name, { totals: totals[name].join(), rows });
      this.#records = undefined;
    }
    return (this.#records ??= recordsOf((name) => [...this.#tables.get(name)!.rows.values()]));
  }
}

/** The rows by their key and value. */
function decodeTable(tables: Tables, name: Table, known: ReadonlyMap<string, Row>): Map<string, Row> {
  const rows = new Map<string, Row>();
  const seed = crc32(name);
  let next: string | undefined;
  for (const stored of tables(name)) {
    const group = decodeGroup(seed, stored.key.toString('latin1'), stored.value);
    for (const [key, value, checksum] of rowsOf(group)) {
      const text = key + value;
      const row = known.get(text);
      if (row === undefined && crc32(bytesOf(text), seed) !== checksum)
        throw new Error(`a row of the table ${name} of the view is corrupt`);
      rows.set(text, row ?? decodeRow(name, key, value));
    }
    next = group.next;
  }
  if (next !== NO_NEXT) throw new Error(`the table ${name} of the view is cut short`);
  return rows;
}

function decodeRow(table: Table, rowKey: string, value: string): Row {
  const payload = storedRecord(bytesOf(value));
  const subject = subjectOfRow(table, bytesOf(rowKey), payload);
  const name = { bucketId: '', key: '', number: 0, uploadId: '', ...parseSubject(subject) };
  const record = decoderOf(table, subject)?.(payload);
  return {
    ...name,
    key: name.key.toString(),
    subject,
    revision: revisionIn(value),
    record,
    isLost: markIn(payload) === 'lost',
  };
}

function decoderOf(table: Table, subject: string): ((payload: Buffer) => unknown) | undefined {
  if (snapshotNumberOf(subject) !== undefined) return decodeSnapshot;
  return DECODERS[table] ?? DECODERS[subject];
}

/** By table, or by subject. */
const DECODERS: Partial<Record<string, (payload: Buffer) => unknown>> = {
  buckets: codec.decodeBucket,
  objects: codec.decodeObject,
  versions: codec.decodeObject,
  uploads: codec.decodeUpload,
  parts: codec.decodePart,
  retained: (payload) => (markIn(payload) === undefined ? codec.decodeObject(payload) : undefined),
  [RING_SUBJECT]: codec.decodeRing,
  [CLUSTER_SUBJECT]: codec.decodeCluster,
  [SUCCESSION_SUBJECT]: codec.decodeSuccession,
};

function recordsOf(rowsIn: (table: Table) => readonly Row[]): Records {
  const snapshots: StoredSnapshot[] = rowsIn('notes')
    .filter(({ subject, record }) => snapshotNumberOf(subject) !== undefined && record.deleted !== true)
    .map(({ record }) => record);
  const buckets = [
    ...snapshots.flatMap((one) => one.buckets),
    ...rowsIn('buckets').map(({ record }) => record),
  ];
  const names = new Map<string, string>(buckets.map(({ id, name }) => [id, name]));
  const holderOf = ({ bucketId, key, record, revision }: Row, heldBy: Holder['heldBy']): Holder => {
    const version = versionName(record);
    const isVersioned = heldBy === 'version' || record.versionId !== undefined;
    const { storageClass } = record;
    const bucket = names.get(bucketId) ?? bucketId;
    const id = `${bucketId} ${version} ${key}`;
    return {
      id,
      bucket,
      key,
      heldBy,
      storageClass,
      record,
      revision,
      ...(isVersioned && { versionId: version }),
    };
  };
  const [objects, retained] = [rowsIn('objects'), rowsIn('retained')];
  const holders = [
    ...objects.map((row) => holderOf(row, 'current')),
    ...rowsIn('versions').map((row) => holderOf(row, 'version')),
  ];
  const unshown = new Set(retained.filter(({ record }) => record !== undefined));
  for (const { number, buckets: covered } of snapshots) {
    for (const row of covered.flatMap(({ id }) => rowsOfSnapshot(id, number, objects, retained))) {
      unshown.delete(row);
      const id = `${row.bucketId} snapshot ${number} ${row.key}`;
      holders.push({ ...holderOf(row, 'snapshot'), id, snapshot: number, isShared: row.number === 0 });
    }
  }
  const leftovers = [...unshown].map((row) => holderOf(row, 'snapshot'));
  for (const row of rowsIn('parts')) {
    const upload = rowsIn('uploads').find(({ uploadId }) => uploadId === row.uploadId)?.record;
    const { key = '', storageClass } = upload ?? {};
    const part = { ...holderOf(row, 'upload'), id: row.subject, key, uploadId: row.uploadId, storageClass };
    (upload === undefined ? leftovers : holders).push(part);
  }
  const recordAt = (table: Table, at: string) => rowsIn(table).find(({ subject }) => subject === at)?.record;
  return {
    holders: holders.filter(({ record }) => record.blobs.length > 0),
    leftovers,
    markedKeys: new Set(retained.filter(({ isLost }) => isLost).map(({ key }) => key)),
    ring: recordAt('nodes', RING_SUBJECT),
    cluster: recordAt('notes', CLUSTER_SUBJECT),
  };
}

/** A snapshot shows the first record that was retained for it or a later one, and otherwise the current. */
function rowsOfSnapshot(
  bucketId: string,
  number: number,
  objects: readonly Row[],
  retained: readonly Row[],
): readonly Row[] {
  const shown = new Map<string, Row>();
  for (const row of [...retained.filter((one) => one.number >= number), ...objects])
    if (row.bucketId === bucketId && !shown.has(row.key)) shown.set(row.key, row);
  return [...shown.values()].filter(({ record }) => record !== undefined);
}
