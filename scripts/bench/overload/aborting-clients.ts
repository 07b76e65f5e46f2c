// Clients that abort every streaming operation at a random point: over HTTP and NATS, unencrypted, with SSE-C and with SSE-KMS.

import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { crc32 } from 'node:zlib';
import { createSigner } from '../../../src/auth/signer.ts';
import { S3Error, type Store } from '../../../src/net/client/index.ts';
import { PacedClient, sendOnce, type S3Request, type Target } from './paced-client.ts';

type Headers = Readonly<Record<string, string>>;

/** The same encryption settings as HTTP headers and as NATS parameters. */
interface Encryption {
  readonly name: string;
  readonly create: Headers;
  /** For requests that read the object or add a part to it. */
  readonly use: Headers;
  readonly source: Headers;
  readonly nats: { readonly create: object; readonly use: object; readonly source: object };
}

/** One aborted request. */
interface Attempt {
  readonly encryption: Encryption;
  readonly key: string;
  /** Where in the body the client stops. Above 1, it has sent everything and does not wait for the reply. */
  readonly fraction: number;
  readonly afterMs: number;
}

const MIB = 1024 * 1024;
/** More than the socket buffers take at once, so that the node is still sending when the client leaves. */
const DOWNLOAD = Buffer.alloc(6 * MIB, 'download');
const UPLOAD = DOWNLOAD.subarray(0, MIB);
const COPIED_RANGE = `bytes=1-${MIB}`;
const CHUNK_BYTES = 64 * 1024;
const WAIT_MS_MAX = 200;

const KEY = Buffer.alloc(32, 'customer key');
const [KEY_TEXT, KEY_MD5] = [KEY.toString('base64'), createHash('md5').update(KEY).digest('base64')];
const customerHeaders = (prefix: string): Headers => ({
  [`${prefix}-server-side-encryption-customer-algorithm`]: 'AES256',
  [`${prefix}-server-side-encryption-customer-key`]: KEY_TEXT,
  [`${prefix}-server-side-encryption-customer-key-md5`]: KEY_MD5,
});
const customerParameters = (prefix: string): object => ({
  [`${prefix}SSECustomerAlgorithm`]: 'AES256',
  [`${prefix}SSECustomerKey`]: KEY_TEXT,
  [`${prefix}SSECustomerKeyMD5`]: KEY_MD5,
});
const NONE = { create: {}, use: {}, source: {} };
const PLAIN: Encryption = { name: 'plain', ...NONE, nats: NONE };
const SSE_KMS: Encryption = {
  name: 'sse-kms',
  ...NONE,
  create: { 'x-amz-server-side-encryption': 'aws:kms' },
  nats: { ...NONE, create: { ServerSideEncryption: 'aws:kms' } },
};
const SSE_C: Encryption = {
  name: 'sse-c',
  create: customerHeaders('x-amz'),
  use: customerHeaders('x-amz'),
  source: customerHeaders('x-amz-copy-source'),
  nats: {
    create: customerParameters(''),
    use: customerParameters(''),
    source: customerParameters('CopySource'),
  },
};

export interface AbortPlan {
  readonly target: Target;
  /** Must exist, and belong to the account of `target` and `store`. */
  readonly bucket: string;
  /** Absent: HTTP only. */
  readonly store?: Store;
  /** Returns numbers from 0 to below 1. */
  readonly random: () => number;
}

export class AbortingClients {
  readonly #plan: AbortPlan;
  readonly #uploads = new Map<Encryption, string>();
  readonly #cases: readonly (readonly [string, Encryption, (attempt: Attempt) => Promise<string>])[];
  #attempts = 0;

  constructor(plan: AbortPlan) {
    this.#plan = plan;
    const operations = {
      ...this.#overHttp(),
      ...(plan.store === undefined ? {} : this.#overNats(plan.store)),
    };
    this.#cases = Object.entries(operations).flatMap(([name, run]) =>
      [PLAIN, SSE_C, SSE_KMS].map((encryption) => [name, encryption, run] as const),
    );
  }

