// Writes the signed request heads that the load generators send on bare sockets.

import { signHeaders, type SigningIdentity, type UnsignedRequest } from '../../../src/auth/signer.ts';
import { targetOf } from '../../../src/s3/remote-store-client.ts';

/** The head of a request, without the empty line that ends it. */
export async function signedHead(identity: SigningIdentity, request: UnsignedRequest): Promise<string> {
  const headers = Object.entries(await signHeaders(request, identity, Date.now()));
  const block = headers.map(([name, value]) => `${name}: ${value}\r\n`).join('');
  return `${request.method} ${targetOf(request.path, request.query ?? {})} HTTP/1.1\r\n${block}`;
}
