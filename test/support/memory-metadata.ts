// A metadata plane in memory: the promises of metadata-store.ts and its tables without a stream behind them. One sequence
// for everything; a test can act between any two steps through `before`.

import type { BucketRecord, ObjectRecord, PartRecord, UploadRecord } from '../../src/contracts/records.ts';
import type {
  CommitOutcome,
  Conditional,
  Expectation,
  Versioned,
} from '../../src/metadata/records/commits.ts';
import type {
  MetadataStatus,
  MetadataStore,
  UploadTable,
  VersionTable,
} from '../../src/metadata/metadata-store.ts';
import type { RepairEntry } from '../../src/metadata/blobs/repair-journal.ts';
import type { ObjectAddress } from '../../src/metadata/tables/object-table.ts';
import type { VersionAddress } from '../../src/metadata/tables/version-table.ts';
import { versionName as nameOfVersion } from '../../src/metadata/subjects.ts';
import { compareVersionIds, versionIdBytes, type WriteId } from '../../src/base/core/ids.ts';
import type { PartPage, UploadAddress } from '../../src/metadata/view/upload-listing.ts';

interface HeldUpload extends Versioned<UploadRecord> {
  readonly bucketId: string;
  readonly parts: Map<number, Versioned<PartRecord>>;
}

export type Step =
  | 'object.get'
  | 'object.put'
  | 'object.change'
  | 'object.remove'
  | 'version.remove'
  | 'upload.get'
  | 'upload.remove'
  | 'parts'
  | 'putPart';

export class MemoryMetadata implements MetadataStore {
  readonly members = { clusterVersion: 6 };
  readonly lineage = { history: undefined };
  revision = 0;
  readonly owed: RepairEntry[] = [];
  /** Writes that the orphan collector has marked. */
  readonly condemned = new Set<WriteId>();
  readonly held = new Map<string, Versioned<ObjectRecord>>();
  readonly archive = new Map<string, Versioned<ObjectRecord>>();
  readonly heldBuckets = new Map<string, Versioned<BucketRecord>>();
  readonly heldUploads = new Map<string, HeldUpload>();
  /** When an upload ended. */
  readonly ended = new Map<string, number>();
  /** Runs before a step, once per call. */
  before: (step: Step) => Promise<void> | void = () => {};

  /** What the local view says; a test may make it lie. */
  glimpsed: (name: string) => Versioned<ObjectRecord> | undefined = (name) => this.held.get(name);

  readonly objects: MetadataStore['objects'] = {
    get: async (address) => {
      await this.before('object.get');
      return this.held.get(objectName(address));
    },
    peek: (address, version) =>
      version === undefined
        ? this.glimpsed(objectName(address))
        : this.archive.get(versionName({ ...address, version })),
    put: async (address, record, expected) => {
      await this.before('object.put');
      return this.#put(this.held, objectName(address), record, expected);
    },
    watchWrite: (write) => ({ isMarkedOrphan: () => this.condemned.has(write), end: () => undefined }),
    renamedTo: () => undefined,
    isUnchanged: (address, revision, version) => {
      const found =
        version === undefined
          ? this.held.get(objectName(address))
          : this.archive.get(versionName({ ...address, version }));
      return found?.revision === revision;
    },
    remove: async (address, _requestId, expected) => {
      await this.before('object.remove');
      return this.#remove(this.held, objectName(address), expected);
    },
    change: async (address, change) => {
      await this.before('object.change');
      const name = objectName(address);
      const { head, expected, archived, dropped, condition } = change;
      const droppedName = dropped && versionName({ ...address, version: dropped.version });
      const holds =
        fits(this.held.get(name), { expected, condition }) &&
        (droppedName === undefined || fits(this.archive.get(droppedName), dropped ?? 'any'));
      if (!holds) return { kind: 'conflict' };
      if (archived !== undefined) {
        const version = nameOfVersion(archived);
        this.#put(this.archive, versionName({ ...address, version }), archived, 'absent');
      }
      const outcome =
        head === undefined ? this.#remove(this.held, name, 'any') : this.#put(this.held, name, head, 'any');
      if (droppedName !== undefined) this.#remove(this.archive, droppedName, 'any');
      return outcome;
    },
    list: async ({ bucketId, prefix, after = '', limit }) => {
      const isListed = (name) => name.startsWith(`${bucketId}\0${prefix}`) && name > `${bucketId}\0${after}`;
      const all = [...this.held].filter(([name]) => isListed(name)).sort();
      const entries = all.slice(0, limit).map(([name, versioned]) => {
        return { kind: 'object' as const, object: { key: name.slice(bucketId.length + 1), ...versioned } };
      });
      return { entries, truncated: all.length > limit };
    },
  };

