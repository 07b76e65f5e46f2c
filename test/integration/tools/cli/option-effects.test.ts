// Every option that a command accepts changes what it sends or prints. Each handler runs with and without the
// option against a fake cluster, which answers with the examples of the contracts.

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { operations } from '../../../../src/contracts/operations.ts';
import * as realStore from '../../../../src/net/client/store.ts';
import { NodeCalls } from '../../../../src/tools/cli/commands/node-calls.ts';
import { runCommand } from '../../../../src/tools/cli/run-command.ts';
import { declarationOf, PATHS } from '../../../support/command-options.ts';

/** The examples belong to another account. */
const ACCOUNT = '444455556666';
const SITE = `--endpoint https://127.0.0.1:9 --access-key-id KEY --secret-file secret --account ${ACCOUNT}`;
const OWNER = `--account ${ACCOUNT}`;
const ROLE = [
  `${OWNER} --bucket photos --trust-key KEY`,
  `${OWNER} --trust-key KEY --policy policy`,
  `${OWNER} --bucket photos --trust-policy trust`,
];
const SCOPE = ['--bucket photos', '--all'];

/** The options with which a command reaches the cluster. Each further line lets other options apply. */
const LINES: Record<string, readonly string[]> = {
  'bucket quota': ['--bucket photos --size 5M', `${OWNER} --size 5M`, '--bucket photos', 'photos'],
  'bucket rate-limit': ['', '--bucket photos'],
  'bucket fast-reads': ['--bucket photos', '--bucket photos --leases', '--cluster'],
  'bucket fork': ['--snapshot 1'],
  'class set': ['--kind ssd'],
  'clock confirm': ['--yes'],
  'disk set': ['--kind ssd'],
  'key add': [OWNER, '--account 000000000000'],
  status: ['', '--wait'],
  'key limit': ['--expires never'],
  'lost list': ['--bucket photos'],
  'lost discard': ['--bucket photos --yes', '--all --yes'],
  'node set': ['--weight 3'],
  'oidc add': [OWNER],
  'oidc set': [OWNER],
  'oidc show': [OWNER],
  'oidc test': [OWNER],
  'oidc remove': [OWNER],
  'recover complete': ['--all --yes', '--upload x --yes'],
  'recover abort': ['--all --yes', '--upload x --yes'],
  'recover accept': ['--yes'],
  'recovery complete': ['--all --yes', '--upload x --yes'],
  'recovery abort': ['--all --yes', '--upload x --yes'],
  'recovery accept': ['--yes'],
  'replication status': ['--caught-up'],
  'replication verify': ['--refill --site edge'],
  'replication site add': [SITE],
  'replication site set': ['--region eu'],
  rm: ['', '--recursive --versions'],
  'role add': ROLE,
  'role set': ROLE,
  'role show': [OWNER],
  'role remove': [OWNER],
  'role revoke-sessions': [OWNER],
  'session revoke-subject': ['--provider https://127.0.0.1:9'],
  'snapshot add': SCOPE,
  'snapshot restore': ['--yes'],
  'snapshot schedule': SCOPE.map((scope) => `${scope} --every 1d --keep 3`),
  'user add': ['--bucket photos'],
  'webhook add': [`--url https://127.0.0.1:9 ${OWNER}`],
};

/** Values by `option`, or else by placeholder. Any other placeholder gets `sample`. */
const VALUES: Record<string, string> = {
  ...{
    ACCOUNT,
    DIGITS: ACCOUNT,
    ID: '1',
    'ID[,ID]': '1',
    FROM: '1',
    TO: '2',
    N: '20',
    NUMBER: '2',
    MIB: '2',
  },
  ...{ SIZE: '1G', PERIOD: '2d', UNTIL: '2d', TIME: '2h', WHEN: '2d', PORT: '9', KIND: 'hdd', 'K+M': '2+1' },
  ...{ FILE: 'secret', PATH: '/disk', URL: 'https://127.0.0.1:9', STATE: 'failed', FORMAT: 'env' },
  ...{
    'BUCKET/KEY': 'photos/cat',
    'BUCKET[/KEY]': 'other/cat',
    '[BUCKET[/PREFIX]]': 'photos',
    '[FILE]': '-',
  },
  ...{ 'GROUP=ROLE': 'a=b', '--policy': 'policy', '--trust-policy': 'trust', '--overflow': 'STANDARD' },
  ...{
    '--copies': '2',
    '--write-floor': '2',
    '--uses': '2',
    'token remove': '0123456789abcdef',
    'tasks start': 'orphans',
    'tasks status': 'orphans',
  },
  ...{ 'class set': 'STANDARD_IA', 'class apply': 'STANDARD_IA', 'class remove': 'STANDARD_IA' },
  ...{ 'webhook show': 'thumbnails', 'replication site show': 'centre' },
  'oidc show': 'https://id.example.com/realms/main',
};

