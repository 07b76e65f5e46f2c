// Signature Version 4 for the load generator: one signing key a day, header blocks that can be reused.

import { createHash, createHmac } from 'node:crypto';

export interface SigningIdentity {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  readonly region: string;
}

export interface RequestLine {
  readonly method: string;
  readonly host: string;
  /** Already encoded. */
  readonly path: string;
  /** Sorted by name. */
  readonly query: readonly (readonly [string, string])[];
  readonly payloadHash: string;
  /** Further headers to sign, by lower-case name. */
  readonly headers?: Readonly<Record<string, string>>;
}

const hmac = (key: Buffer | string, data: string): Buffer => createHmac('sha256', key).update(data).digest();

/** The head of a request up to and without the empty line. */
export function signedHead(identity: SigningIdentity, line: RequestLine, amzDate: string): string {
  const day = amzDate.slice(0, 8);
  const scope = `${day}/${identity.region}/s3/aws4_request`;
  const query = line.query.map(([name, value]) => `${encodeRfc3986(name)}=${encodeRfc3986(value)}`).join('&');
  const all = {
    ...line.headers,
    host: line.host,
    'x-amz-content-sha256': line.payloadHash,
    'x-amz-date': amzDate,
  };
  const sorted = Object.entries(all).sort(([one], [other]) => (one < other ? -1 : 1));
  const headers = sorted.map(([name, value]) => `${name}:${value}`);
  const names = sorted.map(([name]) => name).join(';');
  const canonical = [line.method, line.path, query, ...headers, '', names, line.payloadHash].join('\n');
  const digest = createHash('sha256').update(canonical).digest('hex');
  const signature = signatureOf(identity, day, ['AWS4-HMAC-SHA256', amzDate, scope, digest].join('\n'));
  const authorization = `AWS4-HMAC-SHA256 Credential=${identity.accessKeyId}/${scope}, SignedHeaders=${names}, Signature=${signature}`;
  const target = query === '' ? line.path : `${line.path}?${query}`;
  const block = headers.map((header) => header.replace(':', ': ')).join('\r\n');
  return `${line.method} ${target} HTTP/1.1\r\n${block}\r\nAuthorization: ${authorization}\r\n`;
}

/** Signs `text` with the signing key of `day` (YYYYMMDD). */
export function signatureOf({ secretAccessKey, region }: SigningIdentity, day: string, text: string): string {
  const key = hmac(hmac(hmac(hmac(`AWS4${secretAccessKey}`, day), region), 's3'), 'aws4_request');
  return hmac(key, text).toString('hex');
}

export function encodeRfc3986(text: string): string {
  return encodeURIComponent(text).replace(
    /[!'()*]/g,
    (c) => `%${c.charCodeAt(0).toString(16).toUpperCase()}`,
  );
}

export function amzDateOf(date: Date): string {
  return date.toISOString().replace(/[-:]|\.\d+/g, '');
}
