// Access logs: a line of JSON for each request, and logs in the format of AWS where a bucket asks for them.

import { createHmac } from 'node:crypto';
import { mkdtemp, readFile, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as sdk from '@aws-sdk/client-s3';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { withLoggedExpiry, withLoggedReads } from '../../../../src/features/access-log/internal-accesses.ts';
import { redacted } from '../../../../src/features/access-log/redact.ts';
import { loggedByNodes, withAccessLog } from '../../../../src/features/access-log/service-calls.ts';
import { ConfiguredCredentials } from '../../../../src/auth/credentials.ts';
import { collect } from '../../../../src/base/core/body.ts';
import { createGateway } from '../../../../src/s3/gateway/gateway.ts';
import { openAccessLog } from '../../../../src/features/access-log/start-access-log.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { createMetrics } from '../../../../src/base/platform/prometheus.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { logDelivery } from '../../../../src/s3/service/logging/delivery.ts';
import { createWebsite } from '../../../../src/features/website/website.ts';
import { awsSigner } from '../../../support/aws-signer.ts';
import { kmsNodes } from '../../../support/kms-nodes.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { refusal, sdkOf } from '../../../support/sdk.ts';
import { OTHER_ACCOUNT, ServiceBench } from '../../../support/service-bench.ts';
import { RawConnection, startGateway } from '../../../support/test-gateway.ts';
import { ACCESS_KEY, ACCOUNT, REGION, SECRET_KEY } from '../../../support/test-signer.ts';
import { until } from '../../../support/until.ts';
import { BOUNDARY, formBody, signedFields } from '../../../support/upload-form.ts';

const FIELDS =
  `owner bucket time remote requester id operation key uri status error sent size ms turnaround referer
  agent version hostId signature cipher auth host tls accessPoint acl`.split(/\s+/);
const LOGGING_SERVICE = { Service: 'logging.s3.amazonaws.com' };
const Bucket = 'photos';

let directory, path, stores, bench, access, metrics, warnings, client, gateway, s3;

const ofAwsLine = (line) => {
  const values = line.match(/"[^"]*"|\[[^\]]*\]|\S+/g);
  expect(values).toHaveLength(FIELDS.length);
  return Object.fromEntries(FIELDS.map((name, at) => [name, values[at]]));
};
const send = (name, input) => s3.send(new sdk[`${name}Command`]({ Bucket, ...input }));
const jsonLines = async () =>
  ((await readFile(path, 'utf8')).match(/[^\n]+/g) ?? []).map((line) => JSON.parse(line));

/** Changes a bucket without a line in any log. */
async function configure(operation, parameters, asked) {
  await bench.ask(operation, parameters, asked);
  const record = await bench.buckets.head(parameters.Bucket);
  stores.metadata.heldBuckets.set(parameters.Bucket, { record, revision: ++stores.metadata.revision });
}

const loggingOf = (name, TargetPrefix = `${name}/`, TargetBucket = 'logs') => ({
  Bucket: name,
  BucketLoggingStatus: { LoggingEnabled: { TargetBucket, TargetPrefix } },
});

function policyOn(name, statement, asked) {
  const Statement = [
    { Principal: '*', Action: 's3:PutObject', Resource: `arn:aws:s3:::${name}/*`, ...statement },
  ];
  return configure(
    'PutBucketPolicy',
    { Bucket: name, Policy: JSON.stringify({ Version: '2012-10-17', Statement }) },
    asked,
  );
}

async function deliveredKeys(Prefix = 'photos/', asked = {}) {
  await access.flush();
  const { result } = await bench.ask('ListObjectsV2', { Bucket: 'logs', Prefix }, asked);
  return (result.Contents ?? []).map(({ Key }) => Key);
}

/** The lines of a bucket's log, once `count` are there. The gateway logs a request after it has answered. */
async function awsLines(count, prefix = 'photos/') {
  const lines = [];
  await until(async () => {
    for (const Key of await deliveredKeys(prefix)) {
      const { body } = await bench.ask('GetObject', { Bucket: 'logs', Key });
      lines.push(
        ...String(await collect(body.bytes, 1e6))
          .trimEnd()
          .split('\n'),
      );
      await bench.ask('DeleteObject', { Bucket: 'logs', Key });
    }
    return lines.length >= count;
  });
  return lines.map(ofAwsLine);
}

async function rawGet(port, target, headers = 'Host: 127.0.0.1') {
  const connection = await RawConnection.open(port);
  connection.send(`GET ${target} HTTP/1.1\r\n${headers}\r\n\r\n`);
  const { status } = await connection.reply();
  connection.close();
  return status;
}

/** A call that no gateway has made. */
const overNats = (operation, parameters, more = {}) =>
  client.call(
    operation,
    { Bucket, ...parameters },
    { context: { requestId: 'n1', accountId: ACCOUNT, ...more } },
  );

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'predastore-test-access-'));
  path = join(directory, 'access.log');
  stores = new ObjectBench();
  const keyService = kmsNodes().start();
  stores.context.kmsSecrets = keyService;
  bench = new ServiceBench({ objects: stores.objects, multipart: stores.multipart, keyService });
  bench.policies.set(`arn:aws:iam::${ACCOUNT}:user/${ACCESS_KEY}`, [{ bucket: '*', actions: ['*'] }]);
  metrics = createMetrics();
  warnings = [];
  const logger = { ...silentLogger, child: () => logger, warn: (message, fields) => warnings.push(fields) };
  const metadata = {
    viewedBucket: (name) => stores.metadata.heldBuckets.get(name),
    usage: { buckets: () => [] },
  };
  access = openAccessLog(
    { file: path, metadata },
    { clock: systemClock, random: systemRandom, logger, metrics },
  );
  access.deliverWith(logDelivery(bench.table.PutObject));
  const table = withAccessLog(bench.table, access);
  const { signal } = new AbortController();
  client = {
    call: (operation, parameters, { context, body }) =>
      table[operation]({ operation, parameters, context, body, signal }),
  };
  for (const name of [Bucket, 'copies', 'logs']) await configure('CreateBucket', { Bucket: name });
  for (const name of [Bucket, 'copies']) await configure('PutBucketLogging', loggingOf(name));
  await bench.ask('PutObject', { Bucket, Key: 'k' }, { body: 'private' });
  gateway = await startGateway({ client, onAccess: access.add });
  s3 = sdkOf(gateway);
});
afterEach(async () => {
  s3.destroy();
  await gateway.close();
  await access.stop();
  await rm(directory, { recursive: true });
});

