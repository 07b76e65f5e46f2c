// The procedure of recovery.md brings lost versions back from a second site and changes nothing else, and
// a refill of whole buckets first shows what it changes. The tests build on each other. `photos` is replicated
// in both directions, and `reports` only from the centre to `copies` at the edge.

import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { documentedCommands } from '../../support/documented-commands.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { Terminal } from '../../support/terminal.ts';
import { until } from '../../support/until.ts';

const WAIT_MS = 120_000;
const ENABLED = { Status: 'Enabled' } as const;
const REFILL = ['replication', 'verify', '--refill', '--site', 'edge'];
const [SAVE, SEND_BACK, DISCARD, WAIT] = documentedCommands('recovery.md', 'From a second site', 4);

jest.setTimeout(2 * WAIT_MS);
let machines: Machines;
let edge: Machine, centre: Machine;
let atEdge, atCentre;
let disks = 1;

async function addSite(source: Machine, name: string, destination: Machine): Promise<void> {
  const key = await destination.json(
    'key',
    'add',
    '--replication',
    '--bucket',
    'photos',
    '--bucket',
    'copies',
  );
  const secret = join(source.directory, 'secret');
  writeFileSync(secret, key.secret_access_key, { mode: 0o600 });
  await source.json(
    ...['replication', 'site', 'add', name, '--endpoint', destination.endpoint, '--account', '*'],
    ...['--site-ca', join(destination.configDir, 'ca.pem'), '--access-key-id', key.access_key_id],
    ...['--secret-file', secret],
  );
}

function addRule(s3, Bucket: string, site: string, to: string) {
  const rule = {
    ...{ ...ENABLED, Priority: 1, Filter: {} },
    ...{ DeleteMarkerReplication: ENABLED, ExistingObjectReplication: ENABLED },
    Destination: { Bucket: `arn:aws:s3:${site}::${to}` },
  };
  return s3.putBucketReplication({ Bucket, ReplicationConfiguration: { Role: '', Rules: [rule] } });
}

async function caughtUp(): Promise<void> {
  for (const machine of [edge, centre])
    await until(() => machine.json('replication', 'status', '--caught-up').then(() => true), WAIT_MS);
}

const put = async (s3, Bucket, Key, Body) => (await s3.putObject({ Bucket, Key, Body })).VersionId;
const read = (Bucket, Key, VersionId?) =>
  atEdge.getObject({ Bucket, Key, VersionId }).then(
    ({ Body }) => Body.transformToString(),
    ({ name }) => name,
  );

/** The content of every version at the edge, by bucket and key. `*` marks a current one. */
async function edgeContents(): Promise<string[]> {
  const lines = [];
  for (const Bucket of ['photos', 'copies'])
    for (const { Key, VersionId, IsLatest } of (await atEdge.listObjectVersions({ Bucket })).Versions ?? [])
      lines.push(`${Bucket}/${Key} ${await read(Bucket, Key, VersionId)}${IsLatest ? '*' : ''}`);
  return lines;
}

async function loseEdgeDisk(): Promise<void> {
  const path = join(edge.directory, `disk${(disks += 1)}`);
  mkdirSync(path);
  await edge.json('disk', 'add', path, '--no-parity');
  await edge.json('disk', 'remove', String(disks - 1), '--force');
}

/** Follows the page. Resolves with the outcome of the first refill, and what the edge had before the discard. */
async function getBack() {
  const damaged = new Terminal(edge, { '--all': '--all --yes' });
  await damaged.run(SAVE);
  const lists = readdirSync(edge.directory).filter((name) => name.startsWith('lost-'));
  const file = join(edge.directory, lists.toSorted().at(-1));
  const second = new Terminal(centre, { 'lost-20261130-101500.json': file, 'sleep 5': 'sleep 0.2' });
  const refill = await second.try(SEND_BACK);
  const waiting = async () => (await centre.json('replication', 'list', '--site', 'edge')).versions;
  await until(async () => (await waiting()).length === 0, WAIT_MS);
  const refilled = await edgeContents();
  const discard = await damaged.run(DISCARD);
  await second.try(SEND_BACK);
  await second.run(WAIT);
  return { file, refilled, discard, ...refill };
}

