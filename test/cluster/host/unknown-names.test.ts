// A command that is given an unknown name exits with 3, or warns. A command that does nothing says so.

import { appendFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, jest, test } from '@jest/globals';
import { messageOf } from '../../../src/base/core/errors.ts';
import { runCommand } from '../../../src/tools/cli/run-command.ts';
import { processOutput } from '../../../src/tools/cli/store/output.ts';
import { lineWithUnknown, SLOTS, unknownFor, VALID } from '../../support/command-names.ts';
import { Machines } from '../../support/machines.ts';

let machines;
let machine;
let created = 0;
const fixtures = { KEY_ID: '', ENDPOINT: '', SECRET: '' };

/** Runs a command in this process. An error without an exit code of its own yields its error code. */
async function run(line: string | string[]) {
  const words = (Array.isArray(line) ? line : line.split(' ')).map(
    (word) => fixtures[word] ?? word.replace('NEW', () => `new-${(created += 1)}`),
  );
  const printed = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const)
    jest.spyOn(process[name], 'write').mockImplementation((text, ...rest) => {
      printed[name] += String(text);
      rest.find((one) => typeof one === 'function')?.();
      return true;
    });
  const context = { environment: {}, output: processOutput };
  const code = await runCommand([...words, '--config-dir', machine.configDir], context).catch((error) => {
    printed.stderr += messageOf(error);
    return error.exitCode ?? error.code;
  });
  jest.restoreAllMocks();
  return { code, ...printed };
}

async function must(line: string) {
  const outcome = await run(line);
  if (outcome.code !== 0) throw new Error(`${line}: ${outcome.stderr}`);
  return outcome.stdout;
}

async function addKey() {
  fixtures.KEY_ID = JSON.parse(await must('key add --bucket photos --json')).access_key_id;
}

beforeAll(async () => {
  machines = await Machines.create();
  machine = machines.add();
  await machine.init('--no-start');
  appendFileSync(join(machine.configDir, 'cluster.toml'), '\n[metadata_copies]\nenabled = false\n');
  await machine.start();
  fixtures.ENDPOINT = machine.endpoint;
  fixtures.SECRET = join(machine.directory, 'secret');
  writeFileSync(fixtures.SECRET, 'a-secret-of-the-site', { mode: 0o600 });
  await must('bucket add photos');
  await addKey();
  for (const line of [
    'put SECRET photos/plan',
    'account add acme',
    'user add app --bucket photos',
    'snapshot add --bucket photos --name monday',
    'snapshot schedule nightly --bucket photos --every 1d --keep 2',
    'role add reader --bucket photos --trust-key KEY_ID',
    'oidc add https://issuer.invalid --account acme --audience sts',
    'kms add --alias main',
    'replication site add far --endpoint ENDPOINT --access-key-id remote --secret-file SECRET --account acme',
    'webhook add hook --url https://hooks.invalid --account acme',
  ])
    await must(line);
}, 180_000);

afterAll(() => machines.close());

test.each(SLOTS)(
  '$path reports an unknown name in $slot',
  async (slot) => {
    // An earlier line may have revoked the key.
    if (VALID[slot.path].includes('KEY_ID')) await addKey();
    const { code, stderr } = await run(lineWithUnknown(slot));
    const name = unknownFor(slot).replace(/^.*[=/]/, '');
    const warns = stderr.split('\n').some((line) => /warning/i.test(line) && line.includes(name));
    expect(code === 3 || warns ? 'reported' : `exit code ${code}: ${stderr}`).toBe('reported');
  },
  30_000,
);

test.each([
  ['user', 'app', 'users'],
  ['webhook', 'hook', 'webhooks'],
  ['replication site', 'far', 'sites'],
  ['oidc', 'https://issuer.invalid --account acme', 'providers'],
])('%s show %s prints its entry of the list', async (noun, name, member) => {
  const shown = await must(`${noun} show ${name} --json`);
  expect(shown).toContain(`"${name.split(' ')[0]}"`);
  expect(JSON.parse(await must(`${noun} list --json`))[member]).toContainEqual(JSON.parse(shown));
});

test('a site shows each of its settings', async () => {
  await must('replication site set far --region eu-west-1 --quic-port 0 --rate-mib 5');
  expect(await must('replication site show far')).toMatch(/eu-west-1\n +QUIC +off\n.*5 MiB/);
});

// These also show that the lines above did not exit with 3 because an earlier one had removed something.
test.each([
  'stat photos/plan',
  'snapshot diff monday photos',
  'snapshot unschedule nightly',
  'user remove app',
  'role show reader',
  'kms show alias/main',
  'webhook discard hook --account acme',
  'oidc set https://issuer.invalid --account acme --audience sts',
  'replication retry --site far',
  'replication list --site far',
  'key limit KEY_ID --bucket photos --bucket logs-*',
  'bucket quota --account acme --size 1G',
  'key add --account 123456789014 --bucket photos',
  'ls photos/pl',
  'tasks start scrub',
])('%s has nothing to warn of', async (line) => {
  expect(await run(line)).toMatchObject({ code: 0, stderr: expect.not.stringMatching(/warning/i) });
});

test.each([
  ['ls photos/typo/ --quiet', /warning: no key begins with photos\/typo\//],
  ['ls photos/typo/ --json', /^\{"Code":"NothingFound"/],
  ['oidc set https://issuer.invalid --account acme', /warning: nothing changes/],
  ['snapshot diff monday photos/typo/', /warning: .*no key of photos begins with "typo\/"/],
  ['tasks start backups --json', /warning: node 1 has started nothing.*metadata_copies\.enabled/],
])('%s says that it does nothing', async (line, warning) => {
  expect(await run(line)).toMatchObject({ code: 0, stderr: expect.stringMatching(warning) });
});

test('tasks shows which task is disabled', async () => {
  expect((await must('tasks')).match(/\w+(?= +disabled)/g)).toEqual(['backups']);
});

test('doctor warns of one machine without parity, as the manual says', async () => {
  const page = readFileSync(new URL('../../../docs/guide/monitoring.md', import.meta.url), 'utf8');
  const [, quoted] = /without \[parity\]\S+, it warns: "([^"]+)"/.exec(page.replaceAll('\n', ' '));
  const { stdout } = await machine.predastore('doctor');
  expect(stdout.split('\n').find((line) => line.includes(quoted))).toMatch(/^warning .*redundancy/);
}, 60_000);
