import { describe, expect, test } from '@jest/globals';
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import {
  natsNodes,
  natsUrls,
  nodeOf,
  plainListenerOf,
  storageNodes,
} from '../../../../src/contracts/config/config.ts';
import { loadConfig, parseConfig } from '../../../../src/contracts/config/load-config.ts';
import type { Config } from '../../../../src/contracts/config/config.ts';

const NODES = `
[[db]]
id = 1
host = "127.11.12.1"
port = 4222
[[storage]]
id = 1
host = "127.11.12.1"
port = 9991
[[storage]]
id = 2
host = "127.11.12.2"
port = 9991
[[storage]]
id = 3
host = "127.11.12.3"
port = 9991
`;
const HEAD = 'version = 1\nregion = "ap-southeast-2"\n';
const RS = '[rs]\ndata = 2\nparity = 1\n';

function parse(text: string, overrides = {}): Config {
  return parseConfig(text, {
    file: 'cluster.toml',
    directory: '/etc/predastore',
    overrides,
    readSecret: (path) => `secret of ${path}\n`,
  });
}

describe('a complete configuration', () => {
  test('fills every default and is deeply frozen', () => {
    const config = parse(HEAD + RS + NODES);
    expect(config.erasure).toEqual({ dataShards: 2, parityShards: 1, writeFloor: 2, degradedWrites: true });
    expect(config.nats).toMatchObject({ urls: [], syncIntervalAlways: true, queueGroup: 'predastore' });
    expect(config.s3).toMatchObject({ tls: true, minTlsVersion: 'TLSv1.2', pathStyleHosts: [] });
    expect(config.transport).toBe('quic');
    expect(config.notices).toEqual([]);
    expect(Object.isFrozen(config.nodes[0]?.storage)).toBe(true);
  });

  test('reads the metrics token from its file, and refuses one that is weak or unused', () => {
    const tokenOf = (content, more = '') =>
      parseConfig(`${HEAD}${RS}[s3]\nmetrics_token_file = "token"\n${more}${NODES}`, {
        file: 'cluster.toml',
        directory: '/etc/predastore',
        overrides: {},
        readSecret: () => content,
      }).s3.metricsToken;
    expect(tokenOf('0123456789abcdef\n')).toBe('0123456789abcdef');
    for (const content of ['', 'short', 'two lines of\nsixteen characters'])
      expect(() => tokenOf(content)).toThrow(/openssl rand/);
    expect(() => tokenOf('0123456789abcdef', 'metrics = false')).toThrow(/no effect/);
  });

  test('takes a Vault behind a path, an AppRole mount, and only HTTPS addresses for redirects', () => {
    const vaultOf = (lines) =>
      parse(`${HEAD}${RS}${NODES}[vault]\naddress = "https://127.0.0.1/vault"\n${lines}`).vault;
    const appRole = 'role_id = "r"\nsecret_id_file = "s"\n';
    expect(vaultOf(appRole)).toMatchObject({
      address: 'https://127.0.0.1/vault',
      login: { mount: 'approle' },
    });
    expect(vaultOf(`${appRole}approle_mount = "edge"`).login.mount).toBe('edge');
    expect(() => vaultOf('token_file = "t"\napprole_mount = "edge"')).toThrow(/conflicts with the AppRole/);
    expect(() => vaultOf(`${appRole}redirect_addresses = ["http://127.0.0.2"]`)).toThrow(/Use HTTPS/);
  });

  test('joins the [[db]] and [[storage]] entries of one id to one node', () => {
    const config = parse(HEAD + RS + NODES);
    expect(nodeOf(config, 1).natsServer).toEqual({ host: '127.11.12.1', port: 4222, clusterPort: 6222 });
    expect(nodeOf(config, 2).natsServer).toBeUndefined();
    expect(storageNodes(config).map((node) => node.id)).toEqual([1, 2, 3]);
    expect(natsUrls(config)).toEqual(['nats://127.11.12.1:4222']);
  });

  test('gives each node of a machine a plain listener of its own, and a machine with one node the usual one', () => {
    const hostsOf = (s3: string, nodes = NODES): (string | undefined)[] => {
      const config = parse(
        `${HEAD}${nodes === NODES ? RS : '[rs]\ndata = 1\nparity = 0\n'}[s3]\n${s3}\n${nodes}`,
      );
      return config.nodes.map((node) => plainListenerOf(config, node)?.host);
    };
    expect(hostsOf('')).toEqual([undefined, undefined, undefined]);
    expect(hostsOf('http_port = 8080')).toEqual(['127.11.12.1', '127.11.12.2', '127.11.12.3']);
    expect(hostsOf('http_port = 8080\nhttp_host = "0.0.0.0"')).toEqual(['0.0.0.0', '0.0.0.0', '0.0.0.0']);
    expect(() => hostsOf('http_proxies = ["10.244.0.0/16"]')).toThrow(/http_proxies.*requires http_port/);
    expect(hostsOf('http_port = 8080', NODES.replaceAll('127.11.12', '10.0.0'))).toEqual(
      Array(3).fill('127.0.0.1'),
    );
    const one = NODES.split('[[storage]]').slice(0, 2).join('[[storage]]');
    expect(hostsOf('http_port = 8080', one)).toEqual(['127.0.0.1']);
  });

  test('needs K+1 durable shards where two may be lost', () => {
    const five = [4, 5]
      .map((id) => `[[storage]]\nid = ${id}\nhost = "127.11.12.${id}"\nport = 9991\n`)
      .join('');
    expect(parse(`${HEAD}[rs]\ndata = 3\nparity = 2\n${NODES}${five}`).erasure.writeFloor).toBe(4);
  });

  test('without degraded writes needs every shard', () => {
    expect(parse(`${HEAD}${RS}degraded_writes = false\n${NODES}`).erasure.writeFloor).toBe(3);
  });

  test('lets flags move the S3 endpoint', () => {
    const config = parse(HEAD + RS + NODES, { s3Host: '127.0.0.1', s3Port: 443 });
    expect(nodeOf(config, 2).gateway).toEqual({ host: '127.0.0.1', port: 443 });
  });

  test('starts no server of its own when it is given one', () => {
    const config = parse(
      `${HEAD}${RS}${NODES}[nats]\nurls = ["tls://nats.example:4222"]\ntoken_file = "t"\nsync_interval_always = true\nmonitor_url = "http://127.0.0.1:8222"\n`,
    );
    expect(natsNodes(config)).toEqual([]);
    expect(config.nats.login).toEqual({ kind: 'token', file: '/etc/predastore/t' });
    expect(config.nats.monitorUrls).toEqual(['http://127.0.0.1:8222']);
    expect(config.notices.join()).toContain('[nats] urls');
  });

  test('takes the secret of a credential from a file', () => {
    const auth =
      '[[auth]]\naccess_key_id = "AKIAX"\nsecret_access_key_file = "s"\naccount_id = "000000000000"\n';
    expect(parse(HEAD + RS + NODES + auth).credentials[0]?.secretAccessKey).toBe('secret of s');
  });

  test('reads every_account of a credential', () => {
    const auth = '[[auth]]\naccess_key_id = "AKIAX"\nsecret_access_key = "s"\naccount_id = "000000000000"\n';
    expect(parse(`${HEAD}${RS}${NODES}${auth}every_account = true\n`).credentials[0]?.everyAccount).toBe(
      true,
    );
    expect(parse(HEAD + RS + NODES + auth).credentials[0]?.everyAccount).toBeUndefined();
  });

  test('reads unlimited_list of a credential, and warns that debug_day_seconds is for tests', () => {
    const auth = '[[auth]]\naccess_key_id = "AKIAX"\nsecret_access_key = "s"\naccount_id = "000000000000"\n';
    const whole = parse(
      `${HEAD}${RS}${NODES}[lifecycle]\ndebug_day_seconds = 10\n${auth}unlimited_list = true\n`,
    );
    expect(whole.credentials[0]?.unlimitedList).toBe(true);
    expect(whole.maintenance.lifecycle).toMatchObject({ enabled: true, debugDayMs: 10_000 });
    expect(whole.notices.join()).toContain('debug_day_seconds');
    const usual = parse(HEAD + RS + NODES + auth);
    expect(usual.credentials[0]?.unlimitedList).toBeUndefined();
    expect(usual.maintenance.lifecycle).toEqual({
      enabled: true,
      intervalMs: 60_000,
      deletionsPerSecondMax: 300,
    });
  });

  test('copies of the metadata are made unless the file says otherwise', () => {
    const usual = parse(HEAD + RS + NODES).maintenance.copies;
    expect(usual).toEqual({ enabled: true, intervalMs: 21_600_000, keep: 8, bytesPerSecondMax: 8_388_608 });
    const copies = '[metadata_copies]\nenabled = false\nkeep = 3\ninterval_seconds = 60\n';
    const said = parse(HEAD + RS + NODES + copies).maintenance.copies;
    expect(said).toMatchObject({ enabled: false, keep: 3, intervalMs: 60_000 });
    expect(() => parse(`${HEAD}${RS}${NODES}[metadata_copies]\nkeep = 0\n`)).toThrow('keep');
  });

  test('distinguishes an empty policy from none', () => {
    const auth = '[[auth]]\naccess_key_id = "AKIAX"\nsecret_access_key = "s"\naccount_id = "000000000000"\n';
    expect(parse(HEAD + RS + NODES + auth).credentials[0]?.policy).toBeUndefined();
    expect(parse(`${HEAD}${RS}${NODES}${auth}policy = []\n`).credentials[0]?.policy).toEqual([]);
  });

  test('refuses the name of a snapshot in a policy', () => {
    const auth = '[[auth]]\naccess_key_id = "AKIAX"\nsecret_access_key = "s"\naccount_id = "000000000000"\n';
    const ofSnapshot = 'policy = [{ bucket = "a-snap-7-s3alias", actions = ["s3:GetObject"] }]\n';
    expect(() => parse(`${HEAD}${RS}${NODES}${auth}${ofSnapshot}`)).toThrow('is the name of a snapshot');
  });
});

