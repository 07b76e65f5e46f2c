// Loads a metadata backup into an empty view and checks each record against the shards that exist now.
// metadata-rebuild.ts then adds what was written after the backup.
//
// An object that was deleted or replaced after the backup has no shards left, so the loader drops its record
// and reports it. The loader does so only if every node listed in the backup was scanned. Otherwise the
// shards may be on an unscanned node, and the record stays; it is reported if it cannot be read.

import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import type { NodeRecord, ObjectRecord, PartRecord } from '../../contracts/records.ts';
import { NULL_VERSION, type NodeId, type WriteId } from '../../base/core/ids.ts';
import { readBackup, type BackupSummary } from './backup-format.ts';
import {
  decodeBucket,
  decodeCluster,
  decodeNode,
  decodeObject,
  decodePart,
  encodeObject,
  encodeRecord,
} from '../../metadata/records/record-codec.ts';
import { markIn } from '../../metadata/rows/retained-rows.ts';
import {
  CLUSTER_SUBJECT,
  objectSubject,
  parseSubject,
  versionName,
  versionSubject,
  type RecordName,
} from '../../metadata/subjects.ts';
import { newestVersion } from '../../metadata/view/version-listing.ts';
import type { View } from '../../metadata/view/view.ts';
import type { FoundBlobs, ScannedNodes } from './found-blobs.ts';
import { NameList } from './name-list.ts';
import { SnapshotLoader } from './snapshot-loader.ts';
import type { ViewFiller } from './view-filler.ts';
import type { ObjectAddress } from '../../metadata/tables/object-table.ts';

/** A backup that was read completely and found intact. */
export interface VerifiedBackup {
  readonly path: string;
  readonly summary: BackupSummary;
  /** Nodes that had joined. */
  readonly members: ReadonlyMap<NodeId, NodeRecord>;
  /** Undefined if the cluster had no record. */
  readonly layout: ClusterRecord | undefined;
  /** Writes that no record named any more. */
  readonly replaced: ReadonlySet<WriteId>;
}

/** Throws `metadata-corrupt`. */
export async function verifyBackup(path: string): Promise<VerifiedBackup> {
  const members = new Map<NodeId, NodeRecord>();
  let layout: ClusterRecord | undefined;
  const replaced = new Set<WriteId>();
  const items = readBackup(path);
  for (;;) {
    const next = await items.next();
    if (next.done === true) return { path, summary: next.value, members, layout, replaced };
    if (next.value.kind === 'replaced') {
      replaced.add(next.value.write);
      continue;
    }
    const name = parseSubject(next.value.subject);
    if (name.kind === 'node') members.set(Number(name.id) as NodeId, decodeNode(next.value.payload));
    if (next.value.subject === CLUSTER_SUBJECT) layout = decodeCluster(next.value.payload);
  }
}

export interface CopyParts {
  readonly copy: VerifiedBackup;
  readonly view: View;
  readonly filler: ViewFiller;
  readonly blobs: FoundBlobs;
  readonly asked: ScannedNodes;
}

/** Larger than the number of records that the view filler buffers. */
const RECENT_MAX = 20_000;

export class BackupLoader {
  readonly #parts: CopyParts;
  readonly #believesAbsence: boolean;
  readonly #dropped: ObjectAddress[] = [];
  /** Appended objects that lack blobs. Later appends may have merged those. */
  readonly #appended: ObjectAddress[] = [];
  /** Bucket names by bucket id. */
  readonly #bucketNames = new Map<string, string>();
  /** Objects of the backup that are kept although they have too few shards. Complete after `fates`. */
  readonly unreadable = new NameList();
  /** Objects that are empty or share their blobs. Shards cannot show whether one of these was deleted. */
  readonly unproven = new NameList();
  /** Writes that the view may not have yet. */
  readonly #recent = new Set<WriteId>();
  readonly snapshots: SnapshotLoader;
  droppedParts = 0;
  droppedVersions = 0;

  constructor(parts: CopyParts) {
    this.#parts = parts;
    this.snapshots = new SnapshotLoader(parts.view, parts.filler);
    this.#believesAbsence = [...parts.copy.members.keys()].every((node) => parts.asked.has(node));
  }

