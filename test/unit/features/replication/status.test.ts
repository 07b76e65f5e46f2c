// One failure delays nothing else, and the status tells the truth about what has not been replicated.

import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { confirmedStatus, isCaughtUp, statusLines } from '../../../../src/tools/cli/commands/replication.ts';
import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { validateReply } from '../../../../src/contracts/validators.ts';
import { bodyOf } from '../../../../src/base/core/body.ts';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { createMetrics } from '../../../../src/base/platform/prometheus.ts';
import { Backlog } from '../../../../src/features/replication/backlog.ts';
import { unfinishedAt } from '../../../../src/features/replication/controls.ts';
import { SiteResponseError } from '../../../../src/features/replication/copy-failure.ts';
import { Inventory } from '../../../../src/features/replication/status/inventory.ts';
import { ReplicationMetrics } from '../../../../src/features/replication/status/replication-metrics.ts';
import { SavedCounts } from '../../../../src/features/replication/status/saved-counts.ts';
import { EXCLUSIONS } from '../../../../src/features/replication/status/version-state.ts';
import { VersionReader } from '../../../../src/features/replication/version-reader.ts';
import { someBucket } from '../../../support/sample-records.ts';
import { memoryValues, ReplicationBench } from '../../../support/replication-bench.ts';
import { SeededChance } from '../../../support/seeded-chance.ts';
import { clockWithoutTimeouts } from '../../../support/test-clock.ts';

const ENABLED = { Status: 'Enabled' };
const WITH_KMS = { SourceSelectionCriteria: { SseKmsEncryptedObjects: ENABLED } };
const KMS = { kms: { algorithm: 'aws:kms', key: 'arn:key/1', generation: 1 } };
const HELLO = () => bodyOf(Buffer.from('hello'));
const range = (length) => Array.from({ length }, (_, index) => index);
const fail = (error) => Promise.reject(error);

