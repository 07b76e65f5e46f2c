// Answers `s3.admin.convertbucket`: re-encodes the stored objects of a bucket as full copies, or back to the
// erasure code of their storage class, as the bucket's fast-read options say.
//
// The first request starts one pass over the bucket on this node, and later ones report its progress. The
// pass ends when the requests stop. The records are the only lasting state, so a new pass skips what an
// interrupted one has converted.

import { hasFastReadOption } from '../../contracts/fast-reads.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import type { BlobRecord, BucketRecord } from '../../contracts/records.ts';
import { S3Error } from '../../contracts/s3-errors.ts';
import { STORAGE_CLASS_DEFAULT } from '../../contracts/storage-classes.ts';
import { messageOf } from '../../base/core/errors.ts';
import type { ScannedRecord } from '../../metadata/blobs/record-scan.ts';
import type { MetadataPlane } from '../../metadata/metadata-store.ts';
import { objectSubject, versionName, versionSubject } from '../../metadata/subjects.ts';
import type { ListedVersion } from '../../metadata/view/version-listing.ts';
import type { Timer } from '../../base/platform/clock.ts';
import { obstacleOf, type Observation } from './cluster-checks.ts';
import { isSameCode, codeOf, type BlobLayout } from '../../storage/placement/blob-layout.ts';
import { wantedLayout } from '../../storage/placement/wanted-layout.ts';
import { objectGroup, ReencodingPass, type Group, type PassParts } from './reencoding-pass.ts';

/** A pass ends if no request has asked for its progress for this long. */
const ABANDONED_MS = 15_000;
const WAIT_POLL_MS = 500;
const PAGE = { prefix: '', delimiter: '', limit: 200, bytesMax: 1024 * 1024 };

type Reply = ReplyOf<'AdminConvertBucket'>;

export interface ConversionParts extends PassParts {
  readonly metadata: MetadataPlane;
  readonly observe: () => Promise<Observation>;
  readonly bytesPerSecond: () => number;
}

export class BucketConverter {
  readonly #parts: ConversionParts;
  readonly #stopping = new AbortController();
  #current: Conversion | undefined;

  constructor(parts: ConversionParts) {
    this.#parts = parts;
  }

  async answer({ bucket: name }: RequestOf<'AdminConvertBucket'>): Promise<Reply> {
    const { metadata, objects, observe } = this.#parts;
    const bucket = await existingBucket(metadata, name);
    const observation = await observe();
    const last = this.#current;
    if (last?.isRunning === true && last.bucket.id !== bucket.id) {
      const cause = `Node ${objects.self} is converting the bucket ${last.bucket.name}`;
      throw new S3Error('InvalidRequest', `${cause}. Wait for that command, or interrupt it.`);
    }
    const isContinued = last?.bucket.id === bucket.id && (last.isRunning || last.hasUnreadResult);
    const conversion = isContinued
      ? last
      : new Conversion(this.#parts, bucket, observation, this.#stopping.signal);
    this.#current = conversion;
    return conversion.report(observation);
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    await this.#current?.ended;
  }
}

class Conversion {
  readonly bucket: BucketRecord;
  /** Never rejects. */
  readonly ended: Promise<void>;
  isRunning = true;
  readonly #parts: ConversionParts;
  readonly #closed = new AbortController();
  readonly #totals = { converted_blobs: 0, converted_bytes: 0, failures: 0 };
  #abandonment: Timer | undefined;
  /** Why each of these blobs waits. */
  readonly #obstacles = new Map<BlobRecord, string>();
  #observation: Observation;
  #failure: string | undefined;