describe('the [[host]] spelling of existing clusters', () => {
  const host = (id: number): string => `
[[host]]
id = ${id}
bind_addr = "0.0.0.0"
addr = "10.0.0.${id}"
data_dir = "/var/lib/predastore"
tls_cert = "/etc/s/server.pem"
tls_key = "/etc/s/server.key"
encryption_key = "/etc/s/encryption.key"
[[host.node]]
id = ${id * 3}
role = "gate"
port = 8443
[[host.node]]
id = ${id * 3 + 1}
role = "blob"
port = 6660
[[host.node]]
id = ${id * 3 + 2}
role = "meta"
port = 7660
`;
  const unused = `
[ratelimit]
enabled = false
rate = 100
burst = 500
[ratelimit.action."s3:PutObject"]
rate = 50
burst = 200
[iam]
nats_url = "nats://localhost:4222"
nats_token = "t"
master_key_path = "/etc/s/master.key"
access_keys_bucket = "spinifex-iam-access-keys"
[compaction]
interval_seconds = 5
`;

  test('means the same as the other spelling', () => {
    const node = nodeOf(parse(HEAD + RS + host(1) + host(2) + host(3)), 2);
    expect(node).toMatchObject({
      id: 2,
      host: '10.0.0.2',
      storage: { host: '10.0.0.2', port: 6660 },
      natsServer: { port: 7660, clusterPort: 9660 },
      gateway: { host: '0.0.0.0', port: 8443 },
      locations: { dataDirectory: '/var/lib/predastore', encryptionKeyFile: '/etc/s/encryption.key' },
    });
  });

  test('gives blob and meta nodes their own data_dir, and warns of it for a gate', () => {
    const withDirectory = (text: string, role: string): string =>
      text.replace(`role = "${role}"`, `role = "${role}"\ndata_dir = "/mnt/${role}"`);
    const further = '[[host.node]]\nid = 50\nrole = "blob"\nport = 6661\ndata_dir = "/mnt/further"\n';
    const others = HEAD + RS + host(2) + host(3);
    const config = parse(others + withDirectory(withDirectory(host(1), 'blob'), 'meta') + further);
    expect(nodeOf(config, 1).locations).toMatchObject({
      shardDirectory: '/mnt/blob',
      metadataDirectory: '/mnt/meta',
    });
    expect(nodeOf(config, 10_050).locations).toEqual({ shardDirectory: '/mnt/further' });
    expect(parse(others + withDirectory(host(1), 'gate')).notices.join()).toContain('data_dir has no effect');
  });

  test('says which of its settings have no effect', () => {
    const { notices } = parse(HEAD + RS + host(1) + host(2) + host(3) + unused);
    expect(notices).toEqual([]);
    const mistaken = unused.replace('false', 'true').replace('PutObject', 'Put').replace('burst = 500', '');
    expect(parse(HEAD + RS + host(1) + host(2) + host(3) + mistaken).notices).toEqual([
      expect.stringMatching(/^\[ratelimit\] limits nothing/),
      expect.stringMatching(/"s3:Put"\] has no effect/),
    ]);
  });

  test('has rate limits where they are enabled', () => {
    const parsed = (text: string) => parse(HEAD + RS + host(1) + host(2) + host(3) + text).rateLimit;
    expect(parsed(unused)).toBeUndefined();
    const actions = { 's3:PutObject': { rate: 50, burst: 200 } };
    expect(parsed(unused.replace('false', 'true'))).toEqual({ rate: 100, burst: 500, actions });
  });

  test.each([
    ['[repair]\npage_size = 100', '[repair] page_size'],
    ['[s3]\ntls = false\nmin_tls_version = "1.3"', '[s3] min_tls_version'],
    ['[nats]\ninbox_prefix = "mine"', '[nats] inbox_prefix'],
    ['[nats]\nbelieve_leader = true', '[nats] believe_leader'],
    ['[s3]\nmin_tls_version = "1.3"', undefined],
  ])('says what has no effect in %j', (text, setting) => {
    const { notices } = parse(HEAD + RS + host(1) + host(2) + host(3) + text);
    expect(notices.find((notice) => notice.includes('no effect'))?.split(' has no')[0]).toBe(setting);
  });

  test('may serve websites, but not on an origin of the S3 API', () => {
    const parsed = (text: string) =>
      parse(`${HEAD + RS + host(1) + host(2) + host(3)}[website]\n${text}`).website;
    expect(parsed('port = 8081')).toEqual({ port: 8081, tls: false, domains: [] });
    expect(() => parsed('port = 8443')).toThrow(/8443 is a port of the S3 API/);
    expect(() => parsed('port = 80\n[s3]\nhttp_port = 80')).toThrow(/80 is a port of the S3 API/);
    const domains = 'domains = ["example.org"]';
    expect(() => parsed(`port = 80\n${domains}\n[s3]\n${domains}`)).toThrow(/also in \[s3\] domains/);
  });

  test('says where the identities of Spinifex are', () => {
    const parsed = (text: string) => parse(HEAD + RS + host(1) + host(2) + host(3) + text).iam;
    expect(parsed(unused)).toEqual({
      masterKeyFile: '/etc/s/master.key',
      nats: { url: 'nats://localhost:4222', login: { kind: 'token-text', token: 't' } },
      accessKeysBucket: 'spinifex-iam-access-keys',
    });
    expect(parsed('[iam]\nmaster_key_path = "m.key"\n')).toEqual({ masterKeyFile: '/etc/predastore/m.key' });
    expect(parsed('')).toBeUndefined();
    expect(() => parsed('[iam]\nnats_url = "nats://n:4222"\n')).toThrow(/master_key_path/);
    expect(() => parsed('[iam]\nmaster_key_path = "m"\nnats_token = "t"\n')).toThrow(/nats_url/);
  });

  test.each(['', 'port = 7000\n'])(
    'accepts [quic_tickets] with one notice that it has no effect (%j)',
    (keys) => {
      const parsed = (text: string) => parse(HEAD + RS + host(1) + host(2) + host(3) + text);
      expect(parsed(`[quic_tickets]\n${keys}`).notices).toEqual([
        'quic_tickets has no effect: bodies always travel over NATS',
        ...parsed('').notices,
      ]);
    },
  );

  test('accepts seal_workers with a notice that it has no effect', () => {
    const parsed = (text: string) => parse(HEAD + RS + host(1) + host(2) + host(3) + text);
    expect(parsed('').segments).toEqual({ directWrites: true });
    expect(parsed('[segments]\ndirect_writes = false\n').segments.directWrites).toBe(false);
    expect(parsed('[segments]\nseal_workers = 2\n').notices).toContainEqual(
      expect.stringContaining('[segments] seal_workers has no effect'),
    );
    expect(() => parsed('[segments]\nseal_workers = 17\n')).toThrow(/seal_workers/);
  });

  test('sets the interval and the rate of compaction', () => {
    const parsed = (text: string) => parse(HEAD + RS + host(1) + host(2) + host(3) + text).compaction;
    expect(parsed(unused)).toEqual({ intervalMs: 5000, bytesPerS: 64 * 1024 * 1024 });
    expect(parsed('')).toEqual({ intervalMs: 300_000, bytesPerS: 64 * 1024 * 1024 });
    const own = '[compaction]\ninterval_seconds = 2\nrate_mib_per_second = 8\n';
    expect(parsed(own)).toEqual({ intervalMs: 2000, bytesPerS: 8 * 1024 * 1024 });
    expect(() => parsed('[compaction]\nrate_mib_per_second = 0\n')).toThrow(/rate_mib_per_second/);
  });

  test('reads the rate limit, unlimited hours and users of another site', () => {
    const site = (more: string): string => `[[site]]
name = "centre"
endpoint = "https://10.9.0.1:8443"
access_key_id = "AKIACENTRE"
secret_access_key = "secret"
${more}
`;
    const { sites } = parse(HEAD + RS + NODES + site('rate_mib = 10\nfull_speed = "22:00-06:30"'));
    expect(sites).toMatchObject([
      { bytesPerSecondMax: 10 * 1024 ** 2, fullSpeed: { start: 1320, end: 390 } },
    ]);
    for (const wrong of ['full_speed = "22:00-06:00"', 'rate_mib = 0', 'rate_mib = 1\nfull_speed = "24-6"'])
      expect(() => parse(HEAD + RS + NODES + site(wrong))).toThrow(/rate_mib|full_speed/);
    expect(sites[0]).not.toHaveProperty('accounts');
    const limited = parse(HEAD + RS + NODES + site('accounts = []\nbuckets = ["photos-*"]'));
    expect(limited.sites).toMatchObject([{ accounts: [], buckets: ['photos-*'] }]);
    for (const wrong of ['accounts = ["1111"]', 'accounts = "*"', 'buckets = ["a/b"]'])
      expect(() => parse(HEAD + RS + NODES + site(wrong))).toThrow(/accounts|buckets/);
  });

  test('cannot be mixed with the other spelling', () => {
    expect(() => parse(HEAD + RS + NODES + host(7))).toThrow(/one of the two ways/);
  });
});

