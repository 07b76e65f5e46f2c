// Guests reach real nodes through a relay, and the endpoint policy holds for every kind of request. Host 1
// stores the data. Host 2 has only a gate, so all of its requests travel over NATS.

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { Agent, request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { createSigner } from '../../../src/auth/signer.ts';
import { OriginSigner } from '../../../src/net/bus/rpc/origin-signature.ts';
import { createClient } from '../../../src/net/client/client.ts';
import { nodeId } from '../../../src/base/core/ids.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { outcomeOf } from '../../support/access-bench.ts';
import { nodeBusOf, NodeProcesses } from '../../support/cluster.ts';
import { createAuthority, startRelay } from '../../support/endpoint-relay.ts';
import { ENDPOINT, GUEST, policyOf, proxyHeader } from '../../support/proxy-header.ts';
import { reserveNetwork } from '../../support/reservations.ts';
import { ACCESS_KEY, REGION, SECRET_KEY } from '../../support/test-signer.ts';
import { until } from '../../support/until.ts';
import { BOUNDARY, formBody, signedFields } from '../../support/upload-form.ts';

const ENDPOINT_PORT = 8474;
const DENIED = '403 AccessDenied';
const TENANT = { accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY };
const SYSTEM = { accessKeyId: 'AKIASYSTEM', secretAccessKey: 'system-secret' };
const Bucket = 'photos';
/** Of the greatest size, and padded with what JSON has to escape. */
const ONLY_OPEN = policyOf({ Resource: 'arn:aws:s3:::photos/open/*' }).padEnd(20_480, '\n');
const network = reserveNetwork();
const cleanups = [];
let cluster;
let ca;
let relayCertificate;
let direct;

function fileOf(directory) {
  const host = (id, roles) => `[[host]]
id = ${id}
addr = "${network}.${id}"
tls_ca = "${directory}/ca.pem"
node = [{ id = ${id}, role = "gate", port = 8443, endpoint_port = ${ENDPOINT_PORT} }${roles}]
`;
  const key = ({ accessKeyId, secretAccessKey }, account) =>
    `[[auth]]\naccess_key_id = "${accessKeyId}"\nsecret_access_key = "${secretAccessKey}"\naccount_id = "${account}"\n`;
  return `version = 1
region = "${REGION}"
rs = { data = 1, parity = 0 }
access_log = { file = "${directory}/access.log" }
${host(1, ', { id = 3, role = "meta", port = 7660 }, { id = 4, role = "blob", port = 6660 }')}${host(2, '')}
${key(SYSTEM, '000000000000')}${key(TENANT, ENDPOINT.accountId)}`;
}

function clientOf(endpoint, credentials = TENANT) {
  const requestHandler = { httpsAgent: new Agent({ ca, keepAlive: true }) };
  const s3 = new S3({
    endpoint,
    region: REGION,
    credentials,
    forcePathStyle: true,
    maxAttempts: 1,
    requestHandler,
  });
  cleanups.push(() => s3.destroy());
  return s3;
}

/** The URL at which guests reach a host through an endpoint. */
async function endpointAt(host, plan) {
  const to = { host: `${network}.${host}`, port: ENDPOINT_PORT, ca, ...relayCertificate };
  const relay = await startRelay(to, proxyHeader(plan));
  cleanups.push(() => relay.close());
  return `https://127.0.0.1:${relay.port}`;
}

function statusOf(url, { body, ...options } = {}) {
  return new Promise((resolve, reject) => {
    const sent = request(url, { ca, agent: false, ...options }, (reply) =>
      resolve(reply.resume().statusCode),
    );
    sent.on('error', reject).end(body);
  });
}

async function presigned({ href, host, pathname: path }) {
  const signer = await createSigner({ region: REGION, ...TENANT });
  const headers = { host, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
  const { query } = await signer.presign({ method: 'GET', path, headers });
  return `${href}?${new URLSearchParams(query).toString()}`;
}

beforeAll(async () => {
  const directory = await mkdtemp(join(tmpdir(), 'vpce-'));
  const authority = await createAuthority();
  relayCertificate = await authority.issue('host');
  await writeFile(join(directory, 'ca.pem'), authority.ca);
  await writeFile(join(directory, 'predastore.toml'), fileOf(directory));
  cluster = await NodeProcesses.create(join(directory, 'predastore.toml'));
  await cluster.bringUp([1, 2], 90_000);
  ca = readFileSync(cluster.certificates.caFile);
  direct = clientOf(cluster.endpoint(nodeId(1)));
  await direct.createBucket({ Bucket });
  await direct.deletePublicAccessBlock({ Bucket });
  await direct.putBucketPolicy({ Bucket, Policy: policyOf({ Action: 's3:GetObject' }) });
  for (const Key of ['open/a', 'secret/a']) await direct.putObject({ Bucket, Key, Body: 'x' });
}, 120_000);

afterAll(async () => {
  for (const cleanup of cleanups) cleanup();
  await cluster.close();
}, 60_000);

describe.each([1, 2])('through host %d', (host) => {
  test('large bodies pass both ways, also after a guest has hung up in a download', async () => {
    const s3 = clientOf(await endpointAt(host, { policy: ONLY_OPEN }));
    const [Key, Body] = ['open/large', randomBytes(12_000_000)];
    await s3.putObject({ Bucket, Key, Body });
    (await s3.getObject({ Bucket, Key })).Body.on('error', () => {}).destroy();
    const read = await (await s3.getObject({ Bucket, Key })).Body.transformToByteArray();
    expect(Buffer.compare(read, Body)).toBe(0);
  }, 60_000);

  test.each([TENANT, SYSTEM])(
    'the policy applies to $accessKeyId',
    async (credentials) => {
      const s3 = clientOf(await endpointAt(host, { policy: ONLY_OPEN }), credentials);
      const target = { Bucket, Key: 'open/copy' };
      const { UploadId } = await s3.createMultipartUpload(target);
      for (const [Key, expected] of [
        ['open/a', 'ok'],
        ['secret/a', DENIED],
      ]) {
        const CopySource = `${Bucket}/${Key}`;
        expect(await outcomeOf(s3.putObject({ Bucket, Key, Body: 'x' }))).toBe(expected);
        expect(await outcomeOf(s3.getObjectTagging({ Bucket, Key }))).toBe(expected);
        expect(await outcomeOf(s3.copyObject({ ...target, CopySource }))).toBe(expected);
        expect(await outcomeOf(s3.uploadPartCopy({ ...target, UploadId, PartNumber: 1, CopySource }))).toBe(
          expected,
        );
      }
      const Delete = { Objects: [{ Key: 'open/copy' }, { Key: 'secret/a' }] };
      expect(await s3.deleteObjects({ Bucket, Delete })).toMatchObject({
        Deleted: [{ Key: 'open/copy' }],
        Errors: [{ Key: 'secret/a', Code: 'AccessDenied' }],
      });
      expect(await outcomeOf(s3.listBuckets({}))).toBe(DENIED);
      expect(await outcomeOf(s3.createBucket({ Bucket: 'other' }))).toBe(DENIED);
    },
    60_000,
  );

  test('the policy applies to anonymous requests, presigned URLs and forms', async () => {
    const url = await endpointAt(host, { policy: ONLY_OPEN });
    const headers = { 'content-type': `multipart/form-data; boundary=${BOUNDARY}` };
    const statuses = async (Key) => {
      const body = formBody(signedFields({ fields: { key: Key } }), { bytes: Buffer.from('x') });
      return [
        await statusOf(`${url}/${Bucket}/${Key}`),
        await statusOf(await presigned(new URL(`${url}/${Bucket}/${Key}`))),
        await statusOf(`${url}/${Bucket}`, { method: 'POST', headers, body }),
      ];
    };
    expect(await statuses('open/a')).toEqual([200, 200, 204]);
    expect(await statuses('secret/a')).toEqual([403, 403, 403]);
  }, 60_000);

  test('a bucket can be limited to one endpoint, and the log names guest and endpoint', async () => {
    const object = { Bucket: `private-${host}`, Key: 'a', Body: 'x' };
    const Condition = { StringNotEquals: { 'aws:SourceVpce': ENDPOINT.id } };
    await direct.createBucket(object);
    await direct.putBucketPolicy({ ...object, Policy: policyOf({ Effect: 'Deny', Condition }) });
    const urls = [
      await endpointAt(host),
      await endpointAt(host, { id: 'vpce-00000000' }),
      cluster.endpoint(nodeId(host)),
    ];
    const outcomes = [];
    for (const url of urls) outcomes.push(await outcomeOf(clientOf(url).putObject(object)));
    expect(outcomes).toEqual(['ok', DENIED, DENIED]);
    const logged = async () =>
      (await readFile(join(cluster.directory, 'access.log'), 'utf8'))
        .split('\n')
        .find((line) => line.includes(object.Bucket) && line.includes(ENDPOINT.id));
    await until(async () => (await logged()) !== undefined);
    expect(JSON.parse(await logged())).toMatchObject({
      remote: GUEST,
      vpc_endpoint: ENDPOINT.id,
      vpc: ENDPOINT.vpcId,
    });
  }, 90_000);

  test('an operator cannot use the admin API', async () => {
    const status = (url) => {
      const s3 = clientOf(url, SYSTEM);
      const rewrite = (next) => (args) => {
        Object.assign(args.request, { method: 'POST', path: '/-/admin/AdminListKeys', query: {} });
        return next(args);
      };
      s3.middlewareStack.add(rewrite, { step: 'build' });
      // The SDK cannot parse the JSON of a success.
      return s3
        .listBuckets({})
        .catch((error) => error)
        .then(({ $metadata, $response }) => $response?.statusCode ?? $metadata.httpStatusCode);
    };
    expect(await status(cluster.endpoint(nodeId(host)))).toBe(200);
    expect(await status(await endpointAt(host))).toBe(403);
  }, 60_000);
});

test('a node refuses a request whose endpoint it cannot verify, although the bucket is public', async () => {
  const bus = await nodeBusOf(cluster);
  const origin = { endpoint: ENDPOINT };
  try {
    for (const signer of [{}, { originSigner: new OriginSigner(randomBytes(32), systemClock) }]) {
      const client = createClient({ bus, ...signer });
      const head = (more) =>
        client.call('HeadObject', { Bucket, Key: 'open/a' }, { context: { requestId: 'r', ...more } });
      expect((await head({})).result.ContentLength).toBe(1);
      await expect(head({ origin })).rejects.toThrow('The VPC endpoint of the request cannot be verified.');
      client.close();
    }
  } finally {
    await bus.close();
  }
}, 60_000);
