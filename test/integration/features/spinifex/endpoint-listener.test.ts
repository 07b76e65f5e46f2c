// The VPC endpoint listener serves only connections whose three layers are in order, and bounds the others.

import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { get } from 'node:https';
import { connect as connectTcp } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { connect } from 'node:tls';
import { afterAll, afterEach, beforeAll, expect, test } from '@jest/globals';
import { crc32c } from '@node-rs/crc32';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { noMetrics } from '../../../../src/base/platform/metrics.ts';
import { EndpointFront } from '../../../../src/features/spinifex/vpc-endpoint/endpoint-front.ts';
import { createAuthority, startRelay } from '../../../support/endpoint-relay.ts';
import { TestClock } from '../../../support/test-clock.ts';
import { ENDPOINT, GUEST, policyOf, proxyHeader, tlvsOf } from '../../../support/proxy-header.ts';
import { startGateway } from '../../../support/test-gateway.ts';
import { until } from '../../../support/until.ts';

let authority;
let host;
let directory;
const cleanups = [];

beforeAll(async () => {
  authority = await createAuthority();
  host = await authority.issue('host');
  directory = await mkdtemp(join(tmpdir(), 'vpce-'));
  await writeFile(join(directory, 'ca.pem'), authority.ca);
});
afterEach(async () => {
  for (const cleanup of cleanups.splice(0).reverse()) await cleanup();
});
afterAll(() => rm(directory, { recursive: true }));

/** A gateway behind the listener. Its store answers HeadBucket and records the origins. */
async function start({
  connectionsMax = 100,
  caFile = join(directory, 'ca.pem'),
  wait = async () => {},
} = {}) {
  const [origins, reasons, warnings, clock] = [[], [], [], new TestClock()];
  const call = async (_operation, _parameters, { context }) => {
    origins.push(context.origin);
    await wait();
    return { result: {}, headers: {} };
  };
  const parts = {
    caFile,
    clock,
    logger: {
      ...silentLogger,
      warn: (_message, fields, condition) => warnings.push({ ...fields, condition }),
    },
    metrics: { ...noMetrics, counter: () => ({ add: (_amount, { reason }) => reasons.push(reason) }) },
  };
  const gateway = await startGateway(
    { client: { call }, trustedProxies: ['0.0.0.0/0'], exposeMetrics: true },
    { tls: host, connectionsMax, openFront: (options) => EndpointFront.open(parts, options) },
  );
  cleanups.push(() => gateway.close());
  const to = { host: '127.0.0.1', port: gateway.port, ca: authority.ca };
  /** One request of a guest through a relay of its own: the status, or `closed`. */
  const ask = async (header, { relay: tls = host, recordBytes, ...request } = {}) => {
    const relay = await startRelay({ ...to, ...tls }, header, recordBytes);
    cleanups.push(() => relay.close());
    return new Promise((resolve) => {
      const options = { ...to, port: relay.port, method: 'HEAD', path: '/photos', agent: false, ...request };
      get(options, (response) => resolve(response.resume().statusCode)).on('error', () => resolve('closed'));
    });
  };
  return { gateway, to, ask, origins, reasons, warnings, clock };
}

function closeOf(socket) {
  socket.on('error', () => {}).resume();
  return new Promise((resolve) => socket.once('close', resolve));
}

test.each([Infinity, 1, 17])(
  'a header and a ClientHello in records of %d bytes are served',
  async (recordBytes) => {
    const { ask, origins } = await start();
    const policy = policyOf({ Sid: 'é' });
    const header = proxyHeader({}, [...tlvsOf({ policy }), [0xef, 'of a later release']]);
    expect(await ask(header, { recordBytes })).toBe(200);
    expect(origins).toMatchObject([{ secure: true, sourceIp: GUEST, endpoint: { ...ENDPOINT, policy } }]);
  },
);

test('concurrent guests of one relay host each keep their own endpoint', async () => {
  const { ask, origins } = await start();
  const names = Array.from({ length: 12 }, (_, at) => `guest${at}`);
  const askAs = (Sid) => ask(proxyHeader({ policy: policyOf({ Sid }) }), { headers: { 'user-agent': Sid } });
  expect(await Promise.all(names.map(askAs))).toEqual(names.map(() => 200));
  for (const { userAgent: Sid, endpoint } of origins) expect(endpoint.policy).toBe(policyOf({ Sid }));
});