describe('invalid settings are refused with a helpful message', () => {
  const cases: [string, string, RegExp][] = [
    [
      'a proxy that is no address',
      `${HEAD}${RS}[s3]\ntrusted_proxies = ["10.0.0.0/8", "proxy.local"]\n${NODES}`,
      /\[s3\] trusted_proxies: "proxy\.local" is neither an IP address nor a range/,
    ],
    [
      'an unknown key',
      `${HEAD}${RS}paritty = 1\n${NODES}`,
      /cluster\.toml: \[rs\] paritty: is not a setting/,
    ],
    [
      'an unknown table',
      `${HEAD}${RS}${NODES}[sorage]\n`,
      /sorage: is not a setting.*Did you mean storage\?/,
    ],
    [
      'a typing error rather than what is missing for it',
      `version = 1\nregoin = "r"\n${RS}${NODES}`,
      /cluster\.toml: regoin: is not a setting of Predastore\. Did you mean region\?/,
    ],
    [
      'a typing error far below what is missing',
      `version = 1\n${RS}${NODES}wieght = 2\n`,
      /\[\[storage\]\] #3 wieght: .* Did you mean weight\?/,
    ],
    [
      'a line below the header of another table',
      `version = 1\n${RS}region = "r"\n${NODES}`,
      /\[rs\] region: .* It belongs at the top of the file, before the first \[table\]/,
    ],
    [
      'a setting of another table',
      `${HEAD}${RS}queue_group = "q"\n${NODES}`,
      /\[rs\] queue_group: .* It belongs to nats/,
    ],
    ['no version', `region = "r"\n${RS}${NODES}`, /version: is missing. Write version = 1/],
    ['a future version', `version = 2\nregion = "r"\n${RS}${NODES}`, /version: is not supported/],
    [
      'more shards than nodes',
      `${HEAD}[rs]\ndata = 3\nparity = 2\n${NODES}`,
      /5 but there are 3 storage nodes/,
    ],
    [
      'K below 1',
      `${HEAD}[rs]\ndata = 0\nparity = 1\n${NODES}`,
      /\[rs\] data: must be a whole number from 1/,
    ],
    [
      'K of 2 without parity',
      `${HEAD}[rs]\ndata = 2\nparity = 0\n${NODES}`,
      /one lost node would lose everything/,
    ],
    [
      'a floor below K',
      `${HEAD}${RS}write_floor = 1\n${NODES}`,
      /write_floor: must be a whole number from 2 to 3/,
    ],
    [
      'an id used twice',
      HEAD + RS + NODES.replace('id = 3', 'id = 2'),
      /\[\[storage\]\] #3 id: 2 is used twice/,
    ],
    [
      'an address used twice',
      HEAD + RS + NODES.replace('12.3', '12.2'),
      /127\.11\.12\.2:9991 is used by two/,
    ],
    ['a wildcard address', HEAD + RS + NODES.replace('127.11.12.3', '0.0.0.0'), /is a wildcard address/],
    ['a wildcard address of IPv6', HEAD + RS + NODES.replace('127.11.12.3', '::'), /is a wildcard address/],
    ['a multicast address', HEAD + RS + NODES.replace('127.11.12.3', '224.0.0.1'), /multicast/],
    [
      'half an address',
      HEAD + RS + NODES.replace('127.11.12.3', '127.11.12'),
      /not an IP address or host name/,
    ],
    ['no NATS', HEAD + RS + NODES.replace(/\[\[db\]\][^[]*/, ''), /there is no NATS server/],
    ['node id 0', HEAD + RS + NODES.replace('id = 3', 'id = 0'), /whole number from 1 to 65535/],
    [
      'unsafe sync by accident',
      `${HEAD}${RS}${NODES}[nats]\nsync_interval_always = false\n`,
      /allow_unsafe_sync/,
    ],
    [
      'two ways to log in',
      `${HEAD}${RS}${NODES}[nats]\nurls=["nats://a:1"]\nsync_interval_always=true\ntoken_file="t"\nnkey_seed_file="n"\n`,
      /exactly one/,
    ],
    [
      'a NATS nobody vouches for',
      `${HEAD}${RS}${NODES}[nats]\nurls=["nats://a:1"]\n`,
      /sync_interval_always = true when they do/,
    ],
    [
      'a monitoring port of servers that are ours',
      `${HEAD}${RS}${NODES}[nats]\nmonitor_url = "http://127.0.0.1:8222"\n`,
      /applies only to external NATS servers/,
    ],
    [
      'a monitoring port that is no address',
      `${HEAD}${RS}${NODES}[nats]\nurls=["nats://a:1"]\nsync_interval_always=true\nmonitor_url = "127.0.0.1:8222"\n`,
      /Write it like "http:/,
    ],
    ['credentials in a URL', `${HEAD}${RS}${NODES}[nats]\nurls=["nats://u:p@a:1"]\n`, /without credentials/],
    [
      'a bad bucket name',
      `${HEAD}${RS}${NODES}[[bucket]]\nname = "Bad_Name"\naccount_id = "000000000000"\n`,
      /must consist of lower-case/,
    ],
    [
      'a short account id',
      `${HEAD}${RS}${NODES}[[bucket]]\nname = "good"\naccount_id = "12"\n`,
      /twelve digits/,
    ],
    ['broken TOML', `${HEAD}${RS}[[db]\n`, /cluster\.toml:6:\d+/],
    [
      'a number as text',
      `${HEAD}[rs]\ndata = "2"\nparity = 1\n${NODES}`,
      /must be a whole number from 1 to 32, got "2"/,
    ],
  ];
  test.each(cases)('%s', (_what, text, message) => {
    expect(() => parse(text)).toThrow(message);
    expect(() => parse(text)).toThrow(expect.objectContaining({ code: 'invalid-config' }));
  });

  test('a node that is not in the file', () => {
    expect(() => nodeOf(parse(HEAD + RS + NODES), 9)).toThrow(/Use --node with one of: 1, 2, 3/);
  });
});

test.each([3, 5, 7])('the development configuration of %i nodes is accepted without notices', (nodes) => {
  const config = loadConfig(new URL(`../../../../config/${nodes}node.toml`, import.meta.url).pathname);
  expect(storageNodes(config)).toHaveLength(nodes);
  expect(natsNodes(config)).toHaveLength(nodes);
  expect(config.erasure.dataShards + config.erasure.parityShards).toBe(nodes);
  expect(config.notices).toEqual([]);
});

describe('files', () => {
  test('relative paths are relative to the configuration; a missing file is named', () => {
    const directory = mkdtempSync(join(tmpdir(), 'config-'));
    try {
      const file = join(directory, 'c.toml');
      const auth =
        '[[auth]]\naccess_key_id = "AKIAX"\nsecret_access_key_file = "secret"\naccount_id = "000000000000"\n';
      writeFileSync(file, HEAD + RS + NODES + auth);
      expect(() => loadConfig(file)).toThrow(/secret: the secret cannot be read/);
      writeFileSync(join(directory, 'secret'), 'hidden\n');
      chmodSync(join(directory, 'secret'), 0o600);
      expect(loadConfig(file).credentials[0]?.secretAccessKey).toBe('hidden');
      expect(() => loadConfig(join(directory, 'none.toml'))).toThrow(/the configuration cannot be read/);
    } finally {
      rmSync(directory, { recursive: true });
    }
  });
});

describe('characters that look like a space', () => {
  test.each([
    ['data =\u00a02', /:4:7: TOML does not allow a no-break space \(U\+00A0\)/],
    ['\u00a0data = 2', /:4:1: TOML does not allow a no-break space/],
    ['data = 2\u200b', /:4:9: TOML does not allow an invisible character \(U\+200B\)/],
    ['data = two # a\u00a0comment', /:4:8: .*Correct that line/],
  ])('%j is refused with the cause', (line, message) => {
    expect(() => parse(`${HEAD}[rs]\n${line}\nparity = 1\n${NODES}`)).toThrow(message);
  });
});