  /** Stores the objects that the clients read and copy, and opens the uploads that they add parts to. */
  async prepare(): Promise<void> {
    const client = new PacedClient(this.#plan.target);
    try {
      for (const encryption of [PLAIN, SSE_C, SSE_KMS]) {
        const { name, create: headers } = encryption;
        await client.require({ method: 'PUT', path: this.#path(`large-${name}`), headers, body: DOWNLOAD });
        await client.require({ method: 'PUT', path: this.#path(`small-${name}`), headers, body: UPLOAD });
        this.#uploads.set(
          encryption,
          uploadIdOf((await client.require(this.#creation(`parts-${name}`, encryption))).text),
        );
      }
    } finally {
      client.close();
    }
  }

  /** Runs the next case. Returns `hung up`, `finished` if the node was faster, or the case with its error. */
  async abortOne(): Promise<string> {
    const { random } = this.#plan;
    const number = this.#attempts++;
    const next = this.#cases[number % this.#cases.length];
    if (next === undefined) throw new Error('there are no cases');
    const [name, encryption, run] = next;
    const afterMs = WAIT_MS_MAX * random() ** 4;
    const outcome = await run({
      encryption,
      key: `aborted-${number % 16}`,
      fraction: 1.2 * random(),
      afterMs,
    });
    if (/^20\d$/.test(outcome)) return 'finished';
    return ['hung up', '503 SlowDown'].includes(outcome)
      ? outcome
      : `${name}, ${encryption.name}: ${outcome}`;
  }

  #overHttp(): Record<string, (attempt: Attempt) => Promise<string>> {
    const copying = (size: string, { name, source }: Encryption): Headers => ({
      ...source,
      'x-amz-copy-source': this.#path(`${size}-${name}`),
    });
    return {
      GetObject: (attempt) => this.#download(attempt, {}),
      'GetObject with a range': (attempt) => this.#download(attempt, { range: `bytes=70001-${5 * MIB}` }),
      PutObject: (attempt) =>
        this.#upload(attempt, {
          method: 'PUT',
          path: this.#path(attempt.key),
          headers: attempt.encryption.create,
          body: UPLOAD,
        }),
      'PutObject with aws-chunked': (attempt) =>
        this.#upload(attempt, chunkedPut(this.#path(attempt.key), attempt.encryption)),
      PostObject: async (attempt) => this.#upload(attempt, await formPost(this.#plan, attempt)),
      UploadPart: (attempt) =>
        this.#upload(attempt, { ...this.#part(attempt), headers: attempt.encryption.use, body: UPLOAD }),
      CopyObject: (attempt) => {
        const headers = { ...attempt.encryption.create, ...copying('small', attempt.encryption) };
        return this.#upload(attempt, { method: 'PUT', path: this.#path(attempt.key), headers });
      },
      UploadPartCopy: (attempt) => {
        const headers = {
          ...attempt.encryption.use,
          ...copying('large', attempt.encryption),
          'x-amz-copy-source-range': COPIED_RANGE,
        };
        return this.#upload(attempt, { ...this.#part(attempt), headers });
      },
      CompleteMultipartUpload: (attempt) =>
        this.#withOnePart(attempt, (uploadId, etag) => {
          const part = `<Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part>`;
          const body = Buffer.from(`<CompleteMultipartUpload>${part}</CompleteMultipartUpload>`);
          const request = {
            method: 'POST',
            path: this.#path(attempt.key),
            headers: attempt.encryption.use,
            body,
          };
          return this.#upload(
            { ...attempt, fraction: 2 * attempt.fraction },
            { ...request, query: [['uploadId', uploadId]] },
          );
        }),
    };
  }

  #overNats(store: Store): Record<string, (attempt: Attempt) => Promise<string>> {
    const Bucket = this.#plan.bucket;
    const part = ({
      encryption,
    }: Attempt): { Bucket: string; Key: string; UploadId: string; PartNumber: number } => ({
      ...encryption.nats.use,
      Bucket,
      Key: `parts-${encryption.name}`,
      UploadId: this.#uploads.get(encryption) ?? '',
      PartNumber: 2,
    });
    const read = (attempt: Attempt, range: { Range?: string }): Promise<string> =>
      natsCall(async (signal, hangUp) => {
        const { name, nats } = attempt.encryption;
        const { Body } = await store.getObject(
          { ...nats.use, ...range, Bucket, Key: `large-${name}` },
          { signal },
        );
        let leftBytes = (attempt.fraction * DOWNLOAD.length) / 2;
        for await (const piece of Body) {
          leftBytes -= piece.length;
          if (leftBytes < 0) await hangUp(attempt.afterMs);
        }
      });
    return {
      'NATS GetObject': (attempt) => read(attempt, {}),
      'NATS GetObject with a range': (attempt) => read(attempt, { Range: `bytes=70001-${5 * MIB}` }),
      'NATS PutObject': (attempt) =>
        natsUpload(attempt, (body, signal) =>
          store.putObject(
            { ...attempt.encryption.nats.create, ...body, Bucket, Key: attempt.key },
            { signal },
          ),
        ),
      'NATS UploadPart': (attempt) =>
        natsUpload(attempt, (body, signal) => store.uploadPart({ ...part(attempt), ...body }, { signal })),
      'NATS CopyObject': ({ encryption: { name, nats }, key: Key, afterMs }) =>
        natsRequest(afterMs, (signal) =>
          store.copyObject(
            { ...nats.create, ...nats.source, Bucket, Key, CopySource: `${Bucket}/small-${name}` },
            { signal },
          ),
        ),
      'NATS UploadPartCopy': (attempt) => {
        const { name, nats } = attempt.encryption;
        const source = {
          ...nats.source,
          CopySource: `${Bucket}/large-${name}`,
          CopySourceRange: COPIED_RANGE,
        };
        return natsRequest(attempt.afterMs, (signal) =>
          store.uploadPartCopy({ ...part(attempt), ...source }, { signal }),
        );
      },
      'NATS CompleteMultipartUpload': (attempt) =>
        this.#withOnePart(attempt, (UploadId, ETag) => {
          const input = {
            ...attempt.encryption.nats.use,
            Bucket,
            Key: attempt.key,
            UploadId,
            MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] },
          };
          return natsRequest(attempt.afterMs, (signal) => store.completeMultipartUpload(input, { signal }));
        }),
    };
  }

  async #download({ encryption, fraction, afterMs }: Attempt, range: Headers): Promise<string> {
    const request = {
      method: 'GET',
      path: this.#path(`large-${encryption.name}`),
      headers: { ...encryption.use, ...range },
    };
    // One client in six leaves without waiting for the first byte.
    const point = fraction > 1 ? { sentBytes: 0 } : { receivedBytes: fraction ** 2 * 5 * MIB };
    return (await sendOnce(this.#plan.target, request, { hangUp: { ...point, afterMs } })).outcome;
  }

  async #upload({ fraction, afterMs }: Attempt, request: S3Request): Promise<string> {
    const sentBytes = Math.floor(fraction * (request.body?.length ?? 0));
    return (await sendOnce(this.#plan.target, request, { hangUp: { sentBytes, afterMs } })).outcome;
  }

  async #withOnePart(
    { key, encryption }: Attempt,
    complete: (uploadId: string, etag: string) => Promise<string>,
  ): Promise<string> {
    const client = new PacedClient(this.#plan.target);
    try {
      const created = await client.send(this.#creation(key, encryption));
      if (!created.isOk) return created.outcome;
      const uploadId = uploadIdOf(created.text);
      const part = await client.send({
        ...this.#partOf(key, uploadId),
        headers: encryption.use,
        body: UPLOAD.subarray(0, 1000),
      });
      return part.isOk
        ? await complete(uploadId, /\r\netag: (.*)\r/i.exec(part.text)?.[1] ?? '')
        : part.outcome;
    } finally {
      client.close();
    }
  }

  #creation(key: string, { create }: Encryption): S3Request {
    return { method: 'POST', path: this.#path(key), query: [['uploads', '']], headers: create };
  }

  #part({ encryption }: Attempt): S3Request {
    return this.#partOf(`parts-${encryption.name}`, this.#uploads.get(encryption) ?? '');
  }

  #partOf(key: string, uploadId: string): S3Request {
    return {
      method: 'PUT',
      path: this.#path(key),
      query: [
        ['partNumber', '1'],
        ['uploadId', uploadId],
      ],
    };
  }

  #path(key: string): string {
    return `/${this.#plan.bucket}/${key}`;
  }
}

