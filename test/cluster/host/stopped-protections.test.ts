// A protection that stops fails `check` and raises an alert, and its printed remedy ends both. The stops are
// some of those that src/node/feature-stops.ts and src/base/platform/task-stops.ts declare.

import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { DAY_MS } from '../../../src/base/platform/clock.ts';
import { certificateFilesIn } from '../../../src/net/pki/certificate-files.ts';
import { expectAlerts, hasPromtool } from '../../support/alerts.ts';
import { TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { followRemedy, terminalOf } from '../../support/remedies.ts';
import { overHttp } from '../../support/tenants/callers.ts';
import { until, untilValue } from '../../support/until.ts';
import { WebhookReceiver } from '../../support/webhook-receiver.ts';

jest.setTimeout(150_000);
const LIMIT_MS = 90_000;
const logs = mkdtempSync(join(tmpdir(), 'predastore-audit-'));
const receiver = new WebhookReceiver();
const secrets = mkdtempSync(join(tmpdir(), 'predastore-vault-'));
let isSealed = false;
const vault = createServer((request, response) => {
  request.resume();
  response.writeHead(isSealed ? 503 : 200).end(JSON.stringify({ sealed: isSealed }));
});
let cluster;
let terminal;
let s3;

beforeAll(async () => {
  await once(vault.listen(0, '127.0.0.1'), 'listening');
  writeFileSync(join(secrets, 'token'), 'hvs.test', { mode: 0o600 });
  const config = `[access_log]\nfile = "${join(logs, 'access.log')}"
[vault]\naddress = "http://127.0.0.1:${vault.address().port}"\ntoken_file = "${join(secrets, 'token')}"\n`;
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, config });
  await receiver.start();
  terminal = terminalOf(cluster);
  s3 = overHttp(cluster, TEST_CREDENTIALS);
});
afterAll(async () => {
  await cluster?.close();
  await receiver.stop();
  vault.close();
  for (const directory of [logs, secrets]) rmSync(directory, { recursive: true, force: true });
});

async function predastore(line) {
  const { code, text } = await cluster.shell(1, `predastore ${line}`);
  expect({ code, text }).toMatchObject({ code: 0 });
  return text;
}

const health = () => cluster.ask(1, 'AdminHealth');
const severityOf = async (code) => (await health()).findings.find((one) => one.code === code)?.severity;
const nodeFile = (name) => join(cluster.directory, 'node-1', name);

