// Who is believed about where a request comes from. The gateway is asked over a real socket, and what it tells the store is looked at.

import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { startGateway, type TestGateway } from '../../../support/test-gateway.ts';

const PROXIES = ['127.0.0.0/8', '10.0.0.0/8', '2001:db8::/32'];
const CLIENT = '203.0.113.9';

let behind: TestGateway;
let open: TestGateway;
beforeAll(async () => {
  behind = await startGateway({ trustedProxies: PROXIES });
  open = await startGateway();
  for (const { store } of [behind, open]) store.addBucket('photos', undefined, true);
});
afterAll(async () => {
  await Promise.all([behind.close(), open.close()]);
});

/** Address and TLS of the client, as conditions of policies see them. */
async function senderOf(gateway: TestGateway, headers: Record<string, string>): Promise<string> {
  gateway.store.calls.length = 0;
  await (await fetch(`${gateway.endpoint}/photos`, { headers })).text();
  const { sourceIp = 'nobody', secure } = gateway.store.calls[0]!.options.context.origin!;
  return `${sourceIp} ${secure === true ? 'TLS' : 'plain'}`;
}

const xff = (addresses: string, protocol?: string): Record<string, string> => ({
  'x-forwarded-for': addresses,
  ...(protocol !== undefined && { 'x-forwarded-proto': protocol }),
});

test('no proxy is trusted unless the operator says so', async () => {
  expect(await senderOf(open, xff(CLIENT, 'https'))).toBe('127.0.0.1 plain');
  expect(await senderOf(open, { forwarded: `for=${CLIENT};proto=https` })).toBe('127.0.0.1 plain');
  const distant = await startGateway({ trustedProxies: ['10.0.0.0/8'] });
  distant.store.addBucket('photos', undefined, true);
  expect(await senderOf(distant, xff(CLIENT, 'https'))).toBe('127.0.0.1 plain');
  await distant.close();
});

test('a proxy of the plain port is trusted only there, and only as the peer of the connection', async () => {
  // The port is known only once the gateway listens.
  const portProxies = { port: 0, trusted: PROXIES };
  const gateway = await startGateway({ portProxies, trustedProxies: ['192.0.2.1'] });
  gateway.store.addBucket('photos', undefined, true);
  expect(await senderOf(gateway, xff(CLIENT, 'https'))).toBe('127.0.0.1 plain');
  portProxies.port = gateway.port;
  expect(await senderOf(gateway, xff(CLIENT, 'https'))).toBe(`${CLIENT} TLS`);
  expect(await senderOf(gateway, xff(`${CLIENT}, 10.0.0.2`))).toBe('10.0.0.2 plain');
  expect(await senderOf(gateway, xff(`${CLIENT}, 192.0.2.1`))).toBe(`${CLIENT} plain`);
  await gateway.close();
});

