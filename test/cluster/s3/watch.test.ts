// The change feed of a real node through every interface: HTTP, curl, NATS, the client library and the command line.

import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { createSigner } from '../../../src/auth/signer.ts';
import { deriveNkey } from '../../../src/net/bus/nkey.ts';
import { CLIENT_INBOX_PREFIX } from '../../../src/net/client/environment.ts';
import { connectStore } from '../../../src/net/client/index.ts';
import { loadMasterKey } from '../../../src/base/platform/master-key.ts';
import { PREDASTORE, TEST_CREDENTIALS, TEST_REGION, TestCluster } from '../../support/cluster.ts';
import { caFileOf, httpText, outcomeOf, overNats } from '../../support/tenants/callers.ts';
import { until } from '../../support/until.ts';

jest.setTimeout(60_000);

const { accountId } = TEST_CREDENTIALS;
const WaitMs = 30_000;
let cluster, bus, store, login;

beforeAll(async () => {
  cluster = await TestCluster.start({ nodes: 1, dataShards: 1, parityShards: 0, s3: 'workers = 1' });
  bus = await cluster.nodeBus();
  const { seed } = deriveNkey(await loadMasterKey(join(cluster.directory, 'encryption.key')), 'client');
  login = { servers: [`nats://${new URL(cluster.endpoint(1)).hostname}:4222`], auth: { kind: 'nkey', seed } };
  store = await connectStore({ ...login, inboxPrefix: CLIENT_INBOX_PREFIX, accountId });
  await store.createBucket({ Bucket: 'feed' });
}, 120_000);
afterAll(async () => {
  await Promise.all([store.close(), bus.close()]);
  await cluster.close();
});

const put = (Key) => store.putObject({ Bucket: 'feed', Key, Body: Key }, { idempotencyKey: 'auto' });
const get = (query, keys = TEST_CREDENTIALS) => httpText(cluster, keys, { path: '/feed', query });
const keysIn = (xml) => Array.from(xml.matchAll(/<Key>(.*?)<\/Key>/g), ([, key]) => key);
const untilPolls = (count) =>
  until(
    async () =>
      (await cluster.probe(1, '/-/metrics')).match(/^predastore_watch_polls\S* (\d+)/m)[1] === `${count}`,
  );

test('curl lists, and watches from the position in the header', async () => {
  const curl = async (query) => {
    const { stdout } = await promisify(execFile)('curl', [
      ...[
        '-sSi',
        '--noproxy',
        '*',
        '--cacert',
        caFileOf(cluster),
        '--aws-sigv4',
        `aws:amz:${TEST_REGION}:s3`,
      ],
      ...['--user', `${TEST_CREDENTIALS.accessKeyId}:${TEST_CREDENTIALS.secretAccessKey}`],
      ...['-H', 'x-amz-content-sha256: UNSIGNED-PAYLOAD', `${cluster.endpoint(1)}/feed?${query}`],
    ]);
    return { text: stdout, position: /^x-predastore-position: (\S+)/m.exec(stdout)?.[1] };
  };
  const listings = [await curl('list-type=2'), await curl('prefix=curl'), await curl('versions=')];
  await put('curl/a b');
  for (const { position } of listings) {
    const reply = await curl(`encoding-type=url&prefix=curl%2F&since=${position}&wait-ms=${WaitMs}&watch=`);
    expect(keysIn(reply.text)).toEqual(['curl/a%20b']);
    expect(reply.text).toContain(`<Position>${reply.position}</Position><IsTruncated>`);
  }
});

test.each([
  'since=',
  'snice=1',
  'delimiter=%2F',
  'include-versions=yes',
  'wait-ms=30001',
  'max-changes=0',
  'since=1',
])('HTTP refuses %s', async (parameter) => {
  expect(await outcomeOf(get(`watch&${parameter}`))).toBe('InvalidArgument');
});

test.each(['is revoked', 'expires'])('a key that %s during a poll sees no later change', async (end) => {
  const endMs = Date.now() + (end === 'expires' ? 1_500 : 600_000);
  const key = await cluster.ask(1, 'AdminCreateKey', {
    account: accountId,
    expires: new Date(endMs).toISOString(),
  });
  const keys = { accessKeyId: key.access_key_id, secretAccessKey: key.secret_access_key };
  const polls = [
    outcomeOf(get(`watch&wait-ms=${WaitMs}`, keys)),
    outcomeOf(overNats(bus.control.nats, keys)('Watch', { Bucket: 'feed', WaitMs })),
  ];
  if (end === 'expires') await until(async () => Date.now() > endMs);
  else {
    await untilPolls(2);
    await cluster.ask(1, 'AdminRevokeKey', { access_key_id: key.access_key_id });
  }
  await put('secret');
  // On a busy machine the key may expire before the poll begins.
  for (const outcome of await Promise.all(polls))
    expect(['AccessDenied', 'InvalidAccessKeyId']).toContain(outcome);
});

