// Writes versions under compliance locks into a bucket whose lifecycle rule wants to delete all of them. Most
// locks last minutes, so that the rule has work. Some last a month, which a wrong clock would end.

import * as s3 from '@aws-sdk/client-s3';
import { SEED_BYTES, verifiableBytes } from '../verifiable-bytes.ts';
import { Application, statusOf } from './application.ts';

const KEYS = 20;
const SHORT_LOCK_MS = 180_000;
const LONG_LOCK_MS = 30 * 86_400_000;
const LONG_LOCK_PROBABILITY = 0.03;

interface Version {
  readonly where: { readonly Bucket: string; readonly Key: string; readonly VersionId: string };
  readonly content: Buffer;
  readonly lockedUntilMs: number;
}

export class Records extends Application {
  readonly bucket = 'records';
  protected readonly pauseMs = 2_000;
  #locked: Version[] = [];

  async prepare(): Promise<void> {
    const Bucket = this.bucket;
    await this.gateways.send(new s3.CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: true }));
    const expiry = { Expiration: { Days: 2 }, NoncurrentVersionExpiration: { NoncurrentDays: 1 } };
    const Rules = [{ ID: 'expire', Status: 'Enabled' as const, Filter: {}, ...expiry }];
    await this.gateways.send(
      new s3.PutBucketLifecycleConfigurationCommand({ Bucket, LifecycleConfiguration: { Rules } }),
    );
    await this.#write(LONG_LOCK_MS);
  }

  /** The number of versions that the rule has not deleted, although their lock ended before that time. */
  async countOverdue(beforeMs: number): Promise<number> {
    const { Versions = [] } = await this.gateways.send(
      new s3.ListObjectVersionsCommand({ Bucket: this.bucket }),
    );
    let overdue = 0;
    for (const { Key, VersionId, LastModified } of Versions) {
      if (LastModified.getTime() + SHORT_LOCK_MS > beforeMs) continue;
      const head = await this.gateways.send(
        new s3.HeadObjectCommand({ Bucket: this.bucket, Key, VersionId }),
      );
      if (head.ObjectLockRetainUntilDate.getTime() < beforeMs) overdue += 1;
    }
    return overdue;
  }

  protected async step(): Promise<void> {
    this.#locked = this.#locked.filter(({ lockedUntilMs }) => lockedUntilMs > Date.now());
    const version = this.chance.pick(this.#locked);
    await this.#check(version);
    if (this.chance.chance(0.2)) await this.#tryToDelete(version);
    await this.#write(this.chance.chance(LONG_LOCK_PROBABILITY) ? LONG_LOCK_MS : SHORT_LOCK_MS);
  }

  protected async readEverything(): Promise<void> {
    for (const version of this.#locked) await this.#check(version);
  }

  async #write(lockMs: number): Promise<void> {
    const [Bucket, Key] = [this.bucket, `ledger-${this.chance.integer(1, KEYS)}`];
    const content = verifiableBytes(this.chance.pick([300, 20_000, 200_000]), this.chance.bytes(SEED_BYTES));
    const lockedUntilMs = 1000 * Math.ceil((Date.now() + lockMs) / 1000);
    const lock = {
      ObjectLockMode: 'COMPLIANCE' as const,
      ObjectLockRetainUntilDate: new Date(lockedUntilMs),
    };
    const { VersionId } = await this.gateways.send(
      new s3.PutObjectCommand({ Bucket, Key, Body: content, ...lock }),
    );
    this.#locked.push({ where: { Bucket, Key, VersionId }, content, lockedUntilMs });
  }

  async #check({ where, content, lockedUntilMs }: Version): Promise<void> {
    try {
      const { bytes } = await this.gateways.send(new s3.GetObjectCommand(where));
      if (!bytes.equals(content)) this.noteWrong(`${JSON.stringify(where)} has other bytes`);
    } catch (error) {
      if (statusOf(error) !== 404) throw error;
      if (Date.now() < lockedUntilMs) this.noteWrong(`${JSON.stringify(where)} is gone while it is locked`);
    }
  }

  async #tryToDelete({ where, lockedUntilMs }: Version): Promise<void> {
    try {
      await this.gateways.send(new s3.DeleteObjectCommand(where));
      if (Date.now() < lockedUntilMs) this.noteWrong(`a client has deleted ${JSON.stringify(where)}`);
    } catch (error) {
      if (error.name !== 'AccessDenied') throw error;
    }
  }
}