/** Their effect shows only in a state that the examples do not have. The handler must still read them. */
const NEEDS_STATE: Record<string, RegExp> = {
  'a terminal': /^node \w+ --count|^replication verify --yes/,
  'time that passes': /^(check|status|restart) --timeout/,
  'a directory': /^put --recursive/,
  'an access key': /^du --own/,
  'objects without parity': /^status --allow-unprotected/,
  'internal tasks': /^tasks --verbose/,
  'settings at their default': /^config get --all/,
  'reopened uploads': /^recovery? (complete|abort) --(yes|force)/,
  'versions that expire': /^recovery expiring --json/,
  'lost versions': /^replication verify --lost/,
  'a second site': /^replication status --site/,
  'a cluster that can complete the step': /^(restart --(node|json)|(upgrade finalize|node retire) --json)/,
};

/** It says what the command does anyway. */
const DEFAULTS = ['quota', 'rate-limit', 'fast-reads', 'class'].map((word) => `bucket ${word} --show`);

/** The help offers it, but the handler refuses it. */
const REFUSED = ['rs pause --wait'];

/**
 * These need the files of a node or another store, or do not end by themselves, so they do not run here. Their handlers must name
 * each option.
 */
const NOT_RUN = [
  ...[
    'init',
    'join',
    'reset',
    'recover',
    'recover config',
    'keygen',
    'client-key',
    'env',
    'ca',
    'nats-users',
  ],
  ...['dev', 'dev up', 'dev down', 'dev clean', 'dev certs', 'node set-addresses', 'node start-alone'],
  ...[
    'config check',
    'doctor',
    'support-bundle',
    'token add',
    'node replace',
    'import',
    'watch',
    'top',
    'version',
    'completion',
  ],
];

const STEPS_MAX = 16;
const STATEMENT = { Effect: 'Allow', Action: 's3:GetObject', Resource: '*' };
const TRUST = {
  Effect: 'Allow',
  Action: 'sts:AssumeRole',
  Principal: { AWS: `arn:aws:iam::${ACCOUNT}:root` },
};

let trace: string[] = [];
let requests = 0;

function note(text: unknown): true {
  trace.push(String(text));
  return true;
}

function exampleOf(name: string) {
  const file = `../../../contract/examples/${operations[name].replySchema}.valid.json`;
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
  AdminSettings: ({ key }) =>
    key === 's3.public_endpoint' && { settings: [{ key, stored: 'http://127.0.0.1:9' }] },
  AdminStorageClasses: () => ({ change: { done: true, moves: { objects: 1, bytes: 1 } } }),
};

