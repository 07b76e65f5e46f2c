// The order in which a request passes the wrappers around its handler. Authorization depends on it.

import { S3Error } from '../../../../src/contracts/s3-errors.ts';
import { mapHandlers } from '../../../../src/s3/service/handler.ts';
import { requestPipeline } from '../../../../src/s3/service/pipeline.ts';
import { ACCOUNT, OTHER_ACCOUNT, ServiceBench } from '../../../support/service-bench.ts';

const TARGET = { Bucket: 'photos', Key: 'a' };
let bench, steps;

const step = (name, result) => () => {
  steps.push(name);
  return result;
};

beforeEach(async () => {
  steps = [];
  const limited = (handler) => (call) => step('rate limit', handler)()(call);
  bench = new ServiceBench({
    rateLimits: { limiting: (table) => mapHandlers(table, limited), admitTo: () => undefined },
    leases: {
      records: { find: () => undefined },
      delays: { isDelaying: true, wait: step('hold'), noted() {} },
    },
    view: { barrier: () => ({ pass: step('barrier', Promise.resolve()) }), accessState: () => '' },
    sessions: {
      identityOf: async () => {
        steps.push('session');
        throw new S3Error('AccessDenied', 'The session has ended.');
      },
    },
  });
  await bench.ask('CreateBucket', { Bucket: 'photos' });
  const resolve = bench.buckets.resolve.bind(bench.buckets);
  bench.buckets.resolve = (name) => step('bucket', resolve)()(name);
  steps = [];
});

test('the pipeline has these stages, outermost first', () => {
  expect(requestPipeline(bench.parts, {}).map(([name]) => name)).toEqual([
    'access log',
    'idempotency',
    'change log',
    'log delivery',
    'capacity',
    'key use',
    'no-effect warning',
    'canned ACL',
    'rate limit',
    'account',
    'MinIO key',
    'delayed reply',
    'current view',
    'session',
    'revocation',
    'payer',
    'concealed key',
    'features',
  ]);
});

describe('the order of the access checks', () => {
  test('a missing account is refused under the rate limit, without a barrier or a hold', async () => {
    const error = await bench.refusal('CreateMultipartUpload', TARGET, { account: undefined });
    expect(error.message).toContain('Anonymous users');
    expect(steps).toEqual(['rate limit']);
  });

  test('a session is checked after the barrier and before the bucket, and its refusal is held', async () => {
    const error = await bench.refusal('DeleteObject', TARGET, { account: ACCOUNT, sessionToken: 'ended' });
    expect(error.message).toBe('The session has ended.');
    expect(steps).toEqual(['rate limit', 'barrier', 'session', 'hold']);
  });

  test('a payer is checked after the barrier and before the handler, and its refusal is held', async () => {
    const RequestPaymentConfiguration = { Payer: 'Requester' };
    await bench.ask('PutBucketRequestPayment', { Bucket: 'photos', RequestPaymentConfiguration });
    steps = [];
    expect(await bench.refusalCode('DeleteObject', TARGET, { account: OTHER_ACCOUNT })).toBe('AccessDenied');
    expect(steps).toEqual(['rate limit', 'barrier', 'bucket', 'hold']);
  });
});
