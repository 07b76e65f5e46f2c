// Which settings the cluster may store, and how a node combines them with its file.

import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from '@jest/globals';
import { readLayoutCopy } from '../../../src/cluster/layout/layout-copy.ts';
import { AppliedSettings } from '../../../src/cluster/layout/applied-settings.ts';
import { describeFile, fileDifferences } from '../../../src/cluster/layout/file-differences.ts';
import { settingsHandlers } from '../../../src/cluster/settings/settings-admin.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { endpointNames } from '../../../src/net/pki/certificates.ts';
import { loadConfig, parseConfig } from '../../../src/contracts/config/load-config.ts';
import { keyRefusal, settingKey } from '../../../src/contracts/config/setting-keys.ts';
import { parseValue } from '../../../src/contracts/config/stored-settings.ts';

const HEAD = `version = 1\nregion = "r"\ncluster_id = "${'a'.repeat(32)}"\n`;
const STORAGE = '[[storage]]\nid = 1\nhost = "192.0.2.1"\nport = 9991\n';
const GATEWAY = '[[gateway]]\nid = 1\nhost = "192.0.2.1"\n';
const SECRET = 'secret-of-twenty-chars';

function fileWith(tail = '', node = STORAGE, overrides = {}) {
  const source = { file: 'absent.toml', directory: '/', overrides, readSecret: () => SECRET };
  return parseConfig(HEAD + node + tail, source);
}

function applied(config, stored, more = {}) {
  return new AppliedSettings({ config, node: config.nodes[0], ...more }, stored);
}

describe('a key', () => {
  test.each([
    ['s3.domian', /no setting "s3.domian". Did you mean s3.domains\?/],
    ['grace_seconds', /Did you mean reclaim.grace_seconds or orphans.grace_seconds\?/],
    ['__proto__.x', /no setting/],
    ['ratelimit.action.*.rate', /no setting/],
    ['s3', /no setting/],
    ['rs.parity', /predastore rs set/],
    ['auth.secret_access_key', /predastore key/],
    ['s3.port', /belongs to one machine.*Set \[s3\] port in the configuration file of that node/],
    ['s3.metrics_token_file', /one machine/],
    ['iam.nats_token', /one machine/],
    ['nats.system.password_file', /one machine/],
    ['access_log.file', /one machine/],
    ['region', /file of every node/],
    ['nats.allow_unsafe_sync', /file of every node/],
    ['repair.page_size', /no effect/],
  ])('%s cannot be stored', (key, message) => {
    expect(keyRefusal(key, { toChange: true })).toMatch(message);
  });

  test.each([
    ['s3.domains', 'a.org, b.org', ['a.org', 'b.org']],
    ['s3.domains', '["a.org"]', ['a.org']],
    ['s3.domains', '', []],
    ['s3.unlimited_list_accounts', '123456789012', ['123456789012']],
    ['s3.ceph_account', '123456789012', '123456789012'],
    ['s3.min_tls_version', '1.3', '1.3'],
    ['s3.console', 'false', false],
    ['ratelimit.action.s3:PutObject.rate', '0.5', 0.5],
  ])('%s takes %j', (key, text, value) => {
    expect(keyRefusal(key, { toChange: true })).toBeUndefined();
    expect(parseValue(settingKey(key), text)).toEqual({ value });
  });

  test.each([
    ['repair.workers', '0', /^repair.workers: must be a whole number from 1 to 64, got 0/],
    ['s3.console', 'no', /must be true or false, got "no". Correct it/],
    ['s3.trusted_proxies', '10.0.0.1,x', /"x" is neither/],
    ['s3.signature_v2', 'null', /Use one of/],
    ['s3.public_endpoint', 's3.example.org', /not an http or https URL/],
    ['s3.public_endpoint', 'https://s3.example.org/bucket', /without a path/],
    ['s3.public_endpoint', 'https://0.0.0.0', /wildcard address/],
    ['s3.default_cors_origins', 'https://app.example.org/', /not an origin/],
  ])('%s refuses %j', (key, text, message) => {
    expect(parseValue(settingKey(key), text).problem).toMatch(message);
  });
});

