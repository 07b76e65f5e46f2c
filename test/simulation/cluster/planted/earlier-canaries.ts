// Bugs that each break one rule of one layer: the engine, the objects, the metadata or the leases.

import { CANARIES, pathOf } from '../../segments/canaries.ts';
import type { SourceEdit } from '../os/node/bundle.ts';

type Bugs = Readonly<Record<string, readonly SourceEdit[]>>;

const BLOB_SHARDS = 'src/objects/write/blob-shards.ts';
const MAINTENANCE = 'src/objects/maintenance/maintenance.ts';
const ORPHANS = 'src/objects/maintenance/orphans.ts';
const REBUILD_SHARD = 'src/objects/repair/rebuild-shard.ts';
const SHORT_READ = 'src/objects/read/short-read.ts';
const ACKNOWLEDGEMENTS = 'src/metadata/leases/acknowledgements.ts';
const BLOB_REFERENCES = 'src/metadata/blobs/blob-references.ts';
const COMMIT_SENDER = 'src/metadata/log/commit-sender.ts';
const DISCLOSURES = 'src/metadata/log/disclosures.ts';
const METADATA_LOG = 'src/metadata/log/metadata-log.ts';
const OBJECT_TABLE = 'src/metadata/tables/object-table.ts';
const OPEN_METADATA = 'src/metadata/open-metadata.ts';
const READ_LEASE = 'src/metadata/leases/read-lease.ts';
const VIEW_FOLLOWER = 'src/metadata/recovery/view-follower.ts';
const DELAYED_REPLIES = 'src/s3/service/fast-reads/delayed-replies.ts';

const before = (path: string, text: string, added: string): SourceEdit => [path, text, `${added} ${text}`];
const after = (path: string, text: string, added: string): SourceEdit => [path, text, `${text} ${added}`];

const NO_ORPHAN_MARK: SourceEdit = [
  ORPHANS,
  'await blobs.markOrphans([...new Set(keys.map(({ writeId }) => writeId))]);',
  '',
];

const withoutTask = (name: string): SourceEdit => [
  MAINTENANCE,
  '=> plan[task].enabled',
  `=> plan[task].enabled && task !== '${name}'`,
];

const failedPutAs = (outcome: string): SourceEdit =>
  after(OBJECT_TABLE, 'asOf,\n      })', `.catch(() => (${outcome}))`);

const guardExpects = (sequence: string): SourceEdit => [
  COMMIT_SENDER,
  'const sending = this.send(request, attempt);',
  `if (request.messages.length > 1) request.messages[0].expectedSequence = ${sequence};
  const sending = this.send(request, attempt);`,
];

/** These are edits of the source already. Each is named after its description. */
const SEGMENTS: Bugs = Object.fromEntries(
  CANARIES.map(({ bug, file, find, replace }) => [
    bug.replaceAll(/\W+/g, '-'),
    [[pathOf(file), find, replace]],
  ]),
);

const WRITES_AND_READS: Bugs = {
  // The record is committed before its shards are durable.
  'commit-before-shards': [
    [
      'src/objects/write/small-shard-write.ts',
      'await this.#client.putSmall(this.node, shard);',
      `{ nearFull: false };
      this.#client.putSmall(this.node, { ...shard, bytes: Buffer.from(shard.bytes) }).catch(() => {});`,
    ],
    [
      'src/objects/write/shard-upload-queue.ts',
      'await Promise.race([this.#upload.commit(record), failed]);',
      '{ nearFull: false }; Promise.race([this.#upload.commit(record), failed]).catch(() => {});',
    ],
  ],
  // Every write has the same id, and the engine replaces the earlier shard.
  'write-id-reused': [
    [BLOB_SHARDS, 'context.clock.nowMs(), context.self, context.random.bytes(8)', '0, 1, Buffer.alloc(8)'],
    ['src/storage/segments/write/committer.ts', 'this.#refuseKnown(commits)', 'commits'],
    ['src/storage/segments/write/publisher.ts', 'return found === undefined;', 'return true;'],
  ],
  // A sync of a segment, a sidecar or a mirror does nothing, as on a disk that lies about it.
  'sync-does-nothing': [
    [
      'src/base/platform/files.ts',
      'fs.fdatasync(this.#descriptor, (error) => callback(error, undefined))',
      'callback(null, undefined)',
    ],
  ],
  // A write is acknowledged with a single shard.
  'write-below-floor': [[BLOB_SHARDS, 'if (safe >= floor) return;', 'if (safe >= 1) return;']],
  // A conditional write forgets its condition at the commit.
  'condition-forgotten': [
    ['src/objects/commit/commit-object.ts', '{ expected: basis.expected,', "{ expected: 'any',"],
  ],
  // A commit that has failed is answered as a success.
  'failed-commit-succeeds': [failedPutAs("{ kind: 'committed', revision: 1 }")],
  // A commit whose reply is lost counts as a conflict.
  'lost-reply-is-conflict': [failedPutAs("{ kind: 'conflict' }")],
  // A copy that commits late does not check that its source is unchanged.
  'late-copy-ignores-source': [
    ['src/objects/copy/copy-object.ts', 'boolean => isUnchanged(context, request, source) &&', 'boolean =>'],
  ],
  // A record is read from the local view without a barrier.
  'read-from-lagging-view': [
    [OBJECT_TABLE, 'readCurrent(subjectOf(address))', 'Promise.resolve(peek(subjectOf(address)))'],
  ],
  // A reader is given the shards of the previous blob that its node has read, if those are long enough.
  'read-of-earlier-write': [
    before(SHORT_READ, 'class ShortRead {', 'let previous;'),
    before(
      SHORT_READ,
      'return new ShortRead(',
      `const earlier = previous;
      previous = blob;
      if (earlier?.size > blob.size) blob = { ...earlier, size: blob.size };`,
    ),
  ],
  // A download from node 2 never ends, and never fails.
  'download-hangs': [
    before(
      'src/storage/shards/client/node-shard-client.ts',
      'return this.#peer(node).get(key, range);',
      'if (node === 2) return new Promise(() => {});',
    ),
  ],
};

