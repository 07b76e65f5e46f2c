// Signs outgoing HTTP requests and NATS messages with Signature Version 4, using AWS's own signer.
//
// The package takes about 30 ms to load and most processes never sign, so it is loaded on first use.

import { createHash, createHmac } from 'node:crypto';
import type { SignatureV4 } from '@smithy/signature-v4';
import { trimmed } from '../base/core/text.ts';

export interface SigningIdentity {
  readonly region: string;
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export interface UnsignedRequest {
  readonly method: string;
  /** Percent-encoded. It is signed unchanged, because `..` and `//` are ordinary parts of a key. */
  readonly path: string;
  readonly query?: Readonly<Record<string, string>>;
  /** Lower-case names, including `host`. Values are signed as UTF-8. */
  readonly headers: Readonly<Record<string, string>>;
  /** Its digest is signed, unless the headers contain `x-amz-content-sha256`. */
  readonly body?: Uint8Array | string;
}

let signerClass: Promise<typeof SignatureV4> | undefined;

export async function createSigner(identity: SigningIdentity): Promise<SignatureV4> {
  const Signer = await (signerClass ??= loadSignerClass());
  return new Signer({
    service: 's3',
    region: identity.region,
    credentials: identity,
    sha256: Sha256,
    uriEscapePath: false,
  });
}

/** Returns the headers of the request together with those of its signature, which covers all of them. */
export async function signHeaders(
  { method, path, query = {}, headers, body }: UnsignedRequest,
  identity: SigningIdentity,
  nowMs: number,
): Promise<Record<string, string>> {
  const signer = await createSigner(identity);
  const request = { method, protocol: '', hostname: '', path, query, headers, body };
  const options = { signingDate: new Date(nowMs), signableHeaders: new Set(Object.keys(headers)) };
  return (await signer.sign(request, options)).headers;
}

async function loadSignerClass(): Promise<typeof SignatureV4> {
  const smithy = await import('@smithy/signature-v4');
  type Parts = Parameters<SignatureV4['createCanonicalRequest']>;
  // Smithy replaces a tab inside a header value with a space, but Predastore nodes verify it as a tab.
  return class extends smithy.SignatureV4 {
    protected override createCanonicalRequest(...[request, headers, payloadHash]: Parts): string {
      for (const [name, value] of Object.entries(request.headers))
        if (value.includes('\t')) headers[name] = trimmed(value.replace(/ +/g, ' '));
      return super.createCanonicalRequest(request, headers, payloadHash);
    }
  };
}

/** The hash interface that Smithy expects: SHA-256, or its HMAC if there is a key. */
class Sha256 {
  readonly #hash: ReturnType<typeof createHash | typeof createHmac>;

  constructor(key?: string | ArrayBuffer | ArrayBufferView) {
    this.#hash = key === undefined ? createHash('sha256') : createHmac('sha256', key as string | Uint8Array);
  }

  update(bytes: Uint8Array): void {
    this.#hash.update(bytes);
  }

  digest(): Promise<Uint8Array> {
    return Promise.resolve(this.#hash.digest());
  }
}
