// Converts between node keys and the libp2p identities that nodes present in the QUIC handshake.
//
// The libp2p peer id of an ed25519 key is base58btc(identity multihash(protobuf(key type 1, raw public
// key))). A certificate has its own key, and an extension in which the node key signs that key.

import 'reflect-metadata';
import { createPublicKey, sign, verify, webcrypto, X509Certificate } from 'node:crypto';
import * as x509 from '@peculiar/x509';
import { assert } from '../../../base/core/assert.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { ED25519_SPKI_PREFIX, certificateFieldsOf, type NodeKey } from '../node-key.ts';
import type { PeerId } from '../transport.ts';

const BASE58_ALPHABET = '123456789ABCDEFGHJKLMNPQRSTUVWXYZabcdefghijkmnopqrstuvwxyz';
/**
 * Multihash: identity (0), 36 bytes; protobuf: key type (field 1) ed25519 (1), data (field 2) of 32 bytes.
 */
const PEER_ID_PREFIX = Buffer.from([0, 36, 8, 1, 18, 32]);
const PEER_ID_BYTES = PEER_ID_PREFIX.length + 32;
/** Protobuf: key type (field 1) ed25519 (1), data (field 2) of 64 bytes: seed, public key. */
const PRIVATE_KEY_PREFIX = Buffer.from([8, 1, 18, 64]);

/**
 * Our identity of the peer at the other end of an addon connection; throws `peer-rejected` for other key
 * types.
 */
export function peerIdFromMultiaddr(multiaddr: string): PeerId {
  const bytes = decodeBase58(multiaddr.slice(multiaddr.lastIndexOf('/') + 1));
  if (bytes?.subarray(0, PEER_ID_PREFIX.length).equals(PEER_ID_PREFIX) !== true) {
    throw new PredastoreError('peer-rejected', 'the other end has no ed25519 identity');
  }
  return bytes.toString('hex', PEER_ID_PREFIX.length);
}

/** The private key as the addon wants it. */
export function privateKeyProto(key: NodeKey): Buffer {
  const { d, x } = key.privateKey.export({ format: 'jwk' });
  assert(d !== undefined && x !== undefined, 'a node key has both halves');
  return Buffer.concat([PRIVATE_KEY_PREFIX, Buffer.from(d, 'base64url'), Buffer.from(x, 'base64url')]);
}

const EXTENSION = '1.3.6.1.4.1.53594.1.1';
const SIGNED_CONTEXT = Buffer.from('libp2p-tls-handshake:');
const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
/**
 * DER: a sequence of two octet strings, the public key (protobuf: key type 1, 32 bytes) and the signature of
 * 64 bytes.
 */
const EXTENSION_START = Buffer.from('3068042408011220', 'hex');
const SIGNATURE_START = Buffer.from('0440', 'hex');
const KEY_END = EXTENSION_START.length + 32;
const EXTENSION_BYTES = KEY_END + SIGNATURE_START.length + 64;

/** Both are DER; the key is PKCS#8. */
export interface QuicCertificate {
  readonly certificate: Buffer;
  readonly key: Buffer;
}

/** A certificate that proves the identity of `nodeKey`, with a fresh key. */
export async function certifyForQuic({ privateKey, peerId }: NodeKey): Promise<QuicCertificate> {
  const { subtle } = webcrypto;
  const keys = await subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const publicKey = Buffer.from(await subtle.exportKey('spki', keys.publicKey));
  const signature = sign(null, Buffer.concat([SIGNED_CONTEXT, publicKey]), privateKey);
  const value = [EXTENSION_START, Buffer.from(peerId, 'hex'), SIGNATURE_START, signature];
  const certificate = await x509.X509CertificateGenerator.createSelfSigned(
    {
      ...certificateFieldsOf(peerId),
      signingAlgorithm: ALGORITHM,
      keys,
      extensions: [new x509.Extension(EXTENSION, false, Buffer.concat(value))],
    },
    webcrypto,
  );
  const key = Buffer.from(await subtle.exportKey('pkcs8', keys.privateKey));
  return { certificate: Buffer.from(certificate.rawData), key };
}

/**
 * Returns the identity that signed a certificate's key, whose possession the handshake proves. Throws
 * `peer-rejected` unless it is ed25519.
 */
export function peerIdFromCertificate(certificate: Buffer): PeerId {
  let signer: Buffer | undefined;
  try {
    signer = signerOf(certificate);
  } catch {
    // Neither parser has a specific error type for a malformed certificate.
  }
  if (signer === undefined) {
    throw new PredastoreError('peer-rejected', 'the other end has no ed25519 identity');
  }
  return signer.toString('hex');
}

/** The raw public key that signed the one of a certificate. */
function signerOf(certificate: Buffer): Buffer | undefined {
  const extension = new x509.X509Certificate(certificate).getExtension(EXTENSION);
  const value = Buffer.from(extension?.value ?? new ArrayBuffer(0));
  const isOurs =
    value.length === EXTENSION_BYTES &&
    value.subarray(0, EXTENSION_START.length).equals(EXTENSION_START) &&
    value.subarray(KEY_END, KEY_END + SIGNATURE_START.length).equals(SIGNATURE_START);
  if (!isOurs) return undefined;
  const signer = value.subarray(EXTENSION_START.length, KEY_END);
  const { publicKey } = new X509Certificate(certificate);
  const signed = Buffer.concat([SIGNED_CONTEXT, publicKey.export({ type: 'spki', format: 'der' })]);
  const der = Buffer.concat([ED25519_SPKI_PREFIX, signer]);
  const key = createPublicKey({ key: der, type: 'spki', format: 'der' });
  return verify(null, signed, key, value.subarray(-64)) ? signer : undefined;
}

/** Undefined unless the text is base58 of exactly one peer id's length. */
function decodeBase58(text: string): Buffer | undefined {
  // 38 bytes are 52 digits; a longer text is refused before arithmetic on it.
  if (text.length > 64) return undefined;
  // Each leading zero byte is one leading `1`; a peer id has exactly one.
  if (!/^1[^1]/.test(text)) return undefined;
  let value = 0n;
  for (const digit of text) {
    const at = BASE58_ALPHABET.indexOf(digit);
    if (at === -1) return undefined;
    value = value * 58n + BigInt(at);
  }
  const hex = value.toString(16);
  if (hex.length > PEER_ID_BYTES * 2) return undefined;
  return Buffer.from(hex.padStart(PEER_ID_BYTES * 2, '0'), 'hex');
}