  readonly versions: VersionTable = {
    listBriefly: (query) => this.versions.list(query),
    get: async (address) => this.archive.get(versionName(address)),
    newest: async (bucketId, key) => {
      const ofKey = [...this.archive].filter(([name]) => name.startsWith(`${bucketId}\0${key}\0`));
      const ordered = ofKey.map(([, versioned]) => versioned).sort(byAge);
      return ordered.at(-1);
    },
    put: async (address, record, expected, condition) =>
      this.#put(this.archive, versionName(address), record, { expected, condition }),
    remove: async (address, expected, _note, condition) => {
      await this.before('version.remove');
      return this.#remove(this.archive, versionName(address), { expected, condition });
    },
    list: async ({ bucketId, prefix, keyMarker, versionMarker, limit }) => {
      const named = [...this.held, ...this.archive].filter(([name]) =>
        name.startsWith(`${bucketId}\0${prefix}`),
      );
      const listed = named.map(([name, versioned]) => {
        const key = name.split('\0')[1] ?? '';
        return { key, isLatest: this.held.has(name), ...versioned };
      });
      // By key, then newest first.
      const age = (one: string | undefined, other: string | undefined): number =>
        compareVersionIds(one ?? '', other);
      listed.sort((one, other) => {
        if (one.key !== other.key) return one.key < other.key ? -1 : 1;
        return age(other.record.versionId, one.record.versionId);
      });
      const nullVersion = listed.find(
        ({ key, record }) => key === keyMarker && nameOfVersion(record) === 'null',
      );
      const markerId = versionMarker === 'null' ? nullVersion?.record.versionId : versionMarker;
      const left = listed.filter(({ key, record }) => {
        if ((keyMarker ?? '') === '' || key > keyMarker) return true;
        return key === keyMarker && versionMarker !== '' && age(record.versionId, markerId) < 0;
      });
      const entries = left.slice(0, limit).map((version) => ({ kind: 'version' as const, version }));
      return { entries, truncated: left.length > limit };
    },
  };

  readonly buckets: MetadataStore['buckets'] = {
    get: async (name) => this.heldBuckets.get(name),
    lookup: async (name) => this.heldBuckets.get(name),
    barrier: () => ({ pass: async () => undefined, isSoleWriter: () => false, probableEnd: () => undefined }),
    accessState: (name) => String(this.heldBuckets.get(name)?.revision),
    isLeased: () => false,
    enforce: async () => undefined,
    put: async (record, expected) => this.#put(this.heldBuckets, record.name, record, expected),
    remove: async (name, expected) => this.#remove(this.heldBuckets, name, expected),
    list: async () => [...this.heldBuckets.values()],
  };

