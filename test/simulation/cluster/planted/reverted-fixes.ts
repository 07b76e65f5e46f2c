// Faults of protection, recovery and the verdict that earlier releases had. Each entry undoes one fix.

import type { SourceEdit } from '../os/node/bundle.ts';

type Bugs = Readonly<Record<string, readonly SourceEdit[]>>;

const FINISH_RECOVERY = 'src/cluster/node-recovery/finish-recovery.ts';
const RECOVERY_RULES = 'src/cluster/node-recovery/recovery-rules.ts';
const JETSTREAM_RECOVERY = 'src/cluster/nats-server/jetstream-recovery.ts';
const NODE_STATUS = 'src/cluster/node-status.ts';
const SCRUB = 'src/objects/maintenance/scrub.ts';

const PROTECTION: Bugs = {
  // When a copy moves to a weaker class, every record that shares its blobs moves with it.
  'copy-weakens-source': [
    [
      'src/metadata/ledger/blob-replacement.ts',
      'if (!replacement.isAllowed(storageClass, blob)) return blob;',
      '',
    ],
  ],
  // A write during an outage gives up its parity.
  'never-narrowed': [['src/objects/write/write-blob.ts', 'fits ? narrowed : shards', 'shards']],
  // A write that begins before its node has noticed an outage lacks parity.
  'never-stored-again': [['src/objects/write/store-body.ts', 'first.blob.missing === undefined', 'true']],
  // An append during an outage merges complete blobs into one that lacks shards.
  'degraded-merge': [['src/features/append/merge-blobs.ts', 'keepsProtection(context, rewrite)', 'true']],
  // UpdateObjectEncryption during an outage exchanges complete blobs for one that lacks shards.
  'degraded-reencryption': [
    [
      'src/objects/copy/reencrypt-object.ts',
      '!keepsProtection(context, { storageClass, replaced, blobs: change.blobs })',
      'false',
    ],
  ],
  // A copy onto the same key during an outage exchanges complete blobs for one that lacks shards.
  'degraded-copy-onto-itself': [
    ['src/objects/copy/rewrite-object.ts', 'if (released !== undefined)', 'if (false)'],
  ],
  // A copy onto the same key that moves data undoes the writes that were acknowledged meanwhile.
  'copy-onto-itself-undoes-write': [
    ['src/objects/copy/rewrite-object.ts', '!mayRewrite(current?.record, fingerprint, blobs)', 'false'],
  ],
  // An upload whose parts were copied from its own key undoes the writes that were acknowledged meanwhile.
  'copied-parts-undo-write': [
    ['src/objects/multipart/upload-part.ts', 'work.rewrites !== undefined', 'false'],
  ],
  // A copy into a stronger class is acknowledged with the parity of its source.
  'copy-keeps-weaker-parity': [
    [
      'src/objects/copy/copy-object.ts',
      'if (needsMoreParity(context, request, source.record))',
      'if (false)',
    ],
  ],
  // A transition to a weaker class also moves the bytes that snapshots hold.
  'transition-weakens-snapshot': [['src/objects/commit/transition-object.ts', ', ...lowered }', ' }']],
  // The shards of a weaker copy embed its class, which a rebuild then gives to the source.
  'shards-name-class-of-copy': [
    [
      'src/cluster/reencoding/reencoding-pass.ts',
      'subject)) ? storageClass : undefined',
      'subject)) ? storageClass : storageClass',
    ],
  ],
};

const RECOVERY: Bugs = {
  // A recovery restores the best view, and leaves out the later objects whose shards it has.
  'recovery-ignores-later-shards': [[FINISH_RECOVERY, 'else await this.#complete();', '']],
  // A recovery keeps a stream although a disk has seen later changes.
  'recovery-keeps-outdated-stream': [
    [RECOVERY_RULES, 'const ahead = reports.filter(({ described', 'const ahead = [].filter(({ described'],
  ],
  // The recovery that the verdict recommends for a held disk restores nothing.
  'recovery-ignores-held-disk': [[RECOVERY_RULES, 'if (foreign.length === 0 ||', 'if (true ||']],
  // The recovery of a held disk restores nothing if every view is behind the stream.
  'recovery-needs-current-view': [
    [RECOVERY_RULES, 'best.applied < stream.truncatedTo) return', 'best.applied < lastSequence) return'],
  ],
  // A recovery takes the shards of a node that it has not scanned for absent, and uses a weaker copy.
  'recovery-distrusts-unscanned-nodes': [[FINISH_RECOVERY, 'unscanned: this.#unscanned,', 'unscanned: [],']],
  // A recovery exchanges a blob that lacks a shard for the complete blob of a weaker copy.
  'recovery-takes-weaker-copy': [['src/objects/recovery/found-blobs.ts', ' && !isWeaker', '']],
  // A recovery replaces a locked `null` version with a write from the shards.
  'recovery-replaces-locked-version': [
    [
      'src/objects/recovery/later-writes.ts',
      " || taken.retention !== undefined || taken.legalHold === 'ON'",
      '',
    ],
  ],
  // The plan of a recovery does not say that the mirror is damaged.
  'plan-hides-damaged-mirror': [
    ['src/cluster/node-recovery/review-view.ts', 'return flaws.length === 0 ?', 'return true ?'],
  ],
  // Scrubbing does not read the mirrors, so the verdict counts a damaged one.
  'mirrors-not-scrubbed': [[SCRUB, 'if (!this.#isOver) await this.#scrubMirrors();', '']],
  // `tasks start scrub` only speeds up a routine pass that runs, so it misses what that pass has read.
  'scrub-joins-routine-pass': [[SCRUB, 'this.#isRequested = true;', 'this.#isExpedited = true;']],
  // JetStream stays stopped after a write error, although its disk works again.
  'jetstream-stays-stopped': [[JETSTREAM_RECOVERY, 'await this.#parts.restart();', '']],
  // A NATS server that is being removed from JetStream is started again on its old store.
  'evicted-server-restarts': [[JETSTREAM_RECOVERY, 'this.#parts.membership()', "'staying'"]],
  // The commit probe writes to a stream that was created again, which a restore then refuses to replace.
  'probe-writes-to-new-stream': [['src/metadata/log/commit-probe.ts', 'log.probe()', 'log.mark()']],
  // `node replace --force` refuses while the successor of the lost leader is being elected.
  'replace-refuses-during-election': [
    ['src/tools/cli/routine/retire.ts', 'ELECTION_WAIT_MS = 15_000', 'ELECTION_WAIT_MS = 0'],
  ],
};

