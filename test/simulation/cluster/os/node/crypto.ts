// `node:crypto` with seeded randomness. The algorithms are the real ones, but WebCrypto runs them at once
// instead of in the thread pool, and ECDSA signs deterministically (RFC 6979). It also
// reports a nonce that is used twice.

import realCrypto, { type KeyObject } from 'node:crypto';
import { p256 } from '@noble/curves/nist.js';
import type { Network } from '../network.ts';
import { runningProcess } from './running-process.ts';

const ED25519_PKCS8_PREFIX = Buffer.from('302e020100300506032b657004220420', 'hex');

const randomBytes = (count: number): Buffer => runningProcess().chance.bytes(count);

function bytesOf(data: ArrayBuffer | ArrayBufferView): Buffer {
  return ArrayBuffer.isView(data)
    ? Buffer.from(data.buffer, data.byteOffset, data.byteLength)
    : Buffer.from(data);
}

const arrayBufferOf = (bytes: Uint8Array): ArrayBuffer => new Uint8Array(bytes).buffer;

function fillRandom(view: ArrayBufferView, offset = 0, size = view.byteLength - offset): ArrayBufferView {
  randomBytes(size).copy(bytesOf(view), offset);
  return view;
}

function randomUUID(): string {
  const hex = randomBytes(16).toString('hex');
  return hex.replace(/^(.{8})(.{4}).(.{3}).(.{3})/, '$1-$2-4$3-8$4-');
}

function generateKeyPairSync(type: string): { privateKey: KeyObject; publicKey: KeyObject } {
  const secret = randomBytes(32);
  const privateKey =
    type.toLowerCase() === 'ed25519'
      ? importKey('pkcs8', Buffer.concat([ED25519_PKCS8_PREFIX, secret]))
      : p256KeyOf(secret);
  return { privateKey, publicKey: realCrypto.createPublicKey(privateKey) };
}

function p256KeyOf(secret: Buffer): KeyObject {
  const exchange = realCrypto.createECDH('prime256v1');
  exchange.setPrivateKey(secret);
  const point = exchange.getPublicKey();
  const [d, x, y] = [secret, point.subarray(1, 33), point.subarray(33)].map((part) =>
    part.toString('base64url'),
  );
  return realCrypto.createPrivateKey({ format: 'jwk', key: { kty: 'EC', crv: 'P-256', d, x, y } as never });
}

function importKey(type: string, key: Buffer): KeyObject {
  if (type === 'pkcs8') return realCrypto.createPrivateKey({ key, format: 'der', type });
  if (type === 'spki') return realCrypto.createPublicKey({ key, format: 'der', type });
  throw new Error(`the simulated WebCrypto does not implement keys of the format ${type}`);
}

function cryptoKeyOf(key: KeyObject, { name, namedCurve }, extractable: boolean, usages: string[]) {
  return { key, type: key.type, algorithm: { name, ...(namedCurve && { namedCurve }) }, extractable, usages };
}

const subtle = {
  // eslint-disable-next-line @typescript-eslint/max-params -- the signature of WebCrypto
  importKey: async (format, data, algorithm, extractable, usages) =>
    cryptoKeyOf(importKey(format, bytesOf(data)), algorithm, extractable, usages),
  exportKey: async (type, { key }) => arrayBufferOf(key.export({ format: 'der', type })),
  generateKey: async (algorithm, extractable) => {
    const { privateKey, publicKey } = generateKeyPairSync(algorithm.name);
    return {
      privateKey: cryptoKeyOf(privateKey, algorithm, extractable, ['sign']),
      publicKey: cryptoKeyOf(publicKey, algorithm, true, ['verify']),
    };
  },
  digest: async (algorithm, data) =>
    arrayBufferOf(realCrypto.hash((algorithm.name ?? algorithm).replace('-', ''), bytesOf(data), 'buffer')),
  sign: async (_algorithm, { key }, data) =>
    arrayBufferOf(
      key.asymmetricKeyType === 'ec'
        ? p256.sign(bytesOf(data), Buffer.from(key.export({ format: 'jwk' }).d, 'base64url'))
        : realCrypto.sign(null, bytesOf(data), key),
    ),
  verify: async (_algorithm, { key }, signature, data) => {
    const hash = key.asymmetricKeyType === 'ec' ? 'sha256' : null;
    return realCrypto.verify(hash, bytesOf(data), { key, dsaEncoding: 'ieee-p1363' }, bytesOf(signature));
  },
};

/** The keys and nonces of each world. Two texts that are encrypted with the same pair reveal their XOR. */
const USED_NONCES = new WeakMap<Network, Set<string>>();

function createCipheriv(algorithm: string, key: KeyObject | Uint8Array, nonce: Uint8Array, options?) {
  const { network } = runningProcess().machine;
  const used = USED_NONCES.get(network) ?? new Set();
  const pair = Buffer.concat([key instanceof Uint8Array ? key : key.export(), nonce]).toString('latin1');
  if (algorithm.endsWith('gcm') && used.has(pair) && runningProcess().isAlive)
    runningProcess().write('AssertionFailure: a nonce is used twice with one key', 'stderr');
  USED_NONCES.set(network, used.add(pair));
  return realCrypto.createCipheriv(algorithm, key, nonce, options);
}

const SCRYPT_MS = 200;

/** Derives the key at the lowest cost, and answers after the simulated time of a real derivation. */
function scrypt(...[secret, salt, bytes, _cost, done]): void {
  const key = realCrypto.scryptSync(secret, salt, bytes, { N: 2 });
  setTimeout(() => done(null, key), SCRYPT_MS);
}

export const webcrypto = { subtle, getRandomValues: (view) => fillRandom(view), randomUUID };

export const crypto = {
  ...realCrypto,
  ...{ randomBytes, randomUUID, createCipheriv, generateKeyPairSync, scrypt, webcrypto, subtle },
  randomFillSync: fillRandom,
  getRandomValues: webcrypto.getRandomValues,
};
