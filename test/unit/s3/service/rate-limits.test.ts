// Rate limits on three nodes that share their stores and a simulated clock. Reports take 2 ms between nodes.

import { describe, expect, test } from '@jest/globals';
import { OBJECT_SIZE_HEADER } from '../../../../src/contracts/access-log.ts';
import { operationNames, operations } from '../../../../src/contracts/operations.ts';
import { bodyOf, collect } from '../../../../src/base/core/body.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { GatewayLimit } from '../../../../src/s3/rate-limits/gateway-limit.ts';
import { RateLimiter } from '../../../../src/s3/rate-limits/rate-limiter.ts';
import { Refusals } from '../../../../src/s3/rate-limits/refusals.ts';
import { SharedBudgets } from '../../../../src/s3/rate-limits/shared-budgets.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { MemoryBucketStore } from '../../../support/memory-bucket-store.ts';
import { ObjectBench } from '../../../support/object-bench.ts';
import { ACCOUNT, OTHER_ACCOUNT, ServiceBench } from '../../../support/service-bench.ts';

const KIB = 1024;
const PHOTO = { Bucket: 'photos', Key: 'k' };
const ANONYMOUS = { account: undefined };
const OPERATOR = 'arn:aws:iam::000000000000:user/operator';

class Nodes {
  clock = new TestClock();
  refused = [];
  reports = 0;
  /** Reports to node 3 wait here while this is a list. */
  backlog = undefined;
  #listeners = new Map();
  #accounts = new Map();
  #records = new Map();
  #buckets = new MemoryBucketStore();
  stores = new ObjectBench();
  #metrics = { counter: () => ({ add: (_one, { scope, unit }) => this.refused.push(`${scope} ${unit}`) }) };
  refusals = new Refusals({ clock: this.clock, logger: silentLogger, metrics: this.#metrics });
  all = [1, 2, 3].map((id) => this.#node(id));

  static async start(body = 'x') {
    const nodes = new Nodes();
    for (const Bucket of ['photos', 'other']) await nodes.change('CreateBucket', { Bucket });
    await nodes.all[0].ask('PutObject', PHOTO, { body });
    return nodes;
  }

  #node(self) {
    const { clock, refusals } = this;
    const connection = {
      subscribe: (_subject, { onMessage }) => this.#listeners.set(self, onMessage),
      publish: (subject, text) => {
        this.reports += 1;
        for (const [id, onMessage] of this.#listeners) {
          const deliver = () => onMessage({ subject, data: Buffer.from(text) });
          if (id === 3 && this.backlog !== undefined) this.backlog.push(deliver);
          else clock.after(2, deliver);
        }
      },
    };
    const table = {
      bucket: (name) => this.#records.get(name),
      buckets: () => [...this.#records.values()],
      ofAccount: (account) => this.#accounts.get(account),
      accounts: () => this.#accounts,
      setOfAccount: async (account, limit) =>
        void (limit ? this.#accounts.set(account, limit) : this.#accounts.delete(account)),
    };
    const budgets = new SharedBudgets({ connection, self, clock });
    const { objects, multipart } = this.stores;
    const rateLimits = new RateLimiter({ table, budgets, refusals, clock });
    const everyAccountPrincipals = new Set([OPERATOR]);
    return new ServiceBench({
      objects,
      multipart,
      buckets: this.#buckets,
      rateLimits,
      everyAccountPrincipals,
    });
  }

  /** An operation after which the views are updated. */
  async change(operation, request) {
    await this.all[0].ask(operation, request);
    for (const name of ['photos', 'other']) {
      const record = await this.#buckets.head(name);
      if (record === undefined) continue;
      this.#records.set(name, record);
      this.stores.metadata.heldBuckets.set(name, { record, revision: 1 });
    }
  }

  limit(request) {
    return this.change('AdminSetRateLimit', request);
  }

  allow(Principal, Action = 's3:GetObject') {
    const Statement = [{ Effect: 'Allow', Principal, Action, Resource: 'arn:aws:s3:::photos/*' }];
    const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
    return this.change('PutBucketPolicy', { Bucket: 'photos', Policy });
  }

  /** How many of `count` requests get each answer. */
  async answers(count, { node = 0, operation = 'HeadObject', request = PHOTO, ...asked } = {}) {
    const answers = {};
    for (let sent = 0; sent < count; sent += 1) {
      const code = await codeOf(this.all[node].ask(operation, request, asked));
      answers[code] = (answers[code] ?? 0) + 1;
    }
    return answers;
  }

  /** Each of `nodes` is asked 40 times a second. Resolves with the number of requests that were served. */
  async flood(nodes, seconds) {
    let served = 0;
    for (let step = 0; step < seconds * 20; step += 1) {
      for (const node of nodes) served += (await this.answers(2, { node })).ok ?? 0;
      await this.clock.advance(50);
    }
    return served;
  }

  /** Runs the clock until `work` has ended; resolves with the seconds that took. */
  async timed(work) {
    const startedMs = this.clock.nowMs();
    let hasEnded = false;
    const watched = work.finally(() => (hasEnded = true));
    await Promise.all([
      watched,
      (async () => {
        await this.clock.advance(0);
        while (!hasEnded) await this.clock.advance(this.clock.pending === 0 ? 0 : 100);
      })(),
    ]);
    return (this.clock.nowMs() - startedMs) / 1000;
  }

  async download(node = 0) {
    const { body } = await this.all[node].ask('GetObject', PHOTO);
    return collect(body.bytes, body.lengthBytes);
  }
}

const codeOf = (work) =>
  work.then(
    () => 'ok',
    (error) => error.code ?? error,
  );

describe('a limit on requests', () => {
  test.each([
    ['an account, on one node', { account: ACCOUNT }, [1]],
    ['an account, on three nodes', { account: ACCOUNT }, [0, 1, 2]],
    ['a bucket, on three nodes', { bucket: 'photos' }, [0, 1, 2]],
  ])('of %s, admits the rate and one burst', async (_what, whose, asked) => {
    const nodes = await Nodes.start();
    await nodes.limit({ ...whose, requests_per_second: 20 });
    const served = await nodes.flood(asked, 5);
    expect(served).toBeGreaterThanOrEqual(115);
    expect(served).toBeLessThanOrEqual(124);
  });

  test('refuses with Retry-After, is counted, and can be listed and lifted while it is exceeded', async () => {
    const nodes = await Nodes.start();
    await nodes.limit({ account: ACCOUNT, requests_per_second: 1 });
    await nodes.limit({ bucket: 'other', bytes_per_second: 64 * KIB });
    await nodes.answers(1);
    const refusal = await nodes.all[0].refusal('ListBuckets', {});
    expect(refusal).toMatchObject({ code: 'SlowDown', status: 503, headers: { 'Retry-After': '2' } });
    expect(nodes.refused).toEqual(['account requests']);
    expect((await nodes.all[0].ask('AdminRateLimits', {})).result.limits).toEqual([
      { account: ACCOUNT, requests_per_second: 1 },
      { bucket: 'other', bytes_per_second: 64 * KIB },
    ]);
    await nodes.limit({ account: ACCOUNT });
    expect(await nodes.answers(5)).toEqual({ ok: 5 });
  });

  test('sends no reports where none is set', async () => {
    const nodes = await Nodes.start();
    await nodes.flood([0, 1, 2], 0.2);
    expect(nodes.reports).toBe(0);
  });

  test('is not used up by callers that are denied or anonymous', async () => {
    const nodes = await Nodes.start();
    await nodes.allow({ AWS: OTHER_ACCOUNT }, 's3:PutObject');
    for (const whose of [{ account: ACCOUNT }, { bucket: 'photos' }])
      await nodes.limit({ ...whose, requests_per_second: 5 });
    expect(await nodes.answers(9, { account: OTHER_ACCOUNT })).toEqual({ AccessDenied: 9 });
    expect(await nodes.answers(9, ANONYMOUS)).toEqual({ AccessDenied: 9 });
    // The bucket allows the write, and the source denies the read.
    const copy = { operation: 'CopyObject', request: { ...PHOTO, CopySource: 'other/k' } };
    expect(await nodes.answers(9, { ...copy, account: OTHER_ACCOUNT })).toEqual({ AccessDenied: 9 });
    await nodes.allow('*');
    await nodes.clock.advance(200);
    expect(await nodes.answers(9, ANONYMOUS)).toEqual({ ok: 5, SlowDown: 4 });
    expect(await nodes.answers(9)).toEqual({ ok: 5, SlowDown: 4 });
  });

  test('of a bucket gives other accounts one allowance, apart from that of callers that act as its owner', async () => {
    const nodes = await Nodes.start();
    await nodes.allow('*');
    await nodes.limit({ bucket: 'photos', requests_per_second: 5 });
    expect(await nodes.answers(3, { account: OTHER_ACCOUNT })).toEqual({ ok: 3 });
    expect(await nodes.answers(3, { account: '555555555555' })).toEqual({ ok: 2, SlowDown: 1 });
    expect(await nodes.answers(1, { account: '000000000000', principalArn: OPERATOR })).toEqual({ ok: 1 });
    expect(await nodes.answers(9)).toEqual({ ok: 4, SlowDown: 5 });
    expect(await nodes.answers(9, ANONYMOUS)).toEqual({ ok: 5, SlowDown: 4 });
  });

  test("does not count the gateway's lookup for a host name, nor does [ratelimit]", async () => {
    const nodes = await Nodes.start();
    await nodes.limit({ account: ACCOUNT, requests_per_second: 1 });
    const origin = { hostLookup: true };
    expect(await nodes.answers(3, { operation: 'ListBuckets', request: {}, origin })).toEqual({ ok: 3 });
    expect(await nodes.answers(2)).toEqual({ ok: 1, SlowDown: 1 });
    const limit = new GatewayLimit({ rate: 1, burst: 1, actions: {} }, nodes.clock, nodes.refusals);
    for (const from of [origin, origin, {}])
      limit.admit('ListBuckets', { requestId: 'r', accountId: ACCOUNT, origin: from });
    expect(nodes.refused).toEqual(['account requests']);
  });

  test("of a bucket does not use up the account's with the requests it refuses", async () => {
    const nodes = await Nodes.start();
    await nodes.limit({ bucket: 'photos', requests_per_second: 1 });
    await nodes.limit({ account: ACCOUNT, requests_per_second: 5 });
    const request = { Bucket: 'photos', Delete: { Objects: [{ Key: 'a' }, { Key: 'b' }] } };
    expect(await nodes.answers(9, { operation: 'DeleteObjects', request })).toEqual({ ok: 1, SlowDown: 8 });
    const other = { operation: 'HeadBucket', request: { Bucket: 'other' } };
    expect(await nodes.answers(9, other)).toEqual({ ok: 4, SlowDown: 5 });
  });

  test('of a bucket ends with it', async () => {
    const nodes = await Nodes.start();
    await nodes.limit({ bucket: 'other', requests_per_second: 1 });
    for (const operation of ['DeleteBucket', 'CreateBucket'])
      await nodes.change(operation, { Bucket: 'other' });
    expect(await nodes.answers(3, { operation: 'HeadBucket', request: { Bucket: 'other' } })).toEqual({
      ok: 3,
    });
  });

  test('leaves a node no debt for the reports that queued up while it was paused', async () => {
    const nodes = await Nodes.start();
    await nodes.limit({ account: ACCOUNT, requests_per_second: 10 });
    nodes.backlog = [];
    await nodes.flood([0], 10);
    for (const deliver of nodes.backlog) deliver();
    await nodes.clock.advance(1500);
    expect(await nodes.answers(1, { node: 2 })).toEqual({ ok: 1 });
  });
});

describe('a limit on bytes', () => {
  const BODY = Array.from({ length: 64 * KIB }, (_, at) => String(at).padStart(8)).join('');
  const start = async (limit = { bucket: 'photos', bytes_per_second: 128 * KIB }) => {
    const nodes = await Nodes.start(BODY);
    await nodes.limit(limit);
    return nodes;
  };
  const copy = { Bucket: 'other', Key: 'copy', CopySource: 'photos/k' };
  const partCopy = async (node) => {
    const { UploadId } = (await node.ask('CreateMultipartUpload', { Bucket: 'other', Key: 'copy' })).result;
    return node.ask('UploadPartCopy', { ...copy, UploadId, PartNumber: 1 });
  };

  test.each([
    ['a download', async (nodes) => expect((await nodes.download()).toString() === BODY).toBe(true)],
    ['an upload', (nodes) => nodes.all[0].ask('PutObject', PHOTO, { body: BODY })],
    ['the copy of a part out of the bucket', (nodes) => partCopy(nodes.all[0])],
    [
      'a copy that reads its source',
      (nodes) => nodes.all[0].ask('CopyObject', { ...copy, ChecksumAlgorithm: 'SHA256' }),
    ],
  ])('slows %s down to the rate', async (_what, transfer) => {
    const nodes = await start();
    const seconds = await nodes.timed(transfer(nodes));
    expect(seconds).toBeGreaterThanOrEqual(3);
    expect(seconds).toBeLessThan(4);
  });

  test('is shared by transfers on three nodes', async () => {
    const nodes = await start({ account: ACCOUNT, bytes_per_second: 256 * KIB });
    const seconds = await nodes.timed(Promise.all([0, 1, 2].map((node) => nodes.download(node))));
    expect(seconds).toBeGreaterThan(4.4);
    expect(seconds).toBeLessThan(5.6);
  });

  test('refuses the transfers that it could not keep moving, and finishes the others', async () => {
    const nodes = await start();
    const upload = () => nodes.all[0].ask('PutObject', { ...PHOTO, Key: 'up' }, { body: BODY });
    const codes = Promise.all(
      Array.from({ length: 20 }, (_, at) => codeOf(at % 2 ? upload() : nodes.download())),
    );
    // No slice of 64 KiB waits more than 2 s.
    expect(await nodes.timed(codes)).toBeLessThan(17);
    expect(new Set(await codes)).toEqual(new Set(['ok', 'SlowDown']));
    expect((await codes).filter((code) => code === 'ok').length).toBeLessThanOrEqual(5);
  });

  test('frees a running transfer when it is lifted', async () => {
    const nodes = await start();
    const download = nodes.download();
    await nodes.clock.advance(200);
    await nodes.limit({ bucket: 'photos' });
    expect(await nodes.timed(download)).toBeLessThan(1);
  });

  test('takes the end of an upload out of the socket buffers before its client gives up', async () => {
    const nodes = await start({ account: ACCOUNT, bytes_per_second: 64 * KIB });
    const seconds = await nodes.timed(nodes.all[0].ask('PutObject', PHOTO, { body: BODY.repeat(8) }));
    expect(seconds).toBeGreaterThan(49);
    expect(seconds).toBeLessThan(52);
  });

  test('ends a long copy before its client gives up, and refuses transfers until the debt is paid', async () => {
    const nodes = await Nodes.start(BODY.repeat(4));
    await nodes.limit({ account: ACCOUNT, bytes_per_second: 64 * KIB });
    expect(await nodes.timed(partCopy(nodes.all[0]))).toBeLessThan(21);
    const { headers } = await nodes.all[1].refusal('GetObject', PHOTO);
    expect(Number(headers['Retry-After'])).toBeGreaterThanOrEqual(9);
    expect(await nodes.answers(1)).toEqual({ ok: 1 });
  });

  test('does not refuse a copy for its own debt when it has to read a new source', async () => {
    const nodes = await Nodes.start(BODY.repeat(4));
    await nodes.limit({ account: ACCOUNT, bytes_per_second: 64 * KIB });
    const { objects, metadata, signal } = nodes.stores;
    const put = {
      bucket: metadata.heldBuckets.get('photos').record,
      key: 'k',
      conditions: {},
      requestId: 'r',
    };
    nodes.clock.after(
      1_000,
      () => void objects.put({ ...put, headers: {}, meta: {} }, bodyOf(Buffer.from('new')), signal),
    );
    const copying = nodes.all[0].ask('CopyObject', { ...copy, ChecksumAlgorithm: 'SHA256' });
    await nodes.timed(copying);
    expect((await copying).headers[OBJECT_SIZE_HEADER]).toBe('3');
  });

  test("leaves the owner no debt for another account's long copy", async () => {
    const nodes = await Nodes.start(BODY.repeat(4));
    const foreign = { account: OTHER_ACCOUNT };
    await nodes.allow({ AWS: OTHER_ACCOUNT }, ['s3:GetObject', 's3:PutObject']);
    await nodes.limit({ bucket: 'photos', bytes_per_second: 64 * KIB });
    const request = { ...copy, Bucket: 'photos', ChecksumAlgorithm: 'SHA256' };
    await nodes.timed(nodes.all[0].ask('CopyObject', request, foreign));
    expect(await nodes.answers(1, { operation: 'GetObject', ...foreign })).toEqual({ SlowDown: 1 });
    expect(await nodes.answers(1, { operation: 'PutObject', body: 'x' })).toEqual({ ok: 1 });
  });
});

test('[ratelimit] has a bucket for each account and action, and passes anonymous requests and operators', async () => {
  const { clock, refusals } = new Nodes();
  const actions = { 's3:PutObject': { rate: 0.25, burst: 1 } };
  const limit = new GatewayLimit({ rate: 1, burst: 2, actions }, clock, refusals);
  const waits = (accountId, ...names) =>
    names.map((name) => {
      try {
        limit.admit(name, { requestId: 'r', accountId });
        return 0;
      } catch (error) {
        return Number(error.headers['Retry-After']);
      }
    });
  expect(waits(ACCOUNT, 'GetObject', 'HeadObject', 'GetObject', 'ListBuckets')).toEqual([0, 0, 2, 0]);
  expect(waits('000000000000', 'PutObject', 'UploadPart')).toEqual([0, 5]);
  expect(waits(undefined, 'PutObject', 'PutObject')).toEqual([0, 0]);
  expect(waits(ACCOUNT, 'AdminUsage', 'AdminUsage', 'AdminUsage')).toEqual([0, 0, 0]);
  await clock.advance(1000);
  expect(waits(ACCOUNT, 'GetObject', 'GetObject')).toEqual([0, 2]);
});

test('[ratelimit] knows the action of every S3 operation that is signed', () => {
  const signed = operationNames.filter((name) => !/^(Admin|OptionsObject|ResolveWebsite)|SignIn/.test(name));
  expect(signed.filter((name) => operations[name].action === undefined)).toEqual([]);
});