async function answer(name: string, request: object) {
  note(`${name} ${JSON.stringify(request)}`);
  if ((requests += 1) > STEPS_MAX) throw new Error('stopped');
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
jest.unstable_mockModule('../../../../src/net/client/store.ts', () => ({
  ...realStore,
  connectStore: async () => ({ ...store, close: calls.close }),
}));

const before = process.cwd();
const directory = mkdtempSync(join(tmpdir(), 'option-effects-'));
const environment = { NATS_URL: 'nats://127.0.0.1:9' };

beforeAll(() => {
  process.chdir(directory);
  writeFileSync('secret', 'a-secret-of-some-length', { mode: 0o600 });
  writeFileSync('policy', JSON.stringify({ Version: '2012-10-17', Statement: [STATEMENT] }));
  writeFileSync('trust', JSON.stringify({ Version: '2012-10-17', Statement: [TRUST] }));
  Object.assign(process.env, {
    PREDASTORE_NATS: environment.NATS_URL,
    PREDASTORE_NKEY: 'secret',
    PREDASTORE_NODE: '2',
  });
  jest.spyOn(NodeCalls, 'connect').mockResolvedValue(calls);
  jest.spyOn(systemClock, 'nowMs').mockReturnValue(Date.UTC(2026, 0, 3));
  jest.spyOn(systemRandom, 'bytes').mockImplementation((length) => Buffer.alloc(length));
  jest.spyOn(systemClock, 'sleep').mockRejectedValue(new Error('waits'));
});
afterAll(() => {
  jest.restoreAllMocks();
  process.chdir(before);
  rmSync(directory, { recursive: true });
});

/** What a line sends and prints, and how it ends. */
async function traceOf(line: readonly string[]) {
  [trace, requests] = [[], 0];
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
  return { text: [...trace, end].join('\n'), hasSent: requests > 0 };
}

/** The handler of a command, with the modules of the command line that it imports. */
function sourceOf(path: string): string {
  const table = join(before, 'src/tools/cli/command-table.ts');
  const importsIn = (file: string, text: string) =>
    [...text.matchAll(/['"](\.[^'"]+\.ts)['"]/g)]
      .map(([, name]) => join(dirname(file), name))
      .filter(
        (name) => /\/tools\/cli\/(?!declarations)([^/]+\/|s3d-settings)/.test(name) && existsSync(name),
      );
  const { name, command } = declarationOf(path.replace(/^recover (?!config)(?=\w)/, 'recovery '));
  const [handler = join(dirname(table), `${name}.ts`)] = importsIn(table, String(command.load));
  const near = (file: string) => [file, ...importsIn(file, readFileSync(file, 'utf8'))];
  const files = new Set(near(handler).flatMap(near));
  return [...files].map((file) => readFileSync(file, 'utf8')).join('\n');
}

function isNamedIn(source: string, option: string): boolean {
  if (option === 'json' && /\breport(Event)?\(|printOutcome\(/.test(source)) return true;
  return new RegExp(
    `(flags|options)\\.${option}\\b|'${option}'|\\b${option}\\b[^;\\n]*\\} = (input\\.)?(flags|options)`,
  ).test(source);
}

/** Leaves out the common options of the connection, and those that get a warning (option-rules.test.ts). */
function optionsToCheck(path: string) {
  const { options, rules } = declarationOf(path);
  const ignored = rules.flatMap(({ ignores = [] }) => ignores);
  return options.filter(({ name, isShared }) => !isShared && !ignored.includes(name));
}

test.each(NOT_RUN)('the handler of %s names each of its options', (path) => {
  const source = sourceOf(path);
  const names = optionsToCheck(path).map(({ name }) => name);
  expect(names.filter((name) => !isNamedIn(source, name))).toEqual([]);
});

test.each(PATHS.filter((path) => !NOT_RUN.includes(path)))(
  'each option of %s has an effect',
  async (path) => {
    const sampleOf = (...keys: string[]) => keys.map((key) => VALUES[key]).find(Boolean) ?? 'sample';
    const args = declarationOf(path)
      .args.filter((name) => !name.startsWith('[') || name in VALUES)
      .map((name) => sampleOf(path, name));
    const run = (options: readonly string[]) => traceOf([...path.split(' '), ...args, ...options]);
    const lines = (LINES[path] ?? ['']).map((line) => line.split(' ').filter(Boolean));
    for (const line of lines) {
      const plain = await run(line);
      expect(plain).toMatchObject({
        hasSent: true,
        text: plain.hasSent ? (await run(line)).text : 'a request',
      });
    }

    async function hasEffect(
      line: readonly string[],
      flag: string,
      value: readonly string[],
      isRefused: boolean,
    ) {
      const at = line.indexOf(flag);
      const [without, given] =
        at < 0 ? [line, [...line, flag, ...value]] : [line.toSpliced(at, 1 + value.length), line];
      const changed = await run(given);
      // Any other refusal would only show that the sample is wrong.
      return changed.hasSent ? changed.text !== (await run(without)).text : isRefused;
    }

    const ineffective = [];
    for (const { name, value, isBorrowed } of optionsToCheck(path)) {
      const flag = `--${name}`;
      const sample = value === undefined ? [] : [sampleOf(flag, value.replace('...', ''))];
      const needsState = Object.values(NEEDS_STATE).some((pattern) => pattern.test(`${path} ${flag}`));
      const isRefused = isBorrowed || REFUSED.includes(`${path} ${flag}`);
      const isExempt = needsState || DEFAULTS.includes(`${path} ${flag}`);
      let isEffective = isExempt && isNamedIn(sourceOf(path), name);
      for (const line of lines) isEffective ||= await hasEffect(line, flag, sample, isRefused);
      if (!isEffective) ineffective.push(flag);
    }
    expect(ineffective).toEqual([]);
  },
);

test.each([
  ['key remove KEY', 'AdminRevokeKey'],
  ['key limit KEY --read-only', 'AdminLimitKey'],
  ...['remove', 'disable', 'enable', 'rotate', 'restore'].map((verb) => [`kms ${verb} KEY`, '"action"']),
])('predastore %s changes only a key of --account', async (line, change) => {
  const { text } = await traceOf(`${line} ${OWNER}`.split(' '));
  expect(text).toContain(`belongs to account 111122223333, not to ${ACCOUNT}`);
  expect(text).not.toContain(change);
  expect((await traceOf(`${line} --account 111122223333`.split(' '))).text).toContain(change);
});

test.each([`key show KEY ${OWNER}`, `kms show KEY ${OWNER}`, 'stat photos --version-id 1'])(
  'predastore %s answers, with a warning',
  async (line) => {
    expect((await traceOf(line.split(' '))).text).toMatch(/predastore: warning: .*\n0$/s);
  },
);