test('every request leaves a line, refused ones with their reason, also after the file was moved away', async () => {
  await send('PutObject', { Key: 'a "b"\n', Body: 'hello' });
  await refusal(send('GetObject', { Key: 'none' }));
  await until(async () => (await jsonLines()).length === 2);
  const [put, get] = await jsonLines();
  expect(put).toMatchObject({
    account: ACCOUNT,
    method: 'PUT',
    operation: 'PutObject',
    bucket: 'photos',
    key: 'a "b"\n',
    status: 200,
    bytes_in: 5,
  });
  expect(get).toMatchObject({ operation: 'GetObject', status: 404, error: 'NoSuchKey', remote: '127.0.0.1' });
  await rename(path, `${path}.1`);
  await until(async () => {
    await send('GetObject', { Key: 'a "b"\n' });
    return (await jsonLines()).length > 0;
  });
  expect((await jsonLines()).at(-1)).toMatchObject({ operation: 'GetObject', status: 200, bytes_out: 5 });
});

describe('text from clients', () => {
  test('no log has the signature of a presigned URL, wherever the URL appears', async () => {
    const signer = awsSigner({ accessKeyId: ACCESS_KEY, secretAccessKey: SECRET_KEY }, REGION);
    const headers = { host: '127.0.0.1', 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
    const { query } = await signer.presign({ method: 'GET', path: '/photos/k', headers, query: {} });
    const four = `/photos/k?${new URLSearchParams(query).toString()}`;
    const expires = Math.floor(Date.now() / 1000) + 60;
    const digest = createHmac('sha1', SECRET_KEY).update(`GET\n\n\n${expires}\n/photos/k`).digest('base64');
    const two = `/photos/k?AWSAccessKeyId=${ACCESS_KEY}&Signature=${encodeURIComponent(digest)}&Expires=${expires}`;
    for (const url of [four, two, four.replace('Signature=', '%53ign%61ture=')]) {
      const more = `Referer: http://a/?next=${encodeURIComponent(url)}\r\nUser-Agent: ${url}`;
      expect(await rawGet(gateway.port, url, `Host: 127.0.0.1\r\n${more}`)).toBe(200);
    }
    expect(await rawGet(gateway.port, four.replace('?', '%3F'))).toBe(403);
    const lines = await awsLines(4);
    expect(lines.map(({ signature, auth }) => `${signature} ${auth}`).slice(0, 2)).toEqual([
      'SigV4 QueryString',
      'SigV2 QueryString',
    ]);
    expect(lines[1].uri).toBe(`"GET ${two.replace(encodeURIComponent(digest), 'XXXX')} HTTP/1.1"`);
    await access.stop();
    const text = JSON.stringify([lines, await jsonLines()]);
    expect(text).not.toContain(query['X-Amz-Signature']);
    for (const encoded of [encodeURIComponent(digest), encodeURIComponent(encodeURIComponent(digest))])
      expect(text).not.toContain(encoded);
  });

  test.each([
    ['?x-amz-security-token=s&a=1', '?x-amz-security-token=XXXX&a=1'],
    ['?X-Amz-Security%2dToken=s', '?X-Amz-Security%2dToken=XXXX'],
    ['?x-amz-server-side-encryption-customer-key=s', '?x-amz-server-side-encryption-customer-key=XXXX'],
    ['?u=%253FSIGNATURE%253Ds%2526a&b', '?u=%253FSIGNATURE%253DXXXX&b'],
    ['https://name:s@host/a@b', 'https://XXXX@host/a@b'],
    ['/signature.png?continuation-token=t', '/signature.png?continuation-token=t'],
  ])('%s is redacted', (text, logged) => {
    expect(redacted(text)).toBe(logged);
  });

  test('cannot add a field or a line', async () => {
    await rawGet(
      gateway.port,
      '/photos/a"b',
      'Host: [a b\tc\r\nUser-Agent: x\\" "y\u00c2\u0085\r\nReferer: " -',
    );
    await overNats('GetObject', { Key: 'a b\n\ud800', VersionId: 'v w\n' }, { principalArn: 'p "q\n' }).catch(
      String,
    );
    expect(await awsLines(2)).toMatchObject([
      { host: '%5Ba%20b%09c', agent: '"x%5C%22 %22y%C2%85"', referer: '"%22 -"' },
      { key: 'a%2520b%250A%25EF%25BF%25BD', version: 'v%20w%0A', requester: 'p%20%22q%0A' },
    ]);
  });
});

describe('the format of AWS', () => {
  test('names the resource of each operation, and the size of its object', async () => {
    await send('GetBucketVersioning');
    await send('GetBucketLogging');
    await send('GetObjectAcl', { Key: 'k' });
    await send('GetObjectTagging', { Key: 'k' });
    await send('ListObjectsV2');
    await send('GetObject', { Key: 'k', Range: 'bytes=0-1' });
    const upload = { Key: 'm', UploadId: (await send('CreateMultipartUpload', { Key: 'm' })).UploadId };
    const { ETag } = await send('UploadPart', { ...upload, PartNumber: 1, Body: 'abc' });
    await send('CompleteMultipartUpload', {
      ...upload,
      MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] },
    });
    await refusal(send('AbortMultipartUpload', { Key: 'n', UploadId: upload.UploadId }));
    await fetch(`${gateway.endpoint}/photos`, {
      method: 'POST',
      headers: { 'content-type': `multipart/form-data; boundary=${BOUNDARY}` },
      body: formBody(signedFields({ fields: { key: 'form' } }), { bytes: Buffer.from('12345') }),
    });
    const lines = await awsLines(11);
    expect(lines.map(({ operation, key, size }) => `${operation} ${key} ${size}`)).toEqual([
      'REST.GET.VERSIONING - -',
      'REST.GET.LOGGING_STATUS - -',
      'REST.GET.ACL k -',
      'REST.GET.OBJECT_TAGGING k -',
      'REST.GET.BUCKET - -',
      'REST.GET.OBJECT k 7',
      'REST.POST.UPLOADS m -',
      'REST.PUT.PART m 3',
      'REST.POST.UPLOAD m 3',
      'REST.DELETE.UPLOAD n -',
      'REST.POST.OBJECT form 5',
    ]);
    expect(lines[5]).toMatchObject({
      owner: ACCOUNT,
      status: '206',
      sent: '2',
      auth: 'AuthHeader',
      tls: '-',
    });
    expect(lines[10].requester).toBe(lines[0].requester);
  });

  test('has the time at which the request was received, and the version that it named', async () => {
    const record = { via: 'http', endedMs: 90_000, elapsedMs: 60_000, bucket: Bucket, key: 'k', status: 200 };
    const blank = {
      remote: '',
      account: '',
      principal: '',
      requestId: '',
      error: '',
      referer: '',
      userAgent: '',
    };
    const http = { target: '/', version: '1.1', host: '', hostId: '', tlsVersion: '1.3' };
    access.add({ ...record, ...blank, http, method: 'GET', operation: 'GetObject', sentBytes: 0 });
    await send('GetObject', { Key: 'k', VersionId: 'null' });
    expect(await awsLines(2)).toMatchObject([
      { time: '[01/Jan/1970:00:00:30 +0000]', tls: 'TLSv1.3', version: '-' },
      { version: 'null' },
    ]);
  });
});

