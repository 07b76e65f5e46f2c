// Encodes the one row that describes a view: its stream, its position and the totals of its tables.
//
// The row is a CRC-32 followed by JSON. It is written in every transaction.

import { crc32 } from 'node:zlib';
import type { Transaction } from 'lmdb';
import type { TailPosition } from '../../net/bus/jetstream/stream-tail.ts';
import type { Totals } from './row-groups.ts';
import { ViewCorruptionError } from './view-rows.ts';
import type { Rows, TableName } from './view-tables.ts';

export const VIEW_FORMAT = 'predastore-view-10';
export const STATE_KEY = Buffer.from('state');
const CHECKSUM_BYTES = 4;

export interface ViewState {
  readonly position: TailPosition;
  /**
   * When the stream stored the message at `position.applied`. A stream with another history has another time
   * there.
   */
  readonly appliedMs?: number | undefined;
  /** The creation time of the stream that the view follows; empty before the first session. */
  readonly stream: string;
  /** Why the stream is no longer trusted; empty while it is. */
  readonly fence: string;
  /** How the view differs from the majority of the nodes; absent if it is not known to differ. */
  readonly divergence?: string | undefined;
  /** Absent if the view was filled by a version that ignored access keys. */
  readonly knowsAccessKeys?: true | undefined;
  /** Absent if the view was filled by a version that ignored the notes of the cluster. */
  readonly knowsNotes?: true | undefined;
  /** The fingerprint of the deleted KMS keys whose secrets this file never held (view-compaction.ts). */
  readonly erasedKeys?: string | undefined;
}

export interface StoredState extends ViewState {
  readonly totals: Readonly<Record<TableName, Totals>>;
}

export const BLANK_STATE: ViewState = {
  position: { applied: 0, safe: 0 },
  stream: '',
  fence: '',
  knowsAccessKeys: true,
  knowsNotes: true,
};

export function encodeState(state: StoredState): Buffer {
  const row = Buffer.from(' '.repeat(CHECKSUM_BYTES) + JSON.stringify({ ...state, format: VIEW_FORMAT }));
  row.writeUInt32BE(crc32(row.subarray(CHECKSUM_BYTES)));
  return row;
}

/** Throws a `ViewCorruptionError` if the row is missing or corrupt. */
export function readState(rows: Rows, transaction?: Transaction): StoredState {
  const row = rows.get(STATE_KEY, transaction && { transaction });
  const json = row?.subarray(CHECKSUM_BYTES);
  if (json === undefined || json.length === 0 || row?.readUInt32BE() !== crc32(json))
    throw new ViewCorruptionError('The state');
  return JSON.parse(json.toString('utf8')) as StoredState;
}