describe('with a replicating node', () => {
  let bench;
  beforeEach(() => {
    bench = new ReplicationBench();
    bench.addBucket('bad', WITH_KMS);
    bench.addBucket('good');
  });
  afterEach(() => bench.stop());

  const slowly = (error) => bench.clock.sleep(5_000).then(() => fail(error));
  const brokenBody = (error) => ({
    lengthBytes: 5,
    bytes: { [Symbol.asyncIterator]: () => ({ next: () => fail(error) }) },
  });
  /** More than a group remembers, so that a scan has to find the rest. */
  const MANY = 120;
  /** More than there are workers. */
  const FEW = 20;

  test.each([
    [
      'a disabled KMS key',
      'read',
      () => fail(new S3Error('KMS.DisabledException', 'is disabled')),
      /is disabled/,
    ],
    ['a sealed Vault', 'read', () => slowly(new S3Error('ServiceUnavailable', 'no answer')), /no answer/],
    ['lost shards', 'read', () => slowly(new PredastoreError('shards-unavailable', 'lost')), /lost/],
    ['a body that breaks', 'read', () => brokenBody(new PredastoreError('peer-unreachable', 'torn')), /torn/],
    ['bad credentials', 'send', () => fail(new SiteResponseError('far', 403, 'InvalidAccessKeyId')), /403/],
    ['an error of the destination', 'send', () => fail(new SiteResponseError('far', 500, 'Oops')), /Oops/],
  ])(
    '%s delays no other bucket, and its versions follow once it is fixed',
    async (_name, where, fault, reason) => {
      let isBroken = true;
      bench.onRead = ({ bucket }) =>
        isBroken && where === 'read' && bucket.name === 'bad' ? fault() : HELLO();
      bench.onRequest = (bucket) => (isBroken && where === 'send' && bucket === 'bad' ? fault() : undefined);
      for (const key of range(FEW)) await bench.put('bad', `k${key}`, KMS);
      await bench.start();
      for (const key of ['a', 'b', 'c']) {
        await bench.clock.advance(4_000);
        await bench.put('good', key);
        await bench.clock.advance(400);
        expect(bench.received.at(-1)).toBe(`good/${key}`);
      }
      expect(await bench.status()).toMatchObject({
        pending_versions: FEW,
        waiting_bytes: 5 * FEW,
        exact: true,
      });
      const { versions } = await bench.list({ limit: 1 });
      expect(versions).toMatchObject([
        { key: 'k0', state: 'pending', reason: expect.stringMatching(reason) },
      ]);
      isBroken = false;
      await bench.clock.advance(70_000);
      expect(bench.received).toHaveLength(FEW + 3);
      expect(isCaughtUp(await bench.status())).toBe(true);
    },
  );

  test('a disabled KMS key is probed with one version at a time, and plain objects of its bucket go on', async () => {
    let attempts = 0;
    bench.onRead = ({ key }) =>
      key === 'plain' ? undefined : ((attempts += 1), fail(new S3Error('AccessDenied')));
    for (const key of range(MANY)) await bench.put('bad', `k${key}`, KMS);
    await bench.put('bad', 'plain');
    await bench.start();
    await bench.clock.advance(60_000);
    expect(bench.received).toEqual(['bad/plain']);
    expect(attempts).toBeLessThan(25);
    bench.onRead = HELLO;
    await bench.clock.advance(65_000);
    expect(bench.received).toHaveLength(MANY + 1);
  });

  test('a store that orders by arrival gets no version before an older one that is delayed', async () => {
    let isDisabled = true;
    bench.onRead = () => (isDisabled ? ((isDisabled = false), fail(new S3Error('AccessDenied'))) : HELLO());
    await bench.put('bad', 'key', KMS);
    await bench.put('bad', 'key');
    await bench.start();
    await bench.clock.advance(500);
    expect(bench.received).toEqual([]);
    await bench.clock.advance(5_000);
    expect(bench.received).toEqual(['bad/key', 'bad/key']);
  });

  test('only a failure of the connection backs off the site', async () => {
    let requests = 0;
    const reset = () => ((requests += 1), fail(new PredastoreError('peer-unreachable', 'reset')));
    bench.onRequest = reset;
    for (const key of range(2 * FEW)) await bench.put('bad', `k${key}`);
    await bench.start();
    await bench.clock.advance(60_000);
    requests = 0;
    await bench.clock.advance(30_000);
    expect(requests).toBeLessThan(FEW);
    expect((await bench.status()).problem).toBe('reset');
    // A proxy that closes the connection on certain uploads is no outage.
    bench.onRequest = (bucket, { method }) => (bucket === 'bad' && method === 'PUT' ? reset() : undefined);
    await bench.clock.advance(60_000);
    await bench.put('good', 'key');
    await bench.clock.advance(400);
    expect(bench.received).toEqual(['good/key']);
  });

  test('a long outage with one pending version has an attempt in every half minute', async () => {
    let requests = 0;
    bench.onRequest = () => ((requests += 1), fail(new PredastoreError('peer-unreachable', 'reset')));
    await bench.put('bad', 'key');
    await bench.start();
    for (let round = 0; round < 40; round += 1) {
      requests = 0;
      await bench.clock.advance(30_000);
      expect(requests).toBeGreaterThan(0);
    }
  });

  test('a bucket that appears between two versions of a key gets both, in their order', async () => {
    let exists = false;
    bench.onRequest = (bucket, { method }) => {
      if (exists || bucket !== 'good' || method !== 'PUT') return undefined;
      exists = true;
      return { status: 404, reason: 'NoSuchBucket' };
    };
    for (const key of ['key', 'key']) await bench.put('good', key);
    await bench.start();
    await bench.clock.advance(2_000);
    await bench.retry({ bucket: 'good' });
    await bench.clock.advance(5_000);
    expect(bench.received).toEqual(['good/key', 'good/key']);
  });

  test('failed versions outlive the node, are listed in pages with their reason, and are retried by bucket', async () => {
    bench.onRequest = () => ({ status: 404, reason: 'NoSuchBucket' });
    for (const key of range(60)) await bench.put('bad', `k${key % 20}`);
    await bench.put('good', 'key');
    await bench.start();
    await bench.clock.advance(2_000);
    await bench.stop();
    await bench.start();
    const status = await bench.status();
    expect(status).toMatchObject({ failed_versions: 61, pending_versions: 0, refused: 0 });
    expect([isCaughtUp(status), validateReply('AdminReplication', status)]).toEqual([false, undefined]);
    expect(statusLines(status)[0]).toMatch(/^copying {2}61 versions failed/);
    const listed = [];
    for (let page = { next: '' }; listed.length === 0 || page.next !== ''; listed.push(...page.versions))
      page = await bench.list({ state: 'failed', limit: 7, after: page.next });
    expect(new Set(listed.map(({ key, version_id: id }) => key + id)).size).toBe(61);
    expect(new Set(listed.map(({ reason }) => reason))).toEqual(new Set(['NoSuchBucket']));
    await expect(bench.list({ after: 'nonsense' })).rejects.toMatchObject({ code: 'InvalidRequest' });
    await expect(bench.retry({ bucket: 'none' })).rejects.toMatchObject({ code: 'InvalidRequest' });

    bench.onRequest = () => undefined;
    await bench.controls.request({ action: 'pause' });
    const first = await bench.retry({ bucket: 'bad' });
    const second = await bench.retry({ bucket: 'bad', after: first.next });
    expect([first.retried + second.retried, second.next]).toEqual([60, '']);
    await bench.stop();
    await bench.controls.request({ action: 'resume' });
    await bench.start();
    await bench.clock.advance(2_000);
    expect(await bench.status()).toMatchObject({ failed_versions: 1, pending_versions: 0, copied: 60 });
  });

  test('a write is pending at once, during a pause and during a failover, with its own age', async () => {
    await bench.start();
    expect(statusLines(await bench.status())[0]).toMatch(/^copying {2}nothing waits/);
    await bench.controls.request({ action: 'pause' });
    await bench.clock.advance(5_000);
    const oldest = new Date(bench.clock.nowMs()).toISOString();
    await bench.put('good', 'key');
    const counts = { waiting_keys: 1, waiting_bytes: 5, oldest };
    expect(await bench.status()).toMatchObject({ state: 'paused', exact: true, ...counts });
    await bench.clock.advance(5_000);
    await bench.stop();
    expect(await bench.status()).toMatchObject({ state: 'elsewhere', last_report: counts });

    let finishScan;
    const scanning = new Promise((resolve) => (finishScan = resolve));
    bench.onList = () => scanning;
    await bench.start();
    const during = await bench.status();
    expect(during).toMatchObject({ exact: false, ...counts });
    expect(statusLines(during)[0]).toMatch(/^paused {2}still counting {2}1 key waits/);
    const metrics = await bench.metrics();
    expect(metrics).toContain('predastore_replication_waiting_bytes{site="far"} 5');
    expect(metrics).toContain('predastore_replication_leader{state="paused"} 1');
    expect(metrics.join()).not.toContain('good');
    finishScan();
    expect(await bench.status()).toMatchObject({ exact: true, ...counts });
  });

  test('no zero is reported before the first scan has finished, or during a verification', async () => {
    await bench.put('good', 'key');
    bench.onList = () => bench.clock.sleep(2_000);
    await bench.start();
    expect(await bench.status()).toMatchObject({ exact: false, waiting_keys: 1 });
    expect(await bench.metrics()).toContain('predastore_replication_waiting_keys{site="far"} 1');
    bench.onList = () => undefined;
    await bench.clock.advance(5_000);
    await bench.controls.request({ action: 'verify' });
    expect(await bench.status()).toMatchObject({ verifying: true, waiting_keys: 1, pending_versions: 0 });
    await bench.clock.advance(1_000);
    expect(await bench.status()).toMatchObject({ verifying: false, waiting_keys: 0 });
  });

  test('a verification ends although the destination asks for fewer requests now and then', async () => {
    for (const key of range(MANY)) await bench.put('good', `k${key}`, { replication: 'COMPLETED' });
    const asked = [];
    bench.onRequest = (_bucket, { method, key, query }) => {
      if (method !== 'HEAD') return undefined;
      if (asked.push(key) % 100 === 1) throw new SiteResponseError('far', 503, 'SlowDown');
      return { kind: 'done', headers: { 'x-amz-version-id': query.versionId } };
    };
    await bench.controls.request({ action: 'verify' });
    await bench.start();
    await bench.clock.advance(70_000);
    expect(await bench.status()).toMatchObject({ verifying: false, copied: 0 });
    expect(new Set(asked).size).toBe(MANY);
    expect(asked.length).toBeLessThan(MANY + FEW);
  });

  test('a refill sends replicas only of the bucket that it names, and only once', async () => {
    for (const name of ['bad', 'good']) await bench.put(name, 'first', { replication: 'REPLICA' });
    await bench.start();
    await bench.controls.request({ action: 'verify', refill: { site: 'far', bucket: 'good' } });
    await bench.clock.advance(10_000);
    expect(bench.received).toEqual(['good/first']);
    await bench.put('good', 'second', { replication: 'REPLICA' });
    await bench.controls.request({ action: 'verify' });
    await bench.clock.advance(10_000);
    expect(bench.received).not.toContain('good/second');
  });

  test('a refill stays unfinished when a leader of an earlier release has verified everything', async () => {
    await bench.start();
    await bench.controls.request({ action: 'verify' });
    await bench.controls.request({ action: 'verify', refill: { site: 'far' } });
    const { sequence: done } = await bench.values.read('replication-doubt');
    const { verifications } = await bench.controls.read();
    expect(verifications.filter(({ request }) => request > done)).toMatchObject([{ refill: true }]);
  });

  test('a refill does not cancel an unfinished one, and only unfinished ones count against the limit', async () => {
    const refill = (bucket) => bench.controls.request({ action: 'verify', refill: { site: 'far', bucket } });
    for (const name of ['bad', 'good']) await bench.put(name, 'key', { replication: 'REPLICA' });
    for (const bucket of ['bad', 'good', ...range(18).map((n) => `${n}`.padEnd(63, 'x'))])
      await refill(bucket);
    await expect(refill('more')).rejects.toMatchObject({ code: 'InvalidRequest' });
    await bench.start();
    await bench.clock.advance(10_000);
    expect(bench.received.toSorted()).toEqual(['bad/key', 'good/key']);
    await refill('more');
    expect(bench.values.stored.get('replication-scopes').payload.toString()).toBe(
      '{"v":1,"scopes":[{"site":"far","bucket":"more","refill":true}]}',
    );
  });

  test.each([
    ['gets another endpoint', { endpoint: 'https://new.invalid' }, ['good/key']],
    ['is added again', { id: 'new' }, ['good/key']],
    ['only gets another key', { accessKeyId: 'new' }, []],
  ])('a site that %s is verified if it may be empty', async (_name, change, received) => {
    await bench.put('good', 'key', { replication: 'COMPLETED' });
    await bench.start();
    await bench.stop();
    bench.site = { ...bench.site, ...change };
    await bench.start();
    await bench.clock.advance(10_000);
    // The new address and the new bucket each start a verification, and this site never finds a copy.
    expect([[...new Set(bench.received)], isCaughtUp(await bench.status())]).toEqual([received, true]);
  });

  test('a refill of one bucket verifies no other', async () => {
    await bench.start();
    for (const bucket of ['bad', 'good']) await bench.put(bucket, 'key');
    await bench.clock.advance(10_000);
    bench.received.length = 0;
    await bench.controls.request({ action: 'verify', refill: { site: 'far', bucket: 'good' } });
    await bench.clock.advance(10_000);
    expect(bench.received).toEqual(['good/key']);
  });

  test('a site that is down keeps no other from finishing its verification', async () => {
    bench.elsewhere.add('bad');
    await bench.start();
    for (const bucket of ['bad', 'good']) await bench.put(bucket, 'key');
    await bench.clock.advance(10_000);
    const down = new PredastoreError('peer-unreachable', 'the link is down');
    bench.onRequest = async (bucket) => (bucket === 'bad' ? fail(down) : undefined);
    await bench.controls.request({ action: 'verify' });
    await bench.clock.advance(30_000);
    const [status, unfinished] = [await bench.status(), await bench.controls.unfinished()];
    const verdicts = ['far', 'other'].map((site) => [
      isCaughtUp(status, site),
      unfinishedAt(unfinished, site).length,
    ]);
    expect(verdicts).toEqual([
      [true, 0],
      [false, 1],
    ]);
  });

  test('a cluster that was restored without its notes on the sites verifies them', async () => {
    await bench.start();
    await bench.put('good', 'key');
    await bench.clock.advance(10_000);
    await bench.stop();
    bench.values.stored.clear();
    await bench.start();
    await bench.clock.advance(10_000);
    expect([bench.received, isCaughtUp(await bench.status())]).toEqual([['good/key', 'good/key'], true]);
  });

  test.each([
    ['fails', () => fail(new PredastoreError('peer-unreachable', 'the link is down')), 'the link is down'],
    ['is silent', () => bench.clock.sleep(8_000), 'the site has not confirmed its buckets yet'],
  ])('a site without a backlog is not caught up while it %s', async (_title, onRequest, problem) => {
    await bench.start();
    expect(isCaughtUp(await bench.status(), 'far')).toBe(true);
    bench.onRequest = onRequest;
    const status = await bench.status();
    expect([isCaughtUp(status), isCaughtUp(status, 'far'), status.problem]).toEqual([false, false, problem]);
  });

  test('a rule with another destination has its bucket verified, and no other', async () => {
    for (const name of ['bad', 'good']) await bench.put(name, 'key', { replication: 'COMPLETED' });
    await bench.start();
    bench.addBucket('good', { Destination: { Bucket: 'arn:aws:s3:::new' } });
    expect(isCaughtUp(await bench.status())).toBe(false);
    await bench.clock.advance(10_000);
    expect([bench.received, isCaughtUp(await bench.status())]).toEqual([['good/key'], true]);
  });

  test('versions that a rule excludes are counted by cause, until the cause is removed', async () => {
    bench.addBucket('tenant');
    bench.addBucket('off', { Status: 'Disabled' });
    bench.addBucket('filtered', { Filter: { Prefix: 'in/' } });
    bench.forbidden.add('tenant');
    for (const name of ['tenant', 'off', 'filtered']) await bench.put(name, 'key');
    await bench.put('good', 'existing', { replication: undefined });
    await bench.put('good', 'kms', { replication: undefined, ...KMS });
    await bench.put('good', 'marker', { replication: undefined, deleteMarker: true });
    await bench.put('good', 'replica', { replication: 'REPLICA' });
    await bench.put('good', 'sse-c', { replication: 'FAILED', customerKey: {} });
    await bench.start();
    const status = await bench.status();
    const causes = ['existing-object', 'sse-kms', 'delete-marker', 'sse-c', 'rule-disabled', 'no-access'];
    expect(status.excluded).toEqual(Object.fromEntries(causes.map((cause) => [cause, 1])));
    expect(statusLines(status).join()).not.toContain('nothing waits');
    const page = await bench.list({ state: 'excluded' });
    expect(page.versions.map(({ exclusion }) => exclusion)).toEqual(causes);
    expect(validateReply('AdminReplicationList', page)).toBeUndefined();
    bench.forbidden.clear();
    await bench.clock.advance(5_000);
    expect(bench.received).toEqual(['tenant/key']);
  });

  test.each([
    ['sse-kms', { replication: undefined, ...KMS }, false],
    ['sse-c', { replication: 'FAILED', customerKey: {} }, false],
    ['no-access', {}, false],
    ['delete-marker', { replication: undefined, deleteMarker: true }, true],
  ])('"nothing waits" depends on the cause of an exclusion: %s', async (cause, record, isIdle) => {
    if (cause === 'no-access') bench.forbidden.add('good');
    await bench.put('good', 'key', record);
    await bench.start();
    const status = await bench.status();
    expect(status.excluded).toEqual({ [cause]: 1 });
    expect(statusLines(status)[0].includes('nothing waits')).toBe(isIdle);
  });

  test('one site is caught up although another lacks versions, but not while counting or verifying', async () => {
    await bench.put('good', 'kms', { replication: undefined, ...KMS });
    await bench.start();
    const status = await bench.status();
    status.by_site.push({ ...status.by_site[0], site: 'near', excluded_versions: 0, excluded: {} });
    const verdicts = [undefined, 'far', 'near', 'unknown'].map((site) => isCaughtUp(status, site));
    expect(verdicts).toEqual([false, false, true, false]);
    const flagged = (verifying) => status.by_site.map((site) => ({ ...site, verifying }));
    // Earlier releases do not say which site they verify.
    const verifications = [true, undefined].map((flag) => ({ verifying: true, by_site: flagged(flag) }));
    for (const doubt of [{ exact: false }, ...verifications])
      expect(isCaughtUp({ ...status, ...doubt }, 'near')).toBe(false);
  });
});

