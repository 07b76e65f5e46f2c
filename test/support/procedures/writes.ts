// One round of writes: every kind of object, identity and setting, each with the answer that it must give.

import { randomBytes } from 'node:crypto';
import type { CompletedPart, GetObjectRequest, PutObjectRequest } from '@aws-sdk/client-s3';
import type { Machine } from '../machines.ts';
import {
  ABSENT,
  ADMITTED,
  admissionOf,
  Clients,
  contentOf,
  digestOf,
  headerOf,
  REFUSED,
  versionsIn,
  type Credentials,
  type Question,
} from './observations.ts';

/** Unversioned. */
export const FILES = 'kinds-files';
/** Versioned, with Object Lock. */
const RECORDS = 'kinds-records';
/** The source of the snapshots and forks. */
const VOLUMES = 'kinds-volumes';
const ACCOUNT = '000000000000';
const PART_BYTES = 5 * 1024 * 1024;
/** Large enough for a segment file. Smaller shards are stored in the index. */
const LARGE_BYTES = 150_000;
const DAY_MS = 86_400_000;

export interface Fact {
  readonly question: Question;
  readonly expected: unknown;
}

const policyOf = (statement: object): string =>
  JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', ...statement }] });

export class Round {
  readonly #machine: Machine;
  readonly #clients: Clients;
  readonly #facts: Map<string, Fact>;
  readonly #number: number;
  readonly #name: string;

  constructor(machine: Machine, facts: Map<string, Fact>, number: number) {
    this.#machine = machine;
    this.#clients = new Clients(machine);
    this.#facts = facts;
    this.#number = number;
    this.#name = `round-${number}`;
  }

  async write(): Promise<void> {
    if (this.#number === 1) await this.#begin();
    await Promise.all([
      this.#plainObjects(),
      this.#objectsWithAttributes(),
      this.#encryptedObjects(),
      this.#uploads(),
      this.#versions(),
      this.#snapshot(),
      this.#identities(),
      this.#bucketSettings(),
    ]);
    // The listings show whatever returns or appears later.
    for (const bucket of [FILES, RECORDS, VOLUMES]) {
      const question = versionsIn(bucket);
      this.#note(`listing ${bucket}`, await question(this.#clients), question);
    }
  }

  /** What only the first round does, mostly because each command takes a process. */
  async #begin(): Promise<void> {
    const { s3 } = this.#clients;
    await s3.createBucket({ Bucket: FILES, ObjectOwnership: 'ObjectWriter' });
    await s3.deletePublicAccessBlock({ Bucket: FILES });
    await s3.createBucket({ Bucket: RECORDS, ObjectLockEnabledForBucket: true });
    await s3.createBucket({ Bucket: VOLUMES });
    await this.#machine.json('kms', 'add', '--alias', 'rotated');
    await this.#machine.json('account', 'add', 'tenant');
    const keys = {
      limited: ['--bucket', FILES, '--read-only'],
      tenant: ['--account', 'tenant'],
    };
    for (const [name, flags] of Object.entries(keys)) {
      const key = await this.#machine.json<Record<string, string>>('key', 'add', ...flags);
      const credentials = { accessKeyId: key['access_key_id']!, secretAccessKey: key['secret_access_key']! };
      const own = name === 'limited' ? FILES : 'kinds-tenant';
      if (name === 'tenant') await this.#clients.s3As(credentials).createBucket({ Bucket: own });
      this.#note(`access of the ${name} key`, ADMITTED, admissionOf(credentials, own));
      this.#note(`access of the ${name} key elsewhere`, REFUSED, admissionOf(credentials, RECORDS));
    }
  }

