import { createDecipheriv, hkdfSync, randomBytes } from 'node:crypto';
import { expect, test } from '@jest/globals';
import { newKeyRecord, replacedKeyRecord, unlock, unlockObject } from '../../../src/objects/customer-key.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';

test('keys are derived by HKDF, so that stored data stays readable', () => {
  const key = { bytes: randomBytes(32) };
  const record = newKeyRecord(systemRandom, key);
  const derived = (purpose, bytes) => {
    const salt = Buffer.from(record.salt, 'base64');
    const info = `predastore customer key 1 ${purpose}`;
    return Buffer.from(hkdfSync('sha256', key.bytes, salt, info, bytes));
  };
  expect(record.check).toBe(derived('check', 16).toString('base64'));
  const write = '0123456789abcdef0123456789abcdef';
  const text = unlock(record, key).stream(write, 0).update('some words');
  const decipher = createDecipheriv('aes-256-ctr', derived(`blob ${write}`, 32), Buffer.alloc(16));
  expect(decipher.update(text).toString()).toBe('some words');
  expect(unlock(record, { bytes: randomBytes(32) })).toEqual({ kind: 'key-wrong' });
});

test('after a key is replaced, the old key no longer decrypts anything', () => {
  const [first, second, third] = [0, 1, 2].map(() => ({ bytes: randomBytes(32) }));
  const write = '0123456789abcdef0123456789abcdef';
  let record = newKeyRecord(systemRandom, first);
  const text = unlock(record, first).stream(write, 0).update('some words');
  for (const [before, next] of [
    [first, second],
    [second, third],
  ]) {
    record = replacedKeyRecord(systemRandom, unlock(record, before), next);
    expect(unlock(record, next).stream(write, 0).update(text).toString()).toBe('some words');
    expect(unlock(record, before)).toEqual({ kind: 'key-wrong' });
  }
});

test('an object under a cluster key is unlocked once, and only by its own secret', async () => {
  const secret = { bytes: randomBytes(32) };
  const object = { kms: { key: 'k', generation: 1 }, customerKey: newKeyRecord(systemRandom, secret) };
  const asked = [];
  const open = (shown, key = secret) =>
    unlockObject({ secretOf: () => key }, object, {
      permitKms: (use) => Promise.resolve(asked.push(use)),
      ...shown,
    });
  const cipher = await open();
  expect(await open()).toBe(cipher);
  expect(asked).toEqual([object.kms, object.kms]);
  expect(await open({ permitKms: undefined })).toEqual({ kind: 'key-wrong' });
  expect(await open({}, { bytes: randomBytes(32) })).toEqual({ kind: 'key-wrong' });
});
