// Measures the latency of one small request from a process of its own, so that the load generator's work is not in it.

import { fork } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { createSecureContext } from 'node:tls';
import { fileURLToPath } from 'node:url';
import { Histogram } from '../load/histogram.ts';
import type { SigningIdentity } from '../../../src/auth/signer.ts';
import { PacedClient, type S3Request } from './paced-client.ts';
import { Tally } from './tally.ts';

interface Order {
  readonly endpoint: string;
  readonly ca: string;
  readonly identity: SigningIdentity;
  readonly request: S3Request;
  readonly durationMs: number;
}

export interface Latency {
  readonly p50Ms: number;
  readonly p99Ms: number;
  /** Empty if every request succeeded. */
  readonly failures: string;
}

/** Between a reply and the next request. */
const PAUSE_MS = 5;
const FILE = fileURLToPath(import.meta.url);

export class LatencyProbe {
  readonly #child = fork(FILE);

  async measure(order: Order): Promise<Latency> {
    this.#child.send(order);
    const [latency] = (await once(this.#child, 'message')) as [Latency];
    return latency;
  }

  close(): void {
    this.#child.kill();
  }
}

async function measure({ endpoint, ca, identity, request, durationMs }: Order): Promise<Latency> {
  const client = new PacedClient({
    endpoint: new URL(endpoint),
    secureContext: createSecureContext({ ca }),
    identity,
  });
  const [histogram, failures] = [new Histogram(), new Tally()];
  await client.connect();
  for (const endMs = performance.now() + durationMs; performance.now() < endMs;) {
    const startMs = performance.now();
    const { isOk, outcome } = await client.send(request);
    histogram.record(1000 * (performance.now() - startMs));
    if (!isOk) failures.add(outcome);
    await sleep(PAUSE_MS);
  }
  client.close();
  return {
    p50Ms: histogram.percentileMs(0.5),
    p99Ms: histogram.percentileMs(0.99),
    failures: String(failures),
  };
}

if (process.argv[1] === FILE)
  process.on('message', (order: Order) => void measure(order).then((latency) => process.send?.(latency)));
