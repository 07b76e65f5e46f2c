// Bugs that were chosen from the product's source alone, without knowledge of the simulation.

import type { SourceEdit } from '../os/node/bundle.ts';

export const BLIND_BUGS: Readonly<Record<string, readonly SourceEdit[]>> = {
  /** A re-encoded SSE-C or SSE-KMS object is decrypted with a key from the new write id: wrong bytes. */
  'reencoder-forgets-origin': [
    ['src/cluster/reencoding/reencode-blob.ts', 'return { ...blob, origin };', 'return blob;'],
  ],
  /** A commit of the re-encoder is stored but ends in an error, and the shards that it names are deleted. */
  'reencoder-drops-blob-of-unknown-commit': [
    [
      'src/metadata/ledger/blob-replacement.ts',
      'for (const one of used) this.#mayBeNamed.add(one);\n        throw error;',
      'throw error;',
    ],
  ],
  /** With M of 2 or more, a later parity shard is rebuilt with the bytes of the first: silent corruption. */
  'repair-rebuilds-first-parity': [
    ['src/objects/repair/rebuild-shard.ts', 'shards[index]', 'shards[Math.min(index, shape.k)]'],
  ],
  /** A node whose disk was replaced rebuilds only shards listed as missing, so protection never returns. */
  'repair-sweep-skips-absent-shards': [
    ['src/objects/maintenance/repair-sweep.ts', "!== 'stored') {", "=== 'damaged') {"],
  ],
  /** A rebuild that finds two readable writes of an unversioned key restores the older: a write is lost. */
  'recovery-keeps-oldest-write': [
    ['src/objects/recovery/metadata-rebuild.ts', 'records.findLast(', 'records.find('],
  ],
  /** One of three members is restored from a backup, one lags and one is down: old metadata is served. */
  'recovery-trusts-silent-member': [
    ['src/metadata/recovery/rollback-rules.ts', 'isOriginal !== true', 'isOriginal === false'],
  ],
  /** The second change of a key after a snapshot replaces the retained record, so the snapshot changes. */
  'snapshot-retains-twice': [
    ['src/metadata/view/copy-on-write.ts', 'last.number >= number', 'last.number > number'],
  ],
  /** Deleting a snapshot that has two older ones releases records that the newer of those still shows. */
  'snapshot-collector-asks-oldest': [
    [
      'src/metadata/snapshots/unneeded-rows.ts',
      'Math.max(0, ...live.filter((number) => number < deleted.number))',
      'live.find((number) => number < deleted.number) ?? 0',
    ],
  ],
  /** A copy whose commit is delayed until its deleted source was reclaimed succeeds, and has no shards. */
  'reclaim-keeps-guards': [
    ['src/metadata/stream-metadata.ts', 'await this.#parts.log.revokeGuards(upTo);', ''],
  ],
  /** Every scan restarts the grace of an orphan, so the shards of interrupted writes leak for ever. */
  'orphan-grace-restarts': [
    ['src/objects/maintenance/orphans.ts', 'this.#suspects.get(name) ?? { key,', '{ key,'],
  ],
  /** A streamed write recycles the buffers of a run while the slowest shard has yet to send its cells. */
  'run-released-before-last-shard': [
    ['src/objects/write/write-blob.ts', 'if (reading === 0) release();', 'if (reading === 1) release();'],
  ],
  /** A read that finds too few shards of a later part goes on with the bytes of the first part. */
  'successor-is-first-part': [
    ['src/objects/read/open-range.ts', 'return followed.blobs[index];', 'return followed.blobs[0];'],
  ],
  /** A copy whose source is overwritten while its checksum is computed gets the checksum of the old bytes. */
  'copy-keeps-stale-checksum': [
    ['src/objects/copy/copy-object.ts', '!belongsTo(computed, source.record)', 'computed === undefined'],
  ],
  /** A part whose commit has an unknown outcome loses its shards, although its record may be stored. */
  'unsure-part-drops-shards': [
    [
      'src/objects/multipart/upload-part.ts',
      'if (isQuotaRefusal(error)) dropBlobs(',
      'if (!isQuotaRefusal(error)) dropBlobs(',
    ],
  ],
  /** Deleting the current version picks its successor from a stale view, so the wrong one or none follows. */
  'promotion-from-stale-view': [
    [
      'src/metadata/tables/version-table.ts',
      'await catchUp();\n      return view.read((tables) => newestVersion(',
      'return view.read((tables) => newestVersion(',
    ],
  ],
  /** A leftover shard is never collected if its node holds another shard of the same blob. */
  'leftover-beside-own-shard-stays': [
    [
      'src/objects/maintenance/orphans.ts',
      'blobs.every(({ nodes }) => nodes[index] !== self)',
      'blobs.every(({ nodes }) => !nodes.includes(self))',
    ],
  ],
  /** Repair rebuilds only absent shards, so a damaged one stays damaged and is reported as rebuilt. */
  'repair-skips-damaged-shard': [
    [
      'src/objects/maintenance/shard-repairer.ts',
      "if (state !== 'whole') await this.#rebuild(",
      "if (state === 'absent') await this.#rebuild(",
    ],
  ],
  /** A batch that also holds an inline shard acknowledges its larger shards without syncing their data. */
  'mixed-batch-skips-data-sync': [
    [
      'src/storage/segments/write/committer.ts',
      'if (whole.some(({ request }) =>',
      'if (whole.every(({ request }) =>',
    ],
  ],
  /** The re-encoder watches the old write for orphan marks, so after a pause it commits collected shards. */
  'reencoder-watches-old-write': [
    ['src/cluster/reencoding/reencoding-pass.ts', 'watch = watched(writeId);', 'watch = watched(replaces);'],
  ],
};