function uploadIdOf(reply: string): string {
  return /<UploadId>(.*?)</.exec(reply)?.[1] ?? '';
}

/** `hangUp` aborts the call after a delay, and then throws. */
async function natsCall(
  call: (signal: AbortSignal, hangUp: (afterMs: number) => Promise<void>) => Promise<unknown>,
): Promise<string> {
  const aborter = new AbortController();
  try {
    await call(aborter.signal, async (afterMs) => {
      await sleep(afterMs);
      aborter.abort();
      aborter.signal.throwIfAborted();
    });
    return '200';
  } catch (error) {
    if (aborter.signal.aborted) return 'hung up';
    if (!(error instanceof S3Error)) throw error;
    return `${error.status} ${error.code}`;
  }
}

function natsRequest(afterMs: number, call: (signal: AbortSignal) => Promise<unknown>): Promise<string> {
  return natsCall((signal, hangUp) => Promise.race([call(signal), hangUp(afterMs)]));
}

function natsUpload(
  { fraction, afterMs }: Attempt,
  call: (
    body: { Body: () => AsyncIterable<Uint8Array>; ContentLength: number },
    signal: AbortSignal,
  ) => Promise<unknown>,
): Promise<string> {
  return natsCall((signal, hangUp) => {
    async function* pieces(): AsyncGenerator<Uint8Array> {
      yield UPLOAD.subarray(0, Math.ceil(fraction * UPLOAD.length));
      if (fraction < 1) await hangUp(afterMs);
    }
    const reply = call({ Body: pieces, ContentLength: UPLOAD.length }, signal);
    return fraction < 1 ? reply : Promise.race([reply, hangUp(afterMs)]);
  });
}

