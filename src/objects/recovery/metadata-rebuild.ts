// Rebuilds the metadata from the records that are embedded in shards, after JetStream and every view are
// lost.
//
// The caller scans the shards (embedded-record-table.ts). This module decides the state of each key and
// writes it to a view, from which metadata/recovery/stream-succession.ts creates the new stream.
//
// A shard records its write, but not what happened to the object later. The rebuild therefore uses these
// rules:
//   - In an unversioned bucket, the last write of a key wins. It may never have been committed, so the key
//     is reported if an earlier write is readable too. In a versioned bucket, each write is a version.
//   - A write counts as deleted if the scanned nodes have too few of its shards to read it, because deleting
//     an object deletes its shards. A node that was not scanned is assumed to have its shards.
//   - Shards do not show whether an upload was completed. Parts become an open upload, or an object if the
//     caller sets `completesUploads`. That object is a guess, so its key is reported. An idle upload and a
//     replica always stay open (upload-outcomes.ts).
//   - Appends are joined with the bytes before them (appended-objects.ts), and their keys are reported.
//   - A bucket gets the name, id and account that are embedded in its newest write.
//
// With a metadata backup (backup-loader.ts), the rebuild starts from the backup and skips every write that
// the backup lists as referenced or replaced:
//   - Writes after the backup are added by the rules above. If both the backed-up object and a newer write of
//     its key are readable, the newer one wins and the key is reported: either the older one was replaced in
//     the last minutes, or the newer one never committed.
//   - A write that began before the backup and is not in it is left out if it had ended (write-fates.ts).
//     Otherwise it is added if it is the newest of its key. Both are reported.
//   - An upload that began before the backup and is not open in it had already ended.
//   - The snapshots of the backup keep their contents (snapshot-loader.ts).
//   - If the operator goes back to the backup, what later writes replace is kept (replaced-objects.ts).
//
// A truncated stream overrules both for the time that it covers (stream-replay.ts).
//
// A recovery that has a view starts from that, and restores only the writes that later-writes.ts selects.
//
// Invariants:
//   R1. The rebuild writes only to a view that was empty, or to a copy of the view that it starts from.
//   R2. Everything that is not restored is counted in the report, by reason.
//   R3. A guessed upload never replaces or hides a certain record, or another guess. It stays open instead.
//   R4. The view remembers the writes that were deleted, replaced or left out (dismissed-writes.ts).

import { originOf } from '../../contracts/blob-origin.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import type { VersionRecord } from '../../contracts/cluster-version.ts';
import type { BucketRecord, ObjectRecord, PartRecord, UploadRecord } from '../../contracts/records.ts';
import { assert } from '../../base/core/assert.ts';
import { NULL_VERSION, versionIdBytes, writeTimeMs, type WriteId } from '../../base/core/ids.ts';
import { MULTIPART_PARTS_MAX } from '../../base/core/limits.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import type { BackupFile } from './backup-directory.ts';
import type { BackupHeader } from './backup-format.ts';
import type { FoundEmbeddedRecord, EmbeddedRecordTable } from './embedded-record-table.ts';
import {
  decoded,
  decodeObject,
  decodeUpload,
  encodeObject,
  encodeRecord,
} from '../../metadata/records/record-codec.ts';
import { predecessorOf } from '../../metadata/recovery/stream-lineage.ts';
import type { EmbeddedBucket } from '../write/embedded-record.ts';
import {
  bucketSubject,
  CLUSTER_SUBJECT,
  objectSubject,
  partSubject,
  uploadSubject,
  VERSION_SUBJECT,
  versionName,
  versionSubject,
} from '../../metadata/subjects.ts';
import { dismissWrites } from '../../metadata/blobs/dismissed-writes.ts';
import { scanParts, type UploadAddress } from '../../metadata/view/upload-listing.ts';
import type { View } from '../../metadata/view/view.ts';
import { reassemble } from './appended-objects.ts';
import { BackupLoader, type VerifiedBackup } from './backup-loader.ts';
import { FoundBlobs, type ScannedNodes } from './found-blobs.ts';
import { NameList, type NamedKeys } from './name-list.ts';
import { keepReplacedObjects, type KeptOriginals } from './replaced-objects.ts';
import type { SnapshotsReport } from './snapshot-loader.ts';
import { StreamReplay, type TruncatedStream } from './stream-replay.ts';
import {
  doubtAboutParts,
  guessedObject,
  IdleUploads,
  isReplica,
  recordsReplicas,
} from './upload-outcomes.ts';
import { ViewFiller } from './view-filler.ts';
import { WriteFates } from './write-fates.ts';
import { CLOCK_SLACK_MS, withAscendingIds, type WriteOrder } from './write-order.ts';
import { findBuckets, restoredBucket } from './found-buckets.ts';

