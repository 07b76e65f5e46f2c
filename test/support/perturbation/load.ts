// Runs load.go on the machine of a node, and collects its calls.

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { PORTS, TEST_CREDENTIALS, TEST_REGION } from '../cluster.ts';
import type { Site, SiteNode } from './site.ts';

export const CLIENTS = ['https', 'go'];
export const LARGE_BYTES = 4 * 1024 * 1024;
export const SMALL_BYTES = 4096;

export interface Load {
  readonly client: 'https' | 'go';
  /** A range is a random block of 4 KiB. */
  readonly operation: 'put' | 'get' | 'range';
  /** They are used in a cycle. */
  readonly keys: readonly string[];
  /** Of the objects. Default 4 MiB. */
  readonly sizeBytes?: number;
  /** The most calls at once. */
  readonly callers: number;
  /** By default, each caller begins its next call at once. */
  readonly perSecond?: number;
  /** For each call. Default 60. */
  readonly timeoutSeconds?: number;
}

export interface Call extends Pick<Load, 'client' | 'operation'> {
  readonly node: number;
  readonly key: string;
  readonly startMs: number;
  readonly ms: number;
  readonly error?: string;
  /** The error is a SlowDown that came before any byte of the body had moved. */
  readonly isRefused: boolean;
  readonly isDegraded: boolean;
  /** The client sent more than one request, although its retries are off. */
  readonly isRepeated: boolean;
}

export const succeeded = (calls: readonly Call[]) => calls.filter(({ error }) => error === undefined);

export function newKeys(count: number): string[] {
  const prefix = randomUUID().slice(0, 8);
  return Array.from({ length: count }, (_, number) => `${prefix}/${number}`);
}

/** Begins calls until `end` settles, or else one for each key. Resolves when all have ended. */
export async function runLoad(
  site: Site,
  node: SiteNode,
  load: Load,
  end?: Promise<unknown>,
): Promise<Call[]> {
  if (load.keys.length === 0) return [];
  const { address, configDir } = node.machine;
  const [program, ...args] = [...node.prefix, site.options.loadProgram];
  const child = spawn(program, args, {
    env: {
      PATH: process.env.PATH,
      SSL_CERT_FILE: join(configDir, 'ca.pem'),
      SSL_CERT_DIR: '/dev/null',
      ...site.clientVariables,
      NATS_URL: `tls://${address}:${PORTS.nats}`,
    },
  });
  const access = { host: `${address}:${PORTS.s3}`, region: TEST_REGION, ...TEST_CREDENTIALS };
  const count = end === undefined ? load.keys.length : 0;
  child.stdin.write(
    JSON.stringify({ sizeBytes: LARGE_BYTES, timeoutSeconds: 60, count, ...access, ...load }),
  );
  const [lines, stderr, [code]] = await Promise.all([
    text(child.stdout),
    text(child.stderr),
    once(child, 'close'),
    end?.finally(() => child.stdin.destroy()),
  ]);
  assert(code === 0, `the load exited with ${code}: ${stderr}`);
  const origin = { node: node.id, client: load.client, operation: load.operation };
  const calls = lines
    .split('\n')
    .slice(0, -1)
    .map((line) => ({ ...origin, ...JSON.parse(line) }));
  site.record('calls.jsonl', calls.map((call) => `${JSON.stringify(call)}\n`).join(''));
  return calls;
}

/** Stores large objects for a case to read, and resolves with their keys. */
export async function storeObjects(site: Site, count: number): Promise<string[]> {
  const keys = newKeys(count);
  const calls = await runLoad(site, site.nodes[0], { client: 'https', operation: 'put', keys, callers: 2 });
  const failure = calls.find(({ error }) => error !== undefined);
  assert(failure === undefined, `an upload failed before the case began: ${failure?.error}`);
  if (calls.some(({ isDegraded }) => isDegraded)) await site.settle();
  return keys;
}

/** Reads every object that one of `calls` has stored. */
export function readBack(
  site: Site,
  node: SiteNode,
  calls: readonly Call[],
  sizeBytes: number,
): Promise<Call[]> {
  const stored = succeeded(calls).filter(({ operation }) => operation === 'put');
  const keys = [...new Set(stored.map(({ key }) => key))];
  return runLoad(site, node, { client: 'https', operation: 'get', keys, sizeBytes, callers: 4 });
}

/** Each client sends ranges of `keys` and small PUTs to each node, until `end` settles. */
export async function smallRequests(
  site: Site,
  { nodes, keys, rangesPerSecond = 10 },
  end: Promise<unknown>,
): Promise<Call[]> {
  const loadsOf = (client): Load[] => [
    { client, operation: 'range', keys, callers: 6, perSecond: rangesPerSecond },
    { client, operation: 'put', keys: newKeys(20), sizeBytes: SMALL_BYTES, callers: 2, perSecond: 2 },
  ];
  const running = nodes.flatMap((node) =>
    CLIENTS.flatMap(loadsOf).map((load) => runLoad(site, node, load, end)),
  );
  return (await Promise.all(running)).flat();
}
