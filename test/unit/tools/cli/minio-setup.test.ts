// The container adopts, refuses or logs each part of MinIO's setup (docs/reference/minio.md).

import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { translateMinioCommand } from '../../../../src/tools/cli/container/minio-command.ts';
import { adoptMinioDirectory } from '../../../../src/tools/cli/container/minio-directory.ts';
import { readMinioFiles, unreadMinioFiles } from '../../../../src/tools/cli/container/minio-files.ts';
import { isStrictVolume } from '../../../../src/tools/cli/container/minio-leftovers.ts';
import { minioStoreOn } from '../../../../src/tools/cli/container/minio-store.ts';
import { readVariables } from '../../../../src/tools/cli/container/variables.ts';

const SECRET = 'planted-secret-value';
const KEY = { MINIO_ROOT_USER: 'first', MINIO_ROOT_PASSWORD: 'first-secret' };
const OF_0_8 = { 'data/config/cluster.toml': '[s3]\nminio_dialect = true\ndefault_cors_origins = ["*"]\n' };
const pairIn = (folder) => ({ [`${folder}/public.crt`]: SECRET, [`${folder}/private.key`]: SECRET });
const PAIR = pairIn('.minio/certs');
let home;

beforeEach(async () => void (home = await mkdtemp(join(tmpdir(), 'predastore-minio-setup-'))));
afterEach(() => rm(home, { recursive: true }));

async function write(files) {
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(join(home, name)), { recursive: true });
    await writeFile(join(home, name), text);
  }
}

/** Does what `s3d server` does before it writes to the volume. `~` stands for the home directory. */
async function start({ variables = {}, flags = [], files = {} }) {
  await write(files);
  const path = join(home, 'data');
  const atHome = (value) => JSON.parse(JSON.stringify(value).replaceAll('~', home));
  const image = { HOME: home, PREDASTORE_AUTO_SETUP: '1', PREDASTORE_BASE_PATH: path };
  const environment = atHome({ ...image, ...KEY, ...variables });
  const volume = { path, configDirectory: join(path, 'config'), hasMinioCommand: true };
  try {
    const { notices } = await translateMinioCommand(['server', path, ...atHome(flags)], environment);
    const isMounted = 'PREDASTORE_CONFIG' in variables;
    const read = isMounted
      ? {}
      : readVariables({}, environment, minioStoreOn(volume), isStrictVolume(volume));
    const said = [...notices, ...(read.notices ?? [])].join('\n');
    return { ...read, environment, said, treatment: said === '' ? 'adopted' : 'logged' };
  } catch (error) {
    if (error.code !== 'invalid-config') throw error;
    return { said: error.message, treatment: 'refused' };
  }
}

