// What the node answers itself, without a signature: probes and the console.
//
// Under the host name of a bucket these paths are keys like any other. The console must not appear there
// either, because the bucket's objects can run scripts in that origin.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { isS3Error } from '../contracts/s3-errors.ts';
import type { Logger } from '../platform/log.ts';
import { CONSOLE_PATH, type ConsolePages } from './console-pages.ts';
import { isAdminCall } from './admin-calls.ts';
import { answerProbe, bearerTokenOf, PROBE_PREFIX, type ProbeOptions } from './probes.ts';
import type { S3Client } from './s3-client.ts';

interface PageOptions {
  readonly client: S3Client;
  readonly logger: Logger;
  readonly console?: ConsolePages;
}

const CONSOLE_URL = /^\/-\/console(?=[/?]|$)/;
const PROBE_URL = /^\/-\/(healthz|readyz|metrics)$/;

export class NodePages {
  readonly #options: PageOptions;
  readonly #probes: ProbeOptions;

  constructor(options: PageOptions, probes: ProbeOptions) {
    this.#options = options;
    this.#probes = probes;
  }

  /** False for nearly all S3 requests, which need not wait for `answer`. */
  mayAnswer(request: IncomingMessage): boolean {
    const { url = '/' } = request;
    if (url === '/') return this.#options.console !== undefined && isVisit(request);
    return url.startsWith(PROBE_PREFIX) && !isAdminCall(url, undefined);
  }

  /** Resolves with false if the request belongs to the bucket that its host names. */
  async answer(request: IncomingMessage, response: ServerResponse, hostBucket?: string): Promise<boolean> {
    if (hostBucket !== undefined && !(await this.#isProbe(request, hostBucket))) return false;
    const { url = '/' } = request;
    const { console: pages, logger } = this.#options;
    try {
      if (url === '/')
        response
          .writeHead(307, { Location: CONSOLE_PATH, 'Content-Length': 0, 'Cache-Control': 'no-store' })
          .end();
      else if (pages !== undefined && CONSOLE_URL.test(url)) await pages.answer(url, request, response);
      else await answerProbe(request, response, this.#probes);
    } catch (error) {
      logger.error('failed to serve a health check, metrics or the console', { error });
      response.destroy();
    }
    return true;
  }

  /** Monitors may call a node by a name below a domain, such as node1.s3.example.org, that is no bucket's. */
  async #isProbe({ method, url = '/', headers }: IncomingMessage, bucket: string): Promise<boolean> {
    const reads = method === 'GET' || method === 'HEAD';
    const isSigned =
      headers.authorization !== undefined && bearerTokenOf(headers.authorization) === undefined;
    if (!reads || !PROBE_URL.test(url) || isSigned) return false;
    try {
      await this.#options.client.call('HeadBucket', { Bucket: bucket }, { context: { requestId: 'probe' } });
      return false;
    } catch (error) {
      // Probes must also work while the metadata is unavailable.
      return !isS3Error(error) || error.code !== 'AccessDenied';
    }
  }
}

/** Somebody typed the address of the endpoint into a browser. AWS sends them to a page of its own, too. */
function isVisit({ method, headers }: IncomingMessage): boolean {
  return method === 'GET' && headers['sec-fetch-dest'] === 'document' && !headers.authorization;
}