  async #plainObjects(): Promise<void> {
    const { s3 } = this.#clients;
    await this.#put(this.#at('empty'), 0);
    await this.#put(this.#at('small'), 100);
    await this.#put({ Bucket: FILES, Key: 'overwritten' }, LARGE_BYTES);
    const [plain, copied] = [this.#at('plain'), this.#at('copied')];
    const { Body } = await this.#put(plain, LARGE_BYTES);
    await s3.copyObject({ ...copied, CopySource: `${FILES}/${plain.Key}` });
    this.#noteContent(copied, Body);

    const [staged, renamed] = [this.#at('staged'), this.#at('renamed')];
    this.#noteContent(renamed, (await this.#put(staged, 5_000)).Body);
    await s3.renameObject({ ...renamed, RenameSource: `${FILES}/${staged.Key}` });
    this.#noteContent(staged, undefined);

    const [appended, tail] = [this.#at('appended'), randomBytes(LARGE_BYTES)];
    const head = (await this.#put(appended, 100)).Body;
    await s3.putObject({ ...appended, Body: tail, WriteOffsetBytes: head.length });
    this.#noteContent(appended, Buffer.concat([head, tail]));

    await this.#put(this.#at('deleted'), 5_000);
    const deleted = this.#at('deleted', Math.max(1, this.#number - 1));
    await s3.deleteObject(deleted);
    this.#noteContent(deleted, undefined);
  }

  /** The tags and the ACL are set after the upload, so the shards do not have them. */
  async #objectsWithAttributes(): Promise<void> {
    const [at, Metadata] = [this.#at('attributes'), { origin: this.#name }];
    const TagSet = [{ Key: 'round', Value: this.#name }];
    await this.#put(at, 100, { Metadata, Tagging: 'temporary=yes' });
    await this.#clients.s3.putObjectTagging({ ...at, Tagging: { TagSet } });
    await this.#clients.s3.putObjectAcl({ ...at, ACL: 'public-read' });
    this.#note(`metadata ${nameOf(at)}`, Metadata, headerOf(at, 'Metadata'));
    this.#note(`tags ${nameOf(at)}`, TagSet, async ({ s3 }) => (await s3.getObjectTagging(at)).TagSet);
    this.#note(`acl ${nameOf(at)}`, ['FULL_CONTROL', 'READ'], async ({ s3 }) =>
      (await s3.getObjectAcl(at)).Grants!.map(({ Permission }) => Permission).toSorted(),
    );
  }

  /** The default KMS key is never rotated here, because a rotation would wrap its secrets again. */
  async #encryptedObjects(): Promise<void> {
    const key = { SSECustomerAlgorithm: 'AES256', SSECustomerKey: randomBytes(16).toString('hex') };
    const [customer, kms] = [this.#at('sse-c'), this.#at('sse-kms')];
    await this.#put({ ...customer, ...key }, 5_000);
    this.#note(`without its key ${nameOf(customer)}`, 'HTTP 400', contentOf(customer));
    await this.#put(kms, 5_000, { ServerSideEncryption: 'aws:kms' });
    this.#note(`encryption ${nameOf(kms)}`, 'aws:kms', headerOf(kms, 'ServerSideEncryption'));
    if (this.#number > 1)
      await this.#clients.admin('AdminKms', { action: 'rotate', key: 'alias/rotated', account: ACCOUNT });
    const rotated = { ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'alias/rotated' } as const;
    await this.#put(this.#at('sse-kms-rotated'), 5_000, rotated);
  }

  /** Leaves one upload open, and completes that of the round before, which shows that its parts are intact. */
  async #uploads(): Promise<void> {
    const { s3 } = this.#clients;
    if (this.#number === 1) await this.#upload([PART_BYTES, 1_000], 'multipart');
    await this.#upload([LARGE_BYTES], 'upload');
    const { Uploads = [] } = await s3.listMultipartUploads({ Bucket: FILES });
    for (const { Key, UploadId } of Uploads.filter((open) => open.Key !== this.#at('upload').Key)) {
      const at = { Bucket: FILES, Key: Key! };
      const { content, Parts } = this.#facts.get(`parts ${nameOf(at)}`) as OpenUpload;
      await s3.completeMultipartUpload({ ...at, UploadId, MultipartUpload: { Parts } });
      this.#facts.delete(`parts ${nameOf(at)}`);
      this.#noteContent(at, content);
    }
  }

  async #upload(sizes: readonly number[], kind: string): Promise<void> {
    const [at, bodies] = [this.#at(kind), sizes.map((size) => randomBytes(size))];
    const { UploadId } = await this.#clients.s3.createMultipartUpload(at);
    const Parts: CompletedPart[] = [];
    for (const Body of bodies) {
      const PartNumber = Parts.length + 1;
      const { ETag } = await this.#clients.s3.uploadPart({ ...at, UploadId, PartNumber, Body });
      Parts.push({ PartNumber, ETag });
    }
    const question: Question = async ({ s3 }) =>
      (await s3.listParts({ ...at, UploadId })).Parts!.map(({ Size }) => Size);
    const upload: OpenUpload = { question, expected: sizes, content: Buffer.concat(bodies), Parts };
    this.#facts.set(`parts ${nameOf(at)}`, upload);
    this.#noteContent(at, undefined);
  }

  async #versions(): Promise<void> {
    const { s3 } = this.#clients;
    const putVersion = async (Key: string) => {
      const { Body, VersionId } = await this.#put({ Bucket: RECORDS, Key }, 5_000);
      this.#noteContent({ Bucket: RECORDS, Key, VersionId }, Body);
      return { Bucket: RECORDS, Key, VersionId };
    };
    const erased = await putVersion('history');
    await putVersion('history');
    await s3.deleteObject(erased);
    this.#noteContent(erased, undefined);

    const hidden = { Bucket: RECORDS, Key: (await putVersion(`${this.#name}/hidden`)).Key };
    await s3.deleteObject(hidden);
    this.#noteContent(hidden, undefined);

    const locked = await putVersion(`${this.#name}/locked`);
    const RetainUntilDate = new Date(Math.ceil(Date.now() / DAY_MS + 365) * DAY_MS);
    await s3.putObjectRetention({ ...locked, Retention: { Mode: 'COMPLIANCE', RetainUntilDate } });
    await s3.putObjectLegalHold({ ...locked, LegalHold: { Status: 'ON' } });
    this.#note(`lock ${nameOf(locked)}`, ['COMPLIANCE', RetainUntilDate.getTime(), 'ON'], async (clients) => {
      const head = await clients.s3.headObject(locked);
      return [head.ObjectLockMode, head.ObjectLockRetainUntilDate?.getTime(), head.ObjectLockLegalHoldStatus];
    });
  }

  /** The object is overwritten afterwards, so only the snapshot and the fork keep its data. */
  async #snapshot(): Promise<void> {
    const at = { Bucket: VOLUMES, Key: 'block' };
    const { Body } = await this.#put(at, LARGE_BYTES);
    const snapshot = await this.#clients.admin('AdminSnapshots', {
      CreateSnapshot: { Buckets: [VOLUMES], Name: this.#name },
    });
    const [alias] = /[\w-]+-s3alias/.exec(JSON.stringify(snapshot))!;
    const fork = `kinds-fork-${this.#number}`;
    const ForkBucket = { SourceBucket: VOLUMES, Bucket: fork, Snapshot: this.#name };
    await this.#clients.admin('AdminSnapshots', { ForkBucket });
    for (const Bucket of [alias, fork]) this.#noteContent({ ...at, Bucket }, Body);
    await this.#put(at, 100);
  }

  /** A user with a working and a revoked key, and a role that lets it list another bucket. */
  async #identities(): Promise<void> {
    const { iam } = this.#clients;
    const [UserName, RoleName, PolicyName] = [this.#name, this.#name, 'list'];
    const listing = (bucket: string, ...more: string[]) =>
      policyOf({
        Action: ['s3:ListBucket', 'sts:AssumeRole'],
        Resource: [`arn:aws:s3:::${bucket}`, ...more],
      });
    const trust = policyOf({ Action: 'sts:AssumeRole', Principal: { AWS: `arn:aws:iam::${ACCOUNT}:root` } });
    const role = (await iam.createRole({ RoleName, AssumeRolePolicyDocument: trust })).Role!.Arn!;
    await iam.putRolePolicy({ RoleName, PolicyName, PolicyDocument: listing(RECORDS) });
    await iam.createUser({ UserName });
    await iam.putUserPolicy({ UserName, PolicyName, PolicyDocument: listing(FILES, role) });
    const createKey = async (): Promise<Credentials> => {
      const { AccessKeyId, SecretAccessKey } = (await iam.createAccessKey({ UserName })).AccessKey!;
      return { accessKeyId: AccessKeyId!, secretAccessKey: SecretAccessKey! };
    };
    const [key, revoked] = [await createKey(), await createKey()];
    await iam.deleteAccessKey({ UserName, AccessKeyId: revoked.accessKeyId });
    this.#note(`access of user ${UserName}`, ADMITTED, admissionOf(key, FILES));
    this.#note(`access of user ${UserName} elsewhere`, REFUSED, admissionOf(key, RECORDS));
    this.#note(`access of the revoked key of ${UserName}`, REFUSED, admissionOf(revoked, FILES));
    this.#note(`access of role ${RoleName}`, ADMITTED, async (clients) =>
      admissionOf(await clients.assumeRole(key, role), RECORDS)(clients),
    );
  }

  async #bucketSettings(): Promise<void> {
    const [{ s3 }, Bucket, name] = [this.#clients, FILES, this.#name];
    const TagSet = [{ Key: 'round', Value: name }];
    const CORSRules = [{ AllowedMethods: ['GET'], AllowedOrigins: [`https://${name}.example`] }];
    const rule = { ID: name, Filter: { Prefix: 'logs/' }, Expiration: { Days: 400 } };
    const Rules = [{ ...rule, Status: 'Enabled' as const }];
    const Resource = `arn:aws:s3:::${Bucket}/${name}/forbidden`;
    const Policy = policyOf({ Effect: 'Deny', Principal: '*', Action: 's3:GetObject', Resource });
    await s3.putBucketTagging({ Bucket, Tagging: { TagSet } });
    await s3.putBucketCors({ Bucket, CORSConfiguration: { CORSRules } });
    await s3.putBucketLifecycleConfiguration({ Bucket, LifecycleConfiguration: { Rules } });
    await s3.putBucketPolicy({ Bucket, Policy });
    const expected = [TagSet, CORSRules, Rules, JSON.parse(Policy), 'Enabled', 'Enabled'];
    this.#note('bucket settings', expected, async ({ s3: later }) => [
      (await later.getBucketTagging({ Bucket })).TagSet,
      (await later.getBucketCors({ Bucket })).CORSRules,
      (await later.getBucketLifecycleConfiguration({ Bucket })).Rules,
      JSON.parse((await later.getBucketPolicy({ Bucket })).Policy!),
      (await later.getBucketVersioning({ Bucket: RECORDS })).Status,
      (await later.getObjectLockConfiguration({ Bucket: RECORDS })).ObjectLockConfiguration!
        .ObjectLockEnabled,
    ]);
  }

  #at(kind: string, round = this.#number): { Bucket: string; Key: string } {
    return { Bucket: FILES, Key: `round-${round}/${kind}` };
  }

  async #put(at: GetObjectRequest, size: number, more: Partial<PutObjectRequest> = {}) {
    const Body = randomBytes(size);
    const { VersionId } = await this.#clients.s3.putObject({ ...at, ...more, Body });
    this.#noteContent(at, Body);
    return { Body, VersionId };
  }

  #noteContent(at: GetObjectRequest, content: Buffer | undefined): void {
    this.#note(`content ${nameOf(at)}`, content === undefined ? ABSENT : digestOf(content), contentOf(at));
  }

  #note(name: string, expected: unknown, question: Question): void {
    this.#facts.set(name, { question, expected });
  }
}

interface OpenUpload extends Fact {
  readonly content: Buffer;
  readonly Parts: CompletedPart[];
}

function nameOf({ Bucket, Key, VersionId }: GetObjectRequest): string {
  return `${Bucket}/${Key}${VersionId === undefined ? '' : ` ${VersionId}`}`;
}
