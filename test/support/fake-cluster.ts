// Runs command lines in this process against a fake cluster, which answers with the examples of the contracts.
// The working directory has a node that was set up and never started, and which the cluster reports as removed.

import { cpSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest } from '@jest/globals';
import { systemClock } from '../../src/base/platform/clock.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { encodeJoinToken, newTokenSecret } from '../../src/cluster/enrollment/tokens/join-token.ts';
import * as freeAddresses from '../../src/cluster/free-addresses.ts';
import { loadConfig } from '../../src/contracts/config/load-config.ts';
import { operations } from '../../src/contracts/operations.ts';
import * as realStore from '../../src/net/client/store.ts';
import { NodeCalls } from '../../src/tools/cli/commands/node-calls.ts';
import { runCommand } from '../../src/tools/cli/run-command.ts';
import { ACCOUNT } from './command-lines.ts';
import { memoryDirectory } from './memory-directory.ts';
import { exportOf } from './minio-export.ts';

const STEPS_MAX = 16;
const STOPPED = 'stopped';
const STATEMENT = { Effect: 'Allow', Action: 's3:GetObject', Resource: '*' };
const TRUST = {
  Effect: 'Allow',
  Action: 'sts:AssumeRole',
  Principal: { AWS: `arn:aws:iam::${ACCOUNT}:root` },
};
const UPLOAD = { bucket: 'photos', key: 'cat', upload_id: 'x', parts: 1, size: 1, locked: false };
const DATE = '2026-01-01T00:00:00Z';
const EXPIRING = { bucket: 'photos', key: 'cat', modified: DATE, rule: 'old', action: 'delete', date: DATE };

let trace: string[] = [];
let requests = [];
let clusterId;
/** What each line finds. */
let savedFiles: string[] = [];

function note(text: unknown): true {
  trace.push(String(text));
  return true;
}

function exampleOf(name: string) {
  const file = `../contract/examples/${operations[name].replySchema}.valid.json`;
  const reply = JSON.parse(readFileSync(new URL(file, import.meta.url), 'utf8'));
  // There is only one page.
  const { ContinuationToken: _token, NextContinuationToken: _next, ...page } = reply;
  return {
    ...page,
    ...('next' in page && { next: '' }),
    ...('IsTruncated' in page && { IsTruncated: false }),
  };
}

/** What a reply needs in addition to its example, so that the handlers get to their end. */
const ADDITIONS = {
  AdminSnapshots: (request) =>
    Object.fromEntries(
      Object.keys(request)
        .filter((name) => name in operations)
        .map((name) => [name, exampleOf(name)]),
    ),
  AdminRecovery: ({ action, upload }) =>
    ({ uploads: { uploads: upload === undefined ? [UPLOAD] : [] }, expiring: { expiring: [EXPIRING] } })[
      action
    ],
  // `sample` is a restricted key of the operators' account.
  AdminListKeys: ({ access_key_id: id }) =>
    id === 'sample' && { keys: [{ ...exampleOf('AdminListKeys').keys[0], account: '000000000000' }] },
  AdminMembership: () => ({ cluster_id: clusterId, removed: [1] }),
  AdminSettings: ({ key }) =>
    key === 's3.public_endpoint' && { settings: [{ key, stored: 'http://127.0.0.1:9' }] },
  AdminStorageClasses: () => ({ change: { done: true, moves: { objects: 1, bytes: 1 } } }),
};

async function answer(name: string, request: object) {
  note(`${name} ${JSON.stringify(request)}`);
  if (requests.push({ name, request }) > STEPS_MAX) throw new Error(STOPPED);
  return { ...exampleOf(name), ...ADDITIONS[name]?.(request) };
}

const calls = {
  askAny: answer,
  ask: async (node, name, request) => ({
    node,
    kind: 'answer',
    result: await answer(name, { to: node, ...request }),
  }),
  report: (node, name, request) => answer(name, { to: node, ...request }),
  storageNodes: async () => [1, 2],
  members: async () => ({ ids: [1, 2], membership: await answer('AdminMembership', {}) }),
  close: async () => undefined,
};

const store = Object.fromEntries(
  Object.keys(operations).map((name) => [
    name[0].toLowerCase() + name.slice(1),
    (request) => answer(name, request),
  ]),
);
jest.unstable_mockModule('../../src/net/client/store.ts', () => ({
  ...realStore,
  connectStore: async () => ({ ...store, close: calls.close }),
}));

/** Ends a command at a step that needs real nodes, after it has noted what that step was given. */
async function stopAt(given: object): Promise<never> {
  note(JSON.stringify(given));
  throw new Error(STOPPED);
}