const BACKGROUND_TASKS: Bugs = {
  // A blob is reclaimed although other records still name it.
  'shared-blob-reclaimed': [[BLOB_REFERENCES, 'return count === 1;', 'return true;']],
  // The records that snapshots retain do not count as references.
  'retained-records-not-counted': [
    before(BLOB_REFERENCES, 'import { hash }', "import { isRetainedSubject } from '../subjects.ts';"),
    ...['#count', '#uncount'].map((method) =>
      after(
        BLOB_REFERENCES,
        `${method}(write: WriteId, subject: string): boolean {`,
        'if (isRetainedSubject(subject)) return false;',
      ),
    ),
  ],
  // Orphans are collected without marking their write, so a paused writer can still commit.
  'orphans-not-marked': [NO_ORPHAN_MARK],
  // Orphans are collected at first sight, and without a mark.
  'orphans-without-grace': [
    NO_ORPHAN_MARK,
    [ORPHANS, 'Math.abs(this.#context.clock.nowMs() - writeTimeMs(writeId)) < this.#graceMs', 'false'],
    [ORPHANS, 'sinceMs >= this.#graceMs', 'sinceMs >= 0'],
  ],
  // No node collects orphans.
  'no-orphan-collection': [withoutTask('orphans')],
  // No node scrubs.
  'no-scrub': [withoutTask('scrub')],
  // No node repairs.
  'no-repair': [withoutTask('repair'), [MAINTENANCE, 'plan.repair.enabled ?', 'false ?']],
  // A parity shard is rebuilt from the data shards in the wrong order.
  'repair-with-wrong-parity': [[REBUILD_SHARD, 'shards[index]', 'shards[index < shape.k ? index : 0]']],
  // A shard is rebuilt with the bytes of the previous shard that its node has rebuilt.
  'repair-with-other-write': [
    before(REBUILD_SHARD, 'export interface ShardRebuild', 'let previous;'),
    [
      REBUILD_SHARD,
      'await upload.write(cells);',
      'await upload.write(Buffer.alloc(cells.length, previous ?? cells)); previous = Buffer.from(cells);',
    ],
  ],
  // A record stops listing a shard as missing before the shard is stored.
  'repair-recorded-early': [
    [
      'src/objects/maintenance/shard-repairer.ts',
      "if (state !== 'whole')",
      "if (state !== 'whole' && !blob.missing?.includes(index))",
    ],
  ],
  // A draining node deletes its shards before other nodes have them.
  'drain-deletes-early': [
    before(
      'src/objects/maintenance/repair-sweep.ts',
      'const deferredFor = await this.#sweep();',
      `const { ring, self, store } = this.#context;
      if ((ring.members.get(self)?.state ?? 'active') !== 'active')
        await store.delete(await store.keys(undefined, 1000));`,
    ),
  ],
  // The nodes miss the change of the ring that drains a node, so its shards stay.
  'drain-missed': [
    after(
      'src/cluster/cluster-ring.ts',
      'if (record !== this.#inForce.record',
      "&& record.nodes.every(({ state }) => state === 'active')",
    ),
  ],
};

