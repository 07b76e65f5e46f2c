// Collects the default CA certificates for connections to external servers: those built into Node.js, those
// of the system trust store, and those named by NODE_EXTRA_CA_CERTS and SSL_CERT_FILE.
//
// By default Node.js trusts only its built-in list. It would reject a private CA that an installer, such as
// Spinifex's, added to the system trust store.

import { readFile } from 'node:fs/promises';
import { createSecureContext, rootCertificates, type SecureContext } from 'node:tls';
import { systemCodeOf } from '../core/errors.ts';

/** The bundle that a distribution makes of its trust store. */
const SYSTEM_BUNDLES = [
  '/etc/ssl/certs/ca-certificates.crt', // Debian, Alpine, Arch
  '/etc/pki/tls/certs/ca-bundle.crt', // Fedora, RHEL
  '/etc/ssl/ca-bundle.pem', // openSUSE
] as const;
/**
 * Node.js adds the first only to its built-in list, which our list replaces. OpenSSL and Go read the second.
 */
const VARIABLES = ['NODE_EXTRA_CA_CERTS', 'SSL_CERT_FILE'] as const;
const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;

let latest: { readonly authorities: string; readonly context: SecureContext } | undefined;

/** Returns PEM. The files are read on every call, because CAs are added and renewed while a process runs. */
export async function trustedAuthorities(): Promise<string> {
  const files = [...SYSTEM_BUNDLES, ...VARIABLES.flatMap((name) => process.env[name] ?? [])];
  const texts = await Promise.all(files.map(textOf));
  const found = texts.flatMap((text) => text.match(CERTIFICATE) ?? []);
  // Most certificates are in both lists, with different line lengths.
  const different = new Map([...rootCertificates, ...found].map((pem) => [pem.replace(/\s/g, ''), pem]));
  return [...different.values()].join('\n');
}

/** The context is rebuilt only when a CA has changed, because parsing all certificates takes 0.1 s. */
export async function trustedContext(): Promise<SecureContext> {
  const authorities = await trustedAuthorities();
  if (latest?.authorities !== authorities)
    latest = { authorities, context: createSecureContext({ ca: authorities }) };
  return latest.context;
}

/**
 * Returns an empty text if the file is missing or unreadable, because the other sources may have the server's
 * CA.
 */
async function textOf(file: string): Promise<string> {
  try {
    return await readFile(file, 'utf8');
  } catch (error) {
    if (systemCodeOf(error) === undefined) throw error;
    return '';
  }
}
