// Two sites with the rule that replication.md prints, in both directions: a failback loses no change, and
// lifecycle rules lose no object. The tests build on each other.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { S3 } from '@aws-sdk/client-s3';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { documentedCommands } from '../../support/documented-commands.ts';
import { callsOf, putParts } from '../../support/import-sources.ts';
import { Machines, type Machine } from '../../support/machines.ts';
import { commandsOn, runProcedureOn } from '../../support/procedures/runner.ts';
import { followRemedy } from '../../support/remedies.ts';
import { Terminal } from '../../support/terminal.ts';
import { until } from '../../support/until.ts';

const WAIT_MS = 120_000;
const Bucket = 'photos';
const [RULE] = /\{.*\}/s.exec(documentedCommands('replication.md', 'Set up', 3)[2]);

jest.setTimeout(2 * WAIT_MS);
let machines: Machines;
let edge: Machine, centre: Machine;

function s3At(machine: Machine) {
  const { region, credentials, requestHandler } = machine.s3().config;
  return new S3({ region, credentials, endpoint: machine.endpoint, requestHandler, forcePathStyle: true });
}

async function replicate(source: Machine, name: string, destination: Machine): Promise<void> {
  const key = await destination.json('key', 'add', '--replication', '--bucket', Bucket);
  const secret = join(source.directory, 'secret');
  writeFileSync(secret, key.secret_access_key, { mode: 0o600 });
  await source.json(
    ...['replication', 'site', 'add', name, '--endpoint', destination.endpoint, '--account', '*'],
    ...['--site-ca', join(destination.configDir, 'ca.pem'), '--access-key-id', key.access_key_id],
    ...['--secret-file', secret],
  );
  const ReplicationConfiguration = JSON.parse(RULE.replace(':centre:', `:${name}:`));
  await s3At(source).putBucketReplication({ Bucket, ReplicationConfiguration });
}

const isCaughtUp = async (machine) =>
  (await machine.predastore('replication', 'status', '--caught-up')).code === 0;
const untilCaughtUp = (machine) => until(() => isCaughtUp(machine), WAIT_MS);
const keysAt = async (machine, Prefix) =>
  ((await s3At(machine).listObjectsV2({ Bucket, Prefix })).Contents ?? []).map(({ Key }) => Key);

beforeAll(async () => {
  machines = await Machines.create();
  [edge, centre] = [machines.add(), machines.add()];
  await Promise.all([edge.init(), centre.init()]);
  for (const machine of [edge, centre])
    await s3At(machine).createBucket({ Bucket, ObjectLockEnabledForBucket: true });
  await Promise.all([replicate(edge, 'centre', centre), replicate(centre, 'edge', edge)]);
});

afterAll(() => machines.close());

test('a failback brings the objects, deletions, locks and tags of the failover', async () => {
  const [wait] = documentedCommands('replication.md', 'Fail back', 1);
  const keys: string[] = [];
  const failOver = async () => {
    const Key = `failover-${keys.length}`;
    keys.push(Key);
    for (const suffix of ['', '-deleted'])
      await s3At(edge).putObject({ Bucket, Key: Key + suffix, Body: 'text', Tagging: 'temp=yes' });
    await untilCaughtUp(edge);
    await untilCaughtUp(centre);
    await edge.stop();
    expect(await isCaughtUp(centre)).toBe(false);
    await s3At(centre).putObjectLegalHold({ Bucket, Key, LegalHold: { Status: 'ON' } });
    await s3At(centre).deleteObjectTagging({ Bucket, Key });
    await s3At(centre).deleteObject({ Bucket, Key: `${Key}-deleted` });
    await s3At(centre).putObject({ Bucket, Key: `${Key}-new`, Body: 'text' });
  };
  const verify = async () => {
    expect(await keysAt(edge, 'failover')).toEqual(keys.flatMap((key) => [key, `${key}-new`]));
    for (const Key of keys) {
      const head = await s3At(edge).headObject({ Bucket, Key });
      expect([head.ObjectLockLegalHoldStatus, head.TagCount ?? 0]).toEqual(['ON', 0]);
    }
  };
  const run = (machine, commands) => new Terminal(machine, { 'sleep 5': 'sleep 0.5' }).run(commands);
  await runProcedureOn(
    { run, write: failOver, verify },
    { name: 'Fail back', steps: () => [() => edge.start(), ...commandsOn(centre, wait)] },
  );
});

