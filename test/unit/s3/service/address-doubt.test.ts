// If proxies leave the client's address in doubt, policies judge every candidate.

import { expect, test } from '@jest/globals';
import { UnlistedProxies } from '../../../../src/cluster/doctor/unlisted-proxies.ts';
import { policyOf } from '../../../support/proxy-header.ts';
import { benchWithBucket, outcomeOf } from '../../../support/service-bench.ts';

const [PROXY, INSIDE, OUTSIDE] = ['10.0.0.1', '10.0.0.2', '203.0.113.9'];
const object = { Bucket: 'photos', Key: 'a' };
const READ = { Action: 's3:GetObject' };
const at = (operator, range) => ({ ...READ, Condition: { [operator]: { 'aws:SourceIp': range } } });

/** Returns a function that reads anonymously. */
async function start(statements, options) {
  const bench = await benchWithBucket(options);
  await bench.ask('PutObject', object, { body: 'x' });
  await bench.ask('PutBucketPolicy', { Bucket: 'photos', Policy: policyOf(...statements) });
  return (candidates, unlistedProxy = PROXY) => {
    const origin = { sourceIp: PROXY, doubt: { candidates, unlistedProxy } };
    return outcomeOf(bench.ask('HeadObject', object, { origin, account: undefined }));
  };
}

test.each([
  ['an Allow of a range', [at('IpAddress', '10.0.0.0/8')]],
  ['a Deny outside a range', [READ, { Effect: 'Deny', ...at('NotIpAddress', '10.0.0.0/8') }]],
  ['a Deny of a range', [READ, { Effect: 'Deny', ...at('IpAddress', '203.0.113.0/24') }]],
])('%s admits a request only if it admits every candidate', async (_what, statements) => {
  const read = await start(statements);
  expect(await read([PROXY, INSIDE])).toBe('ok');
  expect(await read([PROXY, OUTSIDE])).toBe('AccessDenied');
  expect(await read([OUTSIDE, INSIDE])).toBe('AccessDenied');
  expect(await read([])).toBe('AccessDenied');
});

test('doctor names the latest proxies, if a policy has asked for the address', async () => {
  const unlistedProxies = new UnlistedProxies();
  expect(await (await start([READ], { unlistedProxies }))([])).toBe('ok');
  expect(unlistedProxies.check()).toEqual([]);
  const read = await start([at('IpAddress', '10.0.0.0/8')], { unlistedProxies });
  for (let last = 10; last <= 20; last += 1) await read([], `192.0.2.${last}`);
  const detail = expect.stringMatching(/proxies: 192.0.2.11, .* 192.0.2.20\./);
  expect(unlistedProxies.check()).toMatchObject([{ result: 'warning', detail }]);
});
