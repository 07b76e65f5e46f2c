// The CA certificates have the bytes that the X.509 library of earlier releases gave them.

import { X509Certificate, createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { natsAuthorityPem } from '../../../../src/net/pki/nats-certificates.ts';
import { s3AuthorityPem } from '../../../../src/net/pki/s3-authority.ts';

test('the NATS CA equals its golden sample', async () => {
  const golden = readFileSync(
    new URL('../../../golden/certificates/nats-authority.pem', import.meta.url),
    'utf8',
  );
  expect(await natsAuthorityPem(Buffer.alloc(32, 42))).toBe(golden);
});

test.each([
  ['a padded r', 0, '8bd783603d627f0c'],
  ['an r without padding', 1, '74fe3928aac9a82a'],
  ['a private key with a leading zero', 304, 'e91877da56a96233'],
  ['the shortest signature', 516, 'dad6ec37456517d5'],
  ['a short s', 551, '38c190e657f4a9f7'],
])('the S3 CA keeps its bytes with %s', async (_what, number, digest) => {
  const clusterKey = Buffer.alloc(32);
  clusterKey.writeUInt16BE(number);
  const pem = await s3AuthorityPem(clusterKey);
  expect(createHash('sha256').update(pem).digest('hex').slice(0, 16)).toBe(digest);
  const certificate = new X509Certificate(pem);
  expect(certificate.verify(certificate.publicKey)).toBe(true);
});