/** What a view that is not empty decides for the rebuild. */
export interface BaseView {
  /** Its position. */
  readonly applied: number;
  /** No change was committed after that. */
  readonly isComplete: boolean;
  /** Receives the keys at which a newer write replaces an object that is still readable. */
  readonly overwritten: NameList;
  readonly order: WriteOrder;
  isLater(write: WriteId): boolean;
  /** Whether its versioning state is newer than the one that this write has embedded. */
  knowsVersioning(bucket: EmbeddedBucket, found: FoundEmbeddedRecord): boolean;
}

export interface RebuildPlan {
  readonly seals: EmbeddedRecordTable;
  /** Must be empty, unless there is a `base`. */
  readonly view: View;
  readonly base?: BaseView;
  /** The backup to start from. Its records are checked against the shards. */
  readonly copy?: VerifiedBackup;
  /** The operator has given up newer metadata for `copy`. Default false. */
  readonly goesBack?: boolean | undefined;
  readonly stream?: TruncatedStream | undefined;
  /** The nodes whose shards were scanned. */
  readonly nodes: ScannedNodes;
  /** If true, uploads that may have been completed become objects. Otherwise they are reopened. */
  readonly completesUploads: boolean;
  /** Whether a policy is that of another site's key, whose uploads are replicas. */
  readonly isReplicationScope: (policy: string) => boolean;
  /** A date after this time was made by a wrong clock. */
  readonly nowMs: number;
  /** As the disks show it. Absent: they have no descriptions. */
  readonly version?: VersionRecord | undefined;
  /** Replaces the cluster record of the backup. */
  readonly layout?: ClusterRecord | undefined;
}

export interface RebuildReport {
  readonly buckets: number;
  readonly objects: number;
  readonly versions: number;
  /** Uploads that were reopened. */
  readonly uploads: number;
  readonly parts: number;
  /** Writes that a later one of the same key, or part, replaced. */
  readonly replaced: number;
  /** Writes with too few shards left: deleted, or lost. */
  readonly unreadable: number;
  /** Writes whose bucket name is in no shard, because an earlier release stored them. */
  readonly nameless: number;
  /**
   * Objects restored without some of their ACL, tags, headers or metadata, which did not fit the embedded
   * record.
   */
  readonly partial: number;
  /** Keys with an object that was made of an upload whose completion is not known. */
  readonly guessed: NamedKeys;
  /** Keys whose upload got parts and is open, because `completesUploads` was not set. */
  readonly reopened: NamedKeys;
  /** Keys whose upload stays open in spite of `completesUploads`: by R3, or because it may be a replica. */
  readonly leftOpen: NamedKeys;
  /** Uploads that stay open because they were idle, as `bucket/key?uploadId=…&lastPart=…`. */
  readonly idle: NamedKeys;
  /** Keys with several readable writes that the copy does not know. The newest counts, which is a guess. */
  readonly contested: NamedKeys;
  /** Keys whose object was put together from appends. The last one may never have been committed. */
  readonly reassembled: NamedKeys;
  /** Keys whose last append could not be joined with the bytes before it. They are older, or absent. */
  readonly incomplete: NamedKeys;
  /**
   * Keys with a later write that has left shards, and is neither restored nor replaced: too few shards are
   * left, its bucket or upload is gone, or a wrong clock has dated it. It may have failed or been deleted.
   */
  readonly lost: NamedKeys;
  /** Buckets that only the shards know. */
  readonly withoutSettings: NamedKeys;
  /** Present if a truncated stream was found. The counts above do not include its changes. */
  readonly replayed?: ReplayReport;
  /** Present if a backup was used. */
  readonly copied?: BackupRestoreReport;
  /** Present if the operator went back to a backup: where its replaced objects are. */
  readonly originals?: KeptOriginals;
}

