// The key that the gateway of test-gateway.ts accepts, and a signer that shares no code with the product.

import { createHash, createHmac } from 'node:crypto';

export const REGION = 'eu-central-1';
export const ACCOUNT = '123456789012';
export const ACCESS_KEY = 'AKIATESTTESTTEST';
export const SECRET_KEY = 'secret/of+the=tests';

export interface RequestToSign {
  readonly method: string;
  /** Raw path, percent-encoded as it goes over the wire. */
  readonly path: string;
  /** Canonical already. */
  readonly query?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly payload?: string;
  readonly host?: string;
  readonly date?: Date;
  readonly secret?: string;
  readonly region?: string;
}

export interface SignedHead {
  /** One character for each byte. */
  readonly head: string;
  readonly signature: string;
  readonly timestamp: string;
  readonly scope: string;
  readonly signingKey: Buffer;
}

/** A signer of its own for the tests: about twenty lines straight from the AWS documentation. */
export function signedHead(request: RequestToSign): SignedHead {
  const timestamp = (request.date ?? new Date()).toISOString().replace(/[-:]|\.\d+/g, '');
  const day = timestamp.slice(0, 8);
  const region = request.region ?? REGION;
  const scope = `${day}/${region}/s3/aws4_request`;
  const payload = request.payload ?? 'UNSIGNED-PAYLOAD';
  const headers: Record<string, string> = {
    host: request.host ?? '127.0.0.1',
    'x-amz-content-sha256': payload,
    'x-amz-date': timestamp,
    ...request.headers,
  };
  const names = Object.keys(headers).sort();
  const canonical = [
    request.method,
    request.path,
    request.query ?? '',
    ...names.map((name) => `${name}:${headers[name] ?? ''}`),
    '',
    names.join(';'),
    payload,
  ].join('\n');
  const hmac = (key: string | Buffer, text: string): Buffer =>
    createHmac('sha256', key).update(text).digest();
  const signingKey = hmac(
    hmac(hmac(hmac(`AWS4${request.secret ?? SECRET_KEY}`, day), region), 's3'),
    'aws4_request',
  );
  const digest = createHash('sha256').update(canonical).digest('hex');
  const signature = hmac(signingKey, `AWS4-HMAC-SHA256\n${timestamp}\n${scope}\n${digest}`).toString('hex');
  const target = request.query === undefined ? request.path : `${request.path}?${request.query}`;
  const lines = Object.entries(headers).map(([name, value]) => `${name}: ${value}\r\n`);
  const authorization = `AWS4-HMAC-SHA256 Credential=${ACCESS_KEY}/${scope}, SignedHeaders=${names.join(';')}, Signature=${signature}`;
  const head = `${request.method} ${target} HTTP/1.1\r\n${lines.join('')}Authorization: ${authorization}\r\n`;
  return {
    head: Buffer.from(head).toString('latin1'),
    signature,
    timestamp,
    scope,
    signingKey,
  };
}
