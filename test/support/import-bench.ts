// Runs `predastore import` from a model of a source into the handlers of one node, over a real nats-server.
// Each test gets an empty store and journal.

import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, beforeEach, jest } from '@jest/globals';
import { systemClock } from '../../src/base/platform/clock.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { operationNames } from '../../src/contracts/operations.ts';
import { connectStore } from '../../src/net/client/index.ts';
import { createBucketStore } from '../../src/objects/buckets/stored-buckets.ts';
import { LossReports } from '../../src/objects/maintenance/lost/loss-reports.ts';
import { CommandError } from '../../src/tools/cli/command.ts';
import { runCommand } from '../../src/tools/cli/run-command.ts';
import { absent } from '../../src/tools/cli/store/import/failures.ts';
import { BusFixture, serve } from './bus-fixture.ts';
import { startNats } from './nats-server.ts';
import { ObjectBench } from './object-bench.ts';
import { ServiceBench } from './service-bench.ts';
import { SourceModel, SYSTEM_ACCOUNT } from './source-model.ts';

/** The configuration of the Go version has keys for the first two. */
export const ACCOUNTS = [SYSTEM_ACCOUNT, '111111111111', '222222222222'];
const CONFIG = `version = 1\nregion = "us-east-1"\n[rs]\ndata = 1\nparity = 0\n[[host]]\nid = 1\naddr = "127.0.0.1"
[[host.node]]\nid = 1\nrole = "meta"\nport = 7660\n[[host.node]]\nid = 2\nrole = "blob"\nport = 6660
${ACCOUNTS.slice(0, 2)
  .map(
    (id) => `[[auth]]\naccess_key_id = "AKIA${id}"\nsecret_access_key = "secret-${id}"\naccount_id = "${id}"`,
  )
  .join('\n')}`;

export let nats;
let fixture;
export let folder;
let stores;
export let source;
export let metadata;
export let objectStore;
export let sessions;
/** What the nodes find: the fault of each unreadable write, and whether they have counted those. */
export let damage;

export function useImportBench() {
  beforeAll(async () => {
    nats = await startNats();
  });
  afterAll(() => nats.stop());
  beforeEach(async () => {
    fixture = new BusFixture(nats.urls);
    const stored = new ObjectBench();
    const { objects, multipart } = stored;
    [metadata, objectStore, sessions] = [stored.metadata, objects, { metadataEpoch: '' }];
    const buckets = createBucketStore({ metadata, clock: systemClock, random: systemRandom });
    damage = { faults: new Map(), isCounted: true, reports: undefined };
    stored.context.recordProbe = {
      mayLackShards: () => false,
      faultOf: async ({ blobs }) => damage.faults.get(blobs[0].write),
    };
    const counts = async () => [{ isComplete: damage.faults.size === 0 || !damage.isCounted, buckets: {} }];
    const records = () => ({ get: () => undefined });
    damage.reports = new LossReports({
      objects: stored.context,
      metadata: { records },
      counts,
      needsUnusableKey: () => false,
    });
    const bench = new ServiceBench({ objects, multipart, buckets, sessions, losses: damage.reports });
    await fixture.node(1, { operations: operationNames.map((name) => serve(name, bench.table[name])) });
    folder = await mkdtemp(join(tmpdir(), 'import-'));
    await writeFile(join(folder, 'go.toml'), CONFIG, { mode: 0o600 });
    stores = new Map();
    for (const accountId of ACCOUNTS)
      stores.set(accountId, await connectStore({ servers: nats.urls, accountId }));
  });
  afterEach(async () => {
    jest.restoreAllMocks();
    source.stop();
    for (const store of stores.values()) await store.close();
    await fixture.close();
    await rm(folder, { recursive: true });
  });
}

export async function startSource(isMinio, ageMs) {
  source = await new SourceModel(isMinio, ageMs).start();
}

export const storeOf = (name) => stores.get(source.buckets.get(name).account);

export async function run(servers, flags) {
  let [out, directory] = ['', ''];
  const output = () => ({
    json: true,
    isTerminal: false,
    write: async (text) => void (out += text),
    log: (line) => (directory = /noted in (.*)/.exec(line)?.[1] ?? directory),
    draw: () => undefined,
  });
  const environment = {
    NATS_URL: servers.join(),
    PREDASTORE_ACCOUNT: SYSTEM_ACCOUNT,
    AWS_ACCESS_KEY_ID: 'AKIASOURCE',
    AWS_SECRET_ACCESS_KEY: 'secret',
    XDG_STATE_HOME: folder,
  };
  const config = source.isMinio ? [] : ['--config', join(folder, 'go.toml')];
  // Shortens the pauses between attempts.
  jest.spyOn(systemRandom, 'fraction').mockReturnValue(0);
  try {
    const code = await runCommand(['import', '--from', source.url, ...config, ...flags], {
      environment,
      output,
    });
    if (flags.includes('--dry-run'))
      return { code, planned: (out.match(/.+/g) ?? []).map((line) => JSON.parse(line)) };
    const lines = (await readFile(join(directory, 'not-copied.jsonl'), 'utf8')).split('\n').filter(Boolean);
    return { code, ...JSON.parse(out), left: lines.map((line) => JSON.parse(line)) };
  } catch (error) {
    if (!(error instanceof CommandError) || !error.message.includes('ExpiredToken')) throw error;
    return { code: error.exitCode };
  } finally {
    jest.restoreAllMocks();
    source.onRequest = () => undefined;
  }
}

const lineOf = (key, body, type) => [key, body ?? 'marker', source.isMinio ? type : ''].join(' ');

/** A line for each version and delete marker, and one more for each current object. */
export async function contentsHere(Bucket) {
  const store = storeOf(Bucket);
  const { Versions = [], DeleteMarkers = [] } =
    (await store.listObjectVersions({ Bucket }).catch(absent)) ?? {};
  const lines = DeleteMarkers.map(({ Key }) => lineOf(Key));
  for (const { Key, VersionId, IsLatest } of Versions) {
    const { Body, ContentType } = await store.getObject({ Bucket, Key, VersionId });
    let body = '';
    for await (const piece of Body) body += Buffer.from(piece).toString();
    const line = lineOf(Key, body, ContentType);
    lines.push(line, ...(IsLatest ? [`current ${line}`] : []));
  }
  return lines.sort();
}

export function contentsAtSource(name) {
  const linesOf = ([key, versions]) =>
    versions.flatMap(({ body, type }, at) => {
      const line = lineOf(key, body, type);
      return at === 0 && body !== undefined ? [line, `current ${line}`] : line;
    });
  return [...source.buckets.get(name).objects].flatMap(linesOf).sort();
}