export interface ReplayReport {
  /** The stream is older than the backup or the shards, and was not used. */
  readonly isOutdated: boolean;
  readonly changes: number;
  /** Keys with a readable write that is left out, because the stream does not have it. */
  readonly uncommitted: NamedKeys;
  /** Keys whose deletion is left out, because a copy that is lost may have kept their shards. */
  readonly undeleted: NamedKeys;
}

/** Names are `bucket/key`. */
export interface BackupRestoreReport extends BackupFile, Pick<BackupHeader, 'node'> {
  /** Keys of the backup that were left out because their shards are gone and no newer write exists. */
  readonly deleted: NamedKeys;
  /** Keys of the backup whose shards are gone and that a newer write has replaced. */
  readonly replacedSince: number;
  /** Older versions and parts of the copy whose shards are gone. */
  readonly droppedVersions: number;
  readonly droppedParts: number;
  /** Objects that were kept although too few of their shards are left. */
  readonly unreadable: NamedKeys;
  /** Keys at which a newer write replaced an object that is also still readable. */
  readonly undecided: NamedKeys;
  /** Objects that were added although their write began before the backup, which does not contain them. */
  readonly early: NamedKeys;
  /** Keys with a readable write from before the backup that is left out: it failed, or had been deleted. */
  readonly leftOut: NamedKeys;
  /** Objects that are empty or share their blobs, so that shards cannot show whether they were deleted. */
  readonly unproven: NamedKeys;
  readonly snapshots: SnapshotsReport;
}

type Counts = Record<
  Exclude<
    keyof RebuildReport,
    | 'copied'
    | 'originals'
    | 'guessed'
    | 'reopened'
    | 'leftOpen'
    | 'idle'
    | 'contested'
    | 'reassembled'
    | 'incomplete'
    | 'lost'
    | 'withoutSettings'
    | 'replayed'
  >,
  number
>;

export async function rebuildMetadata(plan: RebuildPlan): Promise<RebuildReport> {
  assert(plan.base !== undefined || plan.view.position.applied === 0, 'the rebuild has an empty view');
  plan.seals.flush();
  return new MetadataRebuild(plan).run();
}