describe('every read and deletion is logged', () => {
  const brief = ({ operation, key, status, error }) => `${operation} ${key} ${status} ${error}`;

  test('the source of a copy, in the log of its own bucket', async () => {
    const copy = { Bucket: 'copies', Key: 'c', CopySource: 'photos/k?versionId=null' };
    await send('CopyObject', copy);
    const { UploadId } = await send('CreateMultipartUpload', { Bucket: 'copies', Key: 'c' });
    await send('UploadPartCopy', { ...copy, UploadId, PartNumber: 1 });
    expect(await awsLines(2)).toMatchObject([
      { operation: 'REST.COPY.OBJECT_GET', bucket: Bucket, key: 'k', version: 'null', size: '7', uri: '"-"' },
      { operation: 'REST.COPY.PART_GET', key: 'k', size: '7' },
    ]);
    const operations = (await awsLines(3, 'copies/')).map(({ operation }) => operation);
    expect(operations).toEqual(['REST.COPY.OBJECT', 'REST.POST.UPLOADS', 'REST.COPY.PART']);
    await access.stop();
    expect((await jsonLines())[0].copy_source).toEqual({ bucket: Bucket, key: 'k', version_id: 'null' });
  });

  test('both names of a rename', async () => {
    await expect(send('RenameObject', { Key: 'new', RenameSource: 'old' })).rejects.toThrow();
    expect((await awsLines(2)).map(brief).join()).toMatch(/RENAME_OBJECT new 404.*_SOURCE old 404/);
  });

  test('each key of a quiet batch deletion, with its own outcome', async () => {
    await policyOn(Bucket, {
      Effect: 'Deny',
      Action: 's3:DeleteObject',
      Resource: 'arn:aws:s3:::photos/kept',
    });
    const Objects = [{ Key: 'k', ETag: '"other"' }, { Key: 'k' }, { Key: 'kept' }];
    await send('DeleteObjects', { Delete: { Quiet: true, Objects } });
    expect((await awsLines(4)).map(brief)).toEqual([
      'REST.POST.MULTI_OBJECT_DELETE - 200 -',
      expect.stringMatching(/^BATCH.DELETE.OBJECT k 4/),
      'BATCH.DELETE.OBJECT k 204 -',
      'BATCH.DELETE.OBJECT kept 403 AccessDenied',
    ]);
    await access.stop();
    expect((await jsonLines())[0].delete_keys.slice(1)).toEqual([
      { key: 'k' },
      { key: 'kept', error: 'AccessDenied' },
    ]);
  });

  test('only a few of the denied keys of a batch deletion', async () => {
    await policyOn(Bucket, {
      Effect: 'Deny',
      Action: 's3:DeleteObject',
      Resource: 'arn:aws:s3:::photos/kept*',
    });
    const denied = Array.from({ length: 500 }, (_, n) => ({ Key: `kept${n}` }));
    await send('DeleteObjects', { Delete: { Objects: [...denied, { Key: 'k' }] } });
    await access.stop();
    const keys = (await jsonLines())[0].delete_keys.map(({ key }) => key);
    expect(keys).toEqual(['kept0', 'kept1', 'kept2', 'k']);
  });

  test('calls over NATS and through a gateway without a view, once each', async () => {
    const remote = await startGateway({ client: loggedByNodes(client) });
    await rawGet(remote.port, '/photos/k');
    await remote.close();
    await overNats('GetObject', { Key: 'k' });
    await overNats('DeleteObjects', { Delete: { Objects: [{ Key: 'k' }] } });
    const lines = await awsLines(4);
    expect(lines.map((line) => `${line.remote} ${line.requester} ${brief(line)}`)).toEqual([
      '127.0.0.1 - REST.GET.OBJECT k 403 AccessDenied',
      `- ${ACCOUNT} REST.GET.OBJECT k 200 -`,
      `- ${ACCOUNT} REST.POST.MULTI_OBJECT_DELETE - 200 -`,
      `- ${ACCOUNT} BATCH.DELETE.OBJECT k 204 -`,
    ]);
    await access.stop();
    expect((await jsonLines()).map(({ via }) => via)).toEqual(['nats', 'nats']);
  });

  test('without a log file, a NATS call makes a record only for a bucket with logging', async () => {
    const metadata = { viewedBucket: (name) => stores.metadata.heldBuckets.get(name) };
    const [clock, random] = [systemClock, systemRandom];
    const runtime = { clock, random, logger: silentLogger, metrics: createMetrics() };
    const sink = openAccessLog({ file: undefined, metadata }, runtime);
    const recorded = [];
    const table = withAccessLog(bench.table, { ...sink, add: ({ bucket }) => recorded.push(bucket) });
    const context = { requestId: 'r', accountId: ACCOUNT };
    for (const name of [Bucket, 'logs'])
      await table.HeadBucket({ operation: 'HeadBucket', parameters: { Bucket: name }, context });
    await sink.stop();
    expect(recorded).toEqual([Bucket]);
  });

  test('the index and error documents of a website', async () => {
    await policyOn(Bucket, { Effect: 'Allow', Action: 's3:GetObject' });
    const WebsiteConfiguration = { IndexDocument: { Suffix: 'k' }, ErrorDocument: { Key: 'k' } };
    await configure('PutBucketWebsite', { Bucket, WebsiteConfiguration });
    const tools = { clock: systemClock, random: systemRandom, logger: silentLogger, metrics };
    const credentials = new ConfiguredCredentials([]);
    const site = createGateway({
      ...tools,
      client,
      credentials,
      region: REGION,
      domains: [],
      onAccess: access.add,
    });
    const listener = await site.listen({ host: '127.0.0.1', port: 0 }, createWebsite([]));
    for (const target of ['/', '/none']) await rawGet(listener.port, target, 'Host: photos');
    await listener.close(500);
    expect((await awsLines(3)).map((line) => `${line.operation} ${line.key} ${line.status}`)).toEqual([
      'WEBSITE.GET.OBJECT k 200',
      'WEBSITE.GET.OBJECT none 404',
      'WEBSITE.GET.OBJECT k 200',
    ]);
  });

  test('reads by replication and deletions by lifecycle rules', async () => {
    await configure('PutBucketVersioning', { Bucket, VersioningConfiguration: { Status: 'Enabled' } });
    const object = { bucket: await bench.buckets.head(Bucket), key: 'k', conditions: {} };
    const { body } = await withLoggedReads(stores.objects, access).get(object);
    await collect(body.bytes, 100);
    const expiring = withLoggedExpiry(stores.objects, access);
    await expiring.remove({ ...object, requestId: 'r1' });
    await expiring.remove({ ...object, versionId: 'null', requestId: 'r2' });
    expect(await awsLines(3)).toMatchObject([
      { requester: 's3-replication', operation: 'REST.GET.OBJECT', key: 'k', size: '7' },
      { requester: 'AmazonS3', operation: 'S3.CREATE.DELETEMARKER', version: '-' },
      { requester: 'AmazonS3', operation: 'S3.EXPIRE.OBJECT', version: 'null' },
    ]);
  });
});

