// Signs requests with AWS Signature Version 4 ("Signed requests" in docs/reference/nats-api.md). A signature
// identifies the caller as the owner of the key, and is required where `[nats] trust = "signed"`.
//
// Invariants:
//   1. The signature covers the payload, and those of COVERED_HEADERS that are present. A write token is
//      not among them, because it can only keep the write that it belongs to from being stored.
//   2. The secret key is never sent; it is used only as an HMAC key.

import { signHeaders } from '../../auth/signer.ts';
import { COVERED_HEADERS, SIGNED_HOST } from '../bus/rpc/envelope.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Sign } from './pending-exchange.ts';

/** An access key of the store, or of a session of Spinifex's. */
export interface Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly sessionToken?: string;
}

export interface SigningOptions {
  /** The region of the cluster. */
  readonly region: string;
  /** The key, or a function that is called for each request, because sessions expire and are renewed. */
  readonly credentials: Credentials | (() => Credentials | Promise<Credentials>);
}

/** The headers that a signature adds, spelled as they are sent. */
const SIGNATURE_HEADERS = ['X-Amz-Date', 'X-Amz-Content-Sha256', 'X-Amz-Security-Token', 'Authorization'];

/** Returns the function that signs the messages of an operation, whichever node they are sent to. */
export function messageSigner({ region, credentials }: SigningOptions, clock: Clock, subject: string): Sign {
  return async (body, headers) => {
    const { accessKeyId, secretAccessKey, sessionToken } =
      typeof credentials === 'function' ? await credentials() : credentials;
    const identity = { region, accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
    const covered: Record<string, string> = { host: SIGNED_HOST };
    for (const [name, [value = '']] of headers) {
      if (COVERED_HEADERS.includes(name.toLowerCase())) covered[name.toLowerCase()] = value;
    }
    const request = { method: 'POST', path: `/${subject}`, headers: covered, body };
    const signed = await signHeaders(request, identity, clock.nowMs());
    for (const name of SIGNATURE_HEADERS) {
      const value = signed[name.toLowerCase()];
      if (value !== undefined) headers.set(name, value);
    }
  };
}
