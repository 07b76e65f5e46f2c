// What an operator is told of an S3 endpoint: that it answers, that it cannot be proven from here, or that clients do not reach it.

import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createSecureContext } from 'node:tls';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { ensureCertificates } from '../../../../src/net/pki/certificates.ts';
import { probeEndpoint, type ProbeOutcome } from '../../../../src/tools/cli/local/endpoint-probe.ts';
import { openS3Authority, s3AuthorityPem } from '../../../../src/net/pki/s3-authority.ts';
import { s3TrustAnchorPem } from '../../../../src/net/pki/s3-trust-anchor.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { freePort } from '../../../support/nats-server.ts';
import { startGateway, type TestGateway } from '../../../support/test-gateway.ts';

const CLUSTER_KEY = Buffer.alloc(32, 42);
let directory: string;
let gateway: TestGateway;
let ours: string;

beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'probe-'));
  ours = await s3AuthorityPem(CLUSTER_KEY);
  const authority = await openS3Authority(CLUSTER_KEY);
  const plan = { directory, authority, clock: systemClock, random: systemRandom };
  const { certFile, keyFile } = await ensureCertificates({ ...plan, hosts: ['s3.example.org'] });
  const tls = { cert: readFileSync(certFile), key: readFileSync(keyFile) };
  gateway = await startGateway({}, { host: '127.0.0.7', tls });
});
afterAll(async () => {
  await gateway.close();
  rmSync(directory, { recursive: true });
});

const probe = (ca: string, names: string[] = [], port = gateway.port): Promise<ProbeOutcome> =>
  probeEndpoint({ endpoint: `https://127.0.0.7:${port}`, path: '/-/healthz', ca: [ca], names });

test('an endpoint is verified by one of its names if its certificate lacks the address', async () => {
  expect(await probe(ours, ['s3.example.org'])).toEqual({ kind: 'answer', status: 200, body: 'ok\n' });
  expect(await probe(ours)).toMatchObject({
    kind: 'unproven',
    reason: expect.stringMatching(/127\.0\.0\.7/),
  });
});

test('the trust anchor verifies what the cluster CA has signed, and that of another key does not', async () => {
  const names = ['s3.example.org'];
  expect(await probe(s3TrustAnchorPem(CLUSTER_KEY), names)).toMatchObject({ kind: 'answer' });
  expect(await probe(s3TrustAnchorPem(Buffer.alloc(32, 43)), names)).toMatchObject({ kind: 'unproven' });
});

test('further CAs are loaded only for a certificate that the first ones have not signed', async () => {
  let loads = 0;
  const plan = {
    endpoint: `https://127.0.0.7:${gateway.port}`,
    path: '/-/healthz',
    names: ['s3.example.org'],
    otherCas: async () => ((loads += 1), createSecureContext({ ca: ours })),
  };
  expect(await probeEndpoint({ ...plan, ca: [ours] })).toMatchObject({ kind: 'answer' });
  expect(loads).toBe(0);
  const other = await s3AuthorityPem(Buffer.alloc(32, 43));
  expect(await probeEndpoint({ ...plan, ca: [other] })).toMatchObject({ kind: 'answer' });
});

test('an unknown CA is not a fault of the endpoint, but a closed port is', async () => {
  const other = await s3AuthorityPem(Buffer.alloc(32, 43));
  expect(await probe(other, ['s3.example.org'])).toMatchObject({ kind: 'unproven' });
  const closed = await probe(ours, [], await freePort());
  expect(closed).toMatchObject({ kind: 'silent', reason: expect.stringMatching(/ECONNREFUSED/) });
});

test('a port that accepts the connection and stays silent is frozen, but a closed one is not', async () => {
  const server = createServer((socket) => socket.resume()).listen(0, '127.0.0.7');
  await once(server, 'listening');
  const outcome = await probe(ours, [], (server.address() as AddressInfo).port);
  server.close();
  expect(outcome).toMatchObject({ kind: 'silent', isFrozen: true });
  expect(await probe(ours, [], await freePort())).not.toHaveProperty('isFrozen');
}, 30_000);
