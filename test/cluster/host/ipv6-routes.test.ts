// Clients, other sites and outside servers reach two stores that have only the address ::1, and are reached
// there. container-networks.test.ts has senders of both families.

import { execFile, execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { networkInterfaces, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import * as s3 from '@aws-sdk/client-s3';
import { AssumeRoleWithWebIdentityCommand, STSClient } from '@aws-sdk/client-sts';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { nativeCore } from '../../../src/base/native/addon.ts';
import { connectStore, optionsFrom } from '../../../src/net/client/index.ts';
import { fetchText } from '../../../src/net/outbound/http.ts';
import { hasAwsClients, runAws } from '../../support/aws-clients/pinned-clients.ts';
import { findBrowser, openBrowser, signInAt } from '../../support/browser.ts';
import * as nodes from '../../support/cluster.ts';
import { buildGoProgram, canBuildGoPrograms } from '../../../scripts/test/go-program.ts';
import { freePort } from '../../support/nats-server.ts';
import { TestOidcProvider } from '../../support/oidc-provider.ts';
import { until } from '../../support/until.ts';
import { hasVault, TestVault } from '../../support/vault.ts';
import { WebhookReceiver } from '../../support/webhook-receiver.ts';

const { TEST_CREDENTIALS, TEST_KEYS, TEST_REGION: region } = nodes;
const { accountId } = TEST_CREDENTIALS;
const CAT = { Bucket: 'photos', Key: 'cat' };
const LIMIT_MS = 120_000;
const hasIpv6 = Object.values(networkInterfaces()).some((all) => all.some(({ cidr }) => cidr === '::1/128'));
const browserProgram = findBrowser();
const testIf = (canRun) => (canRun ? test : test.skip);

jest.setTimeout(2 * LIMIT_MS);
const closings = [];
let directory, vault, home, other;

function file(name, text) {
  writeFileSync(join(directory, name), text, { mode: 0o600 });
  return join(directory, name);
}

async function startStore(name, settings = '') {
  const base = join(directory, name);
  mkdirSync(base);
  const config = `[nats]\ntls = true\n[access_log]\nfile = "${base}/access.log"\n${settings}`;
  const shape = { nodes: 1, dataShards: 1, parityShards: 0, config, s3: 'domains = ["s3.test"]' };
  let text = nodes.tomlOf(shape, () => '::1');
  for (const port of Object.values(nodes.PORTS))
    text = text.replace(`port = ${port}\n`, `port = ${await freePort()}\n`);
  const configFile = file(`${name}/cluster.toml`, text);
  const processes = await nodes.NodeProcesses.create(configFile);
  closings.push(() => processes.close());
  await processes.bringUp([1]);
  const [endpoint, { caFile }] = [processes.endpoint(1), processes.certificates];
  const credentials = { ...TEST_CREDENTIALS };
  const client = nodes.sdkClientOf(readFileSync(caFile), { endpoint, region, credentials });
  closings.push(() => client.destroy());
  await client.send(new s3.CreateBucketCommand({ Bucket: 'photos' }));
  const env = {
    ...{ PATH: `${resolve('bin')}:${process.env.PATH}`, HOME: base, PREDASTORE_BASE_PATH: base },
    ...{ PREDASTORE_CONFIG: configFile, PREDASTORE_ENCRYPTION_KEY_FILE: processes.encryptionKeyFile },
  };
  const shell = async (script) =>
    (await promisify(execFile)('bash', ['--norc', '-ec', script], { cwd: base, env })).stdout;
  return { base, endpoint, caFile, client, shell };
}

const put = ({ client }, object) => client.send(new s3.PutObjectCommand({ ...object, Body: 'meow' }));
const read = async ({ client }, object) =>
  (await client.send(new s3.GetObjectCommand(object))).Body.transformToString();
const fetchFrom = ({ caFile }, url, options = {}) =>
  fetchText(new URL(url), { ca: readFileSync(caFile), agent: false, ...options }, 2 ** 20);

async function denyRange(range) {
  const Statement = {
    ...{ Effect: 'Deny', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::photos/*' },
    Condition: { IpAddress: { 'aws:SourceIp': range } },
  };
  const Policy = JSON.stringify({ Version: '2012-10-17', Statement });
  await home.client.send(new s3.PutBucketPolicyCommand({ Bucket: 'photos', Policy }));
}

/** The URL and the CA that the command line prints for NATS clients, with the test's access key. */
async function loginVariables() {
  const script = 'eval "$(predastore client-key "$(mktemp -up .)")"; echo "$NATS_URL $NATS_CA"';
  const [NATS_URL, NATS_CA] = (await home.shell(script)).trim().split(' ');
  expect(NATS_URL).toMatch(/\/\/\[::1\]:\d+$/);
  return { NATS_URL, NATS_CA, ...TEST_KEYS };
}

async function expectToFollowDeny(readCat) {
  await denyRange('::1');
  await expect(readCat()).rejects.toThrow(/explicit deny/);
  await denyRange(['0.0.0.0/0', '2001:db8::/32']);
  expect(await readCat()).toBe('meow');
}

(hasIpv6 ? describe : describe.skip)('stores on ::1 (needs IPv6)', () => {
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'predastore-ipv6-'));
    closings.push(() => rmSync(directory, { recursive: true }));
    let settings = '';
    if (hasVault) {
      vault = await TestVault.start(`https://[::1]:${await freePort()}`);
      closings.push(() => vault.close());
      const tokenFile = await vault.file('token', 'root');
      settings = `[vault]\naddress = "${vault.address}"\nca_file = "${vault.caFile}"\ntoken_file = "${tokenFile}"`;
    }
    home = await startStore('home', settings);
    other = await startStore('other');
    await put(home, CAT);
  });

  afterAll(async () => {
    for (const close of closings.reverse()) await close();
  });

  test('an SDK signs the bracketed host, and policies and the log have its address', async () => {
    await expectToFollowDeny(() => read(home, CAT));
    const log = () => readFileSync(join(home.base, 'access.log'), 'utf8');
    await until(() => log().includes('AccessDenied'));
    expect(log()).toMatch(/[" ]::1[" ]/);
  });

  test('a completed upload has a location in brackets', async () => {
    const object = { Bucket: 'photos', Key: 'parts' };
    const { UploadId } = await home.client.send(new s3.CreateMultipartUploadCommand(object));
    const part = { ...object, UploadId, PartNumber: 1, Body: 'meow' };
    const { ETag } = await home.client.send(new s3.UploadPartCommand(part));
    const completion = { ...object, UploadId, MultipartUpload: { Parts: [{ ETag, PartNumber: 1 }] } };
    const { Location } = await home.client.send(new s3.CompleteMultipartUploadCommand(completion));
    expect(Location).toBe(`${home.endpoint}/photos/parts`);
  });

  test('a bucket in the host name is served over IPv6', async () => {
    const headers = { host: `missing.s3.test:${new URL(home.endpoint).port}` };
    const { text } = await fetchFrom(home, `${home.endpoint}/photos`, { headers });
    expect(text).toContain('<BucketName>missing</BucketName>');
  });

  testIf(hasAwsClients)('the AWS CLI presigns a link', async () => {
    const variables = { ...TEST_KEYS, AWS_DEFAULT_REGION: region, AWS_CA_BUNDLE: home.caFile };
    const link = await runAws(home.endpoint, ['s3', 'presign', 's3://photos/cat'], variables);
    expect(await fetchFrom(home, link.trim())).toMatchObject({ status: 200, text: 'meow' });
  });

  test('the variables of a new user work in a shell, also for the commands of a tenant', async () => {
    const printed = await home.shell(`eval "$(predastore user add app --bucket photos)"
      echo "$AWS_ENDPOINT_URL"; AWS_CA_BUNDLE=${home.caFile} predastore du --own`);
    expect(printed).toContain(`${home.endpoint}\n`);
    expect(printed).toContain('photos');
    expect(await home.shell('predastore ls s3://photos')).toContain('cat');
  });

  test.each([false, true])('the TypeScript client logs in (names its address: %s)', async (sendsAddress) => {
    const store = await connectStore({ ...optionsFrom(await loginVariables()), sendsAddress });
    closings.push(() => store.close());
    await expectToFollowDeny(async () => (await store.getObject(CAT)).Body.text());
  });

  testIf(canBuildGoPrograms())('the Go client logs in', async () => {
    const source = new URL('../../support/ipv6/read-object.go', import.meta.url);
    const [program, env] = [await buildGoProgram(source, directory), await loginVariables()];
    await expectToFollowDeny(async () => (await promisify(execFile)(program, { env })).stdout);
  });

  testIf(browserProgram)('the console signs in and shares a link', async () => {
    const browser = await openBrowser(browserProgram);
    closings.push(() => browser.close());
    const page = await browser.newPage({ ignoreHTTPSErrors: true });
    await signInAt(page, `${home.endpoint}/-/console#buckets`, TEST_CREDENTIALS);
    await page.getByRole('link', { name: 'photos' }).click();
    for (const name of ['cat', 'Create link']) await page.getByRole('button', { name, exact: true }).click();
    const link = await page.getByRole('textbox', { name: 'Link' }).inputValue();
    expect(new URL(link).origin).toBe(home.endpoint);
    expect((await fetchFrom(home, link)).text).toBe('meow');
  });

  test('import copies a bucket, and finds its journal again', async () => {
    const keys = Object.entries(TEST_KEYS).map(([name, value]) => `${name}=${value}`);
    const command = `${keys.join(' ')} predastore import --from '${home.endpoint}' --from-ca ${home.caFile}`;
    for (let run = 0; run < 2; run++) await other.shell(`${command} --region ${region} --bucket photos`);
    expect(await read(other, CAT)).toBe('meow');
    expect(await other.shell("find . -type d -name 'import-*' | wc -l")).toBe('1\n');
  });

  test.each([
    ['https', '--quic-port 0'],
    [nativeCore === null ? 'https' : 'quic', ''],
  ])('a bucket is replicated over %s', async (transport, flags) => {
    const Bucket = flags === '' ? 'by-default' : 'without-quic';
    const VersioningConfiguration = { Status: 'Enabled' };
    for (const { client } of [home, other]) {
      await client.send(new s3.CreateBucketCommand({ Bucket }));
      await client.send(new s3.PutBucketVersioningCommand({ Bucket, VersioningConfiguration }));
    }
    const key = JSON.parse(
      await other.shell(`predastore key add --account ${accountId} --bucket ${Bucket} --replication --json`),
    );
    await home.shell(`predastore replication site add ${Bucket} --endpoint '${other.endpoint}' ${flags} \
      --site-ca ${other.caFile} --account ${accountId} --access-key-id ${key.access_key_id} \
      --secret-file ${file(Bucket, key.secret_access_key)}`);
    const rule = {
      ...{ Priority: 1, Status: 'Enabled', Filter: {}, DeleteMarkerReplication: { Status: 'Disabled' } },
      Destination: { Bucket: `arn:aws:s3:${Bucket}::${Bucket}` },
    };
    const ReplicationConfiguration = { Role: '', Rules: [rule] };
    await home.client.send(new s3.PutBucketReplicationCommand({ Bucket, ReplicationConfiguration }));
    await put(home, { Bucket, Key: 'cat' });
    await until(async () => (await read(other, { Bucket, Key: 'cat' })) === 'meow', LIMIT_MS);
    const status = () => home.shell('predastore replication status --json');
    await until(async () => (await status()).includes(`"${transport}"`), LIMIT_MS);
  });

  test('a webhook gets an event with the address of the writer', async () => {
    const key = '-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout -';
    const args = `req -x509 ${key} -subj /CN=hook -addext subjectAltName=IP:::1`.split(' ');
    const pem = execFileSync('openssl', args, { stdio: 'pipe' });
    const receiver = await new WebhookReceiver({ key: pem, cert: pem }, '::1').start();
    closings.push(() => receiver.stop());
    const ca = file('hook.pem', pem.subarray(pem.indexOf('-----BEGIN CERTIFICATE')));
    await home.shell(`predastore webhook add hook --url '${receiver.url}' --account '*' --webhook-ca ${ca}`);
    const QueueConfigurations = [
      { QueueArn: 'arn:predastore:webhook:::hook', Events: ['s3:ObjectCreated:*'] },
    ];
    const setting = { Bucket: 'photos', NotificationConfiguration: { QueueConfigurations } };
    await home.client.send(new s3.PutBucketNotificationConfigurationCommand(setting));
    await put(home, { Bucket: 'photos', Key: 'new' });
    await until(() => receiver.accepted.some((event) => event.key === 'new'), LIMIT_MS);
    expect(receiver.accepted.at(-1).body).toContain('"sourceIPAddress":"::1"');
  });

  testIf(hasVault)('Vault wraps a KMS key', async () => {
    await vault.ask('sys/mounts/transit', { type: 'transit' });
    await vault.ask('transit/keys/wrapping');
    await home.shell('predastore kms add --alias wrapped --vault-key wrapping');
    const object = { Bucket: 'photos', Key: 'secret' };
    await put(home, { ...object, ServerSideEncryption: 'aws:kms', SSEKMSKeyId: 'alias/wrapped' });
    expect(await read(home, object)).toBe('meow');
  });

  test('a token of an OIDC provider opens a session, only for the subject of the role', async () => {
    const provider = await new TestOidcProvider({ host: '::1' }).start();
    closings.push(() => provider.stop());
    await home.shell(`predastore oidc add '${provider.issuer}' --account ${accountId} \
        --audience ${provider.clientId} --provider-ca ${file('provider.pem', provider.ca)}
      predastore role add reader --bucket photos --provider '${provider.issuer}' --subject alice`);
    const { requestHandler } = home.client.config;
    const sts = new STSClient({ region, endpoint: home.endpoint, requestHandler });
    const role = { RoleArn: `arn:aws:iam::${accountId}:role/reader`, RoleSessionName: 'test' };
    const assume = async (sub) => {
      const WebIdentityToken = await provider.sign({ sub });
      return sts.send(new AssumeRoleWithWebIdentityCommand({ ...role, WebIdentityToken }));
    };
    expect((await assume('alice')).SubjectFromWebIdentityToken).toBe('alice');
    await expect(assume('bob')).rejects.toMatchObject({ name: 'AccessDenied' });
  });
});
