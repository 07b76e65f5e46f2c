// Sends the requests of a load over NATS, with the TypeScript client or the Go client of a built checkout.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { pathToFileURL } from 'node:url';
import { present } from '../../../src/base/core/assert.ts';
import { PROJECT_DIRECTORY } from '../../../src/base/platform/version.ts';
import type * as ClientLibrary from '../../../src/net/client/index.ts';
import { buildGoProgram } from '../../test/go-program.ts';
import type { Answer } from './connection.ts';

export type NatsClientName = 'typescript' | 'go';

export interface NatsAccess {
  /** The checkout whose clients are used. */
  readonly checkout: string;
  /** The variables of `predastore client-key`. */
  readonly environment: Readonly<Record<string, string | undefined>>;
}

export interface ObjectRequest {
  readonly Bucket: string;
  readonly Key: string;
  readonly Range?: string;
}

export interface NatsRoute {
  /** The processes of the client, apart from this one. */
  readonly pids: readonly string[];
  /** Stores as many bytes as `body` has, or reads the object if there is no body. */
  send(request: ObjectRequest, body?: Buffer): Promise<Answer>;
}

/** The route stays open until this process exits. */
export function openNatsRoute(client: NatsClientName, access: NatsAccess): Promise<NatsRoute> {
  return client === 'go' ? openGoRoute(access) : openTypeScriptRoute(access);
}

async function openTypeScriptRoute({ checkout, environment }: NatsAccess): Promise<NatsRoute> {
  const entry = pathToFileURL(resolve(checkout, 'dist/src/net/client/index.js'));
  const { connectStore, optionsFrom, S3Error } = (await import(entry.href)) as typeof ClientLibrary;
  const store = await connectStore(optionsFrom(environment));
  const send: NatsRoute['send'] = async (request, body) => {
    let bodyBytes = 0;
    try {
      if (body !== undefined) await store.putObject({ ...request, Body: body });
      else for await (const piece of (await store.getObject(request)).Body) bodyBytes += piece.length;
      return { status: 200, bodyBytes, errorText: '' };
    } catch (error) {
      if (!(error instanceof S3Error)) throw error;
      return { status: error.status, bodyBytes, errorText: `<Code>${error.code}</Code>` };
    }
  };
  return { pids: [], send };
}

/** The latency and the client's CPU time include the two pipes to go-caller.go. */
async function openGoRoute({ checkout, environment }: NatsAccess): Promise<NatsRoute> {
  const directory = await mkdtemp(join(tmpdir(), 'predastore-bench-go-'));
  const source = pathToFileURL(join(PROJECT_DIRECTORY, 'scripts/bench/load/go-caller.go'));
  const program = await buildGoProgram(source, directory, resolve(checkout));
  const child = spawn(program, { env: environment, stdio: ['pipe', 'pipe', 'inherit'] });
  await once(child, 'spawn');
  await rm(directory, { recursive: true });
  const waiting = new Map<number, (answer: Answer) => void>();
  createInterface(child.stdout).on('line', (line) => {
    const { id, ...answer } = JSON.parse(line) as Answer & { id: number };
    present(waiting.get(id), 'the request of an answer')(answer);
    waiting.delete(id);
  });
  child.once('exit', (code) => {
    throw new Error(`go-caller.go has exited with ${code}.`);
  });
  let lastId = 0;
  const send: NatsRoute['send'] = (request, body) =>
    new Promise((settle) => {
      lastId += 1;
      waiting.set(lastId, settle);
      child.stdin.write(`${JSON.stringify({ id: lastId, ...request, putBytes: body?.length })}\n`);
    });
  return { pids: [String(child.pid)], send };
}
