// Encodes the self-signed certificate of a CA whose key is derived from the cluster key.
//
// Every command that connects to a cluster needs these certificates. Loading the X.509 library takes more CPU
// time than all the rest of such a command, and the two certificates have a fixed structure (RFC 5280, 4.1),
// so this module writes their DER directly. It parses nothing.
//
// Invariant: the bytes are those that earlier releases produced with the library. The golden certificates in
// test/golden/ check this.

import { assert } from '../../base/core/assert.ts';

const TAG = {
  integer: 0x02,
  bitString: 0x03,
  octetString: 0x04,
  printableString: 0x13,
  utcTime: 0x17,
  generalizedTime: 0x18,
  sequence: 0x30,
  set: 0x31,
  version: 0xa0,
  extensions: 0xa3,
} as const;
/** Object identifiers, with their tag and length. */
const OID = {
  ed25519: hex('06032b6570'),
  'ecdsa-with-sha256': hex('06082a8648ce3d040302'),
  commonName: hex('0603550403'),
  basicConstraints: hex('0603551d13'),
  keyUsage: hex('0603551d0f'),
  subjectKeyIdentifier: hex('0603551d0e'),
} as const;
const TRUE = hex('0101ff');
const KEY_CERT_SIGN_AND_CRL_SIGN = hex('03020106');
const X509_V3 = 2;
const SERIAL_NUMBER = 1;

export interface CaCertificate {
  /** Letters, digits and spaces. */
  readonly commonName: string;
  /** The DER of the SubjectPublicKeyInfo. */
  readonly publicKey: Uint8Array;
  readonly pathLength: 0 | 1;
  readonly keyIdentifier?: Uint8Array;
  readonly algorithm: 'ed25519' | 'ecdsa-with-sha256';
  readonly sign: (bytes: Uint8Array) => Uint8Array;
}

/** The certificate as PEM. It is valid from the year 2000 and does not expire (RFC 5280, 4.1.2.5). */
export function caCertificatePem(certificate: CaCertificate): string {
  const algorithm = sequence(OID[certificate.algorithm]);
  const commonName = element(TAG.printableString, Buffer.from(certificate.commonName));
  const name = sequence(element(TAG.set, sequence(OID.commonName, commonName)));
  const validity = sequence(
    element(TAG.utcTime, Buffer.from('000101000000Z')),
    element(TAG.generalizedTime, Buffer.from('99991231235959Z')),
  );
  const signed = sequence(
    element(TAG.version, smallInteger(X509_V3)),
    smallInteger(SERIAL_NUMBER),
    algorithm,
    name,
    validity,
    name,
    certificate.publicKey,
    element(TAG.extensions, extensionsOf(certificate)),
  );
  const signature = element(TAG.bitString, Buffer.of(0), certificate.sign(signed));
  const base64 = sequence(signed, algorithm, signature).toString('base64');
  return `-----BEGIN CERTIFICATE-----\n${base64.replace(/.{1,64}/g, '$&\n')}-----END CERTIFICATE-----\n`;
}

function extensionsOf({ pathLength, keyIdentifier }: CaCertificate): Buffer {
  const octets = (content: Uint8Array): Buffer => element(TAG.octetString, content);
  return sequence(
    sequence(OID.basicConstraints, TRUE, octets(sequence(TRUE, smallInteger(pathLength)))),
    sequence(OID.keyUsage, TRUE, octets(KEY_CERT_SIGN_AND_CRL_SIGN)),
    ...(keyIdentifier ? [sequence(OID.subjectKeyIdentifier, octets(octets(keyIdentifier)))] : []),
  );
}

function element(tag: number, ...parts: readonly Uint8Array[]): Buffer {
  const content = Buffer.concat(parts);
  return Buffer.concat([Buffer.of(tag, ...lengthOf(content)), content]);
}

function lengthOf({ length }: Buffer): readonly number[] {
  assert(length <= 0xffff, 'an element of a CA certificate is shorter than 64 KiB');
  if (length < 0x80) return [length];
  return length <= 0xff ? [0x81, length] : [0x82, length >> 8, length & 0xff];
}

function sequence(...parts: readonly Uint8Array[]): Buffer {
  return element(TAG.sequence, ...parts);
}

function smallInteger(value: number): Buffer {
  return element(TAG.integer, Buffer.of(value));
}

function hex(text: string): Buffer {
  return Buffer.from(text, 'hex');
}