  readonly uploads: UploadTable = {
    create: async (bucketId, record) => {
      this.revision += 1;
      const { revision } = this;
      this.heldUploads.set(record.id, { bucketId, record, revision, parts: new Map() });
      return { kind: 'committed', revision };
    },
    get: async (address) => {
      await this.before('upload.get');
      return this.#upload(address);
    },
    remove: async (address, expected) => {
      await this.before('upload.remove');
      if (this.#upload(address) === undefined) return { kind: 'conflict' };
      const outcome = this.#remove(this.heldUploads, address.uploadId, expected);
      if (outcome.kind === 'committed') this.ended.set(address.uploadId, outcome.revision);
      return outcome;
    },
    list: async ({ bucketId, prefix, keyMarker, uploadIdMarker, limit }) => {
      const all = [...this.heldUploads.values()]
        .filter((upload) => upload.bucketId === bucketId && upload.record.key.startsWith(prefix))
        .filter(({ record: { key, id } }) => key > keyMarker || (key === keyMarker && id > uploadIdMarker))
        .sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1));
      const entries = all.slice(0, limit).map((upload) => ({ kind: 'upload' as const, upload }));
      return { entries, truncated: all.length > limit };
    },
    isUnchanged: (address, uploaded) =>
      uploaded.every(
        ({ record, revision }) => this.#upload(address)?.parts.get(record.number)?.revision === revision,
      ),
    putPart: async (address, record, condition) => {
      await this.before('putPart');
      if (condition?.() === false) return { kind: 'conflict' };
      this.revision += 1;
      const { revision } = this;
      this.#upload(address)?.parts.set(record.number, { record, revision });
      return { kind: 'committed', revision };
    },
    wasOpenAt: async (address, revision) => revision < (this.ended.get(address.uploadId) ?? Infinity),
    parts: async (address, after, limit): Promise<PartPage> => {
      await this.before('parts');
      const all = [...(this.#upload(address)?.parts.values() ?? [])]
        .filter(({ record }) => record.number > after)
        .sort((a, b) => a.record.number - b.record.number);
      return { parts: all.slice(0, limit), truncated: all.length > limit };
    },
  };

  readonly quotas = { isLimited: () => false };

  async enqueueRepair(entry: RepairEntry): Promise<void> {
    this.owed.push(entry);
  }

  async reclaimable(): Promise<readonly []> {
    return [];
  }

  async reclaimed(): Promise<void> {}

  formsGroups = true;

  async reached(): Promise<boolean> {
    return true;
  }

  viewedBucket(name: string): Versioned<BucketRecord> | undefined {
    return this.heldBuckets.get(name);
  }

  async status(): Promise<MetadataStatus> {
    const { revision } = this;
    return {
      fenced: false,
      appliedRevision: revision,
      lastRevision: revision,
      leader: 'memory',
      objects: this.held.size,
      buckets: this.heldBuckets.size,
    };
  }

  async close(): Promise<void> {}

  #upload({ bucketId, key, uploadId }: UploadAddress): HeldUpload | undefined {
    const upload = this.heldUploads.get(uploadId);
    return upload?.bucketId === bucketId && upload.record.key === key ? upload : undefined;
  }

  #put<T>(
    table: Map<string, Versioned<T>>,
    name: string,
    record: T,
    expected: Expectation | Conditional,
  ): CommitOutcome {
    if (!fits(table.get(name), expected)) return { kind: 'conflict' };
    this.revision += 1;
    table.set(name, { record, revision: this.revision });
    return { kind: 'committed', revision: this.revision };
  }

  #remove(
    table: Map<string, { readonly revision: number }>,
    name: string,
    expected: Expectation | Conditional,
  ): CommitOutcome {
    if (!fits(table.get(name), expected)) return { kind: 'conflict' };
    this.revision += 1;
    table.delete(name);
    return { kind: 'committed', revision: this.revision };
  }
}

function fits(
  current: { readonly revision: number } | undefined,
  expected: Expectation | Conditional,
): boolean {
  if (typeof expected === 'object' && 'condition' in expected)
    return expected.condition?.() !== false && fits(current, expected.expected);
  if (expected === 'any') return true;
  if (expected === 'absent') return current === undefined;
  return current?.revision === expected.revision;
}

function objectName({ bucketId, key }: ObjectAddress): string {
  return `${bucketId}\0${key}`;
}

function versionName({ bucketId, key, version }: VersionAddress): string {
  return `${bucketId}\0${key}\0${version}`;
}

function byAge(a: Versioned<ObjectRecord>, b: Versioned<ObjectRecord>): number {
  return versionIdBytes(a.record.versionId).compare(versionIdBytes(b.record.versionId));
}

function nameOf({ record }: HeldUpload): string {
  return `${record.key}\0${record.id}`;
}