test('the series of earlier releases are 0 and have no label until there is a site', async () => {
  const registry = createMetrics();
  const metrics = new ReplicationMetrics(registry);
  const unlabelled = async () =>
    (await registry.render({ withTenants: true })).match(/^predastore_replication_\w+ 0$/gm);
  expect(await unlabelled()).toHaveLength(6);
  metrics.addSite('far');
  expect(await unlabelled()).toBeNull();
});

test('a bucket that fills the backlog takes neither the room nor all workers of another', async () => {
  const backlog = new Backlog();
  const { signal } = new AbortController();
  const add = (bucketId, key) => backlog.add({ bucketId, key: String(key), origin: 'write', verify: false });
  for (const bucket of range(10))
    expect(range(10_001).filter((key) => !add(`full${bucket}`, key))).toEqual([10_000]);
  expect(add('other', 'key')).toBe(true);
  const taken = await Promise.all(range(11).map(() => backlog.take('small', signal)));
  expect(taken.at(-1).bucketId).toBe('other');
});

test('the counts follow random changes exactly, and a change costs one range, not one scan', async () => {
  const chance = new SeededChance('inventory');
  const Rules = [{ ...ENABLED, Filter: {}, Destination: { Bucket: 'arn:aws:s3:::b' } }];
  const bucket = someBucket('b', { settings: { replication: { Role: '', Rules } } });
  const KEYS = 6_000;
  // In the order of UTF-8, which is not that of JavaScript strings.
  const keyOf = (index) => `${index < KEYS / 2 ? '\uff21' : '\u{1f600}'}${String(index).padStart(4, '0')}`;
  const recordOf = (replication) => ({ size: 3, modified: '2026-01-01T00:00:00.000Z', replication });
  const records = range(KEYS).map(() => recordOf('COMPLETED'));
  let [sequence, read, changesPerRead] = [0, 0, 2];
  const change = (
    index = chance.integer(0, KEYS - 1),
    state = chance.pick(['PENDING', 'FAILED', 'COMPLETED']),
  ) => {
    records[index] = state === 'deleted' ? undefined : recordOf(state);
    inventory.invalidate(bucket.id, Buffer.from(keyOf(index)), (sequence += 1));
  };
  const list = async ({ keyMarker, limit }) => {
    const from = keyMarker === '' ? 0 : Number(keyMarker.slice(-4)) + 1;
    const left = range(KEYS).filter((index) => index >= from && records[index] !== undefined);
    const versions = left.slice(0, limit).map((index) => ({ key: keyOf(index), record: records[index] }));
    read += versions.length;
    if (read < 40_000) range(changesPerRead).forEach(() => change());
    return {
      entries: versions.map((version) => ({ kind: 'version', version })),
      truncated: left.length > limit,
    };
  };
  const sites = { route: () => ({ kind: 'allowed', siteName: 'far' }) };
  const reader = new VersionReader({ list });
  const inventory = new Inventory({ reader, sites, clock: clockWithoutTimeouts(), logger: silentLogger });
  const expectExact = async () => {
    for (let seen = -1; seen !== sequence;) if (!(await inventory.catchUp((seen = sequence)))) seen = -1;
    const count = (state) => records.filter((record) => record?.replication === state).length;
    const expected = { pendingBytes: 3 * count('PENDING'), failedVersions: count('FAILED') };
    expect(inventory.totals().get('far')).toMatchObject(expected);
  };
  inventory.reset(bucket);
  await expectExact();
  changesPerRead = 0;
  for (const index of range(KEYS)) change(index, index > 500 && index < 4_000 ? 'deleted' : 'COMPLETED');
  change(5_900, 'PENDING');
  await expectExact();
  read = 0;
  change(5_000, 'FAILED');
  await expectExact();
  expect(read).toBeLessThanOrEqual(1_000);
  const scanned = [];
  for await (const { key } of reader.scan(
    bucket.id,
    inventory.only(bucket.id, (counts) => counts.size > 0),
  ))
    scanned.push(key);
  expect(scanned).toEqual(expect.arrayContaining([keyOf(5_000), keyOf(5_900)]));
  expect(scanned.length).toBeLessThan(1_500);
});

