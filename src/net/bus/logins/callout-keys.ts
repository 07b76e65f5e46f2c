// Derives the keys of the NATS auth callout from the cluster key.

import { createPrivateKey, type KeyObject } from 'node:crypto';
import { Prefix } from '@nats-io/nkeys';
import { Codec } from '@nats-io/nkeys/lib/codec.js';
import { ed25519KeyOf } from '../../../base/platform/ed25519.ts';
import { deriveSecret } from '../../../base/platform/master-key.ts';
import { deriveNkey, publicNkeyOf } from '../nkey.ts';

/** PKCS#8 around the secret: SEQUENCE { 0, SEQUENCE { OID 1.3.101.110 }, OCTET STRING { secret } } */
const X25519_PKCS8_PREFIX = Buffer.from('302e020100300506032b656e04220420', 'hex');

export interface CalloutKeys {
  /** Signs the permissions of a login. */
  readonly issuer: { readonly privateKey: KeyObject; readonly publicKey: string };
  /** The servers encrypt their requests, which contain passwords, for this key. */
  readonly xkey: { readonly seed: Uint8Array; readonly publicKey: string };
  /** The public NKEY with which nodes connect. */
  readonly nodeKey: string;
}

export function deriveCalloutKeys(clusterKey: Uint8Array): CalloutKeys {
  const privateKey = ed25519KeyOf(deriveSecret(clusterKey, 'nats callout issuer v1'));
  const secret = deriveSecret(clusterKey, 'nats callout xkey v1');
  const der = Buffer.concat([X25519_PKCS8_PREFIX, secret]);
  const curveKey = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
  return {
    nodeKey: deriveNkey(clusterKey, 'node').publicKey,
    issuer: { privateKey, publicKey: publicNkeyOf(Prefix.Account, privateKey) },
    xkey: { seed: Codec.encodeSeed(Prefix.Curve, secret), publicKey: publicNkeyOf(Prefix.Curve, curveKey) },
  };
}
