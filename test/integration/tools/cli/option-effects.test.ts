// Every option that a command accepts changes what it sends, prints or writes. Each handler runs with and without
// the option against a fake cluster. import-options.test.ts has the options for importing buckets.

import { expect, test } from '@jest/globals';
import { ACCOUNT, linesOf, OWNER, RUNNABLE, wordsOf } from '../../../support/command-lines.ts';
import { declarationOf } from '../../../support/command-options.ts';
import { traceOf, useFakeCluster } from '../../../support/fake-cluster.ts';

useFakeCluster();

/** Nothing here checks these options, whose effect shows only in a state that the fake cluster lacks. */
const NOT_CHECKED: Record<string, RegExp> = {
  'a terminal': /^node \w+ --count|^replication verify --yes/,
  'time that passes': /^(check|status|restart) --timeout/,
  'a directory': /^put --recursive/,
  'an access key': /^du --own/,
  'objects without parity': /^status --allow-unprotected/,
  'internal tasks': /^tasks --verbose/,
  'settings at their default': /^config get --all/,
  'a second site': /^replication status --site/,
  'a plan of a recovery': /^recover --(apply|json)/,
  'other nodes': /^node set-addresses --base-path/,
  'a source of buckets': /^import --(?!iam|root-user)/,
  'a cluster that can complete the step': /^(restart --(node|json)|(upgrade finalize|node retire) --json)/,
};

/** It says what the command does anyway. */
const DEFAULTS = ['quota', 'rate-limit', 'fast-reads', 'class'].map((word) => `bucket ${word} --show`);

/** The help offers it, but the handler refuses it. */
const REFUSED = ['rs pause --wait'];

/** Without these, a command would use the directories of this machine. They get another value instead. */
const DIRECTORIES = ['--config-dir', '--data-dir'];

/** Leaves out the common options of the connection, and those that get a warning (option-rules.test.ts). */
function optionsToCheck(path: string) {
  const { options, rules } = declarationOf(path);
  const ignored = rules.flatMap(({ ignores = [] }) => ignores);
  return options.filter(({ name, isShared }) => !isShared && !ignored.includes(name));
}

async function hasEffect(line: readonly string[], [flag, ...value]: readonly string[], isRefused: boolean) {
  const at = line.indexOf(flag);
  const other = DIRECTORIES.includes(flag) ? [flag, 'new/other'] : [];
  const [without, given] =
    at < 0 ? [line, [...line, flag, ...value]] : [line.toSpliced(at, 1 + value.length, ...other), line];
  const changed = await traceOf(given);
  // Any other refusal would only show that the sample is wrong.
  return changed.hasActed ? changed.text !== (await traceOf(without)).text : isRefused;
}

test.each(RUNNABLE)('each option of %s has an effect', async (path) => {
  const lines = linesOf(path);
  for (const line of lines) {
    const plain = await traceOf(line);
    expect(plain).toMatchObject({
      hasActed: true,
      text: plain.hasActed ? (await traceOf(line)).text : 'no refusal',
    });
  }
  const ineffective = [];
  for (const option of optionsToCheck(path)) {
    const named = `${path} --${option.name}`;
    if (DEFAULTS.includes(named) || Object.values(NOT_CHECKED).some((one) => one.test(named))) continue;
    const isRefused = option.isBorrowed || REFUSED.includes(named);
    let isEffective = false;
    for (const line of lines) isEffective ||= await hasEffect(line, wordsOf(option), isRefused);
    if (!isEffective) ineffective.push(named);
  }
  expect(ineffective).toEqual([]);
});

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

test.each([
  ['sample --policy none', /add --admin/],
  ['sample --policy policy --admin', /--admin needs/],
  ['of-a-tenant --policy none --admin', /--admin needs/],
])('predastore key limit %s is refused', async (line, words) => {
  const { text } = await traceOf(`key limit ${line}`.split(' '));
  expect(text).toMatch(words);
  expect(text).not.toContain('AdminLimitKey');
});

test.each(['sample --policy none --admin', 'sample --policy policy', 'of-a-tenant --policy none'])(
  'predastore key limit %s changes the key',
  async (line) => expect((await traceOf(`key limit ${line}`.split(' '))).text).toContain('AdminLimitKey'),
);