const HISTORY: Bugs = {
  // `recover --apply` trusts a data directory that looks like the original, as that of a virtual machine does.
  'rollback-not-provisional': [
    ['src/metadata/recovery/rollback-rules.ts', 'if (isRecovered && !isServed) return true;', ''],
  ],
  // Sessions outlast a recovery, which has lost their revocations.
  'sessions-outlast-recovery': [
    ['src/metadata/tables/revoked-sessions.ts', "this.#parts.view.decoded.history?.id ?? ''", "''"],
  ],
  // The counter of the snapshots goes back with the metadata.
  'snapshot-numbers-repeat': [
    ['src/metadata/snapshots/snapshot-numbers.ts', 'if (history === undefined) return', 'return'],
  ],
  // The sequencer of an event is the sequence of its commit, which a recovery uses again.
  'sequencers-repeat': [['src/features/events/sequencer.ts', 'BigInt(sinceMs) *', '0n *']],
  // `recovery complete --all` makes objects of uploads that were abandoned long before.
  'abandoned-upload-completed': [
    ['src/features/recovery/reopened-uploads.ts', "isIdle ? 'idle' : partial", 'partial'],
  ],
  // It also makes objects of uploads whose last parts were never sent.
  'truncated-upload-completed': [
    ['src/objects/recovery/upload-outcomes.ts', 'last < PART_BYTES_MIN', 'true'],
  ],
  // A restored archive runs its rules at once.
  'copy-deletes': [['src/metadata/recovery/rollback-rules.ts', 'self.isCopy === true', 'false']],
  // The report does not name the objects that a lost move or tag exposes to a rule.
  'report-omits-expiring': [
    [
      'src/features/recovery/expiring-versions.ts',
      "findingOf('expiring', { count,",
      "findingOf('expiring', { count: 0,",
    ],
  ],
};

const VERDICT: Bugs = {
  // A metadata member counts although its replica stores nothing.
  'stopped-replica-counts': [
    [NODE_STATUS, 'withOwnReplica(seen, ownProblem, sources)', 'seen'],
    ['src/net/bus/jetstream/stream-admin.ts', 'current || heardBefore.includes(name)', 'true'],
  ],
  // A node whose commits fail is ready.
  'ready-while-commits-fail': [
    ['src/metadata/stream-metadata.ts', 'this.#parts.commitProbe?.problem', 'undefined'],
  ],
  // The cluster is caught up once each node has swept, although a later move has made another shard due.
  'caught-up-before-rebuild': [
    ['src/cluster/health/verdict.ts', ', ...unconfirmedMovesOf(holders, states)', ''],
  ],
  // The report of a node counts although it describes an earlier layout.
  'caught-up-on-earlier-layout': [[NODE_STATUS, 'await sources.layoutLag?.(status)', 'undefined']],
  // Shards in a crowded failure domain wait for the next periodic sweep.
  'crowded-shards-not-retried': [
    ['src/objects/maintenance/repair-coverage.ts', 'missing + crowded + ', 'missing + '],
  ],
  // The row of a class ignores its data that still has a weaker layout.
  'class-ignores-misplaced-data': [
    ['src/cluster/health/class-health.ts', 'Math.min(placed, limitOf(status))', 'placed'],
  ],
  // The printed `disk replace` names no node, so on another machine it addresses that machine's disk.
  'remedy-lacks-node': [['src/storage/disks/disk.ts', ` --node \${this.#parts.owner.node}`, '']],
  // The printed `lost discard` ends with a usage error.
  'remedy-lacks-argument': [['src/cluster/health/verdict.ts', 'lost discard --all', 'lost discard']],
};

export const REVERTED_FIXES: Bugs = { ...PROTECTION, ...RECOVERY, ...HISTORY, ...VERDICT };