describe('the target bucket', () => {
  const encryptUnder = (KMSMasterKeyID) =>
    configure('PutBucketEncryption', {
      Bucket: 'logs',
      ServerSideEncryptionConfiguration: {
        Rules: [{ ApplyServerSideEncryptionByDefault: { SSEAlgorithm: 'aws:kms', KMSMasterKeyID } }],
      },
    });

  test('must exist in the account, and allow the caller to write under the prefix', async () => {
    const principalArn = `arn:aws:iam::${ACCOUNT}:user/limited`;
    bench.policies.set(principalArn, [{ bucket: Bucket, actions: ['s3:*'] }]);
    const refused = (...target) =>
      bench.refusalCode('PutBucketLogging', loggingOf(Bucket, ...target), { principalArn });
    expect(await refused('a/', 'nowhere')).toBe('InvalidTargetBucketForLogging');
    expect(await refused('a'.repeat(1000))).toBe('InvalidTargetBucketForLogging');
    expect(await refused('a/')).toBe('AccessDenied');
    await policyOn('logs', {
      Effect: 'Allow',
      Principal: { AWS: principalArn },
      Resource: 'arn:aws:s3:::logs/a/*',
    });
    expect(await refused('b/')).toBe('AccessDenied');
    await configure('PutBucketLogging', loggingOf(Bucket, 'a/'), { principalArn });
    expect((await send('GetBucketLogging')).LoggingEnabled).toEqual({
      TargetBucket: 'logs',
      TargetPrefix: 'a/',
    });
    const { keys } = await stores.context.kmsSecrets.answer({ action: 'create', account: ACCOUNT });
    await encryptUnder(keys[0].arn);
    expect(await refused('a/')).toBe('AccessDenied');
  });

  const fromSource = (name) => ({
    Effect: 'Allow',
    Principal: LOGGING_SERVICE,
    Condition: {
      ArnLike: { 'aws:SourceArn': `arn:aws:s3:::${name}` },
      StringEquals: { 'aws:SourceAccount': ACCOUNT },
    },
  });
  const offNetwork = { NotIpAddress: { 'aws:SourceIp': '10.0.0.0/8' } };
  test.each([
    ['a grant to others', 1, { Effect: 'Allow', Principal: { AWS: OTHER_ACCOUNT } }],
    ['a Deny for everyone', 0, { Effect: 'Deny' }],
    ['a Deny for the service', 0, { Effect: 'Deny', Principal: LOGGING_SERVICE }],
    ['a Deny without TLS', 1, { Effect: 'Deny', Condition: { Bool: { 'aws:SecureTransport': 'false' } } }],
    ['a Deny outside a network', 0, { Effect: 'Deny', Condition: offNetwork }],
    [
      'a Deny that exempts services',
      1,
      { Effect: 'Deny', Condition: { ...offNetwork, Bool: { 'aws:PrincipalIsAWSService': 'false' } } },
    ],
    ['a grant for this source', 1, fromSource(Bucket)],
    ['a grant for another source', 0, fromSource('copies')],
    ['a grant for another prefix', 0, { ...fromSource(Bucket), Resource: 'arn:aws:s3:::logs/other/*' }],
  ])('with %s receives %i logs', async (_, count, statement) => {
    await policyOn('logs', statement);
    await overNats('HeadBucket');
    expect(await deliveredKeys()).toHaveLength(count);
  });

  test('allows nothing to clients by a grant to the logging service', async () => {
    await policyOn('logs', { Effect: 'Allow', Principal: LOGGING_SERVICE });
    for (const account of [OTHER_ACCOUNT, undefined])
      expect(await bench.refusalCode('PutObject', { Bucket: 'logs', Key: 'x' }, { account, body: 'x' })).toBe(
        'AccessDenied',
      );
  });

  test('applies its default encryption, versioning and retention', async () => {
    await encryptUnder(undefined);
    await configure('PutBucketVersioning', {
      Bucket: 'logs',
      VersioningConfiguration: { Status: 'Enabled' },
    });
    const Rule = { DefaultRetention: { Mode: 'COMPLIANCE', Days: 1 } };
    const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled', Rule };
    await configure('PutObjectLockConfiguration', { Bucket: 'logs', ObjectLockConfiguration });
    await overNats('HeadBucket');
    const [Key] = await deliveredKeys();
    expect(Key).toMatch(/^photos\/\d{4}(-\d\d){5}-[0-9A-F]{16}$/);
    expect((await bench.ask('HeadObject', { Bucket: 'logs', Key })).result).toMatchObject({
      ServerSideEncryption: 'aws:kms',
      ObjectLockMode: 'COMPLIANCE',
      VersionId: expect.stringMatching(/.{8}/),
    });
  });

  test('receives nothing once another account owns its name', async () => {
    await overNats('HeadBucket');
    await bench.buckets.remove('logs');
    const other = { account: OTHER_ACCOUNT };
    await configure('CreateBucket', { Bucket: 'logs' }, other);
    await policyOn('logs', { Effect: 'Allow' }, other);
    expect(await deliveredKeys('', other)).toEqual([]);
  });

  test('receives refused lines later; the refusal is logged once and counted', async () => {
    await policyOn('logs', { Effect: 'Deny' });
    for (let round = 0; round < 2; round += 1) {
      await overNats('HeadBucket');
      await access.flush();
    }
    expect(warnings).toMatchObject([{ bucket: Bucket, target: 'logs', code: 'AccessDenied' }]);
    expect(await metrics.render()).toContain('predastore_bucket_log_failures_total{code="AccessDenied"} 2');
    await configure('DeleteBucketPolicy', { Bucket: 'logs' });
    expect(await awsLines(2)).toHaveLength(2);
  });
});