const words = (text) => text.trim().split(/\s+/);
/** Without `=VALUE`, the value is a secret. */
const VARIABLES = {
  refused: words(`
    API_ROOT_ACCESS=off API_REQUESTS_MAX=100 API_OBJECT_MAX_VERSIONS=9 API_UNKNOWN PROMETHEUS_AUTH_TYPE=jwt
    KMS_SECRET_KEY KMS_AUTO_ENCRYPTION=on KMS_KES_ENDPOINT KMS_KES_API_KEY KMS_SERVER KMS_UNKNOWN
    IDENTITY_LDAP_LOOKUP_BIND_PASSWORD IDENTITY_OPENID_CLIENT_SECRET_SSO IDENTITY_PLUGIN_URL IDENTITY_UNKNOWN
    IDENTITY_TLS_ENABLE=on POLICY_PLUGIN_URL POLICY_OPA_URL IAM_OPA_URL ETCD_ENDPOINTS STS_DURATION=1h
    AUDIT_WEBHOOK_AUTH_TOKEN_LOG AUDIT_KAFKA_BROKERS AUDIT_LOGGER_HTTP_ENDPOINT LAMBDA_WEBHOOK_ENDPOINT_MASK
    BROWSER_SESSION_DURATION=1h BROWSER_HSTS_SECONDS=60 BROWSER_CONTENT_SECURITY_POLICY BROWSER_UNKNOWN BROWSER
    WORM=on NTP_SERVER INTERFACE=eth1 GROUPNAME=minio VOLUMES=/mnt/disk{1...4} ARGS ENDPOINTS CONFIG
    CONFIG_ENV_FILE SITE_NAME=env://user:${SECRET}@operator/name`),
  logged: words(`
    API_ROOT_ACCESS=on API_REQUESTS_MAX=0 KMS_AUTO_ENCRYPTION=off WORM=off PROMETHEUS_AUTH_TYPE=public KMS_SERVER=
    API_REQUESTS_DEADLINE API_REPLICATION_MAX_WORKERS API_LIST_QUORUM API_ODIRECT API_SECURE_CIPHERS=off
    API_STALE_UPLOADS_EXPIRY API_SYNC_EVENTS=on NOTIFY_WEBHOOK_AUTH_TOKEN_HOOK NOTIFY_POSTGRES_CONNECTION_STRING
    BROWSER_REDIRECT_URL CONSOLE_ADDRESS=:9001 CERT_PASSWD STORAGE_CLASS_STANDARD COMPRESSION_ENABLE CACHE_DRIVES
    LOGGER_WEBHOOK_AUTH_TOKEN PROMETHEUS_AUTH_TOKEN SUBNET_API_KEY SCANNER_SPEED HEAL_BITROTSCAN ILM_EXPIRATION_WORKERS
    IDLE_TIMEOUT MEMLIMIT LOG_DIR UPDATE CI_CD OPTS ACCESS_KEY SECRET_KEY UNKNOWN
    SERVICE_HOST API_SERVICE_HOST API_PORT KMS_PORT_7373_TCP_ADDR`),
  adopted: words(`
    SITE_REGION=eu-west-1 REGION_NAME=eu-west-1 REGION=eu-west-1 DOMAIN=a.test SERVER_URL=http://a.test ADDRESS=:9100
    API_CORS_ALLOW_ORIGIN=https://a.test VOLUMES=~/data/`),
};

const rows = Object.entries(VARIABLES).flatMap(([treatment, list]) =>
  list.map((entry) => {
    const [name, value = SECRET] = `MINIO_${entry}`.split('=');
    return [`${name}=${value}`, treatment, { variables: { [name]: value } }, name];
  }),
);
const OTHERS = [
  ['an internal variable', 'logged', { variables: { _MINIO_SCANNER: SECRET } }, '_MINIO_SCANNER'],
  ['a proxy', 'logged', { variables: { HTTPS_PROXY: `http://user:${SECRET}@proxy` } }, 'HTTPS_PROXY'],
  ['a certificate', 'adopted', { files: { ...PAIR, ...pairIn('.minio/certs/..data') } }],
  ['a second certificate', 'refused', { files: { ...PAIR, ...pairIn('.minio/certs/b.test') } }, 'b.test'],
  ['a subfolder without the main certificate', 'logged', { files: pairIn('.minio/certs/b.test') }, 'b.test'],
  ['a certificate without its key', 'logged', { files: { '.minio/certs/public.crt': '' } }, 'public.crt'],
  [
    'a certificate beside PREDASTORE_TLS',
    'logged',
    { files: PAIR, variables: { PREDASTORE_TLS: 'on' } },
    '.crt',
  ],
  ['a CA', 'logged', { files: { '.minio/certs/CAs/ca.crt': '' } }, 'NODE_EXTRA_CA_CERTS'],
  ['the old configuration file', 'refused', { files: { '.minio/config.json': SECRET } }, 'config.json'],
  ['--quiet', 'logged', { flags: ['--quiet'] }, '--quiet'],
];

