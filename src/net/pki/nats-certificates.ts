// The CA and the TLS certificates of the embedded NATS servers. A server gets a new certificate at every
// start.
//
// The CA key is derived from the cluster key, like the NKEYs of the NATS users, so that operators have
// nothing to generate, distribute or renew. This exposes nothing more: the cluster key already yields every
// login.
//
// NATS never mixes connections with and without TLS, because a man in the middle could then strip it. Turning
// TLS on or off therefore restarts all nodes together. These certificates never expire, so only another
// cluster key ends their trust.
//
// Invariants:
//   1. The same cluster key always yields the same CA certificate, byte for byte, because clients store it.
//   2. A certificate names the addresses of its server, and its key never leaves the server's directory.

import { createPublicKey, sign, webcrypto, type KeyObject } from 'node:crypto';
import { isIP } from 'node:net';
import { ed25519KeyOf } from '../../base/platform/ed25519.ts';
import { deriveSecret } from '../../base/platform/master-key.ts';
import type { Random } from '../../base/platform/random.ts';
import { caCertificatePem } from './ca-certificate.ts';
import { loadX509 } from './load-x509.ts';
import { isoTimeMs } from '../../base/core/time-text.ts';

const ALGORITHM = { name: 'Ed25519' };
/** The certificates last as long as the cluster key. RFC 5280, 4.1.2.5 defines the date for "no expiry". */
const NOT_BEFORE = new Date(isoTimeMs('2000-01-01T00:00:00Z'));
const NOT_AFTER = new Date(isoTimeMs('9999-12-31T23:59:59Z'));
const SERIAL_BYTES = 16;
const AUTHORITY_NAME = 'Predastore NATS authority';

/** What clients of the embedded servers trust, as PEM. */
export function natsAuthorityPem(clusterKey: Uint8Array): Promise<string> {
  const key = authorityKeyOf(clusterKey);
  return Promise.resolve(
    caCertificatePem({
      commonName: AUTHORITY_NAME,
      publicKey: createPublicKey(key).export({ type: 'spki', format: 'der' }),
      pathLength: 0,
      algorithm: 'ed25519',
      sign: (bytes) => sign(undefined, bytes, key),
    }),
  );
}

/**
 * Issues a certificate for a server at `hosts`. The server presents it to clients, and to other servers in
 * both directions.
 */
export async function issueNatsCertificate(clusterKey: Uint8Array, hosts: readonly string[], random: Random) {
  const x509 = await loadX509();
  const { subtle } = webcrypto;
  const authorityKey = authorityKeyOf(clusterKey).export({ type: 'pkcs8', format: 'der' });
  const signingKey = await subtle.importKey('pkcs8', authorityKey, ALGORITHM, false, ['sign']);
  authorityKey.fill(0);
  const keys = (await subtle.generateKey(ALGORITHM, true, ['sign', 'verify'])) as webcrypto.CryptoKeyPair;
  const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
  // Clients that know an address only (no name) compare with `localhost`.
  const names = [...new Set(['localhost', ...hosts])];
  const certificate = await x509.X509CertificateGenerator.create(
    {
      serialNumber: serialOf(random.bytes(SERIAL_BYTES)),
      subject: 'CN=Predastore NATS server',
      issuer: `CN=${AUTHORITY_NAME}`,
      notBefore: NOT_BEFORE,
      notAfter: NOT_AFTER,
      signingAlgorithm: ALGORITHM,
      publicKey: keys.publicKey,
      signingKey,
      extensions: [
        new x509.BasicConstraintsExtension(false, undefined, true),
        new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
        new x509.ExtendedKeyUsageExtension([serverAuth, clientAuth]),
        new x509.SubjectAlternativeNameExtension(
          names.map((value) => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value })),
        ),
      ],
    },
    webcrypto,
  );
  const pkcs8 = await subtle.exportKey('pkcs8', keys.privateKey);
  return {
    certPem: `${certificate.toString('pem')}\n`,
    keyPem: `${x509.PemConverter.encode(pkcs8, 'PRIVATE KEY')}\n`,
  };
}

function authorityKeyOf(clusterKey: Uint8Array): KeyObject {
  return ed25519KeyOf(deriveSecret(clusterKey, 'nats authority v1'));
}

/** A positive number without leading zero. */
function serialOf(bytes: Uint8Array): string {
  bytes[0] = ((bytes[0] ?? 0) & 0x3f) | 0x40;
  return Buffer.from(bytes).toString('hex');
}
