// What the console signs in the browser is what AWS's signer signs.

import { createHash, randomBytes } from 'node:crypto';
import { describe, expect, jest, test } from '@jest/globals';
import {
  digestOf,
  pathOf,
  presigned,
  signedHeaders,
  withDayKeys,
} from '../../../../src/tools/console/sign.ts';
import { awsSigner } from '../../../support/aws-signer.ts';

const keys = { accessKeyId: 'AKIDEXAMPLE', secretAccessKey: 'wJalrXUtnFEMI/K7MDENG+bPxRfiCYEXAMPLEKEY' };
const region = 'eu-central-1';
const host = 'store.example:8443';
const nowMs = Date.UTC(2026, 11, 22, 19, 30);
const aws = awsSigner(keys, region);
const signingDate = new Date(nowMs);
const payload = createHash('sha256').update('').digest('hex');
const KEYS = ['plain', 'a b+c/ü & =?#%25', "it's (so)!*", '<img src=x onerror=alert(1)>'];

describe('signatures of the console', () => {
  test('SHA-256 of every length around a block, on a page without Web Crypto', async () => {
    const subtle = jest.spyOn(crypto, 'subtle', 'get').mockReturnValue(undefined);
    for (const length of [0, 1, 55, 56, 63, 64, 65, 119, 120, 128, 1000, 100_003]) {
      const bytes = randomBytes(length);
      expect(Buffer.from(await digestOf(bytes))).toEqual(createHash('sha256').update(bytes).digest());
    }
    subtle.mockRestore();
  });

  test.each(KEYS)('a request for %s', async (key) => {
    const path = pathOf('bucket', key);
    const query = { 'list-type': '2', prefix: 'a b/ü*' };
    const headers = { 'x-amz-meta-note': 'two  spaces' };
    const ours = signedHeaders(
      { method: 'PUT', path, query, headers, payload },
      { keys, region, host, nowMs },
    );
    const request = { method: 'PUT', protocol: 'https:', hostname: 'store.example', path, query };
    const theirs = await aws.sign({ ...request, headers: { ...headers, host } }, { signingDate });
    expect(ours['authorization']).toBe(theirs.headers['authorization']);
  });

  test.each(KEYS)('a link to %s', async (key) => {
    const path = pathOf('bucket', key);
    const link = presigned(
      { method: 'GET', path, query: { versionId: 'a/b' } },
      { keys, region, host, nowMs },
      60,
    );
    const request = { method: 'GET', protocol: 'https:', hostname: 'store.example', path };
    const theirs = await aws.presign(
      {
        ...request,
        query: { versionId: 'a/b' },
        headers: { host, 'X-Amz-Content-Sha256': 'UNSIGNED-PAYLOAD' },
      },
      {
        signingDate,
        expiresIn: 60,
        unhoistableHeaders: new Set(['x-amz-content-sha256']),
        unsignableHeaders: new Set(['x-amz-content-sha256']),
      },
    );
    expect(new URLSearchParams(link.split('?')[1]).get('X-Amz-Signature')).toBe(
      theirs.query?.['X-Amz-Signature'],
    );
  });

  test('a request to IAM with a session token', async () => {
    const session = { ...keys, sessionToken: 'PDS1.a-b_c' };
    const request = { method: 'POST', path: '/', query: {} };
    const signer = { keys: session, region, host, nowMs, service: 'iam' as const };
    const ours = signedHeaders({ ...request, headers: {}, payload }, signer);
    const theirs = await awsSigner(session, region).sign(
      { ...request, protocol: 'https:', hostname: 'store.example', headers: { host } },
      { signingDate, signingService: 'iam' },
    );
    expect(ours['authorization']).toBe(theirs.headers['authorization']);
  });

  test('the keys of a saved login sign on both sides of midnight, and on no other day', () => {
    const hourMs = 3_600_000;
    const saved = withDayKeys(keys, nowMs, nowMs + 12 * hourMs);
    const request = { method: 'GET', path: '/', query: {}, headers: {}, payload };
    const sign = (by, hours) =>
      signedHeaders(request, { keys: by, region, host, nowMs: nowMs + hours * hourMs });
    for (const hours of [0, 12]) expect(sign(saved, hours)).toEqual(sign(keys, hours));
    expect(() => sign(saved, 36)).toThrow('expired');
    expect(JSON.stringify(saved)).not.toContain(keys.secretAccessKey);
  });

  test('browsers leave a key with dots as it is', () => {
    const path = pathOf('bucket', 'a/../b');
    expect(new URL(path, 'https://store.example').pathname).toBe(path);
  });
});