test('a presigned URL that expires during a poll sees no later change', async () => {
  const signer = await createSigner({ ...TEST_CREDENTIALS, region: TEST_REGION });
  const headers = { host: new URL(cluster.endpoint(1)).host, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
  const request = { method: 'GET', path: '/feed', query: { watch: '', 'wait-ms': `${WaitMs}` }, headers };
  const presigned = async (expiresIn, more = {}) => {
    const { query } = await signer.presign(
      { ...request, query: { ...request.query, ...more } },
      { expiresIn },
    );
    return outcomeOf(httpText(cluster, undefined, { path: '/feed', query: `${new URLSearchParams(query)}` }));
  };
  expect(await presigned(600, { 'wait-ms': '0' })).toBe('ok');
  const poll = presigned(2);
  const endMs = Date.now() + 2_100;
  await until(async () => Date.now() > endMs);
  await put('secret');
  expect(await poll).toBe('AccessDenied');
});

test('a poll is not in flight, and ends when its HTTP client disconnects', async () => {
  const wire = cluster.wire(1, { silenceMs: 60_000 });
  const poll = wire.send({ method: 'GET', path: '/feed', query: { watch: '', 'wait-ms': `${WaitMs}` } });
  await untilPolls(1);
  const metrics = await cluster.probe(1, '/-/metrics');
  expect(metrics).toMatch(/^predastore_s3_in_flight\S* 0$/m);
  expect(metrics).not.toMatch(/_seconds_count.*"Watch"/);
  wire.close();
  await expect(poll).rejects.toThrow();
  await until(
    async () => /^predastore_watch_polls\S* 0$/m.test(await cluster.probe(1, '/-/metrics')),
    WaitMs / 2,
  );
});

test('`predastore watch --list --json` prints the listing and the changes, and ends with Ctrl-C', async () => {
  await put('cli/old');
  const nkey = join(cluster.directory, 'client.nkey');
  await writeFile(nkey, login.auth.seed, { mode: 0o600 });
  const options = ['--nats', login.servers[0], '--nkey', nkey, '--inbox-prefix', CLIENT_INBOX_PREFIX];
  const child = spawn(process.execPath, [
    PREDASTORE,
    'watch',
    's3://feed/cli/',
    '--list',
    '--json',
    '--account',
    accountId,
    ...options,
  ]);
  let text = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (text += chunk));
  try {
    await until(async () => text.includes('progress') || child.exitCode !== null);
    await store.deleteObject({ Bucket: 'feed', Key: 'cli/old' });
    await until(async () => text.includes('delete') || child.exitCode !== null);
  } finally {
    child.kill('SIGINT');
  }
  expect([child.exitCode ?? (await once(child, 'close'))[0], text]).toEqual([0, text]);
  const events = text
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line));
  expect(events.slice(0, 4)).toMatchObject([
    { Type: 'reset' },
    { Type: 'put', Key: 'cli/old', Size: 7 },
    { Type: 'progress' },
    { Type: 'delete', Key: 'cli/old', Position: expect.any(String) },
  ]);
});

test('a stopping node answers its polls, and the iterator continues after the restart without a gap', async () => {
  // The node does not know that the command has gone, so its last poll is still waiting.
  await put('cli/end');
  await untilPolls(0);
  const stopping = new AbortController();
  const seen = [];
  const watching = (async () => {
    for await (const { Type, Key } of store.listAndWatch({ Bucket: 'feed', Prefix: 'restart/' }, stopping))
      if (Type !== 'progress') seen.push(Key ?? Type);
  })();
  const { Position } = await store.watch({ Bucket: 'feed' });
  const polls = [get(`watch&since=${Position}&wait-ms=${WaitMs}`), store.watch({ Bucket: 'feed', WaitMs })];
  await untilPolls(3);
  await cluster.stop(1);
  // A drain that had waited for them would have cut them off.
  expect(await Promise.all(polls)).toMatchObject([expect.stringContaining('<WatchResult'), { Changes: [] }]);
  await cluster.restart(1);
  await httpText(cluster, TEST_CREDENTIALS, { method: 'PUT', path: '/feed/restart/k', body: 'x' });
  await until(async () => seen.length === 2);
  stopping.abort();
  await watching;
  expect(seen).toEqual(['reset', 'restart/k']);
});
