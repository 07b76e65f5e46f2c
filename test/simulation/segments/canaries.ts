// Bugs to plant in the engine: each must be found by the simulation named here, or the simulation is not worth its time.
//
// A bug is a change of the source text, made while the engine is translated for the run: the engine itself knows nothing of it, and no
// switch exists that production could throw. A text that does not occur exactly once any more is an error, so canaries follow the code.

import { posix } from 'node:path';

export interface Canary {
  readonly bug: string;
  /** Relative to src/storage/segments. */
  readonly file: string;
  readonly find: string;
  readonly replace: string;
  readonly caughtBy: 'crash' | 'faults' | 'corruption';
  /** Where it was found last, to look there first. The search goes on from there when the code has moved on. */
  readonly seed?: number;
  readonly path?: string;
}

export const CANARIES: readonly Canary[] = [
  {
    bug: 'the segment is not synced before a commit',
    file: 'write/committer.ts',
    find: 'await this.#sync(segment, handles.data.datasync());',
    replace: '',
    caughtBy: 'crash',
  },
  {
    bug: 'the sidecar is not synced before a commit',
    file: 'write/committer.ts',
    find: 'await this.#sync(segment, handles.sidecar.datasync());',
    replace: '',
    caughtBy: 'crash',
  },
  {
    bug: 'the directory is not synced when a segment is born',
    file: 'write/segment-set.ts',
    find: "await onDisk('syncing the segment directory', files.syncDirectory(directory));",
    replace: '',
    caughtBy: 'crash',
  },
  {
    bug: 'the new state file is not synced before it gets its name',
    file: 'format/state-file.ts',
    find: 'await file.datasync();',
    replace: '',
    caughtBy: 'crash',
  },
  {
    bug: 'the directory is not synced after the state file got its name',
    file: 'format/state-file.ts',
    find: 'await this.#files.syncDirectory(this.#directory);',
    replace: '',
    caughtBy: 'crash',
  },
  {
    bug: 'a commit is acknowledged before its index row is durable',
    file: 'write/publisher.ts',
    find: 'else await this.#applyNow(plan.change());',
    replace: 'else void this.#applyNow(plan.change()).catch(() => undefined);',
    caughtBy: 'crash',
  },
  {
    bug: 'a shard waits for the index although its sidecar has no mark',
    file: 'write/publisher.ts',
    find: ' && this.#marked.has(entry.extent.segment)',
    replace: '',
    caughtBy: 'crash',
  },
  {
    bug: 'a sidecar counts as marked when its mark is gone',
    file: 'write/publisher.ts',
    find: 'await index.apply(change, this.#marks);',
    replace: 'await index.apply(change);',
    caughtBy: 'crash',
  },
  {
    bug: 'a mark stays where it was put first, and a start brings deleted shards back',
    file: 'write/publisher.ts',
    find: "if (expects.kind !== 'extent')",
    replace: "if (expects.kind !== 'extent' && !this.#marks.has(entry.extent.segment))",
    caughtBy: 'crash',
  },
  {
    bug: 'a start passes over the rows behind the marks',
    file: 'index/late-rows.ts',
    find: 'index.applyLate(plan.change());',
    replace: '',
    caughtBy: 'crash',
  },
  {
    bug: 'the index row is made durable before the data',
    file: 'write/committer.ts',
    find: 'await this.#sync(segment, handles.data.datasync());',
    replace: 'void this.#sync(segment, handles.data.datasync()).catch(() => undefined);',
    caughtBy: 'crash',
  },
  {
    bug: 'copies of compaction are committed without a sync',
    file: 'compaction/shard-mover.ts',
    find: 'for (const target of targets) await this.#parts.committer.syncAhead(target);',
    replace: '',
    caughtBy: 'crash',
  },
  {
    bug: 'a segment is unlinked before the index that empties it is durable',
    file: 'write/publisher.ts',
    find: 'if (mayBeLate) this.#applyLate(',
    replace: 'this.#adopt(plan.totals); if (mayBeLate) this.#applyLate(',
    caughtBy: 'crash',
  },
  {
    bug: 'nonces are not random',
    file: 'format/nonces.ts',
    find: 'random.bytes(NONCE_BYTES)',
    replace: 'Buffer.alloc(NONCE_BYTES)',
    caughtBy: 'crash',
  },
  {
    bug: 'the fragments of a run share one nonce',
    file: 'format/fragment-runs.ts',
    find: 'nonceAt(task.nonce, at)',
    replace: 'task.nonce',
    caughtBy: 'crash',
  },
  {
    bug: 'all segments share one key',
    file: 'format/data-key.ts',
    find: 'random.bytes(SALT_BYTES)',
    replace: 'Buffer.alloc(SALT_BYTES)',
    caughtBy: 'crash',
  },
  {
    bug: 'a start takes over a row whose inline fragments were torn',
    file: 'index/late-rows.ts',
    find: 'verifiesInline: true',
    replace: 'verifiesInline: false',
    caughtBy: 'crash',
  },
  {
    bug: 'a start takes over the last row without verifying its fragments',
    file: 'index/late-rows.ts',
    find: 'offset + bytes >= sizeBytes',
    replace: 'false',
    caughtBy: 'crash',
  },
  {
    bug: 'several shards are synced at the same time as their rows',
    file: 'write/committer.ts',
    find: ' || tasks.length > 1',
    replace: '',
    caughtBy: 'crash',
  },
  {
    bug: 'a lone shard is acknowledged although the sync of its fragments failed',
    file: 'write/committer.ts',
    find: "if (data.status === 'rejected') throw data.reason;",
    replace: '',
    caughtBy: 'faults',
  },
  {
    bug: 'a flush of the index forgets the rows that were added meanwhile',
    file: 'index/shard-index.ts',
    find: 'of late.keys()',
    replace: 'of this.#late.keys()',
    caughtBy: 'crash',
  },
  {
    bug: 'compaction brings a shard back that was deleted meanwhile',
    file: 'write/publisher.ts',
    find: "if (found === undefined || found === 'damaged') return false;",
    replace: "if (found === undefined || found === 'damaged') return true;",
    caughtBy: 'crash',
  },
  {
    bug: 'compaction drops a live shard: dead ones are counted twice, the segment goes too early',
    file: 'index/index-plan.ts',
    find: 'this.#count(before, -1);',
    replace: '{ this.#count(before, -1); this.#count(before, -1); }',
    caughtBy: 'crash',
  },
  {
    bug: 'compaction syncs its copies before their last window is written',
    file: 'compaction/shard-mover.ts',
    find: 'await writer.drain();',
    replace: '',
    caughtBy: 'crash',
  },
  {
    bug: 'two writers of one key both win',
    file: 'write/publisher.ts',
    find: "if (expects.kind === 'absent') return found === undefined;",
    replace: "if (expects.kind === 'absent') return true;",
    caughtBy: 'crash',
  },
  {
    bug: 'an aborted writer takes the position back although others follow',
    file: 'write/segment-set.ts',
    find: 'if (segment.end === offset + bytes && !segment.retired) segment.end = offset;',
    replace: 'if (!segment.retired) segment.end = offset;',
    caughtBy: 'crash',
  },
  {
    bug: 'a full segment is closed under the writers that are still in it',
    file: 'write/segment-set.ts',
    find: 'if (segment.writers > 0 || this.#parts.isReadOnly) return;',
    replace: '',
    caughtBy: 'crash',
  },
  {
    bug: 'a segment is removed under a reader',
    file: 'write/segment.ts',
    find: 'this.totals.liveShards === 0 && this.readers === 0 && this.writers === 0;',
    replace: 'this.totals.liveShards === 0 && this.writers === 0;',
    caughtBy: 'crash',
  },
  {
    bug: 'a hole is made under a reader',
    file: 'compaction/segment-trimmer.ts',
    find: 'segment.pinned.map(pieceOf)',
    replace: '[]',
    caughtBy: 'crash',
  },
  {
    bug: 'a hole takes the page in which a live shard begins',
    file: 'compaction/segment-trimmer.ts',
    find: 'bytes = start - (start % PAGE_BYTES) - from',
    replace: 'bytes = wholePages(start) - from',
    caughtBy: 'crash',
  },
  {
    bug: 'an aborted writer keeps its segment for ever',
    file: 'segment-store.ts',
    find: 'segments.releaseWriter(reservation);',
    replace: 'if (!unused) segments.releaseWriter(reservation);',
    caughtBy: 'crash',
  },
  {
    bug: 'sidecar rows of the second batch overwrite those of the first',
    file: 'write/committer.ts',
    find: 'segment.sidecarEnd = start + at;',
    replace: '',
    caughtBy: 'crash',
  },
  {
    bug: 'a window that did not reach the disk is committed all the same',
    file: 'write/committer.ts',
    find: "if (write?.status === 'rejected') task.reject(write.reason);\n      return write?.status === 'fulfilled';",
    replace: 'return true;',
    caughtBy: 'faults',
  },
  {
    bug: 'a segment is trusted again after a failed sync',
    file: 'write/committer.ts',
    find: 'this.#parts.segments.poison(segment, failure);',
    replace: '',
    caughtBy: 'faults',
  },
  {
    bug: 'segments are counted as if a failed transaction had happened',
    file: 'write/publisher.ts',
    find: 'segments.adopt(index.count());',
    replace: 'this.#adopt(change.totals);',
    caughtBy: 'faults',
  },
  {
    bug: 'a fragment whose seal does not fit is handed out',
    file: '../../base/platform/aes-gcm.ts',
    find: "// OpenSSL's only word for a wrong tag is an exception without a code.\n    return undefined;",
    replace: 'return plain;',
    caughtBy: 'corruption',
  },
  {
    bug: 'an index row is believed without its checksum',
    file: 'index/shard-index.ts',
    find: 'return row.readUInt32BE(row.length - 4) === rowChecksum(key, row);',
    replace: 'return true;',
    caughtBy: 'corruption',
  },
  {
    bug: 'a state file is believed without its checksum',
    file: 'format/state-file.ts',
    find: "if (digest.compare(bytes, checkedBytes) !== 0) throw damaged('fails its checksum');",
    replace: '',
    caughtBy: 'corruption',
  },
];

export function pathOf(file: string): string {
  return posix.join('src/storage/segments', file);
}

/** The engine's text with the bug in it. */
export function planted({ bug, file, find, replace }: Canary, name: string, text: string): string {
  if (name !== pathOf(file)) return text;
  const parts = text.split(find);
  if (parts.length !== 2) throw new Error(`${file} has ${parts.length - 1} places for the canary "${bug}"`);
  return parts.join(replace);
}