jest.unstable_mockModule('../../src/cluster/free-addresses.ts', () => ({
  ...freeAddresses,
  findAddressProblem: async () => undefined,
}));
jest.unstable_mockModule('../../src/tools/cli/setup/start-installed-node.ts', () => ({
  logOf: () => 'log',
  startInstalledNode: async () => note('starts the node'),
}));
jest.unstable_mockModule('../../src/cluster/enrollment/setup/joining-node.ts', () => ({
  requireSameCluster: stopAt,
  setUpJoiningNode: async (setup, token, wanted) => {
    note(JSON.stringify({ token, wanted }));
    const { DEFAULT_NODE, setUpFirstNode } = await import('../../src/cluster/enrollment/setup/first-node.ts');
    await setUpFirstNode(
      setup,
      { ...DEFAULT_NODE, host: '127.0.0.1' },
      { clock: systemClock, random: systemRandom },
    );
    return [];
  },
}));
jest.unstable_mockModule('../../src/cluster/node-recovery/recovery-plan.ts', () => ({
  applyRecovery: stopAt,
  planRecovery: ({ options, settings }) => stopAt({ options, settings }),
}));

/** Where the sample lines write. */
const FOLDERS = ['node', 'new'];
const environment = { NATS_URL: 'nats://127.0.0.1:9', XDG_STATE_HOME: '' };

/** Call it once in a test file. */
export function useFakeCluster(): void {
  const before = process.cwd();
  const directory = mkdtempSync(join(memoryDirectory(), 'fake-cluster-'));
  beforeAll(async () => {
    process.chdir(directory);
    environment.XDG_STATE_HOME = join(directory, 'new');
    jest.spyOn(NodeCalls, 'connect').mockResolvedValue(calls);
    jest.spyOn(systemClock, 'nowMs').mockReturnValue(Date.UTC(2026, 0, 3));
    jest.spyOn(systemRandom, 'bytes').mockImplementation((length) => Buffer.alloc(length, 1));
    jest.spyOn(systemClock, 'sleep').mockRejectedValue(new Error(STOPPED));
    writeInputs();
    await setUpNode();
    Object.assign(process.env, {
      PREDASTORE_NATS: environment.NATS_URL,
      PREDASTORE_NKEY: 'secret',
      PREDASTORE_NODE: '2',
    });
  });
  afterAll(() => {
    jest.restoreAllMocks();
    process.chdir(before);
    rmSync(directory, { recursive: true });
  });
}

function writeInputs(): void {
  const endpoints = [{ host: '127.0.0.1', port: 9 }];
  const token = { ...newTokenSecret(systemRandom, 2e12), caSha256: '3'.repeat(64) };
  const files = {
    secret: 'a-secret-of-some-length',
    key: Buffer.alloc(32, 1),
    policy: JSON.stringify({ Version: '2012-10-17', Statement: [STATEMENT] }),
    trust: JSON.stringify({ Version: '2012-10-17', Statement: [TRUST] }),
    lost: JSON.stringify(exampleOf('AdminListLost')),
    token: encodeJoinToken({ ...token, endpoints }),
    archive: exportOf({ users: { ann: {} }, serviceAccounts: { job: { parent: 'sample' } } }),
  };
  for (const [name, content] of Object.entries(files)) writeFileSync(name, content, { mode: 0o600 });
  for (const name of FOLDERS) mkdirSync(name);
}

async function setUpNode(): Promise<void> {
  const line =
    'init --config-dir node/config --data-dir node/data --address 127.0.0.1 --port 9 --nats-port 19';
  expect(await traceOf(line.split(' '))).toMatchObject({ end: 0 });
  ({ clusterId } = loadConfig('node/config/cluster.toml'));
  cpSync('node/data', 'node/copy', { recursive: true });
  for (const name of FOLDERS) cpSync(name, join('saved', name), { recursive: true });
  savedFiles = files();
}

function restoreFiles(): void {
  for (const name of FOLDERS) {
    rmSync(name, { recursive: true });
    cpSync(join('saved', name), name, { recursive: true });
  }
}

/** The names of all files that a command may change, with the contents of those that hold settings. */
function files(): string[] {
  const entries = FOLDERS.flatMap((name) =>
    readdirSync(name, { recursive: true }).map((one) => join(name, one)),
  );
  return entries.sort().map((path) => (/\.(toml|json)$/.test(path) ? `${path} ${readFileSync(path)}` : path));
}

/** What a line sends, prints and writes, and how it ends. */
export async function traceOf(line: readonly string[]) {
  [trace, requests] = [[], []];
  const streams = [process.stdout, process.stderr].map((stream) =>
    jest.spyOn(stream, 'write').mockImplementation((text, done) => {
      if (typeof done === 'function') done();
      return note(text);
    }),
  );
  const output = (json: boolean, quiet: boolean) => ({
    json,
    isTerminal: false,
    write: async (text) => void note(text),
    log: (text) => void (quiet || note(text)),
    draw: note,
  });
  const end = await runCommand(line, { environment, output }).catch((error) => error.message);
  for (const stream of streams) stream.mockRestore();
  const after = files();
  const hasChangedFiles = after.join() !== savedFiles.join();
  if (hasChangedFiles && savedFiles.length > 0) restoreFiles();
  return {
    text: [...trace, ...after.filter((file) => !savedFiles.includes(file)), end].join('\n'),
    end,
    requests,
    hasChangedFiles,
    /** False if the command has refused the line. */
    hasActed: requests.length > 0 || end === 0 || end === STOPPED,
  };
}
