// One client that alternates a PUT and a GET of 4 KiB, for benchmarks that ask what other work costs a guest.

import { randomBytes } from 'node:crypto';
import type { LoadConnection } from './connection.ts';
import { IDENTITY } from './local-nodes.ts';
import { signedHead } from './signer.ts';

const SMALL = randomBytes(4096);

/** Resolves with the duration of the request in milliseconds. */
export type Send = (method: 'GET' | 'PUT', path: string, body?: Buffer, headers?: object) => Promise<number>;
export type Latencies = Record<'GET' | 'PUT', number[]>;

export function clientOf(endpoint: URL, connection: LoadConnection): Send {
  return async (method, path, body, extra = {}) => {
    const headers = { host: endpoint.host, 'x-amz-content-sha256': 'UNSIGNED-PAYLOAD', ...extra };
    const head = await signedHead(IDENTITY, { method, path, headers });
    const startedMs = performance.now();
    const answer = await connection.request(`${head}Content-Length: ${body?.length ?? 0}\r\n\r\n`, body);
    if (answer.status !== 200) throw new Error(`${method} ${path}: ${answer.status} ${answer.errorText}`);
    return performance.now() - startedMs;
  };
}

/** Uses the bucket `bench`. `goesOn` receives the number of pairs so far. */
export async function sendSmallRequests(send: Send, goesOn: (pairs: number) => boolean): Promise<Latencies> {
  const latencies: Latencies = { GET: [], PUT: [] };
  for (let number = 0; goesOn(number); number += 1) {
    latencies.PUT.push(await send('PUT', `/bench/small/${number}`, SMALL));
    latencies.GET.push(await send('GET', `/bench/small/${number >> 1}`));
  }
  return latencies;
}

export function percentile(samples: readonly number[], fraction: number): number {
  return [...samples].sort((a, b) => a - b)[Math.floor(samples.length * fraction)] ?? NaN;
}

/** Prints the latencies of all turns. Returns whether the load has at most doubled each p99. */
export function reportLatencies(idle: readonly Latencies[], loaded: readonly Latencies[]): boolean {
  const describe = (samples: number[]): string =>
    `p50 ${percentile(samples, 0.5).toFixed(1)} ms, p99 ${percentile(samples, 0.99).toFixed(1)} ms of ${samples.length}`;
  const ratios = (['GET', 'PUT'] as const).map((method) => {
    const [before, during] = [idle.flatMap((turn) => turn[method]), loaded.flatMap((turn) => turn[method])];
    const ratio = percentile(during, 0.99) / percentile(before, 0.99);
    console.log(
      `${method}  idle: ${describe(before)}  loaded: ${describe(during)}  p99 ratio ${ratio.toFixed(2)}`,
    );
    return ratio;
  });
  return ratios.every((ratio) => ratio <= 2);
}