describe('a node', () => {
  test('takes the stored format over its file, and names the line that it replaces', () => {
    const file = fileWith('[s3]\ndomains = ["old.org"]\nmetrics_token_file = "t"\n[repair]\nworkers = 5\n');
    const golden = { path: fileURLToPath(new URL('../../golden/settings', import.meta.url)) };
    const settings = applied(file, readLayoutCopy(golden, { file: 'f' }).settings);
    expect(settings.config).toMatchObject({
      file: 'absent.toml',
      s3: { domains: ['s3.example.org'], metricsToken: SECRET },
      reclaim: { graceMs: 1_200_000 },
      nats: { trust: 'signed' },
      maintenance: { scrub: { enabled: false }, repair: { workers: 5 } },
    });
    expect(settings.problems()).toEqual([]);
    expect(settings.notices()).toEqual([expect.stringMatching(/^\[s3\] domains = \["old.org"\].*no effect/)]);
  });

  test('keeps the domains of its file and the public endpoint in its certificate', () => {
    const file = fileWith('[s3]\ndomains = ["s3.ns.svc"]\n', STORAGE, { publicEndpoint: 'https://[::2]:9' });
    const namesWith = (stored) => endpointNames(applied(file, stored).config, []);
    expect(namesWith({ 's3.domains': ['a.org'] })).toEqual(['a.org', '*.a.org', 's3.ns.svc', '::2']);
    expect(namesWith({ 's3.domains': [], 's3.public_endpoint': 'http://b.org' })).toEqual([
      's3.ns.svc',
      'b.org',
    ]);
  });

  test('leaves out and reports what it cannot use, and keeps the rest', () => {
    const settings = applied(fileWith('[website]\nport = 81\ndomains = ["a.org"]\n'), {
      'later.key': { any: 1 },
      's3.port': 1,
      's3.domains': ['a.org'],
      'repair.workers': 1000,
      'watermark.full_fraction': 0.3,
      'watermark.near_full_fraction': 0.4,
    });
    expect(settings.config.watermark).toEqual({
      full: 0.3,
      nearFull: 0.4,
      isFullLimited: false,
      isNearFullLimited: false,
    });
    expect(settings.config.nodes[0].gateway.port).toBe(8443);
    const named = settings.problems().map((sentence) => /config unset (\S+)"/.exec(sentence)[1]);
    expect(named.sort()).toEqual(['later.key', 'repair.workers', 's3.domains', 's3.port']);
    expect(settings.objectionsTo({ 'later.key': { any: 1 } })).toEqual([]);
    expect(settings.objectionsTo({ 'watermark.full_fraction': 0.3 })).toEqual([
      expect.stringContaining('is above near_full_fraction'),
    ]);
  });

  test('applies a live setting at once, and keeps the others until a restart', () => {
    const settings = applied(fileWith(), { 'repair.workers': 3 });
    settings.take({ 'reclaim.grace_seconds': 900, 'scrub.period_days': 30, 's3.console': false });
    expect(settings.config).toMatchObject({
      reclaim: { graceMs: 900_000 },
      s3: { console: true },
      maintenance: { repair: { workers: 3 } },
    });
    expect(settings.pending).toEqual(['s3.console', 'repair.workers']);
    settings.take({ 'repair.workers': 3 });
    expect(settings.config.reclaim.graceMs).toBe(600_000);
    expect(settings.problems()).toEqual([]);
  });

  test('without storage takes only the settings of a gateway', () => {
    const settings = applied(fileWith('', GATEWAY), { 'repair.workers': 3, 's3.workers': 2 });
    expect(settings.config.s3.workers).toBe(2);
    expect(settings.problems()).toEqual([]);
  });

  test('says so if it is told to ignore the cluster', () => {
    const settings = applied(fileWith(), { 's3.console': false }, { ignoresClusterSettings: true });
    settings.take({ 's3.console': false, 'repair.max_mib_per_second': 1 });
    expect(settings.states().filter(({ source }) => source === 'cluster')).toEqual([]);
    expect(settings.config).toMatchObject({ s3: { console: true } });
    expect(settings.problems()).toEqual([expect.stringContaining('ignores the settings of the cluster')]);
  });

  test('deletes nothing earlier because it ignores the cluster', () => {
    const stored = {
      'lifecycle.enabled': false,
      'metadata_copies.interval_seconds': 604_800,
      'metadata_copies.keep': 50,
      'orphans.enabled': false,
      'orphans.grace_seconds': 86_400,
      'reclaim.grace_seconds': 86_400,
    };
    const settings = applied(fileWith(), stored, { ignoresClusterSettings: true });
    expect(settings.states()).toEqual(applied(fileWith(), stored).states());
    settings.take({ ...stored, 'reclaim.grace_seconds': 900, 'metadata_copies.keep': 60 });
    expect(settings.pending).toEqual(['metadata_copies.keep']);
    expect(settings.config).toMatchObject({ reclaim: { graceMs: 900_000 } });
  });

  test('reports an edit of its file, unless the cluster sets that key', async () => {
    const directory = await mkdtemp(join(tmpdir(), 'predastore-settings-'));
    const write = (tail) => writeFile(join(directory, 'c.toml'), HEAD + STORAGE + tail, { mode: 0o600 });
    try {
      await write('[repair]\nworkers = 5\n');
      const settings = applied(loadConfig(join(directory, 'c.toml')), { 'repair.workers': 3 });
      await write('');
      expect(settings.problems()).toEqual([]);
      await write('[s3]\nport = 9000\n');
      expect(settings.problems()).toEqual([
        expect.stringContaining('restart to apply the edit of s3.port in'),
      ]);
      await write('[s3]\nprot = 1\n');
      expect(settings.problems()).toEqual([expect.stringContaining('would not start')]);
    } finally {
      await rm(directory, { recursive: true });
    }
  });
});

describe('the files of two nodes', () => {
  const described = (config) => describeFile(config, config.nodes[0], Buffer.alloc(32, 7));
  const differences = (one, other, record?) =>
    fileDifferences(described(one), [{ id: 2, settings: described(other) }], record).map(
      (sentence) => /differs in (.*) from/.exec(sentence)[1],
    );

  test('differ in every shared setting, but not in addresses, written defaults, unused or stored settings', () => {
    const one = fileWith('[s3]\nport = 9000\ndomains = ["a.org"]\n[reclaim]\ngrace_seconds = 900\n');
    const other = fileWith('[scrub]\nperiod_days = 30\n[website]\nport = 8080\n[quic_tickets]\n');
    expect(differences(one, other)).toEqual(['[s3] domains', '[reclaim] grace_seconds', '[website]']);
    expect(differences(one, other, { settings: { 's3.domains': [] } })).not.toContain('[s3] domains');
    expect(differences(one, fileWith('', GATEWAY))).toEqual(['[s3] domains']);
  });

  test('are compared and shown without their secrets', () => {
    const file = fileWith(`[s3]\nmetrics_token_file = "t"
[iam]\nmaster_key_path = "k"\nnats_url = "nats://192.0.2.9:4222"\nnats_token = "${SECRET}"
[[site]]\nname = "s"\nendpoint = "https://192.0.2.9"\naccess_key_id = "AKID"\nsecret_access_key = "${SECRET}"\n`);
    expect(differences(file, fileWith())).toEqual(['[iam]', '[s3] metrics_token_file', '[[site]]']);
    expect(JSON.stringify([described(file), applied(file).states()])).not.toContain(SECRET);
  });
});

test('nothing is stored while the files of Spinifex describe the cluster', async () => {
  const members = { readCluster: async () => undefined };
  const admin = settingsHandlers(
    { layout: { file: { hostEntries: true } }, members },
    { logger: silentLogger },
  );
  await expect(admin.AdminChangeSetting({ key: 'repair.workers', value: '3' })).rejects.toThrow(
    /extra\.toml/,
  );
});
