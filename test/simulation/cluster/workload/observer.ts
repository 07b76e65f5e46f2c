// A client that remembers what the cluster has told it, whatever the cluster itself forgets. It acts before
// and after each disaster, and judges only by its own notes.
//
// Invariants:
//   1. A client has completed every object. An upload that was abandoned or interrupted never becomes one.
//   2. No revoked session works (observed-sessions.ts).
//   3. The numbers of snapshots ascend, and the name of a snapshot's bucket never serves other bytes.
//   4. The sequencers of a key's events ascend as text with the writes, so none stands for two writes.

import { MIB, PART_BYTES_MIN } from '../../../../src/base/core/limits.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import type { ObjectEvent } from '../../../../src/contracts/messages.ts';
import { CaseBucket } from './case-bucket.ts';
import type { Connections } from './connections.ts';
import { ObservedSessions } from './observed-sessions.ts';
import type { World } from './world.ts';

const EVENT_TARGET = { TopicArn: 'arn:predastore:nats:::events', Events: ['s3:ObjectCreated:*'] };
/** A subscriber misses the events that are published while it reconnects, so the observer writes again. */
const WRITES_MAX = 6;
const EVENT_WAIT_MS = 20_000;
const POLL_MS = 250;

export class Observer {
  readonly #world: World;
  readonly #connections: Connections;
  /** Undefined until the observer first acts. */
  #own: { readonly bucket: CaseBucket; readonly sessions: ObservedSessions } | undefined;
  /** The contents that were sent to the observed key, oldest first, with the sequencers of their events. */
  readonly #writes: { readonly body: Buffer; readonly sequencers: Set<string> }[] = [];
  readonly #snapshots: { readonly number: number; readonly alias: string; readonly body: Buffer }[] = [];
  /** Counts the acknowledged changes of the bucket's tag, which no shard records. */
  #changes = 0;

  constructor(world: World, connections: Connections) {
    this.#world = world;
    this.#connections = connections;
  }

  /** Sends the first part of a file, and never the rest. */
  abandonUpload(): Promise<void> {
    return this.#sendFirstPart('abandoned', this.#newBody());
  }

  /** Sends the first of several parts just before a disaster. The real size of a part would fill the disks. */
  async interruptUpload(): Promise<void> {
    if (PART_BYTES_MIN < MIB)
      await this.#sendFirstPart('interrupted', this.#world.contents.create(PART_BYTES_MIN));
  }

  /** Checks every invariant, and adds to its notes. `addresses` are those of the nodes that serve. */
  async act(addresses: readonly string[]): Promise<void> {
    const bucket = await this.#prepare();
    await this.#own!.sessions.check(addresses);
    await this.#checkObjects(bucket);
    await this.#own!.sessions.replace(addresses);
    await this.#takeSnapshot(bucket, await this.#writeUntilEvent(bucket));
    await this.#checkSnapshots(bucket);
    this.#checkSequencers(bucket);
    await this.change();
  }

  /** Makes a change that only the metadata records. */
  async change(): Promise<void> {
    const { bucket } = this.#own!;
    const Tagging = { TagSet: [{ Key: 'changes', Value: String((this.#changes += 1)) }] };
    await bucket.insist('PutBucketTagging', { Bucket: bucket.name, Tagging });
  }

  /** Whether the cluster has forgotten the last acknowledged change. */
  async hasLostChange(): Promise<boolean> {
    const { bucket } = this.#own!;
    const { reply } = await bucket.answerTo('GetBucketTagging', { Bucket: bucket.name });
    return reply?.TagSet[0]?.Value !== String(this.#changes);
  }

  async #sendFirstPart(Key: string, body: Buffer): Promise<void> {
    const bucket = await this.#prepare();
    const object = { Bucket: bucket.name, Key };
    const { UploadId } = await bucket.insist('CreateMultipartUpload', object);
    await bucket.insist('UploadPart', { ...object, UploadId, PartNumber: 1 }, body);
  }

  /** A disaster may have taken the bucket or its settings. */
  async #prepare(): Promise<CaseBucket> {
    const { bucket } = (this.#own ??= this.#begin());
    const Bucket = bucket.name;
    await bucket.answerTo('CreateBucket', { Bucket });
    const NotificationConfiguration = { TopicConfigurations: [EVENT_TARGET] };
    await bucket.insist('PutBucketNotificationConfiguration', { Bucket, NotificationConfiguration });
    return bucket;
  }

  #begin() {
    const bucket = new CaseBucket(this.#world, 'the observer', 'observed');
    this.#connections.bus.control.subscribe(`s3.events.${bucket.name}.created`, {
      onMessage: (message) => {
        const { size, sequencer } = message.json<ObjectEvent>().Records[0].s3.object;
        this.#writes.find(({ body }) => body.length === size)?.sequencers.add(sequencer);
      },
    });
    return { bucket, sessions: new ObservedSessions(this.#world, bucket) };
  }

  async #checkObjects(bucket: CaseBucket): Promise<void> {
    const { Contents = [] } = await bucket.insist('ListObjectsV2', { Bucket: bucket.name });
    for (const { Key, Size } of Contents)
      if (Key !== bucket.object.Key || !this.#writes.some(({ body }) => body.length === Size))
        bucket.report(`no client has completed the object "${Key}" of ${Size} bytes`);
  }

  /** Returns the content of the last write. */
  async #writeUntilEvent(bucket: CaseBucket): Promise<Buffer> {
    for (let writes = 1; ; writes += 1) {
      const write = { body: this.#newBody(), sequencers: new Set<string>() };
      this.#writes.push(write);
      await bucket.insist('PutObject', bucket.object, write.body);
      for (let waitedMs = 0; write.sequencers.size === 0 && waitedMs < EVENT_WAIT_MS; waitedMs += POLL_MS)
        await systemClock.sleep(POLL_MS);
      if (write.sequencers.size > 0) return write.body;
      if (writes < WRITES_MAX) continue;
      bucket.report(`none of ${writes} writes has caused an event`);
      return write.body;
    }
  }

  #checkSequencers(bucket: CaseBucket): void {
    let highest = '';
    for (const { sequencers } of this.#writes) {
      const sorted = [...sequencers].sort();
      if (sorted[0] <= highest)
        bucket.report(`a write has the sequencer ${sorted[0]}, and an earlier one has ${highest}`);
      highest = sorted.at(-1) ?? highest;
    }
  }

  async #takeSnapshot(bucket: CaseBucket, body: Buffer): Promise<void> {
    const { Number: number, Buckets } = await bucket.insist('CreateSnapshot', { Buckets: [bucket.name] });
    const last = this.#snapshots.at(-1)?.number ?? 0;
    if (number <= last) bucket.report(`a snapshot has the number ${number}, and an earlier one has ${last}`);
    this.#snapshots.push({ number, alias: Buckets[0].Alias, body });
  }

  /** A snapshot may be gone, or have lost its object. */
  async #checkSnapshots(bucket: CaseBucket): Promise<void> {
    for (const { alias, body } of this.#snapshots) {
      const { bytes, error } = await bucket.ask('GetObject', { ...bucket.object, Bucket: alias });
      if (error === undefined && bytes?.equals(body) === false)
        bucket.report(`${alias} serves the bytes of another snapshot`);
    }
  }

  #newBody(): Buffer {
    return this.#world.contents.create(100);
  }
}
