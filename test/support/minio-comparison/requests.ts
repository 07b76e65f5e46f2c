// Signs and sends HTTP requests byte by byte. An SDK would normalize the spellings that the comparison varies.

import { createHash, createHmac } from 'node:crypto';
import { connect } from 'node:net';
import { buffer } from 'node:stream/consumers';

export interface Key {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
}

export interface RawRequest {
  readonly method: string;
  /** The path and the query, exactly as they are sent. */
  readonly target: string;
  /** The names are in lower case. A list is sent as several lines, and undefined removes a default. */
  readonly headers?: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly body?: string;
  readonly httpVersion?: string;
}

export interface Reply {
  readonly status: number;
  /** The status and any error code, such as `200` or `404 NoSuchKey`. */
  readonly outcome: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

export interface Signing {
  readonly key: Key;
  readonly region?: string;
  readonly service?: string;
  readonly timeMs?: number;
  /** Signs in the query, with this lifetime. */
  readonly expiresSeconds?: number;
  /** Headers that are sent, but not signed. */
  readonly unsigned?: readonly string[];
  /** Replaces parts of the canonical request. */
  readonly canonical?: { readonly path?: string; readonly query?: string; readonly payload?: string };
}

export const sha256 = (text: string): string => createHash('sha256').update(text).digest('hex');

const encode = (text: string): string =>
  encodeURIComponent(text).replace(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);

/** Encodes as the SDKs do, and keeps every slash and dot. */
export const encodePath = (path: string): string => path.split('/').map(encode).join('/');

function canonicalQuery(query: string): string {
  const pairs = [...new URLSearchParams(query)].map(([name, value]) => `${encode(name)}\0${encode(value)}`);
  return pairs.sort().join('&').replaceAll('\0', '=');
}

export function signatureOf(text: string, scope: string, { secretAccessKey }: Key): string {
  let digest = Buffer.from(`AWS4${secretAccessKey}`);
  for (const part of [...scope.split('/'), text]) digest = createHmac('sha256', digest).update(part).digest();
  return digest.toString('hex');
}

function canonicalRequest(request: RawRequest, names: readonly string[], { canonical }: Signing): string {
  const { method, target, headers = {} } = request;
  const [path = '', query = ''] = target.split(/\?(.*)/);
  return [
    method,
    canonical?.path ?? encodePath(decodeURIComponent(path)),
    canonical?.query ?? canonicalQuery(query),
    ...names.map((name) => `${name}:${[headers[name]].flat().join(',').trim().replace(/ +/g, ' ')}`),
    '',
    names.join(';'),
    canonical?.payload ?? headers['x-amz-content-sha256'] ?? 'UNSIGNED-PAYLOAD',
  ].join('\n');
}

/** Adds Signature V4. */
export function sign(request: RawRequest, signing: Signing): RawRequest {
  const { key, region = 'us-east-1', service = 's3', timeMs = Date.now(), expiresSeconds } = signing;
  const time = new Date(timeMs).toISOString().replace(/[-:]|\.\d+/g, '');
  const scope = `${time.slice(0, 8)}/${region}/${service}/aws4_request`;
  const defaults = { 'x-amz-date': time, 'x-amz-content-sha256': sha256(request.body ?? '') };
  const headers: RawRequest['headers'] = {
    ...(expiresSeconds === undefined && defaults),
    ...request.headers,
  };
  const isSigned = (name: string): boolean =>
    headers[name] !== undefined && !signing.unsigned?.includes(name);
  const names = Object.keys(headers).filter(isSigned).sort();
  const signature = (target: string): string => {
    const digest = sha256(canonicalRequest({ ...request, target, headers }, names, signing));
    return signatureOf(['AWS4-HMAC-SHA256', time, scope, digest].join('\n'), scope, key);
  };
  const [credential, list] = [`${key.accessKeyId}/${scope}`, names.join(';')];
  if (expiresSeconds === undefined) {
    const fields = `Credential=${credential}, SignedHeaders=${list}, Signature=${signature(request.target)}`;
    return { ...request, headers: { ...headers, authorization: `AWS4-HMAC-SHA256 ${fields}` } };
  }
  const target = [
    `${request.target}${request.target.includes('?') ? '&' : '?'}X-Amz-Algorithm=AWS4-HMAC-SHA256`,
    `X-Amz-Credential=${encode(credential)}&X-Amz-Date=${time}`,
    `X-Amz-Expires=${expiresSeconds}&X-Amz-SignedHeaders=${encode(list)}`,
  ].join('&');
  return { ...request, target: `${target}&X-Amz-Signature=${signature(target)}` };
}

/** Sends one request on a new connection. */
export async function transmit(address: string, port: number, request: RawRequest): Promise<Reply> {
  const { method, target, body = '', httpVersion = '1.1' } = request;
  const length = body === '' && !['PUT', 'POST'].includes(method) ? undefined : `${Buffer.byteLength(body)}`;
  const lines = Object.entries({ connection: 'close', 'content-length': length, ...request.headers }).flatMap(
    ([name, values]) => [values ?? []].flat().map((value) => `${name}: ${value}`),
  );
  const socket = connect(port, address);
  socket.write([`${method} ${target} HTTP/${httpVersion}`, ...lines, '', body].join('\r\n'));
  return replyOf((await buffer(socket)).toString('latin1'));
}

function replyOf(bytes: string): Reply {
  const [head = '', rest = ''] = bytes.replace(/^HTTP\/1.1 100 .*\r\n\r\n/, '').split(/\r\n\r\n(.*)/s);
  const status = Number(head.split(' ')[1]);
  const headers = Object.fromEntries(
    [...head.matchAll(/^([^:\s]+): ?(.*)$/gm)].map(([, name = '', value = '']) => [
      name.toLowerCase(),
      value,
    ]),
  );
  const content = headers['transfer-encoding'] === 'chunked' ? joinChunks(rest) : rest;
  const body = Buffer.from(content, 'latin1').toString();
  const code = status < 300 ? undefined : /<Code>(.*?)<\/Code>/.exec(body)?.[1];
  return { status, outcome: code === undefined ? `${status}` : `${status} ${code}`, headers, body };
}

function joinChunks(bytes: string): string {
  const [size, start] = [parseInt(bytes, 16), bytes.indexOf('\r\n') + 2];
  return size > 0 ? bytes.slice(start, start + size) + joinChunks(bytes.slice(start + size + 2)) : '';
}
