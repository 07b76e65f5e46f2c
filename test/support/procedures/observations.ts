// What a user can observe of a store. Each function returns a question that any machine can be asked later.

import { createHash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join, relative } from 'node:path';
import { text } from 'node:stream/consumers';
import { IAM } from '@aws-sdk/client-iam';
import { S3, type GetObjectRequest } from '@aws-sdk/client-s3';
import { STS } from '@aws-sdk/client-sts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { awsSigner } from '../aws-signer.ts';
import type { Machine } from '../machines.ts';

export const REFUSED = 'HTTP 403';
export const ABSENT = 'HTTP 404';
export const ADMITTED = 'admitted';

export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

/** The clients of one machine, with the administrator's key and the CA that it has now. */
export class Clients {
  readonly s3: S3;
  readonly iam: IAM;
  readonly #config;
  readonly #access: Machine['access'];

  constructor(machine: Machine, maxAttempts = 5) {
    const { region, credentials, requestHandler } = machine.s3().config;
    const { endpoint } = machine;
    const options = { maxAttempts, forcePathStyle: true, logger: silentLogger };
    this.#config = { region, credentials, requestHandler, endpoint, ...options };
    this.#access = machine.access;
    this.s3 = new S3(this.#config);
    this.iam = new IAM(this.#config);
  }

  /** Calls the admin API, which costs far less than a command. */
  async admin(operation: string, request: object) {
    const { protocol, host, hostname, port } = new URL(this.#config.endpoint);
    const { accessKeyId, secretAccessKey, region } = this.#access;
    const signed = await awsSigner({ accessKeyId, secretAccessKey }, region).sign({
      ...{ method: 'POST', protocol, hostname, port: Number(port), path: `/-/admin/${operation}` },
      ...{ headers: { host }, body: JSON.stringify(request) },
    });
    const { response } = await this.#config.requestHandler.handle(signed);
    const reply = await text(response.body);
    if (response.statusCode !== 200) throw new Error(`${operation} got ${response.statusCode}: ${reply}`);
    return JSON.parse(reply);
  }

  s3As(credentials: Credentials): S3 {
    return new S3({ ...this.#config, credentials });
  }

  async assumeRole(credentials: Credentials, RoleArn: string): Promise<Credentials> {
    const sts = new STS({ ...this.#config, credentials });
    const session = (await sts.assumeRole({ RoleArn, RoleSessionName: 'test' })).Credentials!;
    const { AccessKeyId, SecretAccessKey, SessionToken } = session;
    return { accessKeyId: AccessKeyId!, secretAccessKey: SecretAccessKey!, sessionToken: SessionToken! };
  }
}

export type Question = (clients: Clients) => Promise<unknown>;

/** A refusal is an answer too. Without any reply, the answer is the text of the error. */
export async function answerTo(question: Question, clients: Clients): Promise<unknown> {
  try {
    return await question(clients);
  } catch (error) {
    const status = (error as { $metadata?: { httpStatusCode?: number } }).$metadata?.httpStatusCode;
    return status === undefined ? `no reply: ${String(error)}` : `HTTP ${status}`;
  }
}

/** True for an answer that claims nothing, as during an election. */
export function isOutage(answer: unknown): boolean {
  return typeof answer === 'string' && /^(HTTP 5|no reply)/.test(answer);
}

export function digestOf(bytes: Uint8Array): string {
  return `${bytes.length} bytes, ${createHash('sha256').update(bytes).digest('hex').slice(0, 16)}`;
}

export function contentOf(at: GetObjectRequest): Question {
  return async ({ s3 }) => digestOf(await (await s3.getObject(at)).Body!.transformToByteArray());
}

export function headerOf(at: GetObjectRequest, name: string): Question {
  return async ({ s3 }) => (await s3.headObject(at))[name];
}

/** Whether `credentials` may list the bucket. */
export function admissionOf(credentials: Credentials, Bucket: string): Question {
  return (clients) =>
    clients
      .s3As(credentials)
      .listObjectsV2({ Bucket, MaxKeys: 1 })
      .then(() => ADMITTED);
}

export function versionsIn(Bucket: string): Question {
  return async ({ s3 }) => {
    const { Versions = [], DeleteMarkers = [], IsTruncated } = await s3.listObjectVersions({ Bucket });
    if (IsTruncated) throw new Error(`${Bucket} has more than one page of versions`);
    return [...Versions, ...DeleteMarkers].map((at) => `${at.Key} ${at.VersionId} ${at.IsLatest}`);
  };
}

/** The files in the directories of the machines that contain `key`, such as `machine-1/etc/encryption.key`. */
export function filesHolding(key: Buffer, machines: readonly Machine[]): string[] {
  const forms = [key, key.toString('hex'), key.toString('base64')];
  const holdsKey = (path: string): boolean => {
    try {
      if (!statSync(path).isFile()) return false;
      const content = readFileSync(path);
      return forms.some((form) => content.includes(form));
    } catch (error) {
      // A running node deletes files.
      if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false;
      throw error;
    }
  };
  return machines.flatMap(({ directory, configDir, dataDir }) =>
    [configDir, dataDir]
      .filter((root) => existsSync(root))
      .flatMap((root) =>
        readdirSync(root, { recursive: true, encoding: 'utf8' }).map((name) => join(root, name)),
      )
      .filter(holdsKey)
      .map((path) => relative(join(directory, '..'), path))
      .toSorted(),
  );
}
