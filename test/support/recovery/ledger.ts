// Writes objects of every kind, remembers what was acknowledged, and compares that with what a node returns.

import { randomBytes } from 'node:crypto';
import * as sdk from '@aws-sdk/client-s3';

export const PLAIN = 'plain';
export const SECOND_CLASS = 'STANDARD_IA';
export const VERSIONED = 'versioned';
const SIZES = [100, 5_000, 70_000, 300_000];
/** A connection for each of a thousand objects would time out in the handshake on a busy machine. */
const READERS = 64;
const PART_BYTES = 5 * 1024 * 1024;

/** What a GET has to return. */
export interface Entry {
  readonly at: { Bucket: string; Key: string; VersionId?: string };
  /** Undefined: the object was deleted. */
  readonly body: Buffer | undefined;
  /** Absent: STANDARD. */
  readonly storageClass?: string | undefined;
}

/** `missing` and `wrong` are wrong answers. `unreadable` is an error, which claims nothing. */
export type Finding = Entry['at'] & { outcome: 'missing' | 'wrong' | 'unreadable' };

export class Ledger {
  readonly #entries: Map<string, Entry>;
  #round: number;

  constructor(entries: Iterable<[string, Entry]> = [], round = 0) {
    this.#entries = new Map(entries);
    this.#round = round;
  }

  /** Two buckets, a multipart object, a first round of writes, and a snapshot of them. */
  static async begin(machine): Promise<Ledger> {
    const [ledger, s3] = [new Ledger(), machine.s3(5)];
    for (const Bucket of [PLAIN, VERSIONED]) await s3.send(new sdk.CreateBucketCommand({ Bucket }));
    const VersioningConfiguration = { Status: 'Enabled' } as const;
    await s3.send(new sdk.PutBucketVersioningCommand({ Bucket: VERSIONED, VersioningConfiguration }));
    await ledger.#uploadInParts(s3);
    await ledger.write(s3);
    await machine.json('snapshot', 'add', '--bucket', PLAIN);
    for (const { at, body, storageClass } of [...ledger.#entries.values()])
      if (at.Bucket === PLAIN) ledger.note({ ...at, Bucket: `${PLAIN}-snap-1-s3alias` }, body, storageClass);
    return ledger;
  }

  /** The state that a backup taken now holds. */
  copy(): Ledger {
    return new Ledger(this.#entries, this.#round);
  }

  note(at: Entry['at'], body: Buffer | undefined, storageClass?: string): void {
    this.#entries.set(nameOf(at), { at, body, storageClass });
  }

  /** New objects, an overwrite, a deletion, a new version, two storage classes, a rename and an append. */
  async write(s3): Promise<void> {
    this.#round += 1;
    for (const size of SIZES) await this.put(s3, `round-${this.#round}/${size}`, randomBytes(size));
    await this.put(s3, 'overwritten', randomBytes(100_000));
    const deleted = { Bucket: PLAIN, Key: `round-${this.#round - 1}/${SIZES[1]}` };
    await s3.send(new sdk.DeleteObjectCommand(deleted));
    this.note(deleted, undefined);
    const [at, Body] = [{ Bucket: VERSIONED, Key: 'history' }, randomBytes(80_000)];
    const { VersionId } = await s3.send(new sdk.PutObjectCommand({ ...at, Body }));
    this.note({ ...at, VersionId }, Body);
    this.note(at, Body);
    await this.put(s3, `second-class-${this.#round}`, randomBytes(70_000), SECOND_CLASS);
    await this.#changeClass(s3, `moved-${this.#round}`);
    await this.put(s3, `staged-${this.#round}`, randomBytes(70_000), SECOND_CLASS);
    await this.rename(s3, `staged-${this.#round}`, `renamed-${this.#round}`);
    for (const size of [100, 70_000]) await this.append(s3, 'appended', randomBytes(size));
  }

  async put(s3, Key: string, Body: Buffer, StorageClass?: sdk.StorageClass): Promise<void> {
    await s3.send(new sdk.PutObjectCommand({ Bucket: PLAIN, Key, Body, StorageClass }));
    this.note({ Bucket: PLAIN, Key }, Body, StorageClass);
  }

  async rename(s3, from: string, Key: string): Promise<void> {
    await s3.send(new sdk.RenameObjectCommand({ Bucket: PLAIN, Key, RenameSource: `${PLAIN}/${from}` }));
    this.noteRename(from, Key);
  }

  noteRename(from: string, Key: string): void {
    const { at, body, storageClass } = this.#entries.get(nameOf({ Bucket: PLAIN, Key: from }))!;
    this.note(at, undefined);
    this.note({ Bucket: PLAIN, Key }, body, storageClass);
  }

  async append(s3, Key: string, Body: Buffer): Promise<void> {
    const at = { Bucket: PLAIN, Key };
    const { body: before = Buffer.alloc(0), storageClass } = this.#entries.get(nameOf(at)) ?? {};
    await s3.send(new sdk.PutObjectCommand({ ...at, Body, WriteOffsetBytes: before.length }));
    this.note(at, Buffer.concat([before, Body]), storageClass);
  }

  /** Reads everything, and returns what differs. */
  async check(s3): Promise<Finding[]> {
    const findings: Finding[] = [];
    const entries = [...this.#entries.values()].values();
    const read = async () => {
      for (const entry of entries) {
        const outcome = await outcomeOf(s3, entry);
        if (outcome !== undefined) findings.push({ ...entry.at, outcome });
      }
    };
    await Promise.all(Array.from({ length: READERS }, read));
    return findings;
  }

  async #changeClass(s3, Key: string): Promise<void> {
    const body = randomBytes(70_000);
    await this.put(s3, Key, body);
    const CopySource = `${PLAIN}/${Key}`;
    await s3.send(new sdk.CopyObjectCommand({ Bucket: PLAIN, Key, CopySource, StorageClass: SECOND_CLASS }));
    this.note({ Bucket: PLAIN, Key }, body, SECOND_CLASS);
  }

  async #uploadInParts(s3): Promise<void> {
    const at = { Bucket: PLAIN, Key: 'multipart' };
    const { UploadId } = await s3.send(new sdk.CreateMultipartUploadCommand(at));
    const bodies = [randomBytes(PART_BYTES), randomBytes(1000)];
    const Parts: sdk.CompletedPart[] = [];
    for (const Body of bodies) {
      const PartNumber = Parts.length + 1;
      const { ETag } = await s3.send(new sdk.UploadPartCommand({ ...at, UploadId, PartNumber, Body }));
      Parts.push({ PartNumber, ETag });
    }
    await s3.send(new sdk.CompleteMultipartUploadCommand({ ...at, UploadId, MultipartUpload: { Parts } }));
    this.note(at, Buffer.concat(bodies));
  }
}

function nameOf({ Bucket, Key, VersionId }: Entry['at']): string {
  return JSON.stringify([Bucket, Key, VersionId]);
}

async function outcomeOf(
  s3,
  { at, body, storageClass = 'STANDARD' }: Entry,
): Promise<Finding['outcome'] | undefined> {
  try {
    const reply = await s3.send(new sdk.GetObjectCommand(at));
    const bytes = await reply.Body.transformToByteArray();
    return body?.equals(bytes) && (reply.StorageClass ?? 'STANDARD') === storageClass ? undefined : 'wrong';
  } catch (error) {
    if ((error as sdk.S3ServiceException).$metadata?.httpStatusCode !== 404) return 'unreadable';
    return body === undefined ? undefined : 'missing';
  }
}
