// A backup brings back a replication rule and a webhook that were removed. Neither gets data before the operator
// allows it, and none of the data is lost by waiting. The tests follow one pair of sites.

import { writeFileSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { Machines } from '../../support/machines.ts';
import { followRemedy } from '../../support/remedies.ts';
import { until } from '../../support/until.ts';
import { WebhookReceiver } from '../../support/webhook-receiver.ts';

const WAIT_MS = 120_000;
const ENABLED = { Status: 'Enabled' };
const BUCKETS = ['removed', 'wanted', 'again'];
const HOOKS = ['removed', 'wanted', 'again', 'added'];
jest.setTimeout(3 * WAIT_MS);

const receivers = Object.fromEntries(HOOKS.map((name) => [name, new WebhookReceiver()]));
let machines, edge, centre, atEdge, atCentre;

const keysAt = async (s3, Bucket) =>
  ((await s3.listObjectsV2({ Bucket })).Contents ?? []).map(({ Key }) => Key);
const eventsAt = (hook) => receivers[hook].accepted.map(({ key }) => key).filter((key) => key !== '');
const addWebhook = (name) =>
  edge.json('webhook', 'add', name, '--url', receivers[name].url, '--account', '*');
const caughtUp = (machine) => machine.predastore('replication', 'status', '--caught-up');

async function addSite(source, name, destination) {
  const buckets = BUCKETS.flatMap((bucket) => ['--bucket', bucket]);
  const key = await destination.json('key', 'add', '--replication', ...buckets);
  const secret = join(source.directory, 'secret');
  writeFileSync(secret, key.secret_access_key, { mode: 0o600 });
  await source.json(
    ...['replication', 'site', 'add', name, '--endpoint', destination.endpoint, '--account', '*'],
    ...['--site-ca', join(destination.configDir, 'ca.pem'), '--access-key-id', key.access_key_id],
    ...['--secret-file', secret],
  );
}

function addRule(s3, Bucket, site) {
  const Destination = { Bucket: `arn:aws:s3:${site}::${Bucket}` };
  const Rules = [{ ...ENABLED, Priority: 1, Filter: {}, DeleteMarkerReplication: ENABLED, Destination }];
  return s3.putBucketReplication({ Bucket, ReplicationConfiguration: { Role: '', Rules } });
}

function notify(Bucket, hook) {
  const target = { QueueArn: `arn:predastore:webhook:::${hook}`, Events: ['s3:ObjectCreated:Put'] };
  const NotificationConfiguration = { QueueConfigurations: [target] };
  return atEdge.putBucketNotificationConfiguration({ Bucket, NotificationConfiguration });
}

async function namedInReport() {
  const { findings } = await edge.json('recovery', 'status');
  return Object.fromEntries(findings.map(({ kind, names }) => [kind, names]));
}

beforeAll(async () => {
  machines = await Machines.create();
  [edge, centre] = [machines.add(), machines.add()];
  await Promise.all([edge.init(), centre.init(), ...HOOKS.map((name) => receivers[name].start())]);
  [atEdge, atCentre] = [edge, centre].map((machine) => {
    const { region, credentials, requestHandler } = machine.s3().config;
    const endpoint = machine.endpoint;
    return new S3({ region, credentials, endpoint, requestHandler, forcePathStyle: true, maxAttempts: 10 });
  });
  for (const s3 of [atEdge, atCentre])
    for (const Bucket of BUCKETS) {
      await s3.createBucket({ Bucket });
      await s3.putBucketVersioning({ Bucket, VersioningConfiguration: ENABLED });
    }
  await Promise.all([addSite(edge, 'centre', centre), addSite(centre, 'edge', edge)]);
  for (const Bucket of BUCKETS) {
    await addRule(atEdge, Bucket, 'centre');
    await addWebhook(Bucket);
    await notify(Bucket, Bucket);
  }
  await addRule(atCentre, 'wanted', 'edge');
  await edge.json('tasks', 'start', 'backups');
  await until(async () => (await edge.log()).includes('metadata backup finished'), WAIT_MS);

  await atEdge.deleteBucketReplication({ Bucket: 'removed' });
  await edge.json('webhook', 'remove', 'removed');
  // It has no shards, so only a refill brings it back.
  await atEdge.putObject({ Bucket: 'wanted', Key: 'empty', Body: Buffer.alloc(0) });
  await until(async () => (await keysAt(atCentre, 'wanted')).length === 1, WAIT_MS);
  await edge.stop();
  for (const name of ['view', 'nats']) await rm(join(edge.nodeDir, name), { recursive: true });
  await edge.json('recover', '--apply');
  await edge.start();
  for (const Bucket of BUCKETS) await atEdge.putObject({ Bucket, Key: 'new', Body: 'new' });
});

afterAll(async () => {
  await machines.close();
  await Promise.all(HOOKS.map((name) => receivers[name].stop()));
});

test('a rule that is put again and a webhook that is confirmed or added do not wait', async () => {
  await addRule(atEdge, 'again', 'centre');
  await edge.json('webhook', 'set', 'again', '--url', receivers.again.url);
  await until(async () => (await keysAt(atCentre, 'again')).length === 1, WAIT_MS);
  await until(async () => eventsAt('again').includes('new'), WAIT_MS);
  await addWebhook('added');
  await notify('again', 'added');
  await atEdge.putObject({ Bucket: 'again', Key: 'newer', Body: 'newer' });
  await until(async () => eventsAt('added').includes('newer'), WAIT_MS);
});

test('the others have sent nothing, and every status says so', async () => {
  expect([await keysAt(atCentre, 'removed'), await keysAt(atCentre, 'wanted')]).toEqual([[], ['empty']]);
  expect([...eventsAt('removed'), ...eventsAt('wanted')]).not.toContain('new');
  expect(await namedInReport()).toMatchObject({
    replication: ['removed: arn:aws:s3:centre::removed', 'wanted: arn:aws:s3:centre::wanted'],
    webhooks: ['removed', 'wanted'].map((name) => `${name}: ${new URL(receivers[name].url).origin}`),
    disclosures: BUCKETS.toSorted().map((name) => `${name}: notifications`),
  });
  const wayOut = expect.stringContaining('predastore replication resume');
  expect((await edge.predastore('recovery', 'status')).stdout).toEqual(wayOut);
  expect(await caughtUp(edge)).toMatchObject({ code: 1, stdout: wayOut });
  const { webhooks } = await edge.json('webhook', 'list');
  expect(webhooks.filter(({ held }) => held)).toMatchObject([
    { name: 'removed', backlog: 1, dropped: 0 },
    { name: 'wanted', backlog: 1, dropped: 0 },
  ]);
  const { stdout } = await edge.predastore('check', '--json');
  for (const code of ['replication-held', 'webhook-held']) expect(stdout).toContain(code);
});

test('the other site refills this one meanwhile', async () => {
  expect(await keysAt(atEdge, 'wanted')).toEqual(['new']);
  await centre.predastore('replication', 'verify', '--refill', '--site', 'edge', '--yes');
  await until(async () => (await caughtUp(centre)).code === 0, WAIT_MS);
  expect(await keysAt(atEdge, 'wanted')).toEqual(['empty', 'new']);
});

test('what has waited arrives once the operator allows it, except at the removed destinations', async () => {
  await atEdge.deleteBucketReplication({ Bucket: 'removed' });
  await edge.json('webhook', 'remove', 'removed');
  await followRemedy(edge, 'status', 'that you do not want, and run', async ({ run }) => {
    await run('predastore recovery status');
    await run('predastore replication resume');
  });
  await until(async () => (await caughtUp(edge)).code === 0, WAIT_MS);
  expect([await keysAt(atCentre, 'removed'), await keysAt(atCentre, 'wanted')]).toEqual([
    [],
    ['empty', 'new'],
  ]);
  expect(await namedInReport()).not.toHaveProperty('replication');
  expect(eventsAt('wanted')).not.toContain('new');
  await followRemedy(edge, 'status', 'or confirm its address with', ({ run }) =>
    run('predastore webhook set', { values: { NAME: 'wanted', URL: receivers.wanted.url } }),
  );
  await until(async () => eventsAt('wanted').includes('new'), WAIT_MS);
  expect(eventsAt('removed')).toEqual([]);
});

test('the events that waited before the recovery are reported as lost, also after a restart', async () => {
  await edge.stop();
  await edge.start();
  expect((await edge.json('webhook', 'list')).lost_events).toMatchObject([{ cause: 'recovery', count: 1 }]);
  await followRemedy(edge, 'status', 'list their buckets again', ({ run }) =>
    run('predastore webhook acknowledge'),
  );
});
