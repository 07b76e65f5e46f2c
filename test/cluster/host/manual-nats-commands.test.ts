// Every `nats` command that the manual gives for the embedded servers works with the key that its page names.
// Without the CLI, which `make nats-cli` installs, only the keys are checked.

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import {
  CreateBucketCommand,
  PutBucketNotificationConfigurationCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, test } from '@jest/globals';
import { PREDASTORE, TEST_CREDENTIALS, TestCluster } from '../../support/cluster.ts';
import { natsCommandsOfManual, type ManualCommand } from '../../support/manual-commands.ts';
import { hasNatsCli } from '../../support/outside-client.ts';
import { until } from '../../support/until.ts';

/**
 * The page about Spinifex also has commands for Spinifex's own servers, which need no key of ours. The page
 * about debugging has its own test.
 */
const COMMANDS = natsCommandsOfManual().filter(
  ({ page, keyLine }) =>
    page !== 'docs/guide/debug.md' && (keyLine !== '' || page !== 'docs/guide/spinifex.md'),
);

test('the commands of the manual are found', () => {
  const pages = ['README.md', 'docs/guide/events.md', 'docs/reference/nats-api.md'];
  expect(COMMANDS.map(({ page }) => page)).toEqual(expect.arrayContaining(pages));
});

test.each(COMMANDS)('$page names a key for $command', ({ keyLine }) => {
  expect(keyLine).toMatch(/^eval "\$\(predastore client-key /);
});

/** Lines from the manual of 0.7.0, which scripts may have copied. */
const RELEASED = [
  ['client', `req s3.headobject '{"Bucket":"photos","Key":"cat"}' -H X-Account-ID:0`],
  ['client', "sub 's3.events.photos.>'"],
  ['node', "sub 's3.node.>'"],
  ['operator', 'micro ls'],
  ['operator', "req s3.admin.2.status '{}'"],
  ['operator', 'kv get s3 b.photos --raw'],
  ['operator', 'stream report'],
].map(([role, words]) => ({
  page: '0.7.0',
  keyLine: `eval "$(predastore client-key --role ${role} key.nk)"`,
  command: `nats --inbox-prefix=_INBOX_${role} ${words}`,
}));

const WITHOUT_PREFIX = RELEASED.map(({ keyLine, command }) => ({
  page: 'any role',
  keyLine,
  command: command.replace(/ --inbox-prefix=\S+/, ''),
}));

(hasNatsCli() ? describe : describe.skip)('with the real CLI', () => {
  const Bucket = 'photos';
  let cluster: TestCluster;
  const put = () => cluster.s3().send(new PutObjectCommand({ Bucket, Key: 'cat', Body: 'cat' }));

  beforeAll(async () => {
    cluster = await TestCluster.start({
      nodes: 3,
      dataShards: 2,
      parityShards: 1,
      s3: 'direct_calls = false',
    });
    await cluster.s3().send(new CreateBucketCommand({ Bucket }));
    const TopicConfigurations = [
      { TopicArn: 'arn:predastore:nats:::events', Events: ['s3:ObjectCreated:*' as const] },
    ];
    const NotificationConfiguration = { TopicConfigurations };
    await cluster
      .s3()
      .send(new PutBucketNotificationConfigurationCommand({ Bucket, NotificationConfiguration }));
    await put();
  }, 120_000);

  afterAll(() => cluster.close());

  async function run({ keyLine, command }: ManualCommand): Promise<string> {
    const { directory } = cluster;
    const script = `predastore() { "${process.execPath}" "${PREDASTORE}" "$@"; }
      nats() { command nats --server "\${NATS_URL:?}" --timeout 20s "$@" 2>&1 </dev/null; }
      ${keyLine.replace('/tmp/', '').replace(/\)"$/, ` ${join(directory, 'later.toml')})"`)}
      ${command.replace(/X-Account-ID:\d+/, `X-Account-ID:${TEST_CREDENTIALS.accountId}`)}`;
    const env = { PATH: process.env['PATH'], HOME: directory, PREDA_DIR: directory };
    return (await promisify(execFile)('sh', ['-ec', script], { cwd: directory, env })).stdout;
  }

  /** Writes objects until the subscription has ended. */
  async function firstMessage({ command, ...rest }: ManualCommand): Promise<string> {
    let hasEnded = false;
    const said = run({ ...rest, command: `${command} --count 1 --wait 60s` }).finally(
      () => (hasEnded = true),
    );
    await Promise.all([said, until(() => put().then(() => hasEnded), 90_000)]);
    return said;
  }

  test.each([...COMMANDS, ...RELEASED, ...WITHOUT_PREFIX])(
    '$page: $command',
    async (entry) => {
      const isSubscription = entry.command.includes(' sub ');
      const said = await (isSubscription ? firstMessage(entry) : run(entry));
      expect(said).not.toMatch(/violation|error:|Error-Code|no respon|no results|timeout/i);
      expect(said).toMatch(isSubscription ? /Received on/ : /\S/);
      if (entry.command.includes(' req ')) expect(said).toContain('Received with rtt');
      if (entry.command.includes(' micro ')) expect(said.split('\n').length).toBeLessThan(150);
    },
    120_000,
  );
});