/** The leader updates this gauge when it renews its lease. */
const showsPause = async () =>
  /^predastore_replication_leader\{state="paused".* 1$/m.test(await cluster.probe(1, '/-/metrics'));

async function restart(meanwhile = () => undefined) {
  await cluster.stop(1);
  meanwhile();
  await cluster.restart(1);
}

async function expectOutcome(codes, alerts) {
  await until(async () => {
    if ((await health()).caught_up) return true;
    await cluster.ask(1, 'AdminMaintenance', { start: 'repair' });
    return false;
  }, LIMIT_MS);
  const { code, text } = await cluster.shell(1, 'predastore check --json');
  expect(JSON.parse(text).problems.map((one) => one.code)).toEqual(codes);
  expect(code === 0).toBe(codes.length === 0);
  if (hasPromtool) expectAlerts(await cluster.probe(1, '/-/metrics'), alerts);
}

/** Returns the id of a new key, which has created a schedule. */
async function scheduleOfNewKey(Name, IntervalSeconds) {
  await s3('CreateBucket', { Bucket: Name });
  const made = await cluster.ask(1, 'AdminCreateKey', { account: TEST_CREDENTIALS.accountId });
  const keys = { accessKeyId: made.access_key_id, secretAccessKey: made.secret_access_key };
  await overHttp(cluster, keys)('PutSnapshotSchedule', {
    Name,
    Buckets: [Name],
    IntervalSeconds,
    KeepCount: 2,
  });
  return made.access_key_id;
}

/** Creates a bucket, and a webhook of the same name that gets its events. */
async function watchBucket(Bucket) {
  await s3('CreateBucket', { Bucket });
  await predastore(`webhook add ${Bucket} --url ${receiver.url} --account '*'`);
  const target = { QueueArn: `arn:predastore:webhook:::${Bucket}`, Events: ['s3:ObjectCreated:*'] };
  const NotificationConfiguration = { QueueConfigurations: [target] };
  await s3('PutBucketNotificationConfiguration', { Bucket, NotificationConfiguration });
}

/** By finding, in the order in which they run. `repair` follows the printed remedy. */
const STOPS = {
  'schedule-failing': {
    cause: async () =>
      cluster.ask(1, 'AdminRevokeKey', { access_key_id: await scheduleOfNewKey('often', 60) }),
    repair: () =>
      followRemedy(terminal, 'status', 'lists the failures', async ({ run }) => {
        expect(await run('predastore snapshot schedules', { code: 1 })).toContain('FAILED (AccessDenied)');
        const account = TEST_CREDENTIALS.accountId;
        await predastore(`snapshot schedule often --account ${account} --bucket often --every 1m --keep 2`);
      }),
  },
  'access-log-failing': {
    cause: () => rmSync(logs, { recursive: true }),
    repair: () => mkdirSync(logs),
  },
  'bucket-log-failing': {
    cause: async () => {
      for (const Bucket of ['logged', 'target']) await s3('CreateBucket', { Bucket });
      const BucketLoggingStatus = { LoggingEnabled: { TargetBucket: 'target', TargetPrefix: '' } };
      await s3('PutBucketLogging', { Bucket: 'logged', BucketLoggingStatus });
      await s3('DeleteBucket', { Bucket: 'target' });
    },
    repair: () => s3('CreateBucket', { Bucket: 'target' }),
  },
  'backup-failing': {
    alert: 'PredastoreCopiesFailing',
    cause: async () => {
      rmSync(nodeFile('metadata-copies'), { recursive: true, force: true });
      writeFileSync(nodeFile('metadata-copies'), '');
      await cluster.ask(1, 'AdminMaintenance', { start: 'copies' });
    },
    repair: () =>
      followRemedy(terminal, 'status', 'Remove the cause, and run', ({ run }) => {
        rmSync(nodeFile('metadata-copies'));
        return run('predastore tasks start backups');
      }),
  },
  'replication-paused': {
    alert: 'PredastoreReplicationPaused',
    cause: async () => {
      const { accessKeyId, secretAccessKey, accountId } = TEST_CREDENTIALS;
      const secret = join(cluster.directory, 'site.secret');
      writeFileSync(secret, secretAccessKey, { mode: 0o600 });
      // No bucket has a rule, so nothing is sent.
      const site = `--endpoint ${new URL(receiver.url).origin} --account ${accountId} --quic-port 0`;
      await predastore(
        `replication site add far ${site} --access-key-id ${accessKeyId} --secret-file ${secret}`,
      );
      await predastore('replication pause');
      await until(showsPause, LIMIT_MS);
    },
    repair: () =>
      followRemedy(terminal, 'status', '"predastore replication resume"', async ({ run }) => {
        await run('predastore replication resume');
        await until(async () => !(await showsPause()), LIMIT_MS);
      }),
  },
  'webhook-unusable': {
    cause: async () => {
      for (const name of ['removed-hook', 'narrowed-hook']) await watchBucket(name);
      await predastore('webhook remove removed-hook');
      await predastore('webhook set narrowed-hook --account 111122223333');
    },
    repair: async () => {
      await predastore(`webhook add removed-hook --url ${receiver.url} --account '*'`);
      const values = { NAME: 'narrowed-hook', ACCOUNT: TEST_CREDENTIALS.accountId };
      await followRemedy(terminal, 'status', 'or restore the webhook with', ({ run }) =>
        run('predastore webhook set', { values }),
      );
    },
  },
  'events-lost': {
    cause: async () => {
      await watchBucket('dropped');
      await predastore('webhook set dropped --account 111122223333');
      await s3('PutObject', { Bucket: 'dropped', Key: 'a', Body: 'x' });
      await until(async () => (await severityOf('events-lost')) !== undefined, LIMIT_MS);
      await predastore("webhook set dropped --account '*'");
      expect(await predastore('webhook show dropped')).toContain('1 event of accounts that may not use');
    },
    repair: () =>
      followRemedy(terminal, 'status', 'have the receivers list their buckets again', ({ run }) =>
        run('predastore webhook acknowledge'),
      ),
  },
  'vault-unavailable': {
    alert: 'PredastoreVaultUnavailable',
    cause: () => (isSealed = true),
    repair: () => (isSealed = false),
  },
  'certificate-unusable': {
    cause: () => {
      const { keyFile } = certificateFilesIn(join(cluster.directory, 'certs'));
      copyFileSync(keyFile, `${keyFile}.kept`);
      const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
      writeFileSync(keyFile, privateKey.export({ type: 'pkcs8', format: 'pem' }));
    },
    repair: () => {
      const { keyFile } = certificateFilesIn(join(cluster.directory, 'certs'));
      copyFileSync(`${keyFile}.kept`, keyFile);
    },
  },
  'scrub-overdue': {
    cause: () =>
      restart(() => {
        const notes = JSON.parse(readFileSync(nodeFile('maintenance.json'), 'utf8'));
        const scrub = { ...notes.scrub, startedMs: Date.now() - 61 * DAY_MS, completedMs: 0 };
        writeFileSync(nodeFile('maintenance.json'), JSON.stringify({ ...notes, scrub }));
      }),
    repair: () =>
      followRemedy(terminal, 'status', 'for a pass at full speed', ({ run }) =>
        run('predastore tasks start scrub'),
      ),
  },
};

test('a new store is calm, also with a schedule that has no bucket yet', async () => {
  await predastore('snapshot schedule all --all --every 365d --keep 1');
  await until(async () => (await cluster.predastore('snapshot', 'schedules')).text.includes('last run'));
  await expectOutcome([], []);
  await predastore('snapshot unschedule all');
});

test.each(Object.keys(STOPS))(
  '%s fails check and raises an alert until its remedy is followed',
  async (code) => {
    const { cause, repair, alert = 'PredastoreFinding' } = STOPS[code];
    await cause();
    await until(async () => (await severityOf(code)) !== undefined, LIMIT_MS);
    await expectOutcome([code], [alert]);
    await repair();
    await until(async () => (await severityOf(code)) === undefined, LIMIT_MS);
    await expectOutcome([], []);
  },
);

test('a schedule whose bucket is gone can be given up with the printed command', async () => {
  await s3('CreateBucket', { Bucket: 'gone' });
  await s3('PutSnapshotSchedule', { Name: 'gone', Buckets: ['gone'], IntervalSeconds: 60, KeepCount: 1 });
  await s3('DeleteBucket', { Bucket: 'gone' });
  await followRemedy(terminal, 'status', 'To give it up', ({ run }) => run('predastore snapshot unschedule'));
});

test.each([
  ['removed', 'key remove ID'],
  ['limited', 'key limit ID --read-only'],
])('the schedule of a key that is %s is named, and no other', async (name, line) => {
  const id = await scheduleOfNewKey(name, 365 * 86_400);
  expect(await predastore(`key limit ${id} --expires 30d`)).not.toContain('schedule');
  const text = await predastore(line.replace('ID', id));
  expect(text.match(/warning: the snapshot schedule \S+/g)).toEqual([
    `warning: the snapshot schedule ${name}`,
  ]);
  await s3('DeleteSnapshotSchedule', { Name: name });
});

test('a disabled task is advice, also just after a restart', async () => {
  await predastore('config set scrub.enabled false');
  await restart();
  expect(await untilValue(() => severityOf('task-disabled'), Boolean, LIMIT_MS)).toBe('advice');
  await expectOutcome([], []);
  await followRemedy(terminal, 'status', 'To enable the task', async ({ run }) => {
    await run('predastore config set');
    await restart();
  });
});
