// Scans the entries of a sidecar in order, for compaction, recovery and inspection. A sidecar is the `.idx`
// file of a segment: an append-only log with one entry for each shard.
//
// Invariant:
//   E1. A corrupt entry never hides a later one. The scan trusts the length of a row only after
//       authenticating it; otherwise it tries every following multiple of ENTRY_STEP_BYTES.

import { assert } from '../../../base/core/assert.ts';
import { isPredastoreError } from '../../../base/core/errors.ts';
import type { OpenFile } from '../../../base/platform/files.ts';
import type { KeyRing } from './data-key.ts';
import { FILE_HEADER_BYTES, FRAGMENT_BYTES, extentBytes, fragmentsOf } from './extent.ts';
import { FragmentCodec } from './fragment.ts';
import {
  ENTRY_BYTES_MAX,
  ENTRY_STEP_BYTES,
  decodeRow,
  entryBytes,
  type RowPlace,
  type SidecarRow,
} from './sidecar-row.ts';

/** How much of a sidecar is read at once. */
const SCAN_BYTES = 512 * 1024;

assert(FILE_HEADER_BYTES % ENTRY_STEP_BYTES === 0, 'the first entry is aligned');
assert(SCAN_BYTES >= ENTRY_BYTES_MAX, 'a scan window holds any entry');

export type SidecarItem =
  | { readonly kind: 'row'; readonly offset: number; readonly bytes: number; readonly row: SidecarRow }
  | { readonly kind: 'damage'; readonly offset: number; readonly bytes: number };

export interface ScanOptions {
  /** A multiple of ENTRY_STEP_BYTES. Default: the first entry. */
  readonly from?: number;
  /** The end of an entry. Default: the end of the file. */
  readonly to?: number;
  /**
   * Reports an entry whose inline fragments fail authentication as damage. Required when entries are added to
   * the index: a row and its inline fragments share one sync, so a crash can leave the row without them.
   */
  readonly verifiesInline?: boolean;
}

const WHOLE_FILE: Required<ScanOptions> = { from: FILE_HEADER_BYTES, to: Infinity, verifiesInline: false };

/** Every entry of a sidecar in order, with what could not be read in between reported as damage. */
export async function* scanSidecar(
  file: Pick<OpenFile, 'pread' | 'sizeBytes'>,
  keys: KeyRing,
  segment: number,
  options: ScanOptions = {},
): AsyncGenerator<SidecarItem> {
  const { from, to, verifiesInline } = { ...WHOLE_FILE, ...options };
  const decode = verifiesInline ? decodeVerified : decodeRow;
  let sizeBytes = Math.min(await file.sizeBytes(), to);
  let offset = from;
  const window = Buffer.allocUnsafe(Math.max(0, Math.min(SCAN_BYTES, sizeBytes - offset)));
  /** The end of the last entry that could be read. */
  let intactEnd = offset;
  while (offset < sizeBytes) {
    const start = offset;
    const filled = window.subarray(0, await file.pread(window, start));
    // Compaction may truncate the file during an inspection.
    if (start + filled.length < Math.min(sizeBytes, start + window.length))
      sizeBytes = Math.min(sizeBytes, await file.sizeBytes());
    // Only entries that are certain to fit the window are decoded, unless this is the last window.
    const end = start + filled.length >= sizeBytes ? sizeBytes : start + filled.length - ENTRY_BYTES_MAX + 1;
    if (end <= start) break;
    while (offset < end) {
      const row = decode(filled.subarray(offset - start), keys, { segment, offset });
      if (row === undefined) {
        offset += ENTRY_STEP_BYTES;
        continue;
      }
      if (intactEnd < offset) yield { kind: 'damage', offset: intactEnd, bytes: offset - intactEnd };
      const bytes = entryBytes(row);
      yield { kind: 'row', offset, bytes, row };
      offset += bytes;
      intactEnd = offset;
    }
  }
  if (intactEnd < sizeBytes) yield { kind: 'damage', offset: intactEnd, bytes: sizeBytes - intactEnd };
}

/** The size of the incomplete entry that a crash during a commit leaves at the end of a sidecar. */
export async function tornTailBytes(file: OpenFile, keys: KeyRing, segment: number): Promise<number> {
  // A range twice as long as the longest entry contains a complete one, wherever it starts.
  const start = Math.max(FILE_HEADER_BYTES, (await file.sizeBytes()) - 2 * ENTRY_BYTES_MAX);
  const from = start - (start % ENTRY_STEP_BYTES);
  let torn = 0;
  for await (const item of scanSidecar(file, keys, segment, { from, verifiesInline: true })) {
    torn = item.kind === 'damage' ? item.bytes : 0;
  }
  return torn;
}

/** As `decodeRow`, but `undefined` also when an inline fragment is missing or fails authentication. */
function decodeVerified(bytes: Buffer, keys: KeyRing, place: RowPlace): SidecarRow | undefined {
  const row = decodeRow(bytes, keys, place);
  if (row?.extent.isInline !== true) return row;
  return hasFragments(row, keys, bytes.subarray(row.extent.offset - place.offset)) ? row : undefined;
}

/** Whether `fragments` begins with all fragments of the shard, and they pass authentication. */
export function hasFragments({ identity, extent }: SidecarRow, keys: KeyRing, fragments: Buffer): boolean {
  if (fragments.length < extentBytes(extent)) return false;
  const codec = new FragmentCodec(keys.keyOf(extent), identity, extent);
  try {
    for (let at = 0; at < fragmentsOf(extent.lengthBytes); at += 1)
      codec.open(at, fragments, at * FRAGMENT_BYTES);
    return true;
  } catch (error) {
    if (isPredastoreError(error) && error.code === 'shard-corrupt') return false;
    throw error;
  }
}
