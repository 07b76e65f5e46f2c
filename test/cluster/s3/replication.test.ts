// Two clusters: what is written at one site arrives at the other, whatever breaks between.

import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import {
  CompleteMultipartUploadCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteObjectCommand,
  DeleteObjectTaggingCommand,
  GetObjectAclCommand,
  GetObjectCommand,
  GetObjectTaggingCommand,
  HeadObjectCommand,
  ListObjectVersionsCommand,
  PutBucketReplicationCommand,
  PutBucketVersioningCommand,
  PutObjectAclCommand,
  PutObjectCommand,
  PutObjectLegalHoldCommand,
  PutObjectRetentionCommand,
  PutObjectTaggingCommand,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { expectFinding } from '../../support/findings.ts';
import { followRemedy, terminalOf } from '../../support/remedies.ts';
import { until } from '../../support/until.ts';

const Bucket = 'edge';
let centre;
let edge;

beforeAll(async () => {
  centre = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
  const site = (name) => `[[site]]
name = "${name}"
endpoint = "${centre.endpoint(1)}"
access_key_id = "${TEST_CREDENTIALS.accessKeyId}"
secret_access_key = "${TEST_CREDENTIALS.secretAccessKey}"
ca_file = "${join(centre.directory, 'certs', 'ca.pem')}"
`;
  const config = site('centre') + site('archive');
  edge = await TestCluster.start({ nodes: 3, dataShards: 2, parityShards: 1, config });
  for (const cluster of [centre, edge]) {
    await cluster.s3(1).send(new CreateBucketCommand({ Bucket }));
    const VersioningConfiguration = { Status: 'Enabled' };
    await cluster.s3(1).send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
  }
}, 180_000);
afterAll(async () => {
  await Promise.all([edge?.close(), centre?.close()]);
}, 60_000);

const put = (Key, Body, more = {}) => edge.s3(1).send(new PutObjectCommand({ Bucket, Key, Body, ...more }));
const head = (cluster, Key) => cluster.s3(1, 5).send(new HeadObjectCommand({ Bucket, Key }));
const replicate = (rule, more = {}) => replicateTo([{ ...rule, ID: 'all' }], more);
const replicateTo = (rules, more = {}) =>
  edge.s3(1).send(
    new PutBucketReplicationCommand({
      Bucket,
      ReplicationConfiguration: {
        Role: 'arn:aws:iam::111111111111:role/any',
        Rules: rules.map((rule) => ({ Priority: 1, Status: 'Enabled', Filter: {}, ...rule })),
      },
      ...more,
    }),
  );

async function versions(cluster) {
  const { Versions = [], DeleteMarkers = [] } = await cluster
    .s3(1, 5)
    .send(new ListObjectVersionsCommand({ Bucket }));
  return [...Versions, ...DeleteMarkers].map(({ Key, VersionId, IsLatest, LastModified, Size }) =>
    [Key, VersionId, IsLatest, LastModified.toISOString(), Size].join(' '),
  );
}

/** Everything is there, in the same order, with the same names and times. */
async function untilSame() {
  await until(async () => {
    const [here, there] = await Promise.all([versions(edge), versions(centre)]);
    return here.length > 0 && here.join() === there.join();
  });
}

test('a rule needs a site that the configuration names', async () => {
  const rule = { DeleteMarkerReplication: { Status: 'Enabled' } };
  const nowhere = replicate({ ...rule, Destination: { Bucket: 'arn:aws:s3:moon::edge' } });
  await expect(nowhere).rejects.toMatchObject({
    name: 'InvalidRequest',
    message: expect.stringContaining('centre'),
  });
});

test('versions, markers and their metadata are replicated, including those older than the rule', async () => {
  await put('old', 'from before');
  await replicate({
    DeleteMarkerReplication: { Status: 'Enabled' },
    ExistingObjectReplication: { Status: 'Enabled' },
    Destination: { Bucket: `arn:aws:s3:centre::${Bucket}` },
  });
  const body = randomBytes(3_000_000);
  await put('a/käse +.bin', body, {
    Metadata: { origin: 'Zürich' },
    ContentType: 'x/y',
    Tagging: 'a=b&c=d%20e',
  });
  for (const text of ['one', 'two', 'three']) await put('again', text);
  await edge.s3(2).send(new DeleteObjectCommand({ Bucket, Key: 'again' }));
  await untilSame();
  const copy = await centre.s3(1).send(new GetObjectCommand({ Bucket, Key: 'a/käse +.bin' }));
  expect(Buffer.from(await copy.Body.transformToByteArray()).equals(body)).toBe(true);
  expect(copy).toMatchObject({
    ReplicationStatus: 'REPLICA',
    Metadata: (await head(edge, 'a/käse +.bin')).Metadata,
    ContentType: 'x/y',
    TagCount: 2,
  });
  await until(async () => (await head(edge, 'a/käse +.bin')).ReplicationStatus === 'COMPLETED');
}, 90_000);

test('a multipart object is replicated whole, and is not sent again if it is already there', async () => {
  const half = randomBytes(5 * 1024 * 1024);
  const { UploadId } = await edge.s3(1).send(new CreateMultipartUploadCommand({ Bucket, Key: 'parts' }));
  const Parts = [];
  for (const PartNumber of [1, 2]) {
    const part = { Bucket, Key: 'parts', UploadId, PartNumber, Body: half };
    Parts.push({ PartNumber, ETag: (await edge.s3(1).send(new UploadPartCommand(part))).ETag });
  }
  const upload = { Bucket, Key: 'parts', UploadId, MultipartUpload: { Parts } };
  await edge.s3(1).send(new CompleteMultipartUploadCommand(upload));
  await untilSame();
  const copy = await centre.s3(1).send(new GetObjectCommand({ Bucket, Key: 'parts' }));
  const bytes = Buffer.from(await copy.Body.transformToByteArray());
  expect(bytes.equals(Buffer.concat([half, half]))).toBe(true);
}, 60_000);

test('a checksum that cannot be derived from the parts of the copy is replicated too', async () => {
  const { ETag, ChecksumSHA256 } = await put('sha', randomBytes(9_000_000), { ChecksumAlgorithm: 'SHA256' });
  await until(async () => (await head(edge, 'sha')).ReplicationStatus === 'COMPLETED');
  const copy = await centre
    .s3(1)
    .send(new HeadObjectCommand({ Bucket, Key: 'sha', ChecksumMode: 'ENABLED' }));
  expect(copy).toMatchObject({ ETag, ChecksumSHA256, ChecksumType: 'FULL_OBJECT' });
}, 60_000);

test('a replicated bucket cannot be suspended, nor have two rules of one priority for a destination', async () => {
  const suspension = new PutBucketVersioningCommand({
    Bucket,
    VersioningConfiguration: { Status: 'Suspended' },
  });
  await expect(edge.s3(1).send(suspension)).rejects.toMatchObject({ name: 'InvalidBucketState' });
  const Destination = { Bucket: `arn:aws:s3:centre::${Bucket}` };
  await expect(
    replicateTo([{ Destination }, { Destination, Filter: { Prefix: 'a' } }]),
  ).rejects.toMatchObject({
    name: 'InvalidRequest',
    message: expect.stringContaining('duplicate priority'),
  });
});

test('what the other site lost is found, and copied again', async () => {
  const { VersionId } = await put('lost', 'there');
  await until(async () => (await head(edge, 'lost')).ReplicationStatus === 'COMPLETED');
  await centre.s3(1).send(new DeleteObjectCommand({ Bucket, Key: 'lost', VersionId }));
  await edge.predastore('replication', 'verify');
  await until(async () => (await head(centre, 'lost')).VersionId === VersionId);
}, 60_000);

test('while the other site is away writes go on, and everything arrives once it is back', async () => {
  await centre.powerOff(1);
  await Promise.all(Array.from({ length: 40 }, (_, index) => put(`away/${index}`, String(index))));
  expect((await head(edge, 'away/7')).ReplicationStatus).toBe('PENDING');
  // Another node goes on with it.
  await edge.powerOff(1);
  await edge.restart(1);
  await centre.restart(1);
  await untilSame();
}, 180_000);

test('a version that was written at both sites converges, whichever write came first', async () => {
  const site = centre.s3(1);
  await site.send(new PutObjectCommand({ Bucket, Key: 'both', Body: 'centre' }));
  const later = await put('both', 'edge');
  await until(async () => (await head(centre, 'both')).VersionId === later.VersionId);
  const first = await put('turned', 'edge');
  // Arrives after a version that is newer.
  await edge.predastore('replication', 'pause');
  await until(async () => (await edge.predastore('replication')).text.startsWith('paused'));
  const older = await put('late', 'edge');
  const newer = await site.send(new PutObjectCommand({ Bucket, Key: 'late', Body: 'centre' }));
  for (const node of [1, 2, 3]) await expectFinding(edge, node, 'replication-paused', 'warning');
  await followRemedy(terminalOf(edge), 'status', '"predastore replication resume"', ({ run }) =>
    run('predastore replication resume'),
  );
  await until(async () => (await head(edge, 'late')).ReplicationStatus === 'COMPLETED');
  const { Versions } = await site.send(new ListObjectVersionsCommand({ Bucket, Prefix: 'late' }));
  expect(Versions.map(({ VersionId, IsLatest }) => [VersionId, IsLatest])).toEqual([
    [newer.VersionId, true],
    [older.VersionId, false],
  ]);
  expect(first.VersionId).toBeDefined();
}, 120_000);

describe('a bucket with locks and ACLs', () => {
  const at = { Bucket: 'deeds', Key: 'deed' };
  const until2100 = new Date('2100-01-01T00:00:00Z');

  beforeAll(async () => {
    for (const cluster of [centre, edge])
      for (const name of ['deeds', 'more-deeds'])
        await cluster.s3(1).send(
          new CreateBucketCommand({
            Bucket: name,
            ObjectLockEnabledForBucket: true,
            ObjectOwnership: 'ObjectWriter',
          }),
        );
    const Destination = { Bucket: 'arn:aws:s3:centre::deeds' };
    const other = { Bucket: 'arn:aws:s3:archive::more-deeds', StorageClass: 'STANDARD_IA' };
    const rules = [{ Destination }, { Destination: other, Filter: { Prefix: 'de' } }];
    await replicateTo(rules, { Bucket: 'deeds' });
  });

  test('is replicated to two destinations, and later changes follow without resending the data', async () => {
    const site = edge.s3(1);
    const { VersionId } = await site.send(
      new PutObjectCommand({ ...at, Body: randomBytes(2_000_000), Tagging: 'a=b', ACL: 'public-read' }),
    );
    const status = async () => (await site.send(new HeadObjectCommand(at))).ReplicationStatus;
    await until(async () => (await status()) === 'COMPLETED');
    const version = { ...at, VersionId };
    const before = await edgeBytes();
    await site.send(
      new PutObjectTaggingCommand({ ...version, Tagging: { TagSet: [{ Key: 'c', Value: 'ü' }] } }),
    );
    const Retention = { Mode: 'GOVERNANCE', RetainUntilDate: until2100 };
    await site.send(new PutObjectRetentionCommand({ ...version, Retention }));
    await site.send(new PutObjectLegalHoldCommand({ ...version, LegalHold: { Status: 'ON' } }));
    await site.send(new PutObjectAclCommand({ ...version, ACL: 'authenticated-read' }));
    await until(async () => (await status()) === 'COMPLETED');
    for (const Bucket of ['deeds', 'more-deeds']) {
      const copy = { ...version, Bucket };
      const there = centre.s3(1);
      expect((await there.send(new GetObjectTaggingCommand(copy))).TagSet).toEqual([
        { Key: 'c', Value: 'ü' },
      ]);
      expect(await there.send(new HeadObjectCommand(copy))).toMatchObject({
        ObjectLockMode: 'GOVERNANCE',
        ObjectLockRetainUntilDate: until2100,
        ObjectLockLegalHoldStatus: 'ON',
        ReplicationStatus: 'REPLICA',
      });
      const { Grants } = await there.send(new GetObjectAclCommand(copy));
      expect(Grants.map(({ Grantee }) => Grantee.URI?.split('/').at(-1))).toContain('AuthenticatedUsers');
    }
    expect(await edgeBytes()).toBe(before);
    // A retention that is taken away, and tags.
    const BypassGovernanceRetention = true;
    await site.send(new PutObjectRetentionCommand({ ...version, Retention: {}, BypassGovernanceRetention }));
    await site.send(new DeleteObjectTaggingCommand(version));
    await until(async () => {
      const { TagCount, ObjectLockMode } = await centre.s3(1).send(new HeadObjectCommand(version));
      return TagCount === undefined && ObjectLockMode === undefined;
    });
  }, 90_000);
});

/** That were copied, by all nodes. */
async function edgeBytes() {
  const states = await Promise.all([1, 2, 3].map((node) => edge.ask(node, 'AdminReplication')));
  return states.reduce((sum, state) => sum + state.copied_bytes, 0);
}

test('KMS-encrypted objects are replicated only if a rule says so, and are encrypted at the destination', async () => {
  const { code, text } = await centre.predastore('kms', 'add', '--alias', 'copies', '--json');
  expect(code).toBe(0);
  const [{ arn: ReplicaKmsKeyID }] = JSON.parse(text);
  const secret = { ServerSideEncryption: 'aws:kms' };
  await put('stays', 'secret', secret);
  expect((await head(edge, 'stays')).ReplicationStatus).toBeUndefined();
  const rule = {
    Destination: { Bucket: 'arn:aws:s3:centre::edge', EncryptionConfiguration: { ReplicaKmsKeyID } },
  };
  await expect(replicate(rule)).rejects.toMatchObject({ name: 'InvalidRequest' });
  const SourceSelectionCriteria = { SseKmsEncryptedObjects: { Status: 'Enabled' } };
  await followRemedy(terminalOf(edge), 'status', 'names them, each with its remedy', async ({ run }) => {
    expect(await run('predastore replication list')).toMatch(/stays.*the rule needs SseKmsEncryptedObjects/s);
    await replicate({ ...rule, SourceSelectionCriteria });
  });
  const { ETag } = await put('leaves', 'secret', secret);
  await until(async () => (await head(edge, 'leaves')).ReplicationStatus === 'COMPLETED');
  expect(await head(centre, 'leaves')).toMatchObject({ ...secret, ETag, SSEKMSKeyId: ReplicaKmsKeyID });
}, 60_000);

test('a missing destination bucket makes versions fail, until an operator lists and retries them', async () => {
  const at = { Bucket: 'orphan' };
  const create = async (cluster) => {
    await cluster.s3(1).send(new CreateBucketCommand(at));
    await cluster
      .s3(1)
      .send(new PutBucketVersioningCommand({ ...at, VersioningConfiguration: { Status: 'Enabled' } }));
  };
  await create(edge);
  await replicate({ Destination: { Bucket: 'arn:aws:s3:centre::orphan' } }, at);
  const stateOf = async (Key) =>
    (await edge.s3(1).send(new HeadObjectCommand({ ...at, Key }))).ReplicationStatus;
  const untilAll = (state) =>
    until(async () => (await stateOf('a')) === state && (await stateOf('b')) === state);
  for (const key of ['a', 'b']) await put(key, key, at);
  await untilAll('FAILED');
  const status = await edge.predastore('replication', '--caught-up');
  expect(status).toMatchObject({ code: 1, text: expect.stringContaining('2 versions failed') });
  const misspelt = await edge.predastore('replication', '--caught-up', '--site', 'center');
  expect(misspelt.code).not.toBe(0);
  expect(misspelt.text).toContain('there is no site named center');
  const listed = await edge.predastore('replication', 'list', '--bucket', 'orphan', '--limit', '1', '--json');
  const { versions: first, next: after } = JSON.parse(listed.text);
  // A node that does not replicate can list too.
  for (const node of [1, 2]) {
    const { versions: rest } = await edge.ask(node, 'AdminReplicationList', { bucket: 'orphan', after });
    const failure = { site: 'centre', state: 'failed', reason: 'NoSuchBucket' };
    expect([...first, ...rest]).toMatchObject(['a', 'b'].map((key) => ({ key, ...failure })));
  }
  await followRemedy(terminalOf(edge), 'status', 'Remove the causes that', async ({ run }) => {
    expect(await run('predastore replication list')).toContain('NoSuchBucket');
    await create(centre);
    const elsewhere = await edge.predastore('replication', 'retry', '--bucket', Bucket);
    expect(elsewhere).toEqual({ code: 0, text: '0 failed versions are pending again\n' });
    expect(await run('predastore replication retry')).toBe('2 failed versions are pending again\n');
  });
  await untilAll('COMPLETED');
}, 90_000);

test('a second tenant replicates only through its own site, which is added and withdrawn at run time', async () => {
  const account = '444455556666';
  const at = { Bucket: 'tenant' };
  const tenantAt = async (cluster) => {
    const key = await cluster.ask(1, 'AdminCreateKey', { account });
    const s3 = cluster.s3(1, 5, { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key });
    await s3.send(new CreateBucketCommand(at));
    await s3.send(new PutBucketVersioningCommand({ ...at, VersioningConfiguration: { Status: 'Enabled' } }));
    return { s3, key };
  };
  const [here, there] = await Promise.all([tenantAt(edge), tenantAt(centre)]);
  const install = (arn) => {
    const Rules = [{ Status: 'Enabled', Prefix: '', Destination: { Bucket: arn } }];
    return here.s3.send(
      new PutBucketReplicationCommand({ ...at, ReplicationConfiguration: { Role: '', Rules } }),
    );
  };
  await expect(install('arn:aws:s3:centre::edge')).rejects.toMatchObject({ name: 'AccessDenied' });
  const secretFile = join(edge.directory, 'tenant.secret');
  await writeFile(secretFile, there.key.secret_access_key, { mode: 0o600 });
  const added = await edge.predastore(
    ...['replication', 'site', 'add', 'own', '--endpoint', centre.endpoint(1), '--account', account],
    ...['--access-key-id', there.key.access_key_id, '--secret-file', secretFile],
    ...['--site-ca', join(centre.directory, 'certs', 'ca.pem')],
  );
  expect(added).toMatchObject({ code: 0, text: expect.stringContaining(`accounts  ${account}`) });
  await install('arn:aws:s3:::tenant');
  const write = (Key) => here.s3.send(new PutObjectCommand({ ...at, Key, Body: Key }));
  const hasArrived = (Key) => there.s3.send(new HeadObjectCommand({ ...at, Key })).then(Boolean, () => false);
  await write('first');
  await until(() => hasArrived('first'));

  await edge.ask(2, 'AdminSetSite', { name: 'own', accounts: [] });
  await write('second');
  await until(async () => (await edge.predastore('replication')).text.includes('does not serve account'));
  expect(await hasArrived('second')).toBe(false);
  await edge.ask(3, 'AdminSetSite', { name: 'own', accounts: [account] });
  await until(() => hasArrived('second'));
}, 120_000);
