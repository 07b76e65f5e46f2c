import { expect, test } from '@jest/globals';
import { nkeyAuthenticator } from '@nats-io/transport-node';
import { deriveNkey, signChallenge } from '../../../../src/net/bus/nkey.ts';

const master = Buffer.alloc(32, 7);

test('an NKEY depends only on the master key and the role, and never changes', () => {
  expect(deriveNkey(master, 'node')).toEqual({
    seed: 'SUAISODOTFIL4BPERXQW6W5IKGDNYQQX5HJQKFCZVPLEOBS7A3OTVTPBDI',
    publicKey: 'UCYAZKBCKLUDJ3VETA75FSI4AUPATRDKUZTAGZU2SEG2RONAIWPRRN7D',
  });
});

test('roles and master keys do not share NKEYs', () => {
  const keys = [
    deriveNkey(master, 'node'),
    deriveNkey(master, 'client'),
    deriveNkey(Buffer.alloc(32, 8), 'node'),
  ];
  expect(new Set(keys.map((key) => key.publicKey)).size).toBe(3);
  for (const key of keys) {
    expect(key.seed).toMatch(/^SU[A-Z2-7]{56}$/);
    expect(key.publicKey).toMatch(/^U[A-Z2-7]{55}$/);
  }
});

test.each(['a nonce', undefined])('a login with %s is the one that the NATS library sends', (nonce) => {
  const { seed } = deriveNkey(master, 'client');
  expect(signChallenge(`${seed}\n`, nonce)).toEqual(nkeyAuthenticator(new TextEncoder().encode(seed))(nonce));
});