test('a header of the greatest size is served, and the guest may use TLS 1.2', async () => {
  const { ask, origins } = await start();
  const tlvs = tlvsOf({ policy: policyOf({}).padEnd(20_480) });
  const padding = 16 + 32_768 - proxyHeader({}, tlvs).length - 3;
  expect(await ask(proxyHeader({}, [...tlvs, [0x04, 'x'.repeat(padding)]]), { maxVersion: 'TLSv1.2' })).toBe(
    200,
  );
  expect(origins[0].tlsVersion).toBe('1.2');
  expect(await ask(proxyHeader({}, [...tlvs, [0x04, 'x'.repeat(padding + 1)]]))).toBe('closed');
});

test('forwarding headers do not count, and the routes of the node are not served', async () => {
  const { ask, origins } = await start();
  const headers = { 'x-forwarded-for': '192.0.2.9', 'x-forwarded-proto': 'http' };
  expect(await ask(proxyHeader(), { headers })).toBe(200);
  expect(origins).toMatchObject([{ secure: true, sourceIp: GUEST, endpoint: ENDPOINT }]);
  for (const path of ['/-/healthz', '/-/readyz', '/-/metrics', '/-/console', '/-/join/x'])
    expect(await ask(proxyHeader(), { path })).toBe(400);
});

test('LOCAL is a connection of the relay itself, whatever follows the command', async () => {
  const { ask, origins, reasons } = await start();
  const empty = Buffer.from('0d0a0d0a000d0a515549540a20000000', 'hex');
  for (const header of [empty, proxyHeader({ policy: 'no policy' }).fill(0x20, 12, 13)]) {
    expect(await ask(header, { method: 'GET', path: '/-/healthz' })).toBe(200);
    expect(await ask(header)).toBe(200);
  }
  expect(origins.map(({ sourceIp, endpoint }) => [sourceIp, endpoint])).toEqual(
    Array(2).fill(['127.0.0.1', undefined]),
  );
  expect(await ask(empty, { relay: {} })).toBe('closed');
  expect(reasons).toEqual(['certificate']);
});

test('a CRC32C is verified, wherever it stands', async () => {
  const { ask, warnings } = await start();
  const [crc, padding] = [
    [0x03, [0, 0, 0, 0]],
    [0x04, 'x'],
  ] as const;
  for (const tlvs of [
    [crc, ...tlvsOf()],
    [...tlvsOf(), padding, padding, crc],
  ]) {
    const header = proxyHeader({}, tlvs);
    header.writeUInt32BE(crc32c(header), tlvs[0] === crc ? 31 : header.length - 4);
    expect(await ask(header)).toBe(200);
    // Another guest address.
    expect(await ask(header.fill(6, 19, 20))).toBe('closed');
  }
  expect(warnings[0].detail).toContain('does not match its CRC32C');
  expect(await ask(proxyHeader({}, [...tlvsOf(), [0x03, [0]]]))).toBe('closed');
});

test('only a relay with TLS 1.3 and a client-auth certificate of the CA is served', async () => {
  const { ask, origins, reasons, warnings } = await start();
  const untrusted = await (await createAuthority()).issue('host');
  for (const relay of [{}, untrusted, await authority.issue('guest'), await authority.issue('unspecified')])
    expect(await ask(proxyHeader(), { relay })).toBe('closed');
  expect(await ask(proxyHeader(), { relay: { ...host, maxVersion: 'TLSv1.2' } })).toBe('closed');
  expect(reasons).toEqual([...Array(4).fill('certificate'), 'tls']);
  expect(warnings.map(({ peer }) => peer)).toEqual(Array(5).fill('127.0.0.1'));
  expect(origins).toEqual([]);
});

test('an invalid header closes the connection, and is logged once a minute', async () => {
  const { ask, reasons, warnings } = await start();
  const all = tlvsOf({ policy: policyOf({}) });
  const replaced = (type, value) => all.map((tlv) => (tlv[0] === type ? [type, value] : tlv));
  const invalid = [
    ...all.map((missing) => all.filter((tlv) => tlv !== missing)),
    ...[[0], [1], [3], [2, 2]].map((version) => replaced(0xe0, version)),
    all.toReversed(),
    [...all, [0xe4, policyOf({})]],
    replaced(0xea, `\x02${ENDPOINT.id}`),
    replaced(0xe1, 'vpc-x'),
    replaced(0xe2, '1'),
    replaced(0xe3, Array(8).fill(0)),
    replaced(0xe4, ''),
    replaced(0xe4, [0xff]),
    replaced(0xe4, policyOf({}).padEnd(20_481)),
  ].map((tlvs) => proxyHeader({}, tlvs));
  invalid.push(Buffer.alloc(0), proxyHeader({ guest: '127.0.0.1' }), proxyHeader().fill(0x22, 12, 13));
  for (const header of invalid) expect(await ask(header)).toBe('closed');
  expect(reasons).toEqual(invalid.map(() => 'header'));
  expect(warnings).toMatchObject(invalid.map(() => ({ reason: 'header', condition: ['reason'] })));
});

