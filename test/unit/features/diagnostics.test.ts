import { expect, test } from '@jest/globals';
import { redactedSettings, withoutSecrets } from '../../../src/features/diagnostics/redact.ts';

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

test.each([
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
