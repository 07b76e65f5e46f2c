// What the scenarios of the conformance suite share: a node, the link through which the driver's client reaches
// it, and a direct connection that prepares and inspects objects.

import { createHash, randomUUID } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { bodyOf } from '../../../src/base/core/body.ts';
import { connectClient, optionsFrom } from '../../../src/net/client/index.ts';
import { md5, patternBytes } from '../bus-fixture.ts';
import { TEST_CREDENTIALS, TestCluster } from '../cluster.ts';
import { untilValue } from '../until.ts';
import { NatsLink } from './nats-link.ts';

export const MIB = 1 << 20;
/** The part size of both drivers. */
export const PART_BYTES = 5 * MIB;
/** A body that fits one message, one that is streamed, and one of two parts, which exceeds a stream's window. */
export const CONTENTS = {
  small: patternBytes(3_000, 1),
  medium: patternBytes(700_000, 2),
  large: patternBytes(PART_BYTES + 200_000, 3),
};
export const CUSTOMER_KEY = {
  SSECustomerAlgorithm: 'AES256',
  SSECustomerKey: Buffer.alloc(32, 7).toString('base64'),
  SSECustomerKeyMD5: createHash('md5').update(Buffer.alloc(32, 7)).digest('base64'),
};
const NO_OVERWRITES = {
  Version: '2012-10-17',
  Statement: [
    {
      Effect: 'Deny',
      Principal: '*',
      Action: 's3:PutObject',
      Resource: 'arn:aws:s3:::guarded/*',
      Condition: { Null: { 's3:if-none-match': 'true' } },
    },
  ],
};
/** A node would end a forgotten stream by itself after 30 seconds. */
const RELEASE_LIMIT_MS = 15_000;

/** What a complete read of these bytes resolves with. */
export const readOf = (bytes) => ({ lengthBytes: bytes.length, md5: md5(bytes) });

// Predicates for the messages of the link.
export const isRequest = (operation) => (message) =>
  message.isFromClient &&
  new RegExp(`^s3\\.(as\\.\\w+\\.)?${operation}(-|$)`, 'i').test(message.subject) &&
  !message.headers.includes('S3-Probe');
export const isReplyWith = (text) => (message) =>
  !message.isFromClient && (message.headers.includes(text) || message.payload.includes(text));
/** The offset must not be just before the end of a chunk. */
export const carries = (bytes, offset) => (message) =>
  message.payload.includes(bytes.subarray(offset, offset + 16));

export class Bench {
  cluster;
  link;
  driver;
  variables;
  #direct;

  async start() {
    this.cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
    const printed = await this.cluster.predastore('client-key', join(this.cluster.directory, 'client.nk'));
    const exported = [...printed.text.matchAll(/^export (\w+)='?(.*?)'?$/gm)];
    const variables = Object.fromEntries(exported.map(([, name, value]) => [name, value]));
    this.#direct = await connectClient(optionsFrom(variables));
    this.link = await NatsLink.start(variables.NATS_URL);
    this.variables = {
      ...variables,
      NATS_URL: this.link.url,
      PREDASTORE_ACCOUNT: TEST_CREDENTIALS.accountId,
    };
    for (const [size, bytes] of Object.entries(CONTENTS)) writeFileSync(this.body(size).file, bytes);
    await this.ask('CreateBucket', { Bucket: 'plain' });
    await this.ask('CreateBucket', {
      Bucket: 'versioned',
      ObjectLockEnabledForBucket: true,
      ObjectOwnership: 'ObjectWriter',
    });
    await this.ask('CreateBucket', { Bucket: 'guarded' });
    await this.ask('PutBucketPolicy', { Bucket: 'guarded', Policy: JSON.stringify(NO_OVERWRITES) });
  }

  async close() {
    await this.#direct?.close();
    await this.link?.close();
    await this.cluster?.close();
  }

  /** Calls the node directly. Unlike the clients, it adds no checksum to a body. */
  async ask(operation, parameters, bytes) {
    const context = { requestId: randomUUID(), accountId: TEST_CREDENTIALS.accountId };
    const options = { context, body: bytes && bodyOf(bytes) };
    return (await this.#direct.client.call(operation, parameters, options)).result;
  }

  /** A key that no other scenario uses. */
  newObject(Bucket = 'plain') {
    return { Bucket, Key: randomUUID() };
  }

  async stored(bytes, bucket) {
    const object = this.newObject(bucket);
    await this.ask('PutObject', object, bytes);
    return object;
  }

  /** A body for the driver. Each of `CONTENTS` has a file of its name. */
  body(name, kind, then) {
    return { file: join(this.cluster.directory, name), kind, then };
  }

  put(input, body, options) {
    return this.driver.start('PutObject', input, { body, ...options }).done;
  }

  /** Begins a download, and throws if the call fails. */
  async open(input) {
    const download = this.driver.start('GetObject', input);
    const { error } = await download.done;
    if (error) throw new Error(`GetObject has failed: ${error.code}: ${error.message}`);
    return download;
  }

  /** The error of a download can come from its call or from its body. */
  async get(input) {
    const download = this.driver.start('GetObject', input);
    const { error } = await download.done;
    return error ? { error } : download.read();
  }

  /** Counts what the node has of a key. */
  async countsOf({ Bucket, Key: Prefix }) {
    const { Versions = [], DeleteMarkers = [] } = await this.ask('ListObjectVersions', { Bucket, Prefix });
    const { Uploads = [] } = await this.ask('ListMultipartUploads', { Bucket, Prefix });
    return { versions: Versions.length + DeleteMarkers.length, uploads: Uploads.length };
  }

  /** The node's requests, each of which runs until its body stream has ended. */
  async runningRequests() {
    const metrics = await this.cluster.probe(1, '/-/metrics');
    return Number(/^predastore_s3_nats_in_flight\S* (\d+)$/m.exec(metrics)[1]);
  }

  /** Waits until the node runs no request, and has no upload of the object. */
  untilReleased(object) {
    return untilValue(
      async () => ({ running: await this.runningRequests(), ...(await this.countsOf(object)) }),
      (state) => state.running === 0 && state.uploads === 0,
      RELEASE_LIMIT_MS,
    );
  }
}