class MetadataRebuild {
  readonly #plan: RebuildPlan;
  readonly #blobs: FoundBlobs;
  readonly #buckets = new Map<string, EmbeddedBucket>();
  readonly #counts: Counts = {
    buckets: 0,
    objects: 0,
    versions: 0,
    uploads: 0,
    parts: 0,
    replaced: 0,
    unreadable: 0,
    nameless: 0,
    partial: 0,
  };
  readonly #fates: WriteFates;
  readonly #filler: ViewFiller;
  readonly #copied: BackupLoader | undefined;
  readonly #undecided: NameList;
  readonly #early = new NameList();
  readonly #guesses = {
    guessed: new NameList(),
    reopened: new NameList(),
    leftOpen: new NameList(),
    contested: new NameList(),
    reassembled: new NameList(),
    incomplete: new NameList(),
    withoutSettings: new NameList(),
  };
  #replay: StreamReplay | undefined;
  readonly #idle: IdleUploads;
  /** The ids of the buckets that have replicas. */
  readonly #destinations = new Set<string>();
  /** For each key that has readable parts, by its subject: the ids of its uploads. */
  readonly #uploads = new Map<string, readonly string[]>();

  constructor(plan: RebuildPlan) {
    this.#plan = plan;
    const { copy, view, nodes } = plan;
    this.#undecided = plan.base?.overwritten ?? new NameList();
    this.#blobs = new FoundBlobs(plan.seals, nodes);
    this.#fates = new WriteFates(plan, this.#blobs);
    this.#filler = new ViewFiller(view);
    // Every restore creates a stream, whose identity is the time of its creation. A backup does not show
    // whether its stream was the first.
    const restored = copy?.summary.stream ?? (predecessorOf(view).continues && view.stream);
    this.#idle = new IdleUploads(view, () => ({
      restoredMs: restored === undefined ? -Infinity : isoTimeMs(restored),
      sourceMs: this.#fates.order.sourceMs,
      isDecided: (id) => plan.base?.isComplete === true || this.#replay?.decidesUpload(id) === true,
    }));
    const parts = { view, filler: this.#filler, blobs: this.#blobs, asked: nodes };
    this.#copied = copy && new BackupLoader({ ...parts, copy });
  }

  async run(): Promise<RebuildReport> {
    const { version, stream, copy, layout } = this.#plan;
    // The version in a backup replaces this one, so that a later one is still refused.
    if (version !== undefined) await this.#filler.put(VERSION_SUBJECT, encodeRecord(version));
    this.#replay = stream && (await StreamReplay.open(stream, copy?.summary, this.#plan));
    await this.#copied?.load();
    if (copy !== undefined) this.#fates.findEnded(copy);
    if (layout !== undefined) await this.#filler.put(CLUSTER_SUBJECT, encodeRecord(layout));
    const takeSnapshots = await this.#keepOriginals();
    const deleted = await this.#restoreBuckets();
    await this.#restoreWrites();
    const created = new Date(copy?.summary.takenMs ?? 0).toISOString();
    await this.#copied?.snapshots.keepDeletedBuckets(deleted, created, this.#plan.nowMs);
    const replayed = stream && (await this.#replayStream(stream));
    return { ...(await takeSnapshots()), ...(await this.#report()), ...(replayed && { replayed }) };
  }

  async #keepOriginals(): Promise<() => Promise<Pick<RebuildReport, 'originals'>>> {
    const { view, seals, copy, goesBack, nowMs } = this.#plan;
    if (goesBack !== true || copy === undefined || this.#copied === undefined)
      return () => Promise.resolve({});
    return keepReplacedObjects({
      ...{ view, copy, filler: this.#filler, blobs: this.#blobs, loader: this.#copied },
      ...{ replay: this.#replay, groups: seals.groups(), laterWrites: this.#laterWrites, nowMs },
    });
  }

  async #restoreWrites(): Promise<void> {
    if (this.#plan.completesUploads) this.#findUploads();
    // Restore uploads after objects, because a completed upload is compared with the objects of its key.
    for (const isUpload of [false, true]) {
      for (const group of this.#plan.seals.groups()) {
        if ((group[0]?.sealed.upload !== undefined) === isUpload) await this.#restoreGroup(group);
      }
      await this.#filler.flush();
    }
  }

  async #replayStream({ lastSequence }: TruncatedStream): Promise<ReplayReport> {
    const [uncommitted, undeleted] = [new NameList(), new NameList()];
    const outcome = await this.#replay?.apply(this.#plan.view, this.#filler, this.#blobs);
    await this.#filler.reach(lastSequence + 1);
    if (outcome === undefined) return { isOutdated: true, changes: 0, uncommitted, undeleted };
    for (const { bucketId, key } of outcome.undeleted) undeleted.add(this.#nameOf(bucketId, key));
    for (const group of this.#plan.seals.groups()) {
      const left = group.find((found) => this.#isUncommitted(found))?.sealed;
      if (left !== undefined) uncommitted.add(this.#nameOf(left.bucket, left.key));
    }
    return { isOutdated: false, changes: outcome.changes, uncommitted, undeleted };
  }

  /** Call it after the replay. */
  #isUncommitted(found: FoundEmbeddedRecord): boolean {
    const { write, sealed } = found;
    if (sealed.upload !== undefined || !this.#blobs.isReadable(sealed.record)) return false;
    if (this.#replay?.covers(found) === true) return !this.#fates.isKnown(write);
    if (this.#replay?.hasKey(sealed.bucket, sealed.key) !== true) return false;
    const current = this.#recordAt(objectSubject(sealed.bucket, sealed.key), decodeObject);
    const isNamed = this.#plan.view.blobs.stateOf(write) === 'named';
    return current !== undefined && current.modified < sealed.record.modified && !isNamed;
  }

  #nameOf(bucketId: string, key: string): string {
    return `${this.#buckets.get(bucketId)?.name ?? bucketId}/${key}`;
  }

  async #report(): Promise<RebuildReport> {
    const { copy, base } = this.#plan;
    const idle = await this.#idle.record(this.#filler);
    const counts = { ...this.#counts, ...this.#guesses, idle, lost: this.#fates.findLost(this.#replay) };
    const released = await this.#filler.takeReleased(base?.applied ?? 0);
    const dismissed = await dismissWrites(this.#plan.view, this.#fates.dismissed(released, this.#buckets));
    // Only a view that has advanced is installed, and fetched by the other nodes.
    if (base !== undefined && dismissed > 0) await this.#filler.reach(base.applied + 1);
    if (this.#copied === undefined || copy === undefined) return counts;
    const { path, summary } = copy;
    const { node, takenMs, stream, applied, records } = summary;
    // Move past the position of the backup. The revisions of older views differ, so their nodes must fetch
    // this view.
    await this.#filler.reach(applied + 1);
    const { deleted, replaced: replacedSince } = this.#copied.fates();
    const { droppedParts, droppedVersions, unreadable, unproven } = this.#copied;
    const told = { deleted, unreadable, unproven, undecided: this.#undecided, early: this.#early };
    const file = { path, node, takenMs, stream, applied, records };
    const copied = { ...file, replacedSince, droppedVersions, droppedParts, leftOut: this.#fates.leftOut };
    return { ...counts, copied: { ...copied, ...told, snapshots: this.#copied.snapshots.report() } };
  }

  /** Returns the buckets of the backup whose names belong to newer buckets. */
  async #restoreBuckets(): Promise<readonly BucketRecord[]> {
    const known = this.#plan.view.decoded.buckets.list().map(({ record }) => record);
    const isLater = (bucket: EmbeddedBucket, found: FoundEmbeddedRecord): boolean =>
      !this.#fates.isKnown(found.write) &&
      this.#blobs.isReadable(found.sealed.record) &&
      !this.#fates.wasBucketBefore(bucket, found) &&
      this.#plan.base?.knowsVersioning(bucket, found) !== true;
    const deleted: BucketRecord[] = [];
    for (const found of findBuckets(this.#plan.seals.groups(), this.#fates.order, isLater)) {
      const { id } = found.bucket;
      this.#buckets.set(id, found.bucket);
      const before = known.find(({ name }) => name === found.bucket.name);
      const bucket = restoredBucket(found, before);
      await this.#filler.put(bucketSubject(bucket.name), encodeRecord(bucket));
      if (before?.id !== id) this.#guesses.withoutSettings.add(bucket.name);
      if (before === undefined) this.#counts.buckets += 1;
      else if (before.id !== id) deleted.push(before);
    }
    const named = new Set([...this.#buckets.values()].map(({ name }) => name));
    for (const bucket of [...known.filter(({ name }) => !named.has(name)), ...deleted])
      this.#buckets.set(bucket.id, bucket);
    await this.#filler.flush();
    return deleted;
  }

  readonly #laterWrites = (group: readonly FoundEmbeddedRecord[]): readonly FoundEmbeddedRecord[] =>
    this.#fates.withoutAbandonedAttempts(group).filter(({ write }) => !this.#fates.isKnown(write));

  async #restoreGroup(group: readonly FoundEmbeddedRecord[]): Promise<void> {
    const news = this.#laterWrites(group);
    const readable = news.filter(({ sealed }) => this.#blobs.isReadable(sealed.record));
    this.#counts.unreadable += news.length - readable.length;
    const [first] = group;
    // An upload that is open in the backup may have been completed without any new part.
    if (first === undefined || (readable.length === 0 && first.sealed.upload === undefined)) return;
    const { bucket, key, upload } = first.sealed;
    if (!this.#buckets.has(bucket)) {
      this.#counts.nameless += readable.length;
      return;
    }
    this.#counts.partial += readable.filter(({ sealed }) => sealed.left !== undefined).length;
    if (upload !== undefined) return this.#restoreUpload(bucket, key, upload, readable);
    const uncovered = news.filter((found) => this.#replay?.covers(found) !== true);
    const current = this.#recordAt(objectSubject(bucket, key), decodeObject);
    const { written, outcome } = reassemble({
      candidates: this.#fates.order.sorted([], uncovered.flatMap(objectOf), byTime),
      records: group.flatMap(objectOf).concat(current ?? []),
      embeddedIn: (origin) => this.#plan.seals.embeddedIn(origin),
      isReadable: (blob) => this.#blobs.isReadable({ blobs: [blob] }),
    });
    if (outcome !== undefined) this.#guesses[outcome].add(this.#nameOf(bucket, key));
    await this.#restoreKey(bucket, key, written);
  }

  /** Restores the writes of a key on top of the versions that the view already has. */
  async #restoreKey(bucketId: string, key: string, written: readonly ObjectRecord[]): Promise<void> {
    const nullSubject = versionSubject(bucketId, NULL_VERSION, key);
    const current = this.#recordAt(objectSubject(bucketId, key), decodeObject);
    const archivedNull = this.#recordAt(nullSubject, decodeObject);
    const known = [current, archivedNull].filter((record) => record !== undefined);
    const placed = this.#placedVersions(bucketId, key, written);
    const others = written.filter((record) => !placed.has(record));
    const records = this.#fates.order.sorted([...known, ...placed], others, byAge);
    const isVersioned = records.some(({ versionId }) => versionId !== undefined);
    const lastNull = records.findLast((record) => versionName(record) === NULL_VERSION);
    // Without versions every write is named `null`, and the last one counts.
    const last = new Map(records.map((record) => [record.versionId, record]));
    const kept = records.filter(
      (record) => record === (versionName(record) === NULL_VERSION ? lastNull : last.get(record.versionId)),
    );
    this.#counts.replaced += records.length - kept.length;
    if (this.#replay?.hasKey(bucketId, key) !== true)
      this.#noteGuesses(bucketId, key, { known, written, kept });
    if (isVersioned && lastNull !== undefined && !known.includes(lastNull))
      await this.#filler.remove(nullSubject);
    const versions = withAscendingIds(kept, new Set(others));
    const head = versions.pop();
    for (const record of versions) {
      if (record === archivedNull) continue;
      const subject = versionSubject(bucketId, versionName(record), key);
      await this.#filler.put(subject, encodeObject(this.#blobs.relocated(record)));
      this.#counts.versions += 1;
    }
    if (head === undefined || head === current) return;
    await this.#filler.put(objectSubject(bucketId, key), encodeObject(this.#blobs.relocated(head)));
    this.#counts.objects += 1;
  }

  /** The writes that store an existing version again, which keeps its id and its place. */
  #placedVersions(
    bucketId: string,
    key: string,
    written: readonly ObjectRecord[],
  ): ReadonlySet<ObjectRecord> {
    const counts = new Map<string | undefined, number>();
    for (const { versionId } of written) counts.set(versionId, (counts.get(versionId) ?? 0) + 1);
    const exists = (id: string): boolean =>
      counts.get(id) !== 1 || this.#plan.view.recordAt(versionSubject(bucketId, id, key)) !== undefined;
    return new Set(written.filter(({ versionId }) => versionId !== undefined && exists(versionId)));
  }

  #noteGuesses(
    bucketId: string,
    key: string,
    { known, written, kept }: Record<'known' | 'written' | 'kept', readonly ObjectRecord[]>,
  ): void {
    const isReplaced = (record: ObjectRecord): boolean =>
      record.deleteMarker !== true && !kept.includes(record);
    if (known.some((record) => isReplaced(record) && this.#blobs.isReadable(record)))
      this.#undecided.add(this.#nameOf(bucketId, key));
    else if (written.some((record) => isReplaced(record) && !known.includes(kept.at(-1) ?? record)))
      this.#guesses.contested.add(this.#nameOf(bucketId, key));
    if (this.#copied === undefined) return;
    for (const { blobs } of kept.filter((record) => !known.includes(record))) {
      if (blobs.every((blob) => this.#fates.precedesCopy(writeTimeMs(originOf(blob)), 0)))
        this.#early.add(this.#copied.nameOf(bucketId, key));
    }
  }

  async #restoreUpload(
    bucketId: string,
    key: string,
    uploadId: string,
    seals: readonly FoundEmbeddedRecord[],
  ): Promise<void> {
    const address = { bucketId, key, uploadId };
    const subject = uploadSubject(bucketId, uploadId, key);
    const open = this.#recordAt(subject, decodeUpload);
    const before = open === undefined ? [] : this.#partsOf(address);
    if (open === undefined && this.#hadEnded(seals)) {
      this.#counts.replaced += seals.length;
      return;
    }
    const parts = lastParts(this.#fates.order.sorted(before, seals.flatMap(partOf), byTime));
    if (parts.length === 0) return;
    this.#counts.replaced += before.length + seals.length - parts.length;
    const upload = open ?? uploadOf(seals) ?? this.#plainUpload(bucketId, key, uploadId, seals);
    const added = parts.filter((one) => !before.includes(one));
    this.#idle.noteLaterParts(uploadId, added);
    if (this.#mayComplete(upload, parts) && (await this.#tryGuess(bucketId, upload, parts))) {
      if (open !== undefined) await this.#filler.remove(subject);
      return;
    }
    if (open === undefined) {
      await this.#filler.put(uploadSubject(bucketId, uploadId, key), encodeRecord(upload));
      this.#counts.uploads += 1;
    }
    await this.#addParts(address, added);
  }

  async #addParts({ bucketId, key, uploadId }: UploadAddress, parts: readonly PartRecord[]): Promise<void> {
    if (parts.length > 0 && !this.#plan.completesUploads && this.#replay?.hasUpload(uploadId) !== true)
      this.#guesses.reopened.add(this.#nameOf(bucketId, key));
    for (const part of parts) {
      const subject = partSubject(bucketId, uploadId, part.number);
      await this.#filler.put(subject, encodeRecord(this.#blobs.relocated(part)));
      this.#counts.parts += 1;
    }
  }

  #mayComplete(upload: UploadRecord, parts: readonly PartRecord[]): boolean {
    const { completesUploads, isReplicationScope, view } = this.#plan;
    if (!completesUploads || this.#replay?.hasUpload(upload.id) === true) return false;
    if (isReplica(upload, (id) => view.decoded.accessKeys.get(id)?.record, isReplicationScope)) return false;
    return !this.#idle.isIdle(upload, parts);
  }

  #findUploads(): void {
    for (const group of this.#plan.seals.groups()) {
      const { bucket, key, upload } = group[0]?.sealed ?? {};
      if (bucket === undefined || key === undefined) continue;
      if (group.flatMap(objectOf).some(({ replication }) => replication === 'REPLICA'))
        this.#destinations.add(bucket);
      if (upload === undefined) continue;
      const isOpen = this.#plan.view.recordAt(uploadSubject(bucket, upload, key)) !== undefined;
      const counts = ({ write, sealed }: FoundEmbeddedRecord): boolean =>
        (isOpen || !this.#fates.isKnown(write)) && this.#blobs.isReadable(sealed.record);
      const subject = objectSubject(bucket, key);
      if (group.some(counts)) this.#uploads.set(subject, [...(this.#uploads.get(subject) ?? []), upload]);
    }
  }

  /** Stores the object of an upload, unless R3 forbids it, or the upload may lack parts or be a replica. */
  async #tryGuess(bucketId: string, upload: UploadRecord, parts: readonly PartRecord[]): Promise<boolean> {
    await this.#filler.flush();
    const { key } = upload;
    const guess = await guessedObject(upload, parts, this.#buckets.get(bucketId)?.versioning !== undefined);
    const subject = objectSubject(bucketId, key);
    const current = this.#recordAt(subject, decodeObject);
    const uploads = this.#uploads.get(subject) ?? [];
    const hidesNothing =
      guess.versionId === undefined
        ? current === undefined && uploads.length <= 1
        : current === undefined || uploads.includes(current.upload ?? '') || byAge(guess, current) < 0;
    const isAllowed =
      hidesNothing && doubtAboutParts(parts) === undefined && !this.#mayBeReplica(bucketId, upload);
    (isAllowed ? this.#guesses.guessed : this.#guesses.leftOpen).add(this.#nameOf(bucketId, key));
    if (isAllowed) await this.#restoreKey(bucketId, key, [guess]);
    return isAllowed;
  }

  #mayBeReplica(bucketId: string, upload: UploadRecord): boolean {
    return (
      this.#destinations.has(bucketId) && !recordsReplicas(upload, this.#plan.view.decoded.version?.record)
    );
  }

  #recordAt<T>(subject: string, decode: (bytes: Buffer) => T): T | undefined {
    return decoded(this.#plan.view.recordAt(subject), decode)?.record;
  }

  #partsOf(address: UploadAddress): readonly PartRecord[] {
    const { parts } = scanParts(this.#plan.view.tables, address, 0, MULTIPART_PARTS_MAX);
    return parts.map(({ record }) => record);
  }

  /** Makes an upload with default settings for parts whose embedded records lack the upload. */
  #plainUpload(
    bucketId: string,
    key: string,
    id: string,
    seals: readonly FoundEmbeddedRecord[],
  ): UploadRecord {
    this.#counts.partial += 1;
    const [first] = seals;
    const account = this.#buckets.get(bucketId)?.account ?? '';
    const initiated = new Date(first === undefined ? 0 : writeTimeMs(first.write)).toISOString();
    return { v: 1, id, key, initiated, headers: {}, meta: {}, account, request: '' };
  }

  /** Whether the upload began before the backup, which would list it if it had still been open. */
  #hadEnded(seals: readonly FoundEmbeddedRecord[]): boolean {
    const [first] = seals;
    const initiated = uploadOf(seals)?.initiated;
    if (first === undefined) return true;
    if (seals.some((found) => this.#fates.order.isAfterSource(found))) return false;
    const begunMs = initiated === undefined ? writeTimeMs(first.write) : isoTimeMs(initiated);
    return this.#fates.precedesCopy(begunMs, CLOCK_SLACK_MS);
  }
}

/** Returns the last part of each number, ordered by number. */
function lastParts(parts: readonly PartRecord[]): readonly PartRecord[] {
  const byNumber = new Map(parts.map((part) => [part.number, part]));
  return [...byNumber.values()].sort((a, b) => a.number - b.number);
}

function byTime(a: { readonly modified: string }, b: { readonly modified: string }): number {
  return Number(a.modified > b.modified) - Number(a.modified < b.modified);
}

/** Sorts objects from before versioning first, by write time, and then versions in version order. */
function byAge(a: ObjectRecord, b: ObjectRecord): number {
  return versionIdBytes(a.versionId).compare(versionIdBytes(b.versionId)) || byTime(a, b);
}

function objectOf({ sealed }: FoundEmbeddedRecord): readonly ObjectRecord[] {
  return sealed.upload === undefined ? [sealed.record] : [];
}

function partOf({ sealed }: FoundEmbeddedRecord): readonly PartRecord[] {
  return sealed.upload === undefined ? [] : [sealed.record];
}

function uploadOf(seals: readonly FoundEmbeddedRecord[]): UploadRecord | undefined {
  for (const { sealed } of seals)
    if (sealed.upload !== undefined && sealed.of !== undefined) return sealed.of;
  return undefined;
}
