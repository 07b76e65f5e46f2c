// A stand-in for Spinifex's side of a VPC endpoint: its CA, and a relay that guests connect to.

import 'reflect-metadata';
import { KeyObject, randomBytes, webcrypto } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { connect, type ConnectionOptions } from 'node:tls';
import * as x509 from '@peculiar/x509';

const ALGORITHM = { name: 'ECDSA', namedCurve: 'P-256', hash: 'SHA-256' };
const { serverAuth, clientAuth } = x509.ExtendedKeyUsage;
const USAGES = { host: [serverAuth, clientAuth], guest: [serverAuth], unspecified: [] };

export interface TestAuthority {
  readonly ca: string;
  issue(kind: keyof typeof USAGES, addresses?: readonly string[]): Promise<{ cert: string; key: string }>;
}

export async function createAuthority(): Promise<TestAuthority> {
  x509.cryptoProvider.set(webcrypto);
  const newKeys = () => webcrypto.subtle.generateKey(ALGORITHM, true, ['sign', 'verify']);
  const keys = await newKeys();
  const common = { signingAlgorithm: ALGORITHM, notBefore: new Date(Date.now() - 60_000) };
  const root = await x509.X509CertificateGenerator.createSelfSigned({
    ...common,
    name: `CN=test CA ${randomBytes(4).toString('hex')}`,
    keys,
    extensions: [new x509.BasicConstraintsExtension(true, undefined, true)],
  });
  const issue: TestAuthority['issue'] = async (kind, addresses = ['127.0.0.1']) => {
    const { publicKey, privateKey } = await newKeys();
    const leaf = await x509.X509CertificateGenerator.create({
      ...common,
      subject: `CN=${kind}`,
      issuer: root.subject,
      publicKey,
      signingKey: keys.privateKey,
      extensions: [
        new x509.SubjectAlternativeNameExtension(addresses.map((value) => ({ type: 'ip', value }))),
        ...(kind === 'unspecified' ? [] : [new x509.ExtendedKeyUsageExtension(USAGES[kind])]),
      ],
    });
    const key = KeyObject.from(privateKey).export({ type: 'pkcs8', format: 'pem' }).toString();
    return { cert: leaf.toString('pem'), key };
  };
  return { ca: root.toString('pem'), issue };
}

export interface Relay {
  /** On 127.0.0.1. */
  readonly port: number;
  close(): void;
}

/** The header travels together with the guest's ClientHello, in TLS records of `recordBytes`. */
export async function startRelay(
  to: ConnectionOptions,
  header: Buffer,
  recordBytes = Infinity,
): Promise<Relay> {
  const sockets = new Set<Socket>();
  const relay = async (guest: Socket, hello: Buffer): Promise<void> => {
    const node = connect(to);
    sockets.add(node);
    node.on('error', () => guest.destroy());
    guest.on('close', () => node.destroy());
    node.pipe(guest);
    const first = Buffer.concat([header, hello]);
    for (let at = 0; at < first.length; at += recordBytes) {
      await new Promise((resolve) => node.write(first.subarray(at, at + recordBytes), resolve));
      await new Promise((resolve) => setImmediate(resolve));
    }
    guest.pipe(node);
  };
  const server = createServer({ allowHalfOpen: true }, (guest) => {
    sockets.add(guest);
    guest.on('error', () => guest.destroy());
    guest.once('data', (hello: Buffer) => void relay(guest.pause(), hello));
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    close: () => {
      server.close();
      for (const socket of sockets) socket.destroy();
    },
  };
}