describe('behind a trusted proxy', () => {
  test.each<[string, Record<string, string>, string]>([
    ['says nothing', {}, '127.0.0.1 plain'],
    ['names the client', xff(CLIENT, 'https'), `${CLIENT} TLS`],
    ['had a plain connection', xff(CLIENT, 'http'), `${CLIENT} plain`],
    ['says nothing of TLS', xff(CLIENT), `${CLIENT} plain`],
    ['says nothing but TLS', { 'x-forwarded-proto': 'HTTPS' }, '127.0.0.1 TLS'],
    ['adds to what the client made up', xff(`198.51.100.1, 10.1.1.1, ${CLIENT}`, 'https'), `${CLIENT} TLS`],
    ['adds to a protocol that the client made up', xff(CLIENT, 'https, http'), `${CLIENT} plain`],
    ['stands behind another one', xff(`198.51.100.1, ${CLIENT}, 10.0.0.2`, 'https'), `${CLIENT} TLS`],
    ['stands behind one with TLS', xff(`${CLIENT}, 10.0.0.2`, 'https, http'), `${CLIENT} TLS`],
    ['serves a client of its own network', xff('10.0.0.3, 10.0.0.2', 'https'), '10.0.0.3 TLS'],
    ['writes ports', xff(`${CLIENT}:4711`, 'https'), `${CLIENT} TLS`],
    ['writes version 6', xff('2a00::9, [2001:db8::1]:443', 'https'), '2a00::9 TLS'],
    ['maps IPv4 into IPv6', xff(`::ffff:${CLIENT}`, 'https'), `${CLIENT} TLS`],
    ['maps it in hexadecimal', xff('::ffff:cb00:7109', 'https'), `${CLIENT} TLS`],
    ['maps it without shortening', xff(`[0:0:0:0:0:FFFF:${CLIENT}]:4711`, 'https'), `${CLIENT} TLS`],
    ['maps the proxy before it', xff(`${CLIENT}, ::ffff:a00:2`, 'https'), `${CLIENT} TLS`],
    [
      'spells an address in two ways',
      { ...xff('2A00:0:0:0:0:0:0:9', 'https'), forwarded: 'for="[2a00::9]";proto=https' },
      '2a00::9 TLS',
    ],
    ['does not know the client', xff(`198.51.100.1, unknown`, 'https'), 'nobody TLS'],
    ['writes RFC 7239', { forwarded: `for=1.1.1.1, For=${CLIENT};by=10.0.0.2;proto=https` }, `${CLIENT} TLS`],
    ['writes it in quotes', { forwarded: 'for="[2a00::9]:4711"; proto="https"' }, '2a00::9 TLS'],
    ['hides the client', { forwarded: 'for=_hidden;proto=http' }, 'nobody plain'],
    [
      'writes both kinds',
      { ...xff(CLIENT, 'https'), forwarded: `for=${CLIENT};proto=https` },
      `${CLIENT} TLS`,
    ],
    [
      'lets the other kind through',
      { ...xff(CLIENT, 'http'), forwarded: 'for=10.0.0.3;proto=https' },
      'nobody plain',
    ],
  ])('that %s', async (_what, headers, expected) => {
    expect(await senderOf(behind, headers)).toBe(expected);
  });
});

describe('the candidates for the address', () => {
  async function doubtOf(gateway: TestGateway, headers: Record<string, string>) {
    await senderOf(gateway, headers);
    return gateway.store.calls[0]!.options.context.origin!.doubt;
  }
  const [PEER, OTHER] = ['127.0.0.1', '198.51.100.1'];
  const nine = Array.from({ length: 8 }, (_, at) => `192.0.2.${at}`).join();

  test.each([
    [{}, undefined],
    [{ 'x-forwarded-proto': 'https' }, undefined],
    [xff(PEER), undefined],
    [xff(`${OTHER}, ${CLIENT}`), [PEER, CLIENT, OTHER]],
    [{ ...xff(CLIENT), forwarded: `for=${OTHER}` }, [PEER, CLIENT, OTHER]],
    [{ 'x-real-ip': CLIENT }, [PEER, CLIENT]],
    [xff('unknown'), []],
    [xff(nine), []],
  ])('from a proxy that is not listed, %j gives %j', async (headers, candidates) => {
    expect(await doubtOf(open, headers)).toEqual(candidates && { candidates, unlistedProxy: PEER });
  });

  test.each([
    [{ ...xff(CLIENT), 'x-real-ip': CLIENT }, undefined],
    [{ ...xff(`${CLIENT}, 10.0.0.2`), 'x-real-ip': '10.0.0.2' }, undefined],
    [xff(`${OTHER}, ${CLIENT}`), { candidates: [CLIENT, OTHER], unlistedProxy: CLIENT }],
    [{ ...xff(CLIENT), forwarded: `for=${OTHER}` }, { candidates: [CLIENT, OTHER] }],
    [{ ...xff(CLIENT, 'http'), forwarded: `for=${CLIENT};proto=https` }, { candidates: [CLIENT] }],
    [{ 'x-real-ip': CLIENT }, { candidates: [PEER, CLIENT] }],
    [{ forwarded: 'for=_hidden' }, { candidates: [] }],
  ])('from a trusted proxy, %j gives %j', async (headers, doubt) => {
    expect(await doubtOf(behind, headers)).toEqual(doubt);
  });

  test('a denial names the proxy that is not listed', async () => {
    const refusalOf = async ({ endpoint }: TestGateway) =>
      (await fetch(`${endpoint}/`, { headers: xff(CLIENT) })).text();
    expect(await refusalOf(open)).toMatch(/AccessDenied.*127.0.0.1 forwarded the request.*trusted_proxies/);
    expect(await refusalOf(behind)).toMatch(/AccessDenied(?!.*trusted_proxies)/);
  });
});