/** Three deletions by version id at the edge, which the centre does not follow. */
async function deleteVersions(prefix: string): Promise<void> {
  const Bucket = 'photos';
  const [erased, rolledBack, undeleted] = ['erased', 'rolled-back', 'undeleted'].map((key) => prefix + key);
  await put(atEdge, Bucket, rolledBack, 'good');
  await put(atEdge, Bucket, undeleted, 'needed');
  const Objects = [
    { Key: erased, VersionId: await put(atEdge, Bucket, erased, 'personal') },
    { Key: rolledBack, VersionId: await put(atEdge, Bucket, rolledBack, 'bad') },
    { Key: undeleted, VersionId: (await atEdge.deleteObject({ Bucket, Key: undeleted })).VersionId },
  ];
  await caughtUp();
  await atEdge.deleteObjects({ Bucket, Delete: { Objects } });
}

beforeAll(async () => {
  machines = await Machines.create();
  [edge, centre] = [machines.add(), machines.add()];
  await Promise.all([edge.init(), centre.init()]);
  [atEdge, atCentre] = [edge, centre].map((machine) => {
    const { region, credentials, requestHandler } = machine.s3().config;
    return new S3({ region, credentials, endpoint: machine.endpoint, requestHandler, forcePathStyle: true });
  });
  const buckets = [
    [atEdge, 'photos', 'old'],
    [atEdge, 'copies'],
    [atCentre, 'photos'],
    [atCentre, 'reports', 'old-report'],
  ];
  for (const [s3, Bucket, unversioned] of buckets) {
    await s3.createBucket({ Bucket });
    if (unversioned !== undefined) await put(s3, Bucket, unversioned, 'before versioning');
    await s3.putBucketVersioning({ Bucket, VersioningConfiguration: ENABLED });
  }
  await Promise.all([addSite(edge, 'centre', centre), addSite(centre, 'edge', edge)]);
  await addRule(atEdge, 'photos', 'centre', 'photos');
  await addRule(atCentre, 'photos', 'edge', 'photos');
  await addRule(atCentre, 'reports', 'edge', 'copies');
});

afterAll(() => machines.close());

test('the lost versions return and no others, also after a second loss', async () => {
  await put(atCentre, 'reports', 'report', 'original');
  await put(atEdge, 'photos', 'cat', 'first');
  await edge.json('snapshot', 'add', '--bucket', 'photos');
  await put(atEdge, 'photos', 'cat', 'second');
  const withdrawn = await put(atEdge, 'photos', 'cat', 'withdrawn');
  await caughtUp();
  await atEdge.deleteObject({ Bucket: 'photos', Key: 'cat', VersionId: withdrawn });
  const expected = await edgeContents();
  expect(expected).toEqual([
    ...['photos/cat second*', 'photos/cat first', 'photos/old before versioning*'],
    ...['copies/old-report before versioning*', 'copies/report original*'],
  ]);
  await deleteVersions('');
  await put(atEdge, 'copies', 'unreplicated', 'only at the edge');
  await loseEdgeDisk();
  expected.splice(3, 0, 'photos/rolled-back good*', 'photos/undeleted needed*');
  const first = await getBack();
  expect(first).toMatchObject({
    code: 1,
    stderr: expect.stringContaining('Queued 7 versions for edge; 1 cannot be sent.'),
    refilled: [...expected, expect.stringMatching(/^copies\/unreplicated /)],
    // The snapshot holds two of them.
    discard: expect.stringContaining('Discarded 3 objects; 0 kept.'),
  });
  expect(await edgeContents()).toEqual(expected);

  await loseEdgeDisk();
  const second = await getBack();
  expect(second).toMatchObject({
    ...{ code: 0, stderr: 'Queued 7 versions for edge; 0 cannot be sent.\n', refilled: expected },
    discard: expect.stringContaining('Discarded 0 objects; 0 kept.'),
  });
  const repeated = await centre.run(
    ['predastore', ...REFILL, '--lost', '-', '--json'],
    readFileSync(second.file, 'utf8'),
  );
  expect([repeated.code, JSON.parse(repeated.stdout).state]).toEqual([0, 'copying']);
  await caughtUp();
  expect(await edgeContents()).toEqual(expected);
});

test('lost versions return without a discard, and no deletion is undone', async () => {
  const expected = await edgeContents();
  await caughtUp();
  await loseEdgeDisk();
  expect((await edge.json('lost', 'list')).lost).toBe(7);
  await caughtUp();
  expect(await edgeContents()).toEqual(expected);
});

