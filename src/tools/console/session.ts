// Holds the credentials of the signed-in user, and signs and sends every request.
//
// Invariant: the secret key is kept only in the memory of the session, never in browser storage.
// sign-in/saved-login.ts explains what survives a reload.

import { bytesToHex } from '@noble/hashes/utils.js';
import type { OperationName, ReplyOf, RequestOf } from '../../contracts/operations.ts';
import {
  base64,
  digestOf,
  pathOf,
  presigned,
  queryText,
  signedHeaders,
  type Keys,
  type Signer,
} from './sign.ts';
import { elements, parseXml, textIn, type Xml } from './xml.ts';

/** A file or a part of one, with its SHA-256. The browser streams it from the disk. */
export interface FileBody {
  readonly blob: Blob;
  readonly digest: Uint8Array;
}

export async function fileBodyOf(blob: Blob): Promise<FileBody> {
  return { blob, digest: await digestOf(new Uint8Array(await blob.arrayBuffer())) };
}

export interface Call {
  readonly method: string;
  readonly bucket?: string;
  readonly key?: string;
  readonly query?: Readonly<Record<string, string>>;
  /** Lower-case names. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: FileBody | string;
  readonly signal?: AbortSignal;
  /** Reports how many bytes of the body have been sent. */
  readonly onSent?: (bytes: number) => void;
  readonly as?: 'text' | 'blob';
  /** The request's checksum headers describe the object, not the document that is sent. */
  readonly sumsObject?: true;
}

export interface Answer {
  readonly text: string;
  readonly blob: Blob;
  /** The object's user metadata, as names and values. */
  readonly metadata: readonly (readonly [string, string])[];
  readonly header: (name: string) => string;
}

/** An S3 error response, or a request that got no response. */
export class Refusal extends Error {
  override readonly name = 'Refusal';
  readonly code: string;
  readonly status: number;

  constructor(code: string, status: number, message: string) {
    super(message);
    this.code = code;
    this.status = status;
  }
}

export type S3Caller = Pick<Session, 's3'>;

export interface Login {
  readonly keys: Keys;
  /** Present after a single sign-on. */
  readonly role?: { readonly user: string; readonly name: string; readonly expiresMs: number };
  /** Present after a reload: when the saved login ends. */
  readonly endsMs?: number;
}

/** `ca` is the PEM of the cluster CA, if that has signed the endpoint's certificate. */
export interface Endpoint {
  readonly region: string;
  readonly publicEndpoint?: string;
  readonly ca?: string;
}

/** Only pods can resolve the name of a Kubernetes Service, so it is useless in a link for a person. */
const SERVICE_NAME = /^[^.]+\.[^.]+\.svc(\.|$)/;

/** A revoked session gets `AccessDenied`, as at AWS. Only the message differs from a missing permission. */
function isEndOfSession(error: unknown): boolean {
  if (!(error instanceof Refusal)) return false;
  return (
    ['ExpiredToken', 'InvalidAccessKeyId', 'InvalidToken'].includes(error.code) ||
    error.message.startsWith('The session is not valid')
  );
}

export class Session {
  readonly keys: Keys;
  readonly role: Login['role'];
  readonly region: string;
  /** The URL that applications should use. */
  readonly endpoint: URL;
  readonly ca: string | undefined;
  /** When the user has to sign in again. */
  readonly endsMs: number;
  /** Called when the server no longer accepts the key, or the session of a role. */
  onEnded: () => void = () => undefined;
  /** How far the clock of this computer is behind that of the store. */
  readonly #behindMs: number;

  constructor({ keys, role, endsMs }: Login, { region, publicEndpoint, ca }: Endpoint, behindMs: number) {
    this.keys = keys;
    this.role = role;
    this.region = region;
    this.endpoint = new URL(publicEndpoint ?? location.origin);
    this.ca = ca;
    this.endsMs = endsMs ?? this.expiresMs;
    this.#behindMs = behindMs;
  }

  /** The time of the store. */
  get nowMs(): number {
    return Date.now() + this.#behindMs;
  }

  /** When the credentials and the links that they signed stop working; Infinity for an access key. */
  get expiresMs(): number {
    return this.role?.expiresMs ?? Infinity;
  }

  async s3(call: Call): Promise<Answer> {
    return this.#send(pathOf(call.bucket, call.key), call);
  }

  /** Calls an admin operation, on a specific node if one is named. */
  async admin<Name extends OperationName>(
    operation: Name,
    request: RequestOf<Name>,
    options: { readonly node?: number; readonly signal?: AbortSignal } = {},
  ): Promise<ReplyOf<Name>> {
    const { node, ...more } = options;
    const query = node === undefined ? {} : { node: String(node) };
    const call = { method: 'POST', query, body: JSON.stringify(request), ...more };
    const { text } = await this.#send(`/-/admin/${operation}`, call);
    // The store has checked its reply against the declaration of this type.
    return JSON.parse(text) as ReplyOf<Name>;
  }