  constructor(parts: ConversionParts, bucket: BucketRecord, observation: Observation, stopping: AbortSignal) {
    this.#observation = observation;
    this.#parts = parts;
    this.bucket = bucket;
    this.ended = this.#run(stopping)
      .catch((error: unknown) => this.#noteFailure(`The scan of the bucket failed: ${messageOf(error)}`))
      .finally(() => (this.isRunning = false));
  }

  get hasUnreadResult(): boolean {
    return !this.#closed.signal.aborted;
  }

  report(observation: Observation): Reply {
    this.#observation = observation;
    this.#abandonment?.cancel();
    if (!this.isRunning) this.#closed.abort();
    else this.#abandonment = this.#parts.objects.clock.after(ABANDONED_MS, () => this.#closed.abort());
    const [waiting] = this.#obstacles.values();
    const active = waiting === undefined ? 'running' : 'waiting';
    const problem = waiting ?? this.#failure;
    return {
      state: this.isRunning ? active : 'done',
      ...this.#totals,
      ...(problem !== undefined && { problem: problem.slice(0, 1024) }),
    };
  }

  async #run(stopping: AbortSignal): Promise<void> {
    const { objects, bytesPerSecond } = this.#parts;
    const code = codeOf(objects.rules.erasure);
    const signal = AbortSignal.any([this.#closed.signal, stopping]);
    const pass = new ReencodingPass(this.#parts, {
      layoutOf: (storageClass, blob) => this.#layoutOf(storageClass, blob),
      mayCopy: (storageClass, blob) => this.#untilOpen(storageClass, blob, signal),
      workers: [objects.self],
      work: () => ({ kind: 'conversion', bytesPerSecond: bytesPerSecond() }),
      mustWait: () => false,
      signal,
      stopping,
      onReencoded: ({ size }) => {
        this.#totals.converted_blobs += 1;
        this.#totals.converted_bytes += size;
      },
      onFailure: (write, error) => this.#noteFailure(`Blob ${write} was not converted: ${messageOf(error)}`),
    });
    await pass.run(this.#groups(code));
    if (signal.aborted) this.#noteFailure('The conversion was interrupted.');
  }

  /** Waits until the nodes can take the blob in the layout of its class. */
  async #untilOpen(storageClass: string | undefined, blob: BlobRecord, signal: AbortSignal): Promise<true> {
    const name = storageClass ?? STORAGE_CLASS_DEFAULT;
    const pending = `The class ${name} is pending. Run predastore class apply ${name}.`;
    try {
      for (;;) {
        signal.throwIfAborted();
        const layout = this.#layoutOf(storageClass, blob);
        const obstacle = layout === undefined ? pending : this.#obstacleAt(layout);
        if (obstacle === undefined) return true;
        this.#obstacles.set(blob, obstacle);
        await this.#parts.objects.clock.sleep(WAIT_POLL_MS, signal);
      }
    } finally {
      this.#obstacles.delete(blob);
    }
  }

  /** Undefined while the class is pending. */
  #layoutOf(storageClass: string | undefined, blob: BlobRecord): BlobLayout | undefined {
    const { erasure, storageClasses } = this.#parts.objects.rules;
    return wantedLayout({ erasure, storageClasses, isCodeSet: true }, storageClass, { stored: blob });
  }

  #obstacleAt(target: BlobLayout): string | undefined {
    if (this.#parts.metadata.room.isFull)
      return 'The metadata storage is full. Conversion continues when new objects are accepted again.';
    return obstacleOf(this.#observation, target);
  }

  /** Yields the objects that are not stored as their keys ask, one page of the listing at a time. */
  async *#groups(code: BlobLayout): AsyncGenerator<readonly Group[]> {
    const { metadata } = this.#parts;
    let markers = { keyMarker: '', versionMarker: '' };
    for (let hasMore = true; hasMore;) {
      const settings = await this.#settings(code);
      const page = await metadata.versions.list({ bucketId: this.bucket.id, ...PAGE, ...markers });
      const versions = page.entries.flatMap((entry) => (entry.kind === 'version' ? entry.version : []));
      yield versions.flatMap((version) => groupsOf(settings, version.key, this.#recordOf(version)));
      const last = versions.at(-1);
      if (last !== undefined) markers = { keyMarker: last.key, versionMarker: versionName(last.record) };
      hasMore = page.truncated;
    }
    // Records that snapshots retain come last, because an overwrite moves blobs there.
    for (const page of metadata.snapshots.retainedBlobs(this.bucket.id)) {
      const settings = await this.#settings(code);
      yield page.flatMap((record) => groupsOf(settings, record.key, record));
    }
  }

  async #settings(code: BlobLayout): Promise<BucketRecord['settings']> {
    const { metadata, objects } = this.#parts;
    const { settings } = await existingBucket(metadata, this.bucket.name);
    if (!isSameCode(code, codeOf(objects.rules.erasure)))
      throw new Error('the erasure code of the cluster has changed');
    return settings;
  }

  /** The version may have been archived, or have become current, since it was listed. */
  #recordOf({ key, record }: ListedVersion): ScannedRecord | undefined {
    const { blobs, objects } = this.#parts.metadata;
    const { id: bucketId } = this.bucket;
    const version = versionName(record);
    const current = objects.peek({ bucketId, key });
    const isCurrent = current !== undefined && versionName(current.record) === version;
    return blobs.recordAt(isCurrent ? objectSubject(bucketId, key) : versionSubject(bucketId, version, key));
  }

  #noteFailure(problem: string): void {
    this.#totals.failures += 1;
    this.#failure = problem;
    this.#parts.objects.logger.warn('a bucket was not fully converted', {
      bucket: this.bucket.name,
      problem,
    });
  }
}

/** The group of those blobs of an object that are not stored as its key asks, or none. */
function groupsOf(
  settings: BucketRecord['settings'],
  key: string,
  record: ScannedRecord | undefined,
): readonly Group[] {
  if (record === undefined) return [];
  const fullCopy = hasFastReadOption(settings, 'fullCopy', key);
  const others = record.blobs.filter((blob) => (blob.fullCopy === true) !== fullCopy);
  return objectGroup(record, others).map((group) => ({ ...group, fullCopy }));
}

async function existingBucket(metadata: MetadataPlane, name: string): Promise<BucketRecord> {
  const found = await metadata.buckets.get(name);
  if (found === undefined) throw new S3Error('NoSuchBucket', undefined, { fields: { BucketName: name } });
  return found.record;
}
