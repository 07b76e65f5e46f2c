// Deletes everything that the cluster lists for the accounts of the clients, except what a lock protects.

import type { OperationName, ReplyOf } from '../../../../src/contracts/operations.ts';
import { isDefinite, isInconclusive, type Answer } from './caller.ts';
import { S3Error, type S3ErrorCode } from '../../../../src/contracts/s3-errors.ts';
import { EXAMPLE_ACCOUNT } from './examples.ts';
import { Retries } from './retries.ts';
import { ACCOUNTS, type Request, type World } from './world.ts';

export class Cleanup {
  readonly #world: World;
  readonly #retries: Retries;

  constructor(world: World, timeoutMs: number) {
    this.#world = world;
    this.#retries = new Retries(world, timeoutMs);
  }

  /** Returns the number of snapshots and versions that are left. */
  async run(): Promise<number> {
    let left = 0;
    for (const account of [...ACCOUNTS, EXAMPLE_ACCOUNT]) {
      left += await this.#deleteSnapshots(account);
      const buckets = (await this.#insist('ListBuckets', {}, account))?.reply?.Buckets ?? [];
      for (const { Name } of buckets) left += await this.#deleteBucket(Name, account);
    }
    return left;
  }

  #insist<Name extends OperationName>(
    name: Name,
    request: Request<Name>,
    account: string,
  ): Promise<Answer<ReplyOf<Name>> | undefined> {
    return this.#retries.until(`${name} ${JSON.stringify(request)}`, async () => {
      const answer = await this.#world.ask(name, request, { account, expects: 'any' });
      return isDefinite(answer) && answer;
    });
  }

  async #deleteSnapshots(account: string): Promise<number> {
    const schedules = (await this.#insist('ListSnapshotSchedules', {}, account))?.reply?.Schedules ?? [];
    for (const { Name } of schedules) await this.#insist('DeleteSnapshotSchedule', { Name }, account);
    let left = 0;
    for (const { Number } of (await this.#insist('ListSnapshots', {}, account))?.reply?.Snapshots ?? []) {
      const answer = await this.#insist('DeleteSnapshot', { Snapshot: String(Number) }, account);
      if (answer?.refusal === 'SnapshotLocked') left += 1;
    }
    return left;
  }

  async #deleteBucket(Bucket: string, account: string): Promise<number> {
    const left = (await this.#retries.until(`emptying ${Bucket}`, () => this.#empty(Bucket, account))) ?? 0;
    const kind = this.#world.buckets.find(({ name }) => name === Bucket)?.kind;
    if (left > 0 && kind !== undefined && kind !== 'locked')
      this.#world.report({ by: `emptying ${Bucket}` }, `${left} versions without a lock cannot be deleted`);
    const uploads =
      left === 0 ? [] : (await this.#insist('ListMultipartUploads', { Bucket }, account))?.reply?.Uploads;
    for (const { Key, UploadId } of uploads ?? [])
      await this.#insist('AbortMultipartUpload', { Bucket, Key, UploadId }, account);
    if (left === 0) await this.#insist('DeleteBucket', { Bucket }, account);
    return left;
  }

  /** Returns the number of locked versions, or undefined if others may be left. */
  async #empty(Bucket: string, account: string): Promise<number | undefined> {
    // An incomplete fork refuses the listing, and is deleted as it is.
    const {
      Versions = [],
      DeleteMarkers = [],
      IsTruncated = false,
    } = (await this.#insist('ListObjectVersions', { Bucket }, account))?.reply ?? {};
    const Objects = [...Versions, ...DeleteMarkers].map(({ Key, VersionId }) => ({ Key, VersionId }));
    const held = await this.#deleteVersions(Bucket, account, Objects);
    for (const version of held ?? [])
      await this.#insist('PutObjectLegalHold', { Bucket, ...version, LegalHold: { Status: 'OFF' } }, account);
    const locked = held && (await this.#deleteVersions(Bucket, account, held));
    return IsTruncated ? undefined : locked?.length;
  }

  /** Returns the versions that were refused, or undefined if the outcome of one is unknown. */
  async #deleteVersions(
    Bucket: string,
    account: string,
    Objects: { Key: string; VersionId: string }[],
  ): Promise<typeof Objects | undefined> {
    if (Objects.length === 0) return [];
    const bypass = Bucket.startsWith('locked-') ? true : undefined;
    const answer = await this.#insist(
      'DeleteObjects',
      { Bucket, Delete: { Objects }, BypassGovernanceRetention: bypass },
      account,
    );
    if (answer?.reply === undefined) return undefined;
    const { Errors = [] } = answer.reply;
    if (Errors.some(({ Code }) => isInconclusive(new S3Error(Code as S3ErrorCode)))) return undefined;
    return Errors.map(({ Key, VersionId = 'null' }) => ({ Key, VersionId }));
  }
}