  /** Calls an action of AWS's IAM API, and returns its reply. */
  async iam(action: string, parameters: Readonly<Record<string, string>> = {}): Promise<Xml> {
    const body = queryText({ Action: action, Version: '2010-05-08', ...parameters });
    const headers = { 'content-type': 'application/x-www-form-urlencoded' };
    return parseXml((await this.#send('/', { method: 'POST', headers, body }, 'iam')).text);
  }

  /** Whether applications reach the store through a Kubernetes Service. */
  get hasServiceEndpoint(): boolean {
    return SERVICE_NAME.test(this.endpoint.hostname);
  }

  /** Returns a presigned link to an object, for other people. */
  shareLinkTo(bucket: string, key: string, lifeS: number, query: Readonly<Record<string, string>>): string {
    const { origin, host } = this.hasServiceEndpoint ? location : this.endpoint;
    const request = { method: 'GET', path: pathOf(bucket, key), query };
    return origin + presigned(request, { ...this.#signer, host }, lifeS);
  }

  /** Returns a presigned link to an object, for this browser. */
  linkTo(bucket: string, key: string, lifeS: number, query: Readonly<Record<string, string>>): string {
    const request = { method: 'GET', path: pathOf(bucket, key), query };
    return location.origin + presigned(request, this.#signer, lifeS);
  }

  get #signer(): Signer {
    const { keys, region, nowMs } = this;
    return { keys, region, host: location.host, nowMs };
  }

  async #send(path: string, call: Call, service?: 'iam'): Promise<Answer> {
    const { body, digest } = await payloadOf(call.body);
    const checksum =
      body === undefined || call.sumsObject === true ? {} : { 'x-amz-checksum-sha256': base64(digest) };
    const query = call.query ?? {};
    const target = Object.keys(query).length === 0 ? path : `${path}?${queryText(query)}`;
    const headers = { ...call.headers, ...checksum };
    const unsigned = { method: call.method, path, query, headers, payload: bytesToHex(digest) };
    try {
      return await exchange(target, signedHeaders(unsigned, { ...this.#signer, service }), { ...call, body });
    } catch (error) {
      if (isEndOfSession(error)) this.onEnded();
      throw error;
    }
  }
}

/** Calls an operation of the single sign-on. These requests are not signed. */
export async function callSignIn<Name extends 'ListSignInProviders' | 'StartSignIn' | 'FinishSignIn'>(
  operation: Name,
  request: RequestOf<Name>,
): Promise<ReplyOf<Name>> {
  const call = { method: 'POST', body: new TextEncoder().encode(JSON.stringify(request)) };
  const { text } = await exchange(`/-/sign-in/${operation}`, { 'content-type': 'application/json' }, call);
  // The store has checked its reply against the declaration of this type.
  return JSON.parse(text) as ReplyOf<Name>;
}

type Sending = Omit<Call, 'body'> & { readonly body: Blob | Uint8Array<ArrayBuffer> | undefined };

async function payloadOf(body: Call['body']): Promise<Pick<Sending, 'body'> & Pick<FileBody, 'digest'>> {
  if (typeof body === 'object') return { body: body.blob, digest: body.digest };
  const bytes = new TextEncoder().encode(body);
  return { body: body === undefined ? undefined : bytes, digest: await digestOf(bytes) };
}

/** XMLHttpRequest, because `fetch` does not report upload progress. */
function exchange(
  target: string,
  headers: Readonly<Record<string, string>>,
  { method, body, signal, onSent, as = 'text' }: Sending,
): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const request = new XMLHttpRequest();
    const abort = (): void => request.abort();
    const end = (settle: () => void) => (): void => {
      signal?.removeEventListener('abort', abort);
      settle();
    };
    request.open(method, target);
    request.responseType = 'blob';
    for (const [name, value] of Object.entries(headers)) request.setRequestHeader(name, value);
    // The browser would otherwise answer from its cache, with an object that has since been replaced.
    if (method === 'GET' || method === 'HEAD') request.setRequestHeader('cache-control', 'no-cache');
    if (onSent !== undefined) request.upload.onprogress = ({ loaded }) => onSent(loaded);
    request.onload = end(() => {
      answerOf(request, as).then(resolve, reject);
    });
    request.onerror = end(() => reject(new Refusal('Silence', 0, 'The server is not responding.')));
    request.onabort = end(() => reject(new Refusal('Stopped', 0, 'Stopped.')));
    if (signal?.aborted === true) {
      reject(new Refusal('Stopped', 0, 'Stopped.'));
      return;
    }
    signal?.addEventListener('abort', abort);
    request.send(body ?? null);
  });
}

const ERROR_DOCUMENT = /^\s*(<\?xml[^>]*>\s*)?<Error>/;

async function answerOf(request: XMLHttpRequest, as: 'text' | 'blob'): Promise<Answer> {
  const blob = request.response as Blob;
  if (request.status >= 300) throw refusalIn(request.status, await blob.text());
  const text = as === 'text' ? await blob.text() : '';
  // CompleteMultipartUpload can report an error in the body of a 200 response.
  if (ERROR_DOCUMENT.test(text)) throw refusalIn(500, text);
  const header = (name: string): string => request.getResponseHeader(name) ?? '';
  return { text, blob, header, metadata: metadataIn(request.getAllResponseHeaders()) };
}

function metadataIn(headers: string): readonly (readonly [string, string])[] {
  const found = headers.matchAll(/^x-amz-meta-([^:]+): (.*?)\r?$/gim);
  return [...found].map(([, name = '', value = '']) => [name, withWords(value)]);
}

/** Decodes RFC 2047 encoded words, which S3 uses for text that headers cannot carry. */
function withWords(value: string): string {
  const joined = value.replace(/\?= +=\?/g, '?==?');
  return joined.replace(/=\?utf-8\?([qb])\?([^?]*)\?=/gi, (_, kind: string, word: string) => {
    if (kind.toLowerCase() === 'q')
      return decodeURIComponent(word.replaceAll('%', '%25').replaceAll('_', ' ').replaceAll('=', '%'));
    return new TextDecoder().decode(Uint8Array.from(atob(word), (character) => character.charCodeAt(0)));
  });
}

const CODES: Readonly<Record<number, string>> = { 403: 'AccessDenied', 404: 'NoSuchKey' };

function refusalIn(status: number, text: string): Refusal {
  const root = text.includes('<Error') ? parseXml(text) : undefined;
  // IAM wraps the element in `ErrorResponse`.
  const error = root?.name === 'ErrorResponse' ? elements(root, 'Error')[0] : root;
  // A reply to HEAD has a status but no error document.
  const code = error === undefined ? (CODES[status] ?? '') : textIn(error, 'Code');
  const message = error === undefined ? '' : textIn(error, 'Message');
  return new Refusal(code, status, message === '' ? `The server returned status ${status}.` : message);
}

const PLAIN_WORDS: Readonly<Record<string, string>> = {
  InvalidAccessKeyId: 'There is no such access key.',
  SignatureDoesNotMatch: 'The secret key does not match this access key.',
  RequestTimeTooSkewed: 'The clock of this computer was changed. Reload the page.',
  SlowDown: 'The server is busy. Try again in a moment.',
  ServiceUnavailable: 'The service is temporarily unavailable. Try again in a moment.',
  BucketNotEmpty:
    'The bucket is not empty. Old versions and incomplete uploads count too. Its settings can remove both.',
  BucketAlreadyExists: 'Another account owns a bucket with this name.',
  BucketAlreadyOwnedByYou: 'You already own a bucket with this name.',
  InvalidBucketName:
    'A bucket name has 3 to 63 lowercase letters, digits, dots and hyphens. It begins and ends with a letter or digit, and has no dot next to a dot or hyphen. IP addresses are refused, and so are the beginnings and endings that S3 reserves, such as xn-- and -s3alias.',
};

const NO_PERMISSION = 'Access denied: your access key or role does not have the permission.';
/** Other refusals with the code AccessDenied have another cause, such as a lock, and name it. */
const ABOUT_PERMISSION = /^(Access Denied\.?$|User: |The server returned)/;
const FOR_COMMAND_LINE = /predastore [a-z]| --[a-z]/;

/** The message that the user sees for a failure. */
export function describeFailure(error: unknown): string {
  if (!(error instanceof Refusal)) return error instanceof Error ? error.message : String(error);
  const { code, status, message } = error;
  if (code === 'AccessDenied' && ABOUT_PERMISSION.test(message)) return NO_PERMISSION;
  // A fault of the cluster may need the command that its message names.
  return PLAIN_WORDS[code] ?? (status >= 500 ? message : withoutCommands(message));
}

/** The store says what is wrong, and then how its command line would correct that. */
export function withoutCommands(message: string): string {
  return message
    .split(/(?<=\.) /)
    .filter((sentence, index) => index === 0 || !FOR_COMMAND_LINE.test(sentence))
    .join(' ');
}

export function isRefusal(error: unknown, ...codes: readonly string[]): boolean {
  return error instanceof Refusal && codes.includes(error.code);
}