  async load(): Promise<void> {
    const { copy, filler } = this.#parts;
    for await (const item of readBackup(copy.path)) {
      if (item.kind === 'record') await this.#take(item.subject, item.payload);
    }
    await filler.flush();
    await this.snapshots.finish(this.#dropped);
    await this.#promote();
  }

  /**
   * Classifies the keys whose shards are gone: replaced if the key has an object now, and otherwise deleted.
   * Call it once, after the later writes were added.
   */
  fates(): { readonly deleted: NameList; readonly replaced: number } {
    const deleted = new NameList();
    let replaced = 0;
    for (const { bucketId, key } of this.#dropped) {
      if (this.#parts.view.recordAt(objectSubject(bucketId, key)) === undefined)
        deleted.add(this.nameOf(bucketId, key));
      else replaced += 1;
    }
    for (const address of this.#appended) {
      if (this.#isUnreadable(address)) this.unreadable.add(this.nameOf(address.bucketId, address.key));
      else replaced += 1;
    }
    return { deleted, replaced };
  }

  /** Versioning may have been enabled after the appends. */
  #isUnreadable({ bucketId, key }: ObjectAddress): boolean {
    const { view, blobs } = this.#parts;
    return [objectSubject(bucketId, key), versionSubject(bucketId, NULL_VERSION, key)].some((subject) => {
      const found = view.recordAt(subject);
      return found !== undefined && !blobs.isReadable(decodeObject(found.record));
    });
  }

  nameOf(bucketId: string, key: string, version?: string): string {
    const made = this.#parts.view.decoded.buckets.list().find(({ record }) => record.id === bucketId);
    const bucket = this.#bucketNames.get(bucketId) ?? made?.record.name;
    return `${bucket ?? bucketId}/${key}${version === undefined ? '' : `?versionId=${version}`}`;
  }

  async #take(subject: string, payload: Buffer): Promise<void> {
    const { filler, blobs } = this.#parts;
    const name = parseSubject(subject);
    if (name.kind === 'object' || name.kind === 'version') {
      const record = decodeObject(payload);
      const key = name.key.toString('utf8');
      await this.#takeObject(subject, record, { ...name, key });
    } else if (name.kind === 'part') {
      const record = decodePart(payload);
      const partName = (): string => `part ${record.number} of upload ${name.uploadId}`;
      if (this.#stands(record, partName)) await filler.put(subject, encodeRecord(blobs.relocated(record)));
      else this.droppedParts += 1;
    } else if (name.kind === 'retained') {
      await this.#takeRetained(subject, payload, name);
    } else {
      if (name.kind === 'bucket') this.#bucketNames.set(decodeBucket(payload).id, name.name);
      await filler.put(subject, payload);
    }
  }

  async #takeRetained(
    subject: string,
    payload: Buffer,
    name: RecordName & { readonly kind: 'retained' },
  ): Promise<void> {
    const { filler, blobs } = this.#parts;
    const row = { ...name, key: name.key.toString('utf8') };
    const mark = markIn(payload);
    if (mark === 'absent') return filler.put(subject, payload);
    const record = mark === 'lost' ? undefined : decodeObject(payload);
    const nameInSnapshot = (): string => `${this.nameOf(row.bucketId, row.key)} in snapshot ${row.number}`;
    if (record === undefined || !this.#stands(record, nameInSnapshot)) return this.snapshots.markLost(row);
    return filler.put(subject, encodeObject(blobs.relocated(record)));
  }

  async #takeObject(
    subject: string,
    record: ObjectRecord,
    at: { readonly bucketId: string; readonly key: string; readonly version?: string },
  ): Promise<void> {
    const { filler, blobs } = this.#parts;
    const { bucketId, key, version } = at;
    const name = (): string => this.nameOf(bucketId, key, version);
    const mayBeMerged = version === undefined && record.appended && blobs.standing(record) === 'short';
    if (mayBeMerged === true) this.#appended.push({ bucketId, key });
    if (mayBeMerged === true || this.#stands(record, name)) {
      const relocated = blobs.relocated(record);
      await this.#note(relocated, name);
      await filler.put(subject, encodeObject(relocated));
    } else if (version === undefined) {
      this.#dropped.push({ bucketId, key });
    } else {
      this.droppedVersions += 1;
    }
  }

  #stands(record: ObjectRecord | PartRecord, name: () => string): boolean {
    if (record.blobs.length === 0) return true;
    const standing = this.#parts.blobs.standing(record);
    if (standing === 'gone' && this.#believesAbsence) return false;
    if (standing !== 'whole') this.unreadable.add(name());
    return true;
  }

  async #note(record: ObjectRecord, name: () => string): Promise<void> {
    const { view, filler } = this.#parts;
    if (record.deleteMarker === true) return;
    if (record.blobs.length === 0) {
      this.unproven.add(name());
      return;
    }
    const writes = record.blobs.map(({ write }) => write);
    if (writes.some((write) => this.#recent.has(write) || view.blobs.stateOf(write) === 'named'))
      this.unproven.add(name());
    for (const write of writes) this.#recent.add(write);
    if (this.#recent.size < RECENT_MAX) return;
    await filler.flush();
    this.#recent.clear();
  }

  /** The newest version that is left of a key is its current one. */
  async #promote(): Promise<void> {
    const { view, filler } = this.#parts;
    for (const { bucketId, key } of this.#dropped) {
      const newest = newestVersion(view.tables, bucketId, key)?.record;
      if (newest === undefined) continue;
      await filler.put(objectSubject(bucketId, key), encodeObject(newest));
      await filler.remove(versionSubject(bucketId, versionName(newest), key));
    }
    await filler.flush();
  }
}
