// Creates and loads the node's identity: an ed25519 key in a PKCS#8 PEM file that only its owner can read.

import { createPrivateKey, createPublicKey, generateKeyPairSync, type KeyObject } from 'node:crypto';
import { constants } from 'node:fs';
import { open, type FileHandle } from 'node:fs/promises';
import { assert } from '../../base/core/assert.ts';
import { pathExists } from '../../base/platform/if-exists.ts';
import { isPredastoreError, messageOf, PredastoreError, systemCodeOf } from '../../base/core/errors.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';
import { createFile, PRIVATE_MODE } from '../../base/platform/atomic-file.ts';
import type { PeerId } from './transport.ts';

/** A private key that was verified to be ed25519. */
export interface NodeKey {
  readonly privateKey: KeyObject;
  readonly peerId: PeerId;
}

/** SEQUENCE { SEQUENCE { OID 1.3.101.112 } BIT STRING (32 bytes follow) } */
export const ED25519_SPKI_PREFIX = Buffer.from('302a300506032b6570032100', 'hex');
/**
 * The certificates do not expire (RFC 5280, 4.1.2.5), because a key is valid for as long as its node is a
 * member.
 */
export function certificateFieldsOf(peerId: PeerId) {
  const [notBefore, notAfter] = [
    new Date(isoTimeMs('2000-01-01T00:00:00Z')),
    new Date(isoTimeMs('9999-12-31T23:59:59Z')),
  ];
  return { serialNumber: '01', name: `CN=${peerId}`, notBefore, notAfter };
}

const GROUP_AND_OTHERS = 0o077;
/** A PKCS#8 ed25519 PEM is 119 bytes; comments may surround it. */
const KEY_FILE_BYTES_MAX = 16 * 1024;

/** Generates a key without storing it. */
export function generateNodeKey(): NodeKey {
  return nodeKeyOf(generateKeyPairSync('ed25519').privateKey);
}

/** The identity of a key pair (either half): lower-case hex of the raw public key. */
export function peerIdOf(key: KeyObject): PeerId {
  const publicKey = key.type === 'private' ? createPublicKey(key) : key;
  assert(publicKey.asymmetricKeyType === 'ed25519', 'a node key is an ed25519 key');
  const { x } = publicKey.export({ format: 'jwk' });
  assert(x !== undefined, 'an ed25519 key has a public half');
  return Buffer.from(x, 'base64url').toString('hex');
}

/** Reads a key file. Throws `invalid-key-file` with the cause and the remedy. */
export async function loadNodeKey(path: string): Promise<NodeKey> {
  try {
    const file = await open(path, constants.O_RDONLY | constants.O_NOFOLLOW);
    try {
      return await readNodeKey(path, file);
    } finally {
      await file.close();
    }
  } catch (error) {
    const code = systemCodeOf(error);
    if (code === 'ENOENT')
      throw invalid(path, 'does not exist: create it, or restore it from a backup', error);
    if (code === 'ELOOP') throw invalid(path, 'is a symbolic link: put the key itself there', error);
    if (code?.startsWith('E') === true) throw invalid(path, `cannot be read: ${messageOf(error)}`, error);
    throw error;
  }
}

/** Makes a key and writes it durably; refuses to replace a file that exists. */
export async function createNodeKey(path: string): Promise<NodeKey> {
  const key = generateNodeKey();
  const pem = key.privateKey.export({ type: 'pkcs8', format: 'pem' });
  try {
    await createFile(path, pem, PRIVATE_MODE);
  } catch (error) {
    throw invalid(path, `cannot be created: ${messageOf(error)}`, error);
  }
  return key;
}

/** Loads the key at `path`, and creates it first if it does not exist. */
export async function loadOrCreateNodeKey(path: string): Promise<NodeKey> {
  // Creating begins with a write, which would keep a node with a full disk from starting.
  if (pathExists(path)) return loadNodeKey(path);
  try {
    return await createNodeKey(path);
  } catch (error) {
    if (isPredastoreError(error) && systemCodeOf(error.cause) === 'EEXIST') return loadNodeKey(path);
    throw error;
  }
}

async function readNodeKey(path: string, file: FileHandle): Promise<NodeKey> {
  const status = await file.stat();
  if (!status.isFile()) throw invalid(path, 'is not a regular file');
  if ((status.mode & GROUP_AND_OTHERS) !== 0) {
    throw invalid(path, `can be read by others than its owner: run chmod 600 ${path}`);
  }
  if (status.size > KEY_FILE_BYTES_MAX) throw invalid(path, 'is too large to be a key');
  const pem = await file.readFile();
  try {
    const privateKey = createPrivateKey(pem);
    if (privateKey.asymmetricKeyType === 'ed25519') return nodeKeyOf(privateKey);
  } catch (error) {
    throw invalid(
      path,
      'is not a PKCS#8 PEM key: restore it from a backup, or move it aside to get a new identity',
      error,
    );
  }
  throw invalid(
    path,
    'holds a key of another type: a node key is ed25519 (openssl genpkey -algorithm ed25519)',
  );
}

function nodeKeyOf(privateKey: KeyObject): NodeKey {
  return { privateKey, peerId: peerIdOf(privateKey) };
}

function invalid(path: string, what: string, cause?: unknown): PredastoreError {
  return new PredastoreError('invalid-key-file', `the node key file ${path} ${what}`, cause);
}
