// Runs the object commands in this process, against one node's handlers behind a real nats-server.

import { mkdtemp, realpath, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach } from '@jest/globals';
import { systemClock } from '../../src/base/platform/clock.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { operationNames } from '../../src/contracts/operations.ts';
import { connectStore, type Store } from '../../src/net/client/index.ts';
import { createBucketStore } from '../../src/objects/buckets/stored-buckets.ts';
import { runCommand } from '../../src/tools/cli/run-command.ts';
import { BusFixture, serve } from './bus-fixture.ts';
import { startNats, type TestNats } from './nats-server.ts';
import { ObjectBench } from './object-bench.ts';
import { ACCOUNT, ServiceBench } from './service-bench.ts';

export interface Ran {
  /** The exit code, or the message of the error with which the command ended. */
  readonly code: number | string;
  readonly out: string[];
  readonly told: string[];
}

export interface StoreCommands {
  store: Store;
  /** An empty directory, for which a command line has the word DIR. */
  directory: string;
  run(line: string): Promise<Ran>;
}

/** The listing of MemoryMetadata has delete markers, and no second page. */
function listInSmallPages({ objects }: ObjectBench['metadata']): void {
  const { list } = objects;
  objects.list = async (query) => {
    const { entries } = await list({ ...query, limit: Infinity });
    const left = entries.filter(({ object }) => object.key > query.after && !object.record.deleteMarker);
    const limit = Math.min(query.limit, 3);
    return { entries: left.slice(0, limit), truncated: left.length > limit };
  };
}

/** Each test gets a new store with the empty bucket `photos`. */
export function storeCommands(): StoreCommands {
  let nats: TestNats;
  let fixture: BusFixture;
  const run = async (line: string): Promise<Ran> => {
    const [out, told]: string[][] = [[], []];
    const short = (text: string | Uint8Array): string =>
      Buffer.from(text).toString().trimEnd().replaceAll(commands.directory, 'DIR');
    const code = await runCommand(line.replaceAll('DIR', commands.directory).split(' '), {
      environment: { NATS_URL: nats.urls.join(','), PREDASTORE_ACCOUNT: ACCOUNT },
      output: (json, quiet) => ({
        json,
        isTerminal: false,
        write: async (bytes) => void out.push(short(bytes)),
        log: (message) => void (quiet || told.push(short(message))),
        draw: () => undefined,
      }),
    }).catch((error: Error) => short(error.message));
    return { code, out, told };
  };
  const commands = { run } as StoreCommands;
  beforeAll(async () => {
    nats = await startNats();
  });
  afterAll(() => nats.stop());
  beforeEach(async () => {
    fixture = new BusFixture(nats.urls);
    const { objects, multipart, metadata } = new ObjectBench();
    metadata.heldBuckets.clear();
    listInSmallPages(metadata);
    const buckets = createBucketStore({ metadata, clock: systemClock, random: systemRandom });
    const bench = new ServiceBench({ objects, multipart, buckets });
    await fixture.node(1, { operations: operationNames.map((name) => serve(name, bench.table[name])) });
    commands.store = await connectStore({ servers: nats.urls, accountId: ACCOUNT });
    await commands.store.createBucket({ Bucket: 'photos' });
    commands.directory = await realpath(await mkdtemp(join(tmpdir(), 'commands-')));
  });
  afterEach(async () => {
    await commands.store.close();
    await fixture.close();
    await rm(commands.directory, { recursive: true });
  });
  return commands;
}
