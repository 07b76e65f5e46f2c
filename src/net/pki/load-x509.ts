// Loads the X.509 library on first use. It consists of 200 files, and most commands do not need it.

import { webcrypto } from 'node:crypto';
import type * as X509 from '@peculiar/x509';

export async function loadX509(): Promise<typeof X509> {
  // The library refuses to load before this polyfill.
  await import('reflect-metadata');
  const x509 = await import('@peculiar/x509');
  x509.cryptoProvider.set(webcrypto);
  return x509;
}