describe.each([...rows, ...OTHERS])('%s', (_name, treatment, setup, named = '') => {
  const expectTreatment = ({ said, treatment: found }, expected) => {
    expect(found).toBe(expected);
    expect(said).toContain(expected === 'adopted' ? '' : named);
    expect(said).not.toContain(SECRET);
  };

  test(`is ${treatment} by a new store, and never refused by one from 0.8.0`, async () => {
    expectTreatment(await start(setup), treatment);
    await write(OF_0_8);
    expectTreatment(await start(setup), treatment === 'refused' ? 'logged' : treatment);
    await write({ 'data/config/strict-setup': '' });
    expectTreatment(await start(setup), treatment);
  });
});

test.each(rows.filter(([, treatment]) => treatment !== 'adopted'))(
  '%s is %s in the environment file too, and logged beside a mounted configuration',
  async (line, treatment, { variables }, name) => {
    const filed = await start({ variables: { MINIO_CONFIG_ENV_FILE: '~/env' }, files: { env: line } });
    const mounted = await start({ variables: { ...variables, PREDASTORE_CONFIG: '~/cluster.toml' } });
    expect([filed.treatment, mounted.treatment]).toEqual([treatment, 'logged']);
    for (const { said } of [filed, mounted]) {
      expect(said).toContain(name);
      expect(said).not.toContain(SECRET);
    }
  },
);

test.each(
  words(`--config --config-dir -C --ftp --sftp --interface --listeners --idle-timeout --read-header-timeout
    --shutdown-timeout --conn-user-timeout --memlimit --log-dir --crossdomain-xml --no-compat --unknown`),
)('the option %s is refused without its value', async (flag) => {
  const { treatment, said } = await start({ flags: [`${flag}=${SECRET}`] });
  expect([treatment, said.includes(flag), said.includes(SECRET)]).toEqual(['refused', true, false]);
});

test.each([
  ...[':9100', '0.0.0.0:9100', '[::]:9100', '[::0]:9100', '[0:0:0:0:0:0:0:0]:9100'].map((one) => [one, true]),
  ...['127.0.0.1:9100', 'localhost:9100', '[::1]:9100', '[fd00::7]:9100', ':::9100'].map((one) => [
    one,
    false,
  ]),
])('%s stands for all addresses: %s', async (address, isEverywhere) => {
  const s3 = await start({ flags: ['--address', address] });
  expect([s3.treatment, s3.port]).toEqual(isEverywhere ? ['adopted', 9100] : ['refused', undefined]);
  const ofConsole = [
    { flags: ['--console-address', address] },
    { variables: { MINIO_CONSOLE_ADDRESS: address } },
  ];
  for (const setup of ofConsole)
    expect(await start(setup)).toMatchObject({
      treatment: 'logged',
      hasConsole: isEverywhere ? undefined : false,
    });
  await write(OF_0_8);
  for (const setup of ofConsole)
    expect(await start(setup)).toMatchObject({ treatment: 'logged', hasConsole: undefined });
});

test.each(['--certs-dir', '-S'])('%s selects the certificate, and needs one', async (flag) => {
  expect((await start({ flags: [flag, '~/tls'] })).treatment).toBe('refused');
  const { tls, environment } = await start({ flags: [flag, '~/tls'], files: { ...PAIR, ...pairIn('tls') } });
  expect([tls, environment.PREDASTORE_TLS_KEY]).toEqual([true, join(home, 'tls/private.key')]);
});

test.each([
  ['/root/.minio', [true]],
  ['/root/.minio/certs/public.crt', [true]],
  ['/root/.minio-other', []],
])('a mount at %s is essential for a container with another home: %s', async (point, expected) => {
  const leftovers = await adoptMinioDirectory({ HOME: home }, { followsMinio: true }, ['/', point]);
  expect(leftovers.map(({ isEssential }) => isEssential)).toEqual(expected);
});

