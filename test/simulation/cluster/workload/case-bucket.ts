// The requests of one case of dated-items.ts. Its bucket has one client, so it needs no history.

import { createHash } from 'node:crypto';
import type { OperationName, ReplyOf } from '../../../../src/contracts/operations.ts';
import { isDefinite, type Answer } from './caller.ts';
import { md5Of } from './contents.ts';
import { ABSENCES } from './reads.ts';
import { Retries } from './retries.ts';
import { ACCOUNTS, type Request, type World } from './world.ts';

const [ACCOUNT] = ACCOUNTS;
/** Each request goes to a random node. */
const TRIES = 4;
const TIMEOUT_MS = 120_000;

/** A request was refused, or its outcome is unknown. */
export class FailedRequest extends Error {
  readonly isRefusal: boolean;

  constructor({ by, error, refusal }: Answer) {
    super(`${by}: ${error?.code} ${error?.message}`);
    this.isRefusal = refusal !== undefined;
  }
}

export interface Stored {
  readonly body: Buffer;
  /** Absent: the key of the bucket's `object`. */
  readonly Key?: string;
  readonly VersionId?: string | undefined;
  readonly isLocked?: true;
  readonly isStandard?: true;
}

export class CaseBucket {
  readonly name: string;
  readonly title: string;
  readonly object: { readonly Bucket: string; readonly Key: string };
  readonly otherClass: string;
  readonly #world: World;

  constructor(world: World, title: string, prefix = 'dated') {
    this.#world = world;
    this.title = title;
    this.name = world.newName(prefix);
    this.object = { Bucket: this.name, Key: 'a' };
    this.otherClass = world.classes[0];
  }

  report(problem: string): void {
    this.#world.report({ by: `${this.title} (${this.name})` }, problem);
  }

  async send<Name extends OperationName>(name: Name, request: object, body?: Buffer): Promise<ReplyOf<Name>> {
    const answer = await this.ask(name, request, body);
    if (answer.reply === undefined) throw new FailedRequest(answer);
    return answer.reply;
  }

  /** Repeats a request until it succeeds or is refused. */
  async answerTo<Name extends OperationName>(name: Name, request: object, body?: Buffer) {
    let answer!: Answer<ReplyOf<Name>>;
    const ask = async () => isDefinite((answer = await this.ask(name, request, body)));
    await new Retries(this.#world, TIMEOUT_MS).until(`${name} of ${this.title}`, ask);
    return answer;
  }

  /** Like `send`, but it repeats a request whose outcome is unknown. */
  async insist<Name extends OperationName>(name: Name, request: object, body?: Buffer) {
    const answer = await this.answerTo(name, request, body);
    if (answer.reply === undefined) throw new FailedRequest(answer);
    return answer.reply;
  }

  /** Sends a request that a lock may refuse to several nodes. */
  async tryEverywhere(name: OperationName, request: object): Promise<void> {
    for (let tries = 0; tries < TRIES; tries += 1) await this.ask(name, request);
  }

  async kms(request: object): Promise<ReplyOf<'AdminKms'>['keys']> {
    return (await this.send('AdminKms', { account: ACCOUNT, ...request })).keys;
  }

  /** Object Lock also enables versioning. */
  async create({ hasLock, rule }: { readonly hasLock?: true; readonly rule?: object }): Promise<void> {
    const Bucket = this.name;
    await this.send('CreateBucket', { Bucket, ObjectLockEnabledForBucket: hasLock });
    if (rule === undefined) return;
    const Rules = [{ ID: 'rule', Status: 'Enabled', Filter: { Prefix: '' }, ...rule }];
    await this.send('PutBucketLifecycleConfiguration', { Bucket, LifecycleConfiguration: { Rules } });
  }

  /** The objects that exist become `null` versions. */
  async enableLock(): Promise<void> {
    const Bucket = this.name;
    await this.send('PutBucketVersioning', { Bucket, VersioningConfiguration: { Status: 'Enabled' } });
    await this.send('PutObjectLockConfiguration', {
      Bucket,
      ObjectLockConfiguration: { ObjectLockEnabled: 'Enabled' },
    });
  }

  async put(members: object = {}, bytesMin?: number): Promise<Stored> {
    const body = this.#newBody(bytesMin);
    const { VersionId } = await this.send('PutObject', { ...this.object, ...members }, body);
    return { body, VersionId };
  }

  /** Opens an upload, and sends one part. Half of the uploads ask for the ETag that `put -` gets. */
  async beginUpload(members: object = {}) {
    const { UploadId } = await this.send('CreateMultipartUpload', { ...this.object, ...members });
    const [upload, body] = [{ ...this.object, UploadId }, this.#newBody()];
    const { ETag } = await this.send('UploadPart', { ...upload, PartNumber: 1 }, body);
    const MultipartUpload = { Parts: [{ PartNumber: 1, ETag }] };
    return {
      body,
      complete: async () => {
        const FullObjectMD5 = body[0]! % 2 === 0;
        const reply = await this.send('CompleteMultipartUpload', {
          ...upload,
          MultipartUpload,
          FullObjectMD5,
        });
        if (FullObjectMD5 && reply.ETag !== `"${md5Of(body)}"`) this.report('its ETag is not its MD5');
      },
      isOpen: async () => (await this.#find('ListParts', upload))?.reply?.Parts?.length === 1,
    };
  }

  /** Reads the version, and compares its bytes. */
  async has({ body, Key = this.object.Key, VersionId, isLocked, isStandard }: Stored): Promise<boolean> {
    const answer = await this.#find('GetObject', { ...this.object, Key, VersionId });
    if (answer === undefined) return false;
    if (answer.bytes?.equals(body) !== true) this.report('it has wrong bytes');
    if (isLocked && answer.reply?.ObjectLockMode !== 'COMPLIANCE') this.report('it has lost its lock');
    if (isStandard && answer.reply?.StorageClass === this.otherClass)
      this.report('it has a storage class that it never had');
    return true;
  }

  /** Undefined: it does not exist. */
  async #find<Name extends OperationName>(name: Name, request: object) {
    const answer = await this.ask(name, request);
    if ([...ABSENCES, 'NoSuchUpload', 'NoSuchBucket'].includes(answer.refusal ?? '')) return undefined;
    if (answer.reply === undefined || answer.error !== undefined) throw new FailedRequest(answer);
    return answer;
  }

  ask<Name extends OperationName>(name: Name, request: object, body?: Buffer) {
    const digest = body && { ContentMD5: createHash('md5').update(body).digest('base64') };
    const account = name.startsWith('Admin') ? undefined : ACCOUNT;
    return this.#world.ask(name, { ...request, ...digest } as Request<Name>, {
      account,
      body,
      expects: 'any',
    });
  }

  #newBody(bytesMin = 100): Buffer {
    return this.#world.contents.create(this.#world.chance.integer(bytesMin, bytesMin + 8_900));
  }
}