test('names the listed versions that cannot be sent', async () => {
  const { Versions } = await atCentre.listObjectVersions({ Bucket: 'photos', Prefix: 'erased' });
  const entry = { bucket: 'photos', key: 'erased', held_by: 'current', version_id: Versions[0].VersionId };
  const others = Array.from({ length: 60 }, (_, n) => ({ ...entry, key: `other-${n}` }));
  const objects = [
    ...others,
    { ...entry, held_by: 'snapshot' },
    { ...entry, bucket: 'reports' },
    { bucket: 'copies', key: 'old-report', held_by: 'current' },
  ];
  const send = (text, ...more) => centre.run(['predastore', ...REFILL, '--lost', '-', ...more], text);
  const { code, stderr } = await send(JSON.stringify({ objects }));
  expect(code).toBe(1);
  expect(stderr).toMatch(/"photos\/other-59" .* this site does not have it\n/);
  expect(stderr).toMatch(/"photos\/erased" .* only a snapshot held it\n/);
  expect(stderr).toMatch(/"reports\/erased" .* no rule sends it/);
  expect(stderr).toMatch(/"copies\/old-report" {2}null {2}the list has no id/);
  expect(stderr).toContain('Queued 0 versions for edge; 63 cannot be sent.');
  for (const text of ['', 'null', '{}', '{"objects": [{}]}']) expect((await send(text)).code).toBe(2);
  expect((await send(JSON.stringify({ objects: [entry] }), '--dry-run')).code).toBe(2);
  const elsewhere = ['predastore', ...REFILL.with(-1, 'nowhere'), '--lost', '-'];
  expect((await centre.run(elsewhere, '{"objects": []}')).code).toBe(3);
  await caughtUp();
  expect(await read('photos', 'erased')).toBe('NoSuchKey');
});

test('a refill of whole buckets shows the current objects that it changes, and asks at a terminal', async () => {
  // More keys than a page has, each with an older version that is not to be compared.
  const Objects = Array.from({ length: 110 }, (_, n) => ({ Key: `many-${n}` }));
  await atEdge.deleteObjects({ Bucket: 'photos', Delete: { Objects } });
  await atEdge.deleteObjects({ Bucket: 'photos', Delete: { Objects } });
  await caughtUp();
  await edge.json('replication', 'pause');
  await put(atEdge, 'photos', 'old', 'newer at the edge');
  const before = await edgeContents();
  const changes = [
    ...['replaced  "photos/cat"', 'created   "photos/erased"'],
    ...['replaced  "photos/rolled-back"', 'hidden    "photos/undeleted"'],
  ];
  const changesIn = (text) => text.match(/^\w+ +"[^"]+"/gm);

  const { stdout } = await centre.predastore(...REFILL, '--dry-run');
  expect(changesIn(stdout)).toEqual(changes);
  expect(stdout).toContain('A refill would change 4 current objects at edge.');
  const declined = await centre.run(['script', '-qec', `predastore ${REFILL.join(' ')}`, '/dev/null'], 'n\n');
  expect(declined).toMatchObject({ code: 1, stdout: expect.stringContaining('nothing was changed') });
  await edge.json('replication', 'resume');
  await caughtUp();
  expect(await edgeContents()).toEqual(before);

  const scripted = await centre.predastore(...REFILL, '--json');
  expect([changesIn(scripted.stderr), JSON.parse(scripted.stdout).state]).toEqual([changes, 'copying']);
  await caughtUp();
  const keys = ['cat', 'erased', 'old', 'rolled-back', 'undeleted'];
  expect(await Promise.all(keys.map((key) => read('photos', key)))).toEqual([
    ...['withdrawn', 'personal', 'newer at the edge', 'bad', 'NoSuchKey'],
  ]);
  expect((await centre.predastore(...REFILL, '--dry-run')).stdout).toContain('0 current objects');
});

test('a script starts a refill of a site that is down, and learns that there is no preview', async () => {
  await edge.stop();
  expect((await centre.predastore(...REFILL, '--dry-run')).code).not.toBe(0);
  const { code, stdout, stderr } = await centre.predastore(...REFILL);
  expect([code, stdout, stderr]).toEqual([
    0,
    expect.stringContaining('verifying'),
    expect.stringContaining('Cannot show all that the refill changes at edge'),
  ]);
  expect(await centre.predastore(...REFILL, '--no-preview')).toMatchObject({ code: 0, stderr: '' });
});