describe('the key comes from', () => {
  const SECRETS = { 'run/secrets/access_key': 'mounted\n', 'run/secrets/secret_key': 'mounted-secret\n' };
  const NAMED = { 'run/secrets/user': 'named', 'run/secrets/password': 'named-secret' };
  const ENV = {
    'config.env': `# a comment\r\n\nexport MINIO_ROOT_USER='filed'\r\nMINIO_ROOT_PASSWORD="a=b#c d e"`,
  };
  const OF_IMAGE = {
    ...{ MINIO_ROOT_USER_FILE: 'access_key', MINIO_ROOT_PASSWORD_FILE: 'secret_key' },
    ...{ MINIO_KMS_SECRET_KEY_FILE: 'kms_master_key', MINIO_CONFIG_ENV_FILE: 'config.env' },
  };

  test.each([
    ["the variables, beside the defaults of MinIO's image", OF_IMAGE, {}, 'first first-secret'],
    ['the default secrets', {}, SECRETS, 'mounted mounted-secret'],
    [
      'named secrets',
      { MINIO_ROOT_USER_FILE: 'user', MINIO_ROOT_PASSWORD_FILE: 'password' },
      { ...SECRETS, ...NAMED },
      'named named-secret',
    ],
    [
      'secrets of the older names',
      { MINIO_ACCESS_KEY_FILE: 'user', MINIO_SECRET_KEY_FILE: 'password' },
      NAMED,
      'named named-secret',
    ],
    ['the environment file', {}, { ...SECRETS, ...ENV }, 'filed a=b#c d e'],
  ])('%s', async (_source, variables, files, expected) => {
    await write(files);
    const environment = { ...KEY, ...variables };
    expect(readMinioFiles(environment, home)).toEqual([]);
    const { key, notices } = readVariables({}, environment, 'new', true);
    expect([`${key.id} ${key.secret}`, notices]).toEqual([expected, []]);
  });
});

test("the KMS key that MinIO's image reads by default is refused, or logged by an earlier store", async () => {
  await write({ 'run/secrets/kms_master_key': SECRET });
  const environment = { ...KEY };
  readMinioFiles(environment, home);
  expect(() => readVariables({}, environment, 'new', true)).toThrow('MINIO_KMS_SECRET_KEY_FILE');
  expect(unreadMinioFiles(KEY, home)).toMatchObject([{ what: join(home, 'run/secrets/kms_master_key') }]);
});

test.each([
  [`${SECRET}==`, 'logged'],
  [`PREDASTORE_TLS=${SECRET}`, 'logged'],
  [`MINIO_KMS_SECRET_KEY: ${SECRET}`, 'refused'],
])('the line %s of the environment file is %s by its number', async (line, treatment) => {
  const found = await start({ variables: { MINIO_CONFIG_ENV_FILE: '~/env' }, files: { env: `\n${line}` } });
  expect(found).toMatchObject({ treatment, said: expect.stringContaining('line 2 of') });
  expect(found.said).not.toContain(SECRET);
});

test.each(
  words('ROOT_USER SITE_REGION REGION_NAME REGION DOMAIN SERVER_URL API_CORS_ALLOW_ORIGIN BROWSER ADDRESS'),
)('the refusal of a remote value of MINIO_%s does not show its password', async (name) => {
  const found = await start({ variables: { [`MINIO_${name}`]: `env://user:${SECRET}@operator/name` } });
  expect(found).toMatchObject({ treatment: 'refused', said: expect.stringContaining(`MINIO_${name}`) });
  expect(found.said).not.toContain(SECRET);
});

test("a container's addresses follow the rules of `init`", async () => {
  const variables = { PREDASTORE_ADDRESS: 'FD00:0::5', PREDASTORE_PEERS: 'fd00:0:0::5,other' };
  expect(await start({ variables })).toMatchObject({ address: 'fd00::5', peers: ['fd00::5', 'other'] });
  expect((await start({ variables: { PREDASTORE_ADDRESS: 'fe80::1' } })).said).toContain('only on one link');
});