/** An unsigned aws-chunked body with a trailing checksum, as the AWS SDKs send it over HTTPS. */
function chunkedPut(path: string, { create }: Encryption): S3Request {
  const pieces: Buffer[] = [];
  for (let at = 0; at < UPLOAD.length; at += CHUNK_BYTES)
    pieces.push(
      Buffer.from(`${CHUNK_BYTES.toString(16)}\r\n`),
      UPLOAD.subarray(at, at + CHUNK_BYTES),
      Buffer.from('\r\n'),
    );
  const checksum = Buffer.alloc(4);
  checksum.writeUInt32BE(crc32(UPLOAD));
  pieces.push(Buffer.from(`0\r\nx-amz-checksum-crc32:${checksum.toString('base64')}\r\n\r\n`));
  const headers = {
    ...create,
    'content-encoding': 'aws-chunked',
    'x-amz-decoded-content-length': String(UPLOAD.length),
    'x-amz-trailer': 'x-amz-checksum-crc32',
  };
  return {
    method: 'PUT',
    path,
    headers,
    payloadHash: 'STREAMING-UNSIGNED-PAYLOAD-TRAILER',
    body: Buffer.concat(pieces),
  };
}

/** A browser upload whose file is too large for the gateway to buffer. */
async function formPost(
  { bucket, target: { identity } }: AbortPlan,
  { key, encryption }: Attempt,
): Promise<S3Request> {
  const signingDate = new Date();
  const date = signingDate.toISOString().replace(/[-:]|\.\d+/g, '');
  const day = date.slice(0, 8);
  const fields = {
    ...encryption.create,
    key,
    'x-amz-algorithm': 'AWS4-HMAC-SHA256',
    'x-amz-credential': `${identity.accessKeyId}/${day}/${identity.region}/s3/aws4_request`,
    'x-amz-date': date,
  };
  const conditions = Object.entries({ ...fields, bucket }).map(([name, value]) => ({ [name]: value }));
  const expiration = new Date(Date.now() + 3_600_000).toISOString();
  const policy = Buffer.from(JSON.stringify({ expiration, conditions })).toString('base64');
  const start = (name: string): string => `--boundary\r\nContent-Disposition: form-data; name="${name}"`;
  const signature = await (await createSigner(identity)).sign(policy, { signingDate });
  const text = Object.entries({ ...fields, policy, 'x-amz-signature': signature })
    .map(([name, value]) => `${start(name)}\r\n\r\n${value}\r\n`)
    .join('');
  const head = Buffer.from(`${text}${start('file')}; filename="file"\r\n\r\n`);
  const body = Buffer.concat([head, DOWNLOAD.subarray(0, 1.5 * MIB), Buffer.from('\r\n--boundary--\r\n')]);
  const headers = { 'content-type': 'multipart/form-data; boundary=boundary' };
  return { method: 'POST', path: `/${bucket}`, headers, body, isAnonymous: true };
}
