// Two clusters of three nodes and a bad line each way: whatever they do, and whichever node dies on the way,
// both sites end with the same versions and the same bytes. From the centre copies go over HTTPS. From the
// edge they go over QUIC, or over HTTPS without the native core.
//
// With FAULTS_SECONDS trouble goes on at random for so long (`make test-faults`).

import { createHash, randomBytes } from 'node:crypto';
import { copyFile, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  CompleteMultipartUploadCommand,
  CreateBucketCommand,
  CreateMultipartUploadCommand,
  DeleteBucketReplicationCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  GetObjectTaggingCommand,
  HeadObjectCommand,
  ListMultipartUploadsCommand,
  ListObjectVersionsCommand,
  PutBucketReplicationCommand,
  PutBucketVersioningCommand,
  PutObjectCommand,
  PutObjectLockConfigurationCommand,
  PutObjectTaggingCommand,
  UploadPartCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { PROFILES } from '../../support/faults/links.ts';
import { SiteLine } from '../../support/faults/site-line.ts';
import { commandsIn, runCommand } from '../../support/manual-steps.ts';
import { SeededChance } from '../../support/seeded-chance.ts';
import { nativeCore } from '../../../src/base/native/addon.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { until } from '../../support/until.ts';

const MIB = 1024 * 1024;
const Bucket = 'film';
/** A large body takes some seconds. */
const THIN = { ...PROFILES.lan, delayMs: 10, bytesPerSecond: 8 * MIB };
const ENABLED = { Status: 'Enabled' };
const chance = new SeededChance(process.env['FAULTS_SEED'] || 'two-sites');
/** What is written meanwhile has to be copied afterwards. */
const seconds = Number(process.env['FAULTS_SECONDS'] ?? 0);
/** With the core, one direction uses QUIC and the other HTTPS, so a run without it would add nothing. */
const withCore = nativeCore === null ? test.skip : test;
let centre;
let edge;
/** From the edge to the centre, and back. */
let line;
let lineBack;
let certificates;

beforeAll(async () => {
  certificates = await mkdtemp(join(tmpdir(), 'predastore-sites-'));
  [line, lineBack] = [await SiteLine.open(chance), await SiteLine.open(chance)];
  const siteAt = (name, { endpoint }, more = '') => `[[site]]
name = "${name}"
endpoint = "${endpoint}"
access_key_id = "${TEST_CREDENTIALS.accessKeyId}"
secret_access_key = "${TEST_CREDENTIALS.secretAccessKey}"
ca_file = "${join(certificates, `${name}.pem`)}"
${more}`;
  const three = { nodes: 3, dataShards: 2, parityShards: 1 };
  [centre, edge] = await Promise.all([
    TestCluster.start({ ...three, config: siteAt('edge', lineBack, 'quic_port = 0') }),
    TestCluster.start({ ...three, config: siteAt('centre', line) }),
  ]);
  for (const [name, cluster, way] of [
    ['centre', centre, line],
    ['edge', edge, lineBack],
  ]) {
    await copyFile(join(cluster.directory, 'certs', 'ca.pem'), join(certificates, `${name}.pem`));
    way.leadTo(cluster.endpoint(1));
    await makeBucket(cluster);
  }
  for (const cluster of [centre, edge])
    await replicate(cluster, { SourceSelectionCriteria: { ReplicaModifications: ENABLED } });
}, 180_000);
afterAll(async () => {
  for (const way of [line, lineBack]) await way?.close();
  await Promise.all([edge?.close(), centre?.close()]);
  await rm(certificates, { recursive: true });
}, 60_000);

async function makeBucket(cluster) {
  await cluster.s3(1).send(new CreateBucketCommand({ Bucket }));
  await cluster.s3(1).send(new PutBucketVersioningCommand({ Bucket, VersioningConfiguration: ENABLED }));
}

async function replicate(cluster, more) {
  const Destination = { Bucket: `arn:aws:s3:::${Bucket}` };
  const rule = { ...ENABLED, Filter: {}, DeleteMarkerReplication: ENABLED, Destination, ...more };
  const ReplicationConfiguration = { Role: '', Rules: [rule] };
  await cluster.s3(1, 5).send(new PutBucketReplicationCommand({ Bucket, ReplicationConfiguration }));
}

async function uploadInParts(Key, parts, bucket = Bucket) {
  const client = edge.s3(1, 5);
  const { UploadId } = await client.send(new CreateMultipartUploadCommand({ Bucket: bucket, Key }));
  const Parts = [];
  for (const [index, Body] of parts.entries()) {
    const part = { Bucket: bucket, Key, UploadId, PartNumber: index + 1, Body };
    const { ETag, ChecksumCRC32 } = await client.send(new UploadPartCommand(part));
    Parts.push({ PartNumber: index + 1, ETag, ChecksumCRC32 });
  }
  const upload = { Bucket: bucket, Key, UploadId, MultipartUpload: { Parts } };
  await client.send(new CompleteMultipartUploadCommand(upload));
}

/** Of the whole bucket, or of what begins with a prefix. */
async function list(cluster, Prefix) {
  const client = cluster.s3(1, 5);
  const found = [];
  let page = {};
  do {
    const { NextKeyMarker: KeyMarker, NextVersionIdMarker: VersionIdMarker } = page;
    page = await client.send(new ListObjectVersionsCommand({ Bucket, Prefix, KeyMarker, VersionIdMarker }));
    found.push(...(page.Versions ?? []), ...(page.DeleteMarkers ?? []));
  } while (page.IsTruncated);
  return found;
}

async function versions(cluster) {
  return (await list(cluster)).map(({ Key, VersionId, IsLatest, LastModified, Size, ETag }) =>
    [Key, VersionId, IsLatest, LastModified.toISOString(), Size, ETag].join(' '),
  );
}

/** Both sites have the same versions under the same names, times and entity tags, and nothing half. */
async function untilSame(limitMs) {
  await until(async () => {
    const [here, there] = await Promise.all([versions(edge), versions(centre)]);
    return here.length > 0 && here.join() === there.join();
  }, limitMs);
  const { Uploads = [] } = await centre.s3(1).send(new ListMultipartUploadsCommand({ Bucket }));
  expect(Uploads).toEqual([]);
}

async function digestAt(cluster, Key, VersionId) {
  const { Body } = await cluster.s3(1, 5).send(new GetObjectCommand({ Bucket, Key, VersionId }));
  const hash = createHash('sha256');
  for await (const piece of Body) hash.update(piece);
  return hash.digest('hex');
}

/** What the versions under a prefix hold, and their tags. */
async function contents(cluster, Prefix) {
  const client = cluster.s3(1, 5);
  const texts = [];
  for (const { Key, VersionId, Size } of await list(cluster, Prefix)) {
    // A delete marker.
    if (Size === undefined) continue;
    const { TagSet } = await client.send(new GetObjectTaggingCommand({ Bucket, Key, VersionId }));
    const digest = await digestAt(cluster, Key, VersionId);
    texts.push([Key, VersionId, digest, ...TagSet.map(({ Value }) => Value)].join(' '));
  }
  return texts;
}

/** The node that replicates at a site, once one does, by the way that is asked for. */
async function copying(cluster, asked) {
  let found;
  await until(async () => {
    for (const node of [1, 2, 3]) {
      const answer = await cluster.ask(node, 'AdminReplication').catch(() => undefined);
      const isAsked = asked === undefined || answer?.sites.every(({ way }) => way === asked);
      if (answer?.state === 'copying' && isAsked) found = node;
    }
    return found !== undefined;
  });
  return found;
}

/** kill -9 of a whole machine, which comes back. */
async function kill(cluster, node) {
  await cluster.powerOff(node);
  await cluster.restart(node);
}

test('large transfers resume when links drop and machines die at either site', async () => {
  for (const way of [line, lineBack]) way.shape(THIN);
  const whole = randomBytes(40 * MIB);
  const back = randomBytes(12 * MIB);
  const parts = [randomBytes(6 * MIB), randomBytes(5 * MIB), randomBytes(9 * MIB + 1)];
  const before = line.sentBytes;
  await centre.s3(2).send(new PutObjectCommand({ Bucket, Key: 'back', Body: back }));
  await edge.s3(1).send(new PutObjectCommand({ Bucket, Key: 'whole', Body: whole }));
  await uploadInParts('parts', parts);
  const has = (mib) => until(() => Promise.resolve(line.sentBytes - before > mib * MIB));
  await has(10);
  const edgeWay = nativeCore === null ? 'https' : 'quic';
  await until(async () => {
    const { sites } = await edge.ask(await copying(edge), 'AdminReplication');
    return sites.some(({ way }) => way === edgeWay);
  });
  for (const way of [line, lineBack]) {
    way.cut();
    way.mend();
  }
  await has(20);
  // The other end of the line.
  await kill(centre, 1);
  await has(36);
  await kill(edge, await copying(edge));
  await untilSame();
  await copying(centre, 'https');
  const sizeBytes = whole.length + parts.reduce((sum, { length }) => sum + length, 0);
  for (const [cluster, Key, body] of [
    [centre, 'whole', whole],
    [centre, 'parts', Buffer.concat(parts)],
    [edge, 'back', back],
  ])
    expect(await digestAt(cluster, Key)).toBe(createHash('sha256').update(body).digest('hex'));
  const there = await centre.s3(1).send(new HeadObjectCommand({ Bucket, Key: 'parts', PartNumber: 2 }));
  expect(there).toMatchObject({ PartsCount: 3, ContentLength: 5 * MIB, ReplicationStatus: 'REPLICA' });
  // At most the parts under way at each of two deaths.
  expect(line.sentBytes - before - sizeBytes).toBeLessThan(48 * MIB);
}, 240_000);

/**
 * Both sites write the same keys for some seconds; on a slow machine for longer, so that there is enough to
 * disagree about.
 */
async function writeAtBoth(forMs) {
  const endsMs = Date.now() + forMs;
  const write = async (cluster) => {
    const client = cluster.s3(1, 5);
    for (let requests = 0; requests < 8 || Date.now() < endsMs; requests += 1) {
      const at = { Bucket, Key: `both/${chance.integer(0, 5)}` };
      const Tagging = { TagSet: [{ Key: 'k', Value: String(chance.integer(0, 1e9)) }] };
      const kind = chance.integer(0, 9);
      const done =
        kind === 0
          ? client.send(new DeleteObjectCommand(at))
          : kind < 4
            ? client.send(new PutObjectTaggingCommand({ ...at, Tagging }))
            : client.send(new PutObjectCommand({ ...at, Body: randomBytes(chance.integer(0, 8_000)) }));
      // Tags of what is not there, or the node is down: whatever came of it, both sites have to agree.
      await done.catch(() => undefined);
      await systemClock.sleep(150);
    }
  };
  await Promise.all([centre, edge].map(write));
}

/** Something bad, and its end. */
async function trouble() {
  const [cluster, way] = [chance.pick([edge, centre]), chance.pick([line, lineBack])];
  const node = chance.integer(1, 3);
  const kind = chance.integer(0, 5);
  if (kind === 0) return kill(cluster, node);
  if (kind === 1) return cluster.killNats(node);
  if (kind === 2) {
    await cluster.killProcess(node);
    return cluster.restart(node);
  }
  way.shape(PROFILES[chance.pick(['lan', 'wan', 'lteDegraded', 'satcom'])]);
  way.cut(chance.pick(['silent', 'refused']));
  await systemClock.sleep(chance.integer(100, 10_000));
  return way.mend();
}

withCore(
  'two sites that write the same keys converge despite every kind of link fault',
  async () => {
    const ways = [line, lineBack];
    for (const profile of [PROFILES.lteDegraded, PROFILES.satcom]) {
      for (const way of ways) way.shape(profile);
      await writeAtBoth(2_000);
    }
    for (const way of ways) way.shape(PROFILES.wan);
    const flapping = writeAtBoth(2_000);
    for (let flap = 0; flap < 4; flap += 1) {
      for (const way of ways) way.cut(chance.pick(['silent', 'refused']));
      await systemClock.sleep(300);
      for (const way of ways) way.mend();
      await systemClock.sleep(200);
    }
    await flapping;
    const endsMs = Date.now() + seconds * 1000;
    while (Date.now() < endsMs) await Promise.all([writeAtBoth(5_000), trouble()]);
    // The sites are disconnected for a long time, and the replicating node dies.
    for (const way of ways) way.cut();
    await writeAtBoth(2_000);
    const node = await copying(edge);
    await edge.powerOff(node);
    for (const way of ways) way.shape(PROFILES.wan);
    for (const way of ways) way.mend();
    await edge.restart(node);
    await untilSame(60_000 + seconds * 1000);
    const both = () => Promise.all([edge, centre].map((cluster) => contents(cluster, 'both/')));
    // Whatever still differs then is shown.
    await until(async () => {
      const [here, there] = await both();
      return here.join() === there.join();
    }).catch(() => undefined);
    const [here, there] = await both();
    expect(here).toEqual(there);
    expect(here.length).toBeGreaterThan(20);
  },
  180_000 + seconds * 2_000,
);

/** Writes one object of every class into a new bucket. */
async function writeEveryClass(cluster, at) {
  const client = cluster.s3(1, 5);
  const put = (Key, more = {}) =>
    client.send(new PutObjectCommand({ ...at, Key, Body: randomBytes(100), ...more }));
  await client.send(new CreateBucketCommand(at));
  for (const Key of ['before versioning', 'replaced', 'deleted']) await put(Key);
  await client.send(new PutBucketVersioningCommand({ ...at, VersioningConfiguration: ENABLED }));
  const ObjectLockConfiguration = { ObjectLockEnabled: 'Enabled' };
  await client.send(new PutObjectLockConfigurationCommand({ ...at, ObjectLockConfiguration }));
  await put('replaced');
  await client.send(new DeleteObjectCommand({ ...at, Key: 'deleted' }));
  await put('plain', { Tagging: 'a=b' });
  await put('kms', { ServerSideEncryption: 'aws:kms' });
  const lock = { ObjectLockMode: 'COMPLIANCE', ObjectLockRetainUntilDate: new Date('2100-01-01') };
  await put('locked', { ...lock, ObjectLockLegalHoldStatus: 'ON' });
  await uploadInParts('parts', [randomBytes(5 * MIB), randomBytes(1)], at.Bucket);
}

/** What clients can read of every version. A replica of a null version has an id, so ids are left out. */
async function everythingIn(cluster, at) {
  const client = cluster.s3(1, 5);
  const { Versions, DeleteMarkers } = await client.send(new ListObjectVersionsCommand(at));
  const found = DeleteMarkers.map(({ Key, IsLatest, LastModified }) => [Key, IsLatest, LastModified]);
  for (const { Key, VersionId, IsLatest, LastModified, ETag } of Versions) {
    const object = await client.send(new GetObjectCommand({ ...at, Key, VersionId }));
    const bytes = await object.Body.transformToByteArray();
    const lock = [object.ObjectLockMode, object.ObjectLockRetainUntilDate, object.ObjectLockLegalHoldStatus];
    const digest = createHash('sha256').update(bytes).digest('hex');
    found.push([
      Key,
      IsLatest,
      LastModified,
      ETag,
      digest,
      object.ServerSideEncryption,
      object.TagCount,
      ...lock,
    ]);
  }
  return found;
}

/**
 * Runs the commands of the manual that fill the empty site `to` from `from`, which reaches it over `link`.
 */
async function fillAsDocumented({ from, to, link, name }) {
  const steps = commandsIn('docs/guide/replication.md', 'Failover and disaster recovery');
  const [atNewSite, atSurvivor, [check]] = steps.map((commands) =>
    commands.map((words) => words.map((word) => word.replace(/^rebuilt$|(?<=:)rebuilt(?=:)/, name))),
  );
  const account = { 111122223333: TEST_CREDENTIALS.accountId };
  let output;
  for (const command of atNewSite) output = await runCommand(to, command, account);
  const [, keyId, secret] = /KEY_ID='?(\w+).*ACCESS_KEY='?([^'\s]+)/s.exec(output);
  const secretFile = join(certificates, `${name}.secret`);
  await writeFile(secretFile, secret, { mode: 0o600 });
  const examples = {
    ...account,
    'https://10.9.0.2:8443': link.endpoint,
    'PDSK…': keyId,
    'rebuilt.secret': secretFile,
    'rebuilt-ca.pem': join(to.directory, 'certs', 'ca.pem'),
  };
  for (const command of atSurvivor) await runCommand(from, command, examples);
  await until(() => runCommand(from, check), 60_000 + seconds * 3_000);
}

withCore(
  'a site that is rebuilt as the manual says gets every class of object',
  async () => {
    for (const way of [line, lineBack]) way.shape(PROFILES.lan);
    for (const cluster of [edge, centre])
      await cluster.s3(1, 5).send(new DeleteBucketReplicationCommand({ Bucket }));
    const at = { Bucket: 'photos' };
    await writeEveryClass(edge, at);
    await fillAsDocumented({ from: edge, to: centre, link: line, name: 'survivor' });
    const before = await everythingIn(edge, at);
    expect(before).toHaveLength(9);
    expect(await everythingIn(centre, at)).toEqual(before);

    const lost = edge;
    await Promise.all([1, 2, 3].map((node) => lost.powerOff(node)));
    const client = centre.s3(1, 5);
    await client.send(
      new PutObjectCommand({ ...at, Key: 'kms', Body: 'later', ServerSideEncryption: 'aws:kms' }),
    );
    await client.send(new DeleteObjectCommand({ ...at, Key: 'plain' }));
    edge = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0 });
    await lost.close();
    lineBack.leadTo(edge.endpoint(1));
    await fillAsDocumented({ from: centre, to: edge, link: lineBack, name: 'rebuilt' });
    // No waiting here: the status said that everything has arrived.
    const after = await everythingIn(edge, at);
    expect(after).toHaveLength(11);
    expect(after).toEqual(await everythingIn(centre, at));
  },
  180_000 + seconds * 3_000,
);
