// Derives the NKEYs for the embedded NATS servers from the master key, so that no NKEY has to be generated,
// stored or distributed.
//
// Invariant: a master key and a role give the same NKEY in every release. test/unit/bus/nkey.test.ts has a
// test vector.

import { Prefix, fromSeed } from '@nats-io/nkeys';
import { Codec } from '@nats-io/nkeys/lib/codec.js';
import { deriveSecret } from '../platform/master-key.ts';

/**
 * `node`: an s3d process with shards. `gateway`: one without. `client`: a program that calls `s3.*` and
 * nothing else. `operator`: the same and `s3.admin.>`, one chosen node, and a look at the streams.
 */
export type NatsRole = 'node' | 'gateway' | 'client' | 'operator';

/** Nodes have a second key, for the system account: to ask the servers who leads a stream. */
export type KeyRole = NatsRole | 'system';

export interface Nkey {
  /** `SU…`: the secret a client signs with. */
  readonly seed: string;
  /** `U…`: what the server knows. */
  readonly publicKey: string;
}

export function deriveNkey(masterKey: Uint8Array, role: KeyRole): Nkey {
  const seed = Codec.encodeSeed(Prefix.User, deriveSecret(masterKey, `nats ${role} v1`));
  return { seed: Buffer.from(seed).toString('ascii'), publicKey: fromSeed(seed).getPublicKey() };
}