test('a replica is not caught up while its KMS key is unusable', async () => {
  await centre.json('kms', 'add', '--alias', 'replicas');
  const [rule] = JSON.parse(RULE).Rules;
  rule.Destination.EncryptionConfiguration = { ReplicaKmsKeyID: 'alias/replicas' };
  rule.SourceSelectionCriteria.SseKmsEncryptedObjects = { Status: 'Enabled' };
  await s3At(edge).putBucketReplication({ Bucket, ReplicationConfiguration: { Role: '', Rules: [rule] } });
  const object = { Bucket, Key: 'encrypted' };
  await s3At(edge).putObject({ ...object, Body: 'text', ServerSideEncryption: 'aws:kms' });
  await untilCaughtUp(edge);

  await centre.json('kms', 'disable', 'alias/replicas');
  expect(await isCaughtUp(edge)).toBe(false);
  await until(async () => (await edge.json('replication', 'list')).versions.length > 0, WAIT_MS);
  const { versions } = await edge.json('replication', 'list');
  expect(versions).toMatchObject([{ key: object.Key, state: 'pending' }]);
  await centre.json('kms', 'enable', 'alias/replicas');
  await untilCaughtUp(edge);
});

test('the key of a site carries parts and changes of locks and tags', async () => {
  const s3 = s3At(edge);
  const object = { Bucket, Key: 'large' };
  const retainFor = (days) => ({
    ...object,
    Retention: { Mode: 'GOVERNANCE', RetainUntilDate: new Date(Date.UTC(2100, 0, days)) },
    BypassGovernanceRetention: true,
  });
  await putParts(callsOf(s3), object, [5 * 1024 * 1024, 1]);
  for (const [days, Status] of [
    [2, 'ON'],
    [1, 'OFF'],
  ]) {
    await s3.putObjectRetention(retainFor(days));
    await s3.putObjectLegalHold({ ...object, LegalHold: { Status } });
    await s3.putObjectTagging({ ...object, Tagging: { TagSet: [{ Key: 'hold', Value: Status }] } });
    await untilCaughtUp(edge);
    expect(await s3At(centre).headObject(object)).toMatchObject({
      ObjectLockRetainUntilDate: retainFor(days).Retention.RetainUntilDate,
      ObjectLockLegalHoldStatus: Status,
      TagCount: 1,
    });
  }
});

test('expiry waits for a version that the other site lacks, and then stays at its own site', async () => {
  const s3 = s3At(edge);
  await s3.putObject({ Bucket, Key: 'logs/sent', Body: 'text' });
  // A verification keeps every version, but only until the status says that it has ended.
  await edge.json('replication', 'verify');
  await untilCaughtUp(edge);
  await edge.json('replication', 'pause');
  await s3.putObject({ Bucket, Key: 'logs/waiting', Body: 'text' });
  const Rules = [
    { ID: 'logs', Status: 'Enabled', Filter: { Prefix: 'logs/' }, Expiration: { Date: new Date(0) } },
  ];
  await s3.putBucketLifecycleConfiguration({ Bucket, LifecycleConfiguration: { Rules } });
  await edge.json('tasks', 'start', 'lifecycle');
  await followRemedy(edge, 'status', 'Let replication catch up', async ({ run }) => {
    await until(async () => (await keysAt(edge, 'logs/')).join() === 'logs/waiting', WAIT_MS);
    await edge.json('replication', 'resume');
    await untilCaughtUp(edge);
    await run('predastore tasks start lifecycle');
  });
  await edge.json('replication', 'verify');
  await untilCaughtUp(edge);
  expect([await keysAt(edge, 'logs/'), await keysAt(centre, 'logs/')]).toEqual([
    [],
    ['logs/sent', 'logs/waiting'],
  ]);
});