const METADATA: Bugs = {
  // A writer trusts a refusal without checking whether its commit took place.
  'refusal-trusted': [[METADATA_LOG, 'const [first] = own;', 'const first = undefined;']],
  // A commit that is sent again has another message id.
  'retry-with-new-id': [[COMMIT_SENDER, 'append({ messageId,', 'append({ messageId: batch.batchId,']],
  // A read does not query the end of the stream.
  'stream-end-not-queried': [[METADATA_LOG, 'this.#extent.ask()', 'Promise.resolve(0)']],
  // A cached end of the stream is trusted although the log of the leader has advanced.
  'stream-end-cached': [
    [
      'src/net/bus/jetstream/leader-proof.ts',
      'logEnd, isApplied: applied >= logEnd',
      'logEnd: 0, isApplied: true',
    ],
  ],
  // A leader is trusted without a quorum.
  'leader-without-quorum': [
    [OPEN_METADATA, 'await proofOfLeader(options)', 'undefined'],
    [OPEN_METADATA, 'servers === 1 || options.believesLeader === true', 'true'],
  ],
  // A node answers a peer proof with its view, and forgets the commits that it has acknowledged.
  'own-commits-not-disclosed': [[DISCLOSURES, 'this.note(last);', 'return undefined;']],
  // A removed node replies before a member has its changes.
  'removed-node-replies-early': [[DISCLOSURES, 'this.hasJoined && !this.roster.isAsked ?', 'false ?']],
  // Records are truncated before the views have them.
  'truncation-before-views': [
    [
      'src/metadata/space/stream-truncation.ts',
      'Math.min(agreedTo, await this.#lastToLeave(state, wanted, positions))',
      'boundaryOf(state, wanted)',
    ],
  ],
  // A view continues although records that it lacks were truncated.
  'view-ignores-truncation': [[VIEW_FOLLOWER, ': decodeTruncation(last.payload)', ': 0']],
  // A node accepts any view that is not empty, even if it ends before the truncated records do.
  'outdated-view-fetched': [[VIEW_FOLLOWER, ': decodeTruncation(last.payload)', ': 1']],
  // A batch expects nothing of its guard, so the stream takes a truncated record for absent.
  'guard-not-expected': [guardExpects('undefined')],
  // A commit that began before the first truncation is sent without a guard or a check.
  'no-guard-before-truncation': [
    guardExpects('this.#options.feed.truncatedTo > 0 ? revision : undefined'),
    [
      METADATA_LOG,
      'this.#areAsExpected(places)',
      `this.#areAsExpected(places.map((one) =>
        one.expected === 'absent' && this.#options.feed.truncatedTo === 0 ? { ...one, expected: 'any' } : one))`,
    ],
  ],
  // A commit relies on a guard that the view has not reached.
  'guard-not-reached': [[COMMIT_SENDER, 'await this.#options.feed?.reach(revision);', '']],
  // A view retains nothing for snapshots when an object is deleted.
  'deletion-not-retained': [
    after(
      'src/metadata/view/copy-on-write.ts',
      'const becomesAbsent = payload.length === 0 || isDeleteMarker(payload);',
      'if (payload.length === 0) return undefined;',
    ),
  ],
};

const LEASES: Bugs = {
  // No reply waits for the leases of other nodes.
  'leases-not-awaited': [['src/metadata/leases/change-delays.ts', ': this.#awaitEnd(delay)', ': undefined']],
  // A write waits for the leases, but a read or a listing that shows it does not.
  'leases-awaited-only-by-writes': [
    before(DELAYED_REPLIES, 'delays.isDelaying ?', 'mayCommit &&'),
    before(DELAYED_REPLIES, 'isRefusal(error) &&', 'mayCommit &&'),
  ],
  // A lease counts from the end of its barrier.
  'lease-from-end-of-barrier': [
    [
      READ_LEASE,
      'this.grant(began, await barrier());',
      `const sequence = await barrier();
      this.grant({ monotonicMs: clock.monotonicMs(), wallMs: clock.nowMs() }, sequence);`,
    ],
  ],
  // A lease lasts ten times as long as the other nodes wait, as on a node with a slow clock.
  'lease-on-slow-clock': [before(READ_LEASE, 'this.#askedMs.set(leaseMs, nowMs);', 'leaseMs *= 10;')],
  // A node acknowledges changes that it has not received.
  'lease-acknowledged-early': [[ACKNOWLEDGEMENTS, 'position: applied }', 'position: 1e9 }']],
  // A hold does not wait for a member that has just been removed.
  'lease-of-removed-member-ignored': [
    [ACKNOWLEDGEMENTS, 'before === undefined || before !== this.#members.get(id)', 'false'],
  ],
};

export const EARLIER_CANARIES: Bugs = {
  ...SEGMENTS,
  ...WRITES_AND_READS,
  ...BACKGROUND_TASKS,
  ...METADATA,
  ...LEASES,
};
