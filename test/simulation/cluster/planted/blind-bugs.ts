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
  /** A PUT whose commit has an unknown outcome deletes its shards, although the record may be stored. */
  'put-drops-shards-after-any-error': [
    [
      'src/objects/write/put-object.ts',
      'if (isQuotaRefusal(error)) dropUnlessStored();',
      'dropUnlessStored();',
    ],
  ],
  /** A version that becomes current between the two lookups of a read is reported as absent. */
  'promoted-version-reported-absent': [
    [
      'src/objects/read/find-record.ts',
      'if (again?.revision === current?.revision) return undefined;',
      'if (again?.revision === again?.revision) return undefined;',
    ],
  ],
  /** A copy that is asked to replace the headers and user metadata keeps those of its source. */
  'copy-keeps-source-headers': [['src/objects/copy/copy-object.ts', '...request.replace,', '']],
  /** Completing an aborted upload reports success if the key holds the object of another upload. */
  'completion-accepts-other-upload': [
    [
      'src/objects/multipart/complete-upload.ts',
      'if (found.record.upload !== request.uploadId)',
      'if (found.record.upload === undefined)',
    ],
  ],
  /** If the lookup of the next version fails, deleting the current one leaves the key without any. */
  'failed-lookup-promotes-no-version': [
    [
      'src/objects/commit/withdraw-version.ts',
      'await versions.newest(address.bucketId, address.key);',
      'await versions.newest(address.bucketId, address.key).catch(() => undefined);',
    ],
  ],
  /** The orphan scan forgets its last candidates, so the old copies of moved shards stay for ever. */
  'last-candidates-never-judged': [
    ['src/objects/maintenance/orphans.ts', '      await this.#judgeCandidates(look);\n', ''],
  ],
  /** A rebuilt shard may not replace the corrupt copy on its node, so the damage stays for ever. */
  'rebuild-cannot-replace-corrupt-shard': [
    ['src/objects/repair/rebuild-shard.ts', 'from === target ? put :', 'from === undefined ? put :'],
  ],
  /** A failed sync of a sidecar is swallowed, so shards that are not durable are acknowledged. */
  'failed-sync-acknowledged': [['src/storage/segments/write/committer.ts', 'throw failure;', 'return;']],
  /** A delayed completion overlooks that a part was uploaded again, and names its reclaimed shards. */
  'completion-misses-replaced-part': [
    [
      'src/metadata/tables/upload-table.ts',
      'changedAt <= (readAt.get(part) ?? -1)',
      'changedAt >= (readAt.get(part) ?? -1)',
    ],
  ],
  /** The re-encoder deletes the new shards after a commit with an unknown outcome, which may name them. */
  'reencoder-drops-unsure-blobs': [
    [
      'src/cluster/reencoding/reencoding-pass.ts',
      'dropBlobs(objects, newBlobsOf(unused));',
      'dropBlobs(objects, newBlobsOf(failure === undefined ? unused : complete));',
    ],
  ],
};
