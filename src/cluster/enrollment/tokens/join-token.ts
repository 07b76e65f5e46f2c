// Generates, encodes and decodes join tokens.
//
// A token is `pdjoin1_` and the base64url of: id (8 bytes), secret (24), SHA-256 of the cluster CA (32),
// expiry in milliseconds since 1970 (6, big-endian), the endpoints as `host:port` separated by commas, and
// the first 4 bytes of the SHA-256 of all that. The checksum detects a token that was cut or changed while
// copying.
//
// Invariant: no error message contains any part of the text of a token.

import { createHash, createHmac } from 'node:crypto';
import { configRefusal, PredastoreError } from '../../../base/core/errors.ts';
import { deriveSecret } from '../../../base/platform/master-key.ts';
import type { Random } from '../../../base/platform/random.ts';
import { joinHostPort } from '../../../base/core/host-port.ts';

const PREFIX = 'pdjoin1_';
const TOKEN_IN_TEXT = /pdjoin(\d+)_([\w-]*)/;
const ID_END = 8;
const SECRET_END = 32;
const PIN_END = 64;
const EXPIRY_BYTES = 6;
const FIXED_BYTES = PIN_END + EXPIRY_BYTES;
const CHECKSUM_BYTES = 4;
const ENDPOINT = /^(?:\[([\da-f:.]+)\]|([\w.-]+)):(\d{1,5})$/i;

export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/** The part of a token that the digest covers. `id` and `secret` are hexadecimal. */
export interface TokenSecret {
  readonly id: string;
  readonly secret: string;
  readonly expiresMs: number;
}

export interface JoinToken extends TokenSecret {
  /** The SHA-256 of the cluster CA's certificate, in hexadecimal. */
  readonly caSha256: string;
  readonly endpoints: readonly Endpoint[];
}

export function newTokenSecret(random: Random, expiresMs: number): TokenSecret {
  const [id, secret] = [random.bytes(ID_END), random.bytes(SECRET_END - ID_END)];
  return { id: id.toString('hex'), secret: secret.toString('hex'), expiresMs };
}

export function tokenKeyOf(clusterKey: Uint8Array): Buffer {
  return deriveSecret(clusterKey, 'join tokens v1');
}

/**
 * What the metadata stores. A token is exchanged for the cluster's keys, so the digest is keyed: a client
 * that can only call the admin API or write metadata cannot create a token, extend its life or add
 * uses.
 */
export function digestOf(
  { id, secret, expiresMs, uses = 1 }: TokenSecret & { readonly uses?: number },
  tokenKey: Uint8Array,
): string {
  const covered = [id, secret, expiresMs, ...(uses === 1 ? [] : [uses])];
  return createHmac('sha256', tokenKey).update(covered.join('\n')).digest('hex');
}

export function encodeJoinToken({ id, secret, caSha256, expiresMs, endpoints }: JoinToken): string {
  const expiry = Buffer.alloc(EXPIRY_BYTES);
  expiry.writeUIntBE(expiresMs, 0, EXPIRY_BYTES);
  const addresses = Buffer.from(endpoints.map(joinHostPort).join(','));
  const content = Buffer.concat([Buffer.from(id + secret + caSha256, 'hex'), expiry, addresses]);
  return PREFIX + Buffer.concat([content, checksumOf(content)]).toString('base64url');
}

/** Decodes the token in `text`, which may be the whole line that `token add` printed. */
export function decodeJoinToken(text: string): JoinToken {
  const [, version, encoded = ''] = TOKEN_IN_TEXT.exec(text) ?? [];
  if (version === undefined)
    throw configRefusal(
      `this is not a join token, which begins with ${PREFIX}`,
      'Run `predastore token add` on a node',
    );
  if (version !== '1')
    throw configRefusal('a later release has created this token', 'Install that release on this machine');
  const bytes = Buffer.from(encoded, 'base64url');
  const content = bytes.subarray(0, -CHECKSUM_BYTES);
  if (content.length <= FIXED_BYTES || !checksumOf(content).equals(bytes.subarray(content.length)))
    throw damaged();
  return {
    id: content.toString('hex', 0, ID_END),
    secret: content.toString('hex', ID_END, SECRET_END),
    caSha256: content.toString('hex', SECRET_END, PIN_END),
    expiresMs: content.readUIntBE(PIN_END, EXPIRY_BYTES),
    endpoints: content.toString('utf8', FIXED_BYTES).split(',').map(parseEndpoint),
  };
}

function parseEndpoint(text: string): Endpoint {
  const [, bracketed, plain, port] = ENDPOINT.exec(text) ?? [];
  const host = bracketed ?? plain;
  if (host === undefined) throw damaged();
  return { host, port: Number(port) };
}

function checksumOf(content: Uint8Array): Buffer {
  return createHash('sha256').update(content).digest().subarray(0, CHECKSUM_BYTES);
}

function damaged(): PredastoreError {
  return configRefusal('the token is truncated or damaged', 'Copy the whole line again, without line breaks');
}
