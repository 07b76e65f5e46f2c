// Creates and opens session tokens, and finds the credential of a request that carries one. It needs no
// metadata, so every gateway and gateway worker can verify a session's signature. sessions.ts decides whether
// the session is still valid and what it may do.
//
// A token is "PDS1." and the base64url of: salt (16 bytes), AES-256-GCM of the deflated JSON of the claims,
// tag (16 bytes). Each token has its own AES key, derived from its salt, so the nonce is constant and the
// number of tokens is not limited. The secret access key is derived from the session's id.

import { createCipheriv, createHmac } from 'node:crypto';
import { deflateRawSync, inflateRawSync } from 'node:zlib';
import { LRUCache } from 'lru-cache';
import { S3Error } from '../../contracts/s3-errors.ts';
import {
  assumedRoleArn,
  SESSION_ID_PREFIX,
  SESSION_TOKEN_CHARS_MAX,
  sessionFields,
  type SessionClaims,
} from '../../contracts/sessions.ts';
import { checked } from '../../contracts/stored-fields.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Random } from '../../base/platform/random.ts';
import { openSealed } from '../../base/platform/aes-gcm.ts';
import { principalArnOf, type Credential, type CredentialSource } from '../credentials.ts';

const VERSION_PREFIX = 'PDS1.';
const CIPHER = 'aes-256-gcm';
const SALT_BYTES = 16;
const TAG_BYTES = 16;
const NONCE = Buffer.alloc(12);
/** 40 characters in base64, as at AWS. */
const SECRET_BYTES = 30;
/** A token from a node whose clock is further ahead could outlast its revocation. */
const CLOCK_DIFFERENCE_MAX_MS = 3_600_000;
/** The total length of the cached tokens: about 10,000 without a session policy. */
const CACHED_CHARS_MAX = 3_000_000;

/** The same object for as long as the token is cached. */
export interface OpenedSession {
  readonly claims: SessionClaims;
  readonly credential: Credential & { readonly sessionToken: string };
}

export class SessionTokens implements CredentialSource {
  readonly #key: Uint8Array;
  readonly #clock: Pick<Clock, 'nowMs'>;
  readonly #opened = new LRUCache<string, OpenedSession>({
    maxSize: CACHED_CHARS_MAX,
    sizeCalculation: (_session, token) => token.length,
  });

  /** `key`: the same in every process of the cluster. */
  constructor(key: Uint8Array, clock: Pick<Clock, 'nowMs'>) {
    this.#key = key;
    this.#clock = clock;
  }

  /** Throws `PackedPolicyTooLarge` if the claims do not fit into a token. */
  create(claims: SessionClaims, random: Random): OpenedSession {
    const salt = random.bytes(SALT_BYTES);
    const cipher = createCipheriv(CIPHER, this.#derive('token', salt), NONCE, { authTagLength: TAG_BYTES });
    const encrypted = [cipher.update(deflateRawSync(JSON.stringify(claims))), cipher.final()];
    const bytes = Buffer.concat([salt, ...encrypted, cipher.getAuthTag()]);
    const token = VERSION_PREFIX + bytes.toString('base64url');
    if (token.length > SESSION_TOKEN_CHARS_MAX) throw new S3Error('PackedPolicyTooLarge');
    return this.#sessionOf(claims, token);
  }

  /** Throws `InvalidToken` or `ExpiredToken`. It does not know of revocations. */
  openSession(token: string, heldMs = 0): OpenedSession {
    const session = this.#opened.get(token) ?? this.#open(token);
    const nowMs = this.#clock.nowMs();
    if (session.claims.expiresMs <= nowMs - heldMs) throw new S3Error('ExpiredToken');
    if (session.claims.issuedMs > nowMs + CLOCK_DIFFERENCE_MAX_MS)
      throw new S3Error('InvalidToken', 'The token is not valid yet. Synchronize the clocks of the nodes.');
    return session;
  }

  find(accessKeyId: string, sessionToken?: string, heldMs = 0): Credential | undefined {
    if (sessionToken === undefined || !accessKeyId.startsWith(SESSION_ID_PREFIX)) return undefined;
    const { credential } = this.openSession(sessionToken, heldMs);
    if (credential.accessKeyId !== accessKeyId) throw new S3Error('InvalidToken');
    return credential;
  }

  #open(given: string): OpenedSession {
    if (given.length > SESSION_TOKEN_CHARS_MAX) throw new S3Error('InvalidToken');
    const bytes = Buffer.from(given.slice(VERSION_PREFIX.length), 'base64url');
    // Node's decoder skips foreign characters, but a token has one spelling. The new string also does not
    // keep the request in memory, of which `given` may be a slice.
    const token = VERSION_PREFIX + bytes.toString('base64url');
    const packed = token === given ? this.#decrypt(bytes) : undefined;
    if (packed === undefined) throw new S3Error('InvalidToken');
    const claims = checked(sessionFields, JSON.parse(inflateRawSync(packed).toString()), 'session token');
    const session = this.#sessionOf(claims, token);
    this.#opened.set(token, session);
    return session;
  }

  /** Undefined if the token was changed, or is of another cluster. */
  #decrypt(bytes: Buffer): Buffer | undefined {
    if (bytes.length <= SALT_BYTES + TAG_BYTES) return undefined;
    const key = this.#derive('token', bytes.subarray(0, SALT_BYTES));
    return openSealed(key, NONCE, Buffer.alloc(0), bytes.subarray(SALT_BYTES));
  }

  #sessionOf(claims: SessionClaims, sessionToken: string): OpenedSession {
    const { id, account, role, key } = claims;
    const credential = {
      accessKeyId: id,
      secretAccessKey: this.#derive('secret', id).toString('base64', 0, SECRET_BYTES),
      accountId: account,
      principalArn:
        role === undefined ? principalArnOf(account, key?.id ?? id) : assumedRoleArn(account, role),
      displayName: account,
      sessionToken,
    };
    return { claims, credential };
  }

  #derive(purpose: 'token' | 'secret', input: Uint8Array | string): Buffer {
    return createHmac('sha256', this.#key).update(`${purpose}\0`).update(input).digest();
  }
}