test('a policy that cannot be enforced as written closes the connection', async () => {
  const { ask, reasons } = await start();
  const policies = [
    { Principal: undefined },
    { Principal: { AWS: 'arn:aws:iam::111111111111:user/alice' } },
    { NotPrincipal: '*' },
    { Effect: 'Permit' },
    { NotAction: 's3:GetObject' },
    { Resource: 'arn:aws:s3:::${aws:PrincipalTag/team}' },
    { Condition: { NotIpAddress: { 'aws:VpcSourceIp': 'nowhere' } } },
    { Condition: { StringEquals: { 'aws:PrincipalOrgID': 'o-1' } } },
    { Condition: { StringEquals: { 'aws:SourceVpc': [] } } },
  ].map((statement) => policyOf({}, { Effect: 'Deny', ...statement }));
  for (const policy of [...policies, '{']) expect(await ask(proxyHeader({ policy }))).toBe('closed');
  expect(reasons).toEqual(Array(policies.length + 1).fill('policy'));
});

test('a peer that stalls in any layer is closed after ten seconds', async () => {
  const { to, ask, reasons, clock } = await start();
  const silent = connectTcp(to);
  const [midHeader, noHello] = [connect({ ...to, ...host }), connect({ ...to, ...host })];
  midHeader.write(proxyHeader().subarray(0, 20));
  noHello.write(proxyHeader());
  const closed = Promise.all([silent, midHeader, noHello].map(closeOf));
  expect(await ask(proxyHeader())).toBe(200);
  await clock.advance(9_999);
  expect(reasons).toEqual([]);
  await clock.advance(10_001);
  await closed;
  expect(reasons).toEqual(['timeout', 'timeout']);
});

test('peers that hang up early free their slots at once', async () => {
  const { to, clock } = await start();
  for (const length of [0, 5, 16, 30, 1000]) {
    const relay = connect({ ...to, ...host });
    relay.end(proxyHeader().subarray(0, length));
    await closeOf(relay);
  }
  await until(async () => clock.pending === 0, 10_000);
  expect(clock.pending).toBe(0);
});

test('silent peers cannot keep a relay out', async () => {
  const { to, ask, reasons } = await start({ connectionsMax: 8 });
  for (let count = 0; count < 12; count += 1) {
    const silent = connectTcp(to).on('error', () => {});
    cleanups.push(() => silent.destroy());
    await once(silent, 'connect');
  }
  expect(await ask(proxyHeader())).toBe(200);
  expect(reasons).toEqual(Array(9).fill('overloaded'));
});

test('a renewed certificate is shown in both layers', async () => {
  const { gateway, to } = await start();
  const renewed = await authority.issue('host');
  gateway.listener.secure(renewed);
  const relay = connect({ ...to, ...host });
  await once(relay, 'secureConnect');
  const shown = [relay.getPeerCertificate().serialNumber];
  await new Promise((resolve) => relay.write(proxyHeader(), resolve));
  const guest = connect({ ...to, socket: relay });
  await once(guest, 'secureConnect');
  shown.push(guest.getPeerCertificate().serialNumber);
  guest.destroy();
  expect(shown).toEqual(Array(2).fill(new X509Certificate(renewed.cert).serialNumber));
});

test('a shutdown abandons handshakes and completes running requests', async () => {
  let release;
  const { gateway, to, ask, origins } = await start({
    wait: () => new Promise((resolve) => (release = resolve)),
  });
  const stalled = closeOf(connectTcp(to));
  const answer = ask(proxyHeader());
  await until(async () => origins.length === 1);
  const closed = gateway.listener.close(60_000);
  await stalled;
  release();
  expect(await answer).toBe(200);
  await closed;
});

test('the listener does not start without a usable CA', async () => {
  await writeFile(join(directory, 'empty.pem'), '');
  for (const name of ['empty.pem', 'missing.pem'])
    await expect(start({ caFile: join(directory, name) })).rejects.toThrow(/^tls_ca: .* cannot be used/);
});