test('saved counts keep their format, and those of many sites fit one value', async () => {
  const values = memoryValues();
  const golden =
    '{"v":1,"sites":[["far",{"pendingKeys":1,"pendingVersions":2,"pendingBytes":3,"failedVersions":4,"excluded":{"sse-c":5},"oldestMs":6}]]}';
  const text = () => values.stored.get('replication-status').payload.toString();
  await values.write({ key: 'replication-status', value: Buffer.from(golden) });
  const counts = await new SavedCounts(values).load();
  await new SavedCounts(values).save(counts);
  expect([counts.get('far').failedVersions, text()]).toEqual([4, golden]);
  const excluded = Object.fromEntries(Object.keys(EXCLUSIONS).map((cause) => [cause, 1e9]));
  const large = {
    pendingKeys: 1e9,
    pendingVersions: 1e9,
    pendingBytes: 1e15,
    failedVersions: 1e9,
    oldestMs: 2e12,
  };
  await new SavedCounts(values).save(
    new Map(range(50).map((n) => [`${n}`.padEnd(64, 'x'), { ...large, excluded }])),
  );
  expect(text().length).toBeLessThan(3_800);
  const saved = [...(await new SavedCounts(values).load()).values()];
  expect(saved.reduce((sum, { pendingKeys }) => sum + pendingKeys, 0)).toBe(50e9);
});

test('--caught-up accepts a joined confirmation only if that site has ended one since the command began', async () => {
  const joined = { confirming: true, waiting_keys: 0 };
  const replies = [
    [joined, { waiting_keys: 1 }],
    [{ waiting_keys: 0 }, joined],
    [joined, { confirming: true, waiting_keys: 1 }],
    [joined, joined],
  ].map((sites) => ({ by_site: sites.map((one, at) => ({ site: `site ${at}`, ...one })) }));
  const last = replies.at(-1);
  expect(await confirmedStatus(async () => replies.shift())).toBe(last);
});
