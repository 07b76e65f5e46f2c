// The guide's pages on buckets, snapshots, events, encryption and roles run as they are printed, on one node
// that `predastore init` has set up. Only addresses, paths and secrets are replaced.

import { appendFileSync, copyFileSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { userInfo } from 'node:os';
import { join } from 'node:path';
import {
  CreateBucketCommand,
  DeleteObjectCommand,
  GetObjectCommand,
  PutObjectCommand,
} from '@aws-sdk/client-s3';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { hasAwsClients } from '../../support/aws-clients/pinned-clients.ts';
import { pageText } from '../../support/documented-commands.ts';
import { GuideBlocks } from '../../support/guide-blocks.ts';
import { Machines } from '../../support/machines.ts';
import { TestOidcProvider } from '../../support/oidc-provider.ts';
import { Terminal } from '../../support/terminal.ts';
import { until } from '../../support/until.ts';
import { hasVault, TestVault } from '../../support/vault.ts';
import { WebhookReceiver } from '../../support/webhook-receiver.ts';

const WAIT_MS = 180_000;
const SUBJECT = 'system:serviceaccount:ops:backup';
const AS_ADMINISTRATOR = 'eval "$(predastore env)"\n';

jest.setTimeout(WAIT_MS);

const blocks = new GuideBlocks(import.meta.url);
const receiver = new WebhookReceiver();
const [workloads, people] = [new TestOidcProvider(), new TestOidcProvider()];
let machines, machine, terminal, s3;

const pathOf = (name) => join(machine.directory, name);
const follow = (page, heading) => terminal.run(blocks.takeAll(page, heading));
const put = (Key, Body) => s3.send(new PutObjectCommand({ Bucket: 'photos', Key, Body }));
const read = async (Bucket, Key) =>
  (await s3.send(new GetObjectCommand({ Bucket, Key }))).Body.transformToString();

/** The blocks of a page in another language than `sh`. */
function filesOf(page, language): string[] {
  const fenced = new RegExp(`\`\`\`${language}\\n(.*?)\`\`\``, 'gs');
  return [...pageText(page).matchAll(fenced)].map(([, text]) => text!);
}

function configure(text): void {
  appendFileSync(join(machine.configDir, 'cluster.toml'), `\n${text}`);
}

(hasAwsClients ? describe : describe.skip)('on one node', () => {
  beforeAll(async () => {
    [machines] = await Promise.all([Machines.create(), receiver.start(), workloads.start(), people.start()]);
    const providerCa = join(machines.directory, 'provider-ca.pem');
    writeFileSync(providerCa, workloads.ca);
    const proxies = { NO_PROXY: '*', no_proxy: '*' };
    machine = machines.add({ environment: { NODE_EXTRA_CA_CERTS: providerCa, ...proxies } });
    await machine.init();
    terminal = new Terminal(machine, {
      '/var/log/predastore': pathOf('log'),
      '/var/run/secrets/predastore/token': pathOf('token'),
      ' -o predastore ': ` -o ${userInfo().uid} `,
      'https://s3.example.org:8443': machine.endpoint,
      'https://hooks.example.com/s3': receiver.url,
      'curl http://docs.': `curl --connect-to ::${machine.address}: http://docs.`,
      'kubectl get --raw /openid/v1/jwks': `echo '${workloads.jwks}'`,
    });
    // The AWS CLI caches sessions in the home directory.
    await terminal.run(`export HOME=$PWD; ${AS_ADMINISTRATOR}`);
    s3 = machine.s3(5);
    for (const Bucket of ['photos', 'backups']) await s3.send(new CreateBucketCommand({ Bucket }));
    await put('docs/plan', 'first');
    await put('docs/old', 'old');
  });

  afterAll(() => Promise.all([machines.close(), receiver.stop(), workloads.stop(), people.stop()]));

  test('snapshots are taken, read, restored, forked, scheduled and locked', async () => {
    expect(await follow('snapshots.md', 'Take a snapshot')).toContain('photos-snap-1-s3alias');
    await put('docs/plan', 'second');
    const backUp = blocks.takeAll('snapshots.md', 'Read and back up');
    const docsAfter = async (commands) => {
      await terminal.run(commands);
      const newest = readdirSync(machine.directory)
        .filter((name) => name.startsWith('photos-backup'))
        .sort()
        .at(-1);
      const docs = pathOf(`${newest}/docs`);
      return Object.fromEntries(
        readdirSync(docs).map((name) => [name, readFileSync(join(docs, name), 'utf8')]),
      );
    };
    expect(await docsAfter(backUp)).toEqual({ plan: 'first', old: 'old' });
    const restore = blocks.take('recovery.md', 'Restore a copy of a snapshot');
    await terminal.run(restore.replace(/photos-backup-\S+/, 'photos-backup-*'));
    const restored = await s3.send(new GetObjectCommand({ Bucket: 'photos-restored', Key: 'docs/plan' }));
    expect([await restored.Body.transformToString(), restored.ContentType]).toEqual([
      'first',
      'binary/octet-stream',
    ]);
    // The next backup has an overwrite of the same size, and lacks a deleted object.
    await put('docs/plan', 'third');
    await s3.send(new DeleteObjectCommand({ Bucket: 'photos', Key: 'docs/old' }));
    await terminal.run('predastore snapshot add --bucket photos; sleep 1');
    expect(await docsAfter(backUp.replaceAll('snap-1-', 'snap-2-'))).toEqual({ plan: 'third' });
    expect(await follow('snapshots.md', 'Restore')).toMatch(/^M +docs\/plan/m);
    expect(await follow('snapshots.md')).toContain('hourly');
    expect([await read('photos', 'docs/plan'), await read('photos-test', 'docs/plan')]).toEqual([
      'first',
      'first',
    ]);
    expect((await terminal.try('predastore snapshot remove audit')).stderr).toContain('locked');
  });

  test('quotas, rate limits and fast reads are set', async () => {
    expect(await follow('buckets.md', 'Usage and quotas')).toContain('photos may now hold at most 500 GiB');
    expect(await follow('buckets.md', 'Rate limits')).toContain('500');
    await follow('buckets.md', 'Read leases');
    expect(await follow('buckets.md', 'Full copies')).toContain('thumbs/*');
  });

  test('a bucket is served as a website, and its requests are logged', async () => {
    await follow('buckets.md', 'The log of a node');
    configure(filesOf('buckets.md', 'toml').join('').replace('/var/log/predastore', pathOf('log')));
    await terminal.run('predastore restart');
    expect(await follow('buckets.md', 'Static websites')).toContain('<h1>Hello</h1>');
    await follow('buckets.md', 'The log of a bucket');
    await until(() => readFileSync(pathOf('log/access.log'), 'utf8').includes('PutBucketLogging'), WAIT_MS);
  });

  test('the change feed and a webhook report a new object', async () => {
    const watch = blocks.take('events.md', 'Change feed').trim();
    const watching = terminal.run(`timeout 300 ${watch} > feed & pid=$!
      until grep -q in/new feed; do kill -0 $pid; sleep 0.2; done; kill $pid`);
    const feed = () => (existsSync(pathOf('feed')) ? readFileSync(pathOf('feed'), 'utf8') : '');
    await until(() => feed().includes('docs/plan'), WAIT_MS);
    await Promise.all([put('in/new', 'new'), watching]);

    await follow('events.md', 'Webhooks');
    await put('cat', 'meow');
    await until(() => receiver.accepted.some(({ key }) => key === 'cat'), WAIT_MS);
    await follow('events.md', 'Bucket events');
  });

  test('an object gets a KMS key, then another, and survives a cancelled deletion', async () => {
    await follow('encryption.md', 'Use a KMS key');
    await follow('encryption.md', 'Delete a key');
    expect(await read('papers', 'report.txt')).toBe('secret\n');
    const shown = await terminal.run(
      'predastore kms add --alias next; predastore kms show alias/next --json',
    );
    const [arn] = /arn:aws:kms:\S+:key\/[\w-]+/.exec(shown)!;
    await terminal.run(`KEY_ARN=${arn}\n${blocks.take('encryption.md', 'Change the key of an object')}`);
    const { SSEKMSKeyId, Body } = await s3.send(
      new GetObjectCommand({ Bucket: 'papers', Key: 'report.txt' }),
    );
    expect([SSEKMSKeyId, await Body.transformToString()]).toEqual([arn, 'secret\n']);
  });

  (hasVault ? test : test.skip)('Vault wraps a KMS key', async () => {
    const vault = await TestVault.start();
    try {
      writeFileSync(pathOf('predastore.hcl'), filesOf('encryption.md', 'hcl').join(''));
      const login = `export VAULT_ADDR=${vault.address} VAULT_CACERT=${vault.caFile} VAULT_TOKEN=root\n`;
      const printed = await terminal.run(login + blocks.take('encryption.md', 'Vault and OpenBao'));
      const [roleId, secretId] = printed.match(/\w{8}(-\w{4}){3}-\w{12}/g)!.slice(-2);
      writeFileSync(join(machine.configDir, 'vault-secret-id'), secretId!, { mode: 0o600 });
      copyFileSync(vault.caFile, join(machine.configDir, 'vault-ca.pem'));
      const table = filesOf('encryption.md', 'toml').join('');
      configure(
        table.replaceAll(/https:[^"]+/g, vault.address).replace(/role_id = .*/, `role_id = "${roleId}"`),
      );
      await follow('encryption.md', 'Vault and OpenBao');
      const object = { Bucket: 'papers', Key: 'wrapped', Body: 'wrapped', SSEKMSKeyId: 'alias/papers' };
      await s3.send(new PutObjectCommand({ ...object, ServerSideEncryption: 'aws:kms' }));
      expect(await read('papers', 'wrapped')).toBe('wrapped');
    } finally {
      await vault.close();
    }
  });

  test('a workload exchanges its token for a session until its subject is revoked', async () => {
    const [register, workload, useKeyFile] = [1, 2, 3].map(() =>
      blocks.take('roles.md', 'Kubernetes and CI'),
    );
    const withoutKey = `(unset AWS_ACCESS_KEY_ID AWS_SECRET_ACCESS_KEY\n${workload})`;
    writeFileSync(pathOf('token'), await workloads.sign({ sub: SUBJECT }));
    await terminal.run(`export ISSUER=${workloads.issuer} SUBJECT=${SUBJECT}\n${register}`);
    await terminal.run(`predastore oidc test "$ISSUER" --account 000000000000\n${withoutKey}\n${useKeyFile}`);
    await follow('roles.md', 'When a person leaves');
    expect(await terminal.try(withoutKey)).toMatchObject({ stderr: expect.stringMatching(/Token|Denied/) });
  });

  test('a provider is offered for signing in to the console', async () => {
    writeFileSync(pathOf('secret'), people.clientSecret, { mode: 0o600 });
    const commands = blocks.take('roles.md', 'Console sign-in');
    expect(await terminal.run(`ISSUER=${people.issuer}\n${commands}`)).toContain('/sign-in/example-corp');
  });

  test('a key assumes a role, and the role is removed', async () => {
    expect(await follow('roles.md', 'Assume a role with an access key')).toContain(
      'assumed-role/audit/monday',
    );
    await follow('roles.md', 'End the sessions of a role');
    expect(await terminal.run('predastore role list')).not.toContain('audit');
  });

  test('no block is left out', () => {
    expect(blocks.remaining.filter((name) => hasVault || !name.includes('Vault'))).toEqual([]);
  });
});
