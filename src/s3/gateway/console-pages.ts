// Serves the files of src/tools/console/ at `/-/console`, with the security headers that isolate the page.
//
// Objects of every account are served from the same origin as this page, so its Content-Security-Policy
// cannot trust `'self'`. Scripts and styles need a nonce that is new in each reply, the page cannot be
// framed, and a window that an object opened cannot access it. object-sandbox.ts keeps the objects themselves
// from running.

import { createHash } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import { extname, join } from 'node:path';
import type { Random } from '../../base/platform/random.ts';

export const CONSOLE_PATH = '/-/console';

const TYPES: Readonly<Record<string, string>> = {
  '.css': 'text/css; charset=utf-8',
  '.html': 'text/html; charset=utf-8',
  '.js': 'text/javascript; charset=utf-8',
  '.svg': 'image/svg+xml',
};
/** OIDC providers redirect to `sign-in/NAME`. */
const DOCUMENT_NAMES = /^(sign-in\/[^/.]+)?$/;
const NONCE = /\{\{nonce\}\}/g;
const NONCE_BYTES = 18;
const PROXY_HEADERS = ['forwarded', 'x-forwarded-for', 'x-forwarded-proto'];

interface Page {
  readonly type: string;
  readonly bytes: Buffer;
  readonly tag: string;
}

export interface ConsoleOptions {
  /** The location of the built files. */
  readonly directory: string;
  /** Requests of the page are signed for it. */
  readonly region: string;
  /** The page hands it out with new keys and links. */
  readonly publicEndpoint?: string | undefined;
  /** The CA certificate that the page offers with a new key. Absent if another CA signed the endpoint's. */
  readonly ca?: string | undefined;
  readonly random: Random;
}

export class ConsolePages {
  readonly #options: ConsoleOptions;
  #pages: Promise<ReadonlyMap<string, Page>> | undefined;

  constructor(options: ConsoleOptions) {
    this.#options = options;
  }

  async answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const name = request.url?.split('?', 1)[0]?.slice(CONSOLE_PATH.length + 1) ?? '';
    if (request.method !== 'GET' && request.method !== 'HEAD') {
      this.#send(response, 405, { Allow: 'GET, HEAD' }, 'only GET\n');
    } else if (name === 'endpoint.json') {
      const { region, publicEndpoint, ca } = this.#options;
      // A proxy that adds headers has ended the TLS connection, with a certificate of its own.
      const isProxied = PROXY_HEADERS.some((header) => request.headers[header] !== undefined);
      const text = JSON.stringify({ region, publicEndpoint, ca: isProxied ? undefined : ca });
      this.#send(response, 200, { 'Content-Type': 'application/json' }, text);
    } else {
      this.#pages ??= readPages(this.#options.directory);
      const page = (await this.#pages).get(DOCUMENT_NAMES.test(name) ? 'index.html' : name);
      if (page === undefined) this.#send(response, 404, {}, 'not found\n');
      else if (page.type === TYPES['.html']) this.#sendDocument(response, page);
      else this.#sendFile(request, response, page);
    }
  }

  #sendDocument(response: ServerResponse, { type, bytes }: Page): void {
    const nonce = this.#options.random.bytes(NONCE_BYTES).toString('base64');
    const headers = { 'Content-Type': type, 'Content-Security-Policy': policyWith(nonce) };
    this.#send(response, 200, headers, bytes.toString('utf8').replace(NONCE, nonce));
  }

  #sendFile(request: IncomingMessage, response: ServerResponse, { type, bytes, tag }: Page): void {
    const headers = { 'Content-Type': type, 'Cache-Control': 'no-cache', ETag: tag };
    const isKnown = request.headers['if-none-match'] === tag;
    this.#send(response, isKnown ? 304 : 200, headers, isKnown ? '' : bytes);
  }

  #send(response: ServerResponse, status: number, headers: OutgoingHttpHeaders, body: string | Buffer): void {
    response.writeHead(status, {
      'Content-Type': 'text/plain; charset=utf-8',
      'Cache-Control': 'no-store',
      'X-Content-Type-Options': 'nosniff',
      'X-Frame-Options': 'DENY',
      'Referrer-Policy': 'no-referrer',
      'Cross-Origin-Opener-Policy': 'same-origin',
      'Cross-Origin-Resource-Policy': 'same-origin',
      ...(status === 304 ? {} : { 'Content-Length': Buffer.byteLength(body) }),
      ...headers,
    });
    response.end(body);
  }
}

function policyWith(nonce: string): string {
  return [
    "default-src 'none'",
    `script-src 'nonce-${nonce}'`,
    `style-src 'nonce-${nonce}'`,
    // Previews: bytes that the page has fetched with a signature.
    "img-src 'self' blob:",
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    'trusted-types replies',
  ].join('; ');
}

async function readPages(directory: string): Promise<ReadonlyMap<string, Page>> {
  const files = await readdir(directory, { recursive: true });
  const names = files.filter((name) => TYPES[extname(name)] !== undefined);
  const pages = names.map(async (name): Promise<[string, Page]> => {
    const bytes = await readFile(join(directory, name));
    const tag = `"${createHash('sha256').update(bytes).digest('base64url')}"`;
    return [name, { type: TYPES[extname(name)] ?? '', bytes, tag }];
  });
  return new Map(await Promise.all(pages));
}
