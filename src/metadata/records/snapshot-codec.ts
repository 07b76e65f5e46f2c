// Encodes and decodes the notes of the snapshot catalog: one for each snapshot, and the counter.

import { snapshotFields, type StoredSnapshot } from '../../contracts/snapshots.ts';
import { checked, count, fields } from '../../contracts/stored-fields.ts';
import { decode } from './record-codec.ts';

/** Validates the record, because a snapshot that the views cannot read would retain nothing. */
export function encodeSnapshot(record: StoredSnapshot): Buffer {
  return Buffer.from(JSON.stringify(checked(snapshotFields, record, 'snapshot')));
}

export function decodeSnapshot(bytes: Uint8Array): StoredSnapshot {
  return decode('snapshot', snapshotFields, bytes) as StoredSnapshot;
}

/** `last` is the highest number that a snapshot ever had. */
export function encodeCounter(last: number): Buffer {
  return Buffer.from(JSON.stringify({ v: 1, last }));
}

export function decodeCounter(bytes: Uint8Array): number {
  return (decode('snapshot counter', fields({ last: count }, {}), bytes) as { readonly last: number }).last;
}
