// An S3 client that checks every byte that it reads, and counts failures. To save CPU time, each body is an
// unsigned slice of one random buffer, so the client neither copies nor hashes it.

import { randomBytes, randomInt } from 'node:crypto';
import { present } from '../../../src/base/core/assert.ts';
import { LoadConnection, type Answer, type BodyListener } from '../load/connection.ts';
import { IDENTITY } from '../load/local-nodes.ts';
import { signedHead } from '../load/signer.ts';
import { Tally } from '../overload/tally.ts';

export const OBJECT_BYTES_MAX = 64 * 2 ** 20;
const OFFSETS = 2 ** 20;
const CONTENT = randomBytes(OBJECT_BYTES_MAX + OFFSETS);
const REQUEST_LIMIT_MS = 120_000;

export interface BenchObject {
  readonly key: string;
  readonly body: Buffer;
}

export function objectOf(key: string, bytes: number): BenchObject {
  const offset = randomInt(OFFSETS);
  return { key, body: CONTENT.subarray(offset, offset + bytes) };
}

export class VerifyingClient {
  outcomes = new Tally();
  readonly #nodes: readonly { readonly endpoint: URL; readonly idle: LoadConnection[] }[];

  constructor(endpoints: readonly URL[]) {
    this.#nodes = endpoints.map((endpoint) => ({ endpoint, idle: [] }));
  }

  /** A refused upload is not a failure here: the caller retries it, and limits the time. */
  get hasFailed(): boolean {
    return this.outcomes.except('GET', 'DELETE', 'PUT', 'PUT 507', 'PUT 503').length > 0;
  }

  closeConnections(): void {
    for (const { idle } of this.#nodes) for (const connection of idle.splice(0)) connection.close();
  }

  async createBucket(): Promise<void> {
    const { status, errorText } = await this.#send('PUT', '');
    if (status !== 200) throw new Error(`the bucket was not created: ${status} ${errorText}`);
  }

  /** Returns the HTTP status, or 0 if the connection broke. */
  async put({ key, body }: BenchObject): Promise<number> {
    const answer = await this.#send('PUT', key, body);
    this.#count('PUT', answer, 200);
    return answer.status;
  }

  async verify({ key, body }: BenchObject): Promise<void> {
    let equalBytes = 0;
    const answer = await this.#send('GET', key, undefined, (piece, offset) => {
      if (piece.equals(body.subarray(offset, offset + piece.length))) equalBytes += piece.length;
    });
    const isEqual = equalBytes === body.length && answer.bodyBytes === body.length;
    if (answer.status === 200 && !isEqual) this.outcomes.add('GET with wrong bytes');
    else this.#count('GET', answer, 200);
  }

  async delete({ key }: BenchObject): Promise<void> {
    this.#count('DELETE', await this.#send('DELETE', key), 204);
  }

  #count(method: string, { status, errorText }: Answer, expected: number): void {
    const outcome = status === expected ? method : `${method} ${status || 'without a reply'}`;
    if (status !== expected && this.outcomes.count(outcome) === 0)
      console.error(`  first ${outcome}: ${/<Message>([^<]*)/.exec(errorText)?.[1] ?? errorText}`);
    this.outcomes.add(outcome);
  }

  async #send(method: string, key: string, body?: Buffer, onBody?: BodyListener): Promise<Answer> {
    const { endpoint, idle } = present(this.#nodes[randomInt(this.#nodes.length)], 'a node');
    const headers = { host: endpoint.host, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD' };
    const head = await signedHead(IDENTITY, { method, path: `/bench/${key}`, headers });
    const connection = idle.shift() ?? new LoadConnection(endpoint, undefined);
    const timer = setTimeout(() => connection.close(), REQUEST_LIMIT_MS);
    const answer = await connection.request(
      `${head}Content-Length: ${body?.length ?? 0}\r\n\r\n`,
      body,
      onBody,
    );
    clearTimeout(timer);
    // A node may close the connection after a refusal.
    if (answer.status >= 200 && answer.status < 300) idle.push(connection);
    else connection.close();
    return answer;
  }
}
