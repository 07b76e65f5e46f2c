// Derives the NKEYs for the embedded NATS servers from the master key, so that no NKEY has to be generated,
// stored or distributed.
//
// It also signs the login challenge of a server. The NKEY library would do that in JavaScript, for about
// 0.1 s of CPU time in a process that has just started, so the keys are those of node:crypto.
//
// Invariant: a master key and a role give the same NKEY in every release. test/unit/net/bus/nkey.test.ts has
// a test vector.

import { createPublicKey, sign, type KeyObject } from 'node:crypto';
import { Prefix } from '@nats-io/nkeys';
import { Codec } from '@nats-io/nkeys/lib/codec.js';
import { ed25519KeyOf } from '../../base/platform/ed25519.ts';
import { deriveSecret } from '../../base/platform/master-key.ts';

/**
 * `node`: an s3d process with shards. `gateway`: one without. `client`: a program that calls `s3.*` and
 * nothing else. `operator`: the same and `s3.admin.>`, one chosen node, and a look at the streams.
 */
export type NatsRole = 'node' | 'gateway' | 'client' | 'operator';

/** Nodes have a second key, for the system account: to ask the servers who leads a stream. */
export type KeyRole = NatsRole | 'system';

/** The two keys of a person who debugs the embedded servers. The second is for the system account. */
export type DebugRole = 'debug' | 'debug-system';

export interface Nkey {
  /** `SU…`: the secret a client signs with. */
  readonly seed: string;
  /** `U…`: what the server knows. */
  readonly publicKey: string;
}

export function deriveNkey(masterKey: Uint8Array, role: KeyRole | DebugRole): Nkey {
  const secret = deriveSecret(masterKey, `nats ${role} v1`);
  return {
    seed: Buffer.from(Codec.encodeSeed(Prefix.User, secret)).toString('ascii'),
    publicKey: publicNkeyOf(Prefix.User, ed25519KeyOf(secret)),
  };
}

/** The `nkey` and `sig` of a CONNECT message. Throws the library's error if `seed` is malformed. */
export function signChallenge(seed: string, nonce = ''): { readonly nkey: string; readonly sig: string } {
  const { prefix, buf: secret } = Codec.decodeSeed(Buffer.from(seed.trim()));
  const key = ed25519KeyOf(secret);
  const sig = nonce === '' ? '' : sign(undefined, Buffer.from(nonce), key).toString('base64');
  return { nkey: publicNkeyOf(prefix, key), sig };
}

export function publicNkeyOf(prefix: Prefix, key: KeyObject): string {
  const { x = '' } = createPublicKey(key).export({ format: 'jwk' });
  return Buffer.from(Codec.encode(prefix, new Uint8Array(Buffer.from(x, 'base64url')))).toString('ascii');
}
