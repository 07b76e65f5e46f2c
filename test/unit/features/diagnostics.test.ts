import { expect, test } from '@jest/globals';
import { redactedSettings, withoutSecrets } from '../../../src/features/diagnostics/redact.ts';
import { STATUS } from '../../../src/features/diagnostics/safe-fields.ts';

test('a text setting is hidden unless it is known to be harmless', () => {
  const config = {
    region: 'eu-central-1',
    limits: new Set([1, 2]),
    laterSetting: 'unknown to the allowlist',
    input: { secretFile: 'the content of that file' },
    key: Buffer.from('material'),
    nats: { urls: ['nats://user:hunter2@example.org'], login: { password: 'open sesame' } },
    notices: ['the password open sesame is short'],
  };
  expect(JSON.parse(redactedSettings(config))).toEqual({
    region: 'eu-central-1',
    limits: [1, 2],
    laterSetting: '[redacted]',
    key: '[redacted]',
    nats: { urls: ['[redacted]'], login: { password: '[redacted]' } },
    notices: ['the password [redacted] is short'],
  });
});

test('a report loses every field that is not declared safe, and a URL keeps only its origin', () => {
  const facts = {
    later: 'secret',
    nodes: [{ id: 1, status: { ready: true, later: 7, leader: { later: 'secret' }, constructor: 'secret' } }],
    webhooks: [{ name: 'hook', url: 'HTTPS:example.org:8/a "b"?c', accounts: ['*'] }, { url: 'secret' }],
    removals: 'no node answers',
  };
  expect(STATUS(facts)).toStrictEqual({
    nodes: [{ id: 1, status: { ready: true } }],
    webhooks: [{ name: 'hook', url: 'https://example.org:8', accounts: ['*'] }, {}],
    removals: 'no node answers',
  });
});

test.each([
  ['at https://example.org/a/b?c=d now', 'at https://example.org/[redacted] now'],
  ['{"url":"http://[::1]:80?code=a"}', '{"url":"http://[::1]:80?[redacted]"}'],
  ['file:///opt/s3d.js https://example.org/', 'file:///opt/s3d.js https://example.org/'],
  ['nats://user:hunter2@example.org:4222', 'nats://[redacted]@example.org:4222'],
  [
    '/a?X-Amz-Signature=00ff&X-Amz-Security-Token=abc',
    '/a?X-Amz-Signature=[redacted]&X-Amz-Security-Token=[redacted]',
  ],
  [`seed SU${'A'.repeat(56)}.`, 'seed [redacted].'],
  ['token eyJhbGc.eyJzdWI.c2ln', 'token [redacted]'],
  [JSON.stringify({ reason: 'with "quotes"' }), '{"reason":"[redacted]"}'],
])('%s loses its secret', (text, expected) => {
  expect(withoutSecrets(text, ['with "quotes"'])).toBe(expected);
});
