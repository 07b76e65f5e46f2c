// A file that Spinifex writes starts a node even if it has parts that this version does not know.

import { expect, test } from '@jest/globals';
import { unknownVariables } from '../../../../src/tools/cli/s3d-flags.ts';
import { parseConfig } from '../../../../src/contracts/config/load-config.ts';
import { NORTHSTAR_KEY, spinifexFile } from '../../../support/spinifex-files.ts';

const FILE = spinifexFile({ machines: ['10.0.0.1', '10.0.0.2', '10.0.0.3'] });
const RULE = '{ bucket = "northstar", actions = ["s3:ListBucket", "s3:GetObject"] }';

/** Without the tables that it was parsed from. */
function parse(text: string) {
  const source = { file: 'p.toml', directory: '/', overrides: {}, readSecret: () => '' };
  const { input: _, ...config } = parseConfig(text, source);
  return config;
}

function edited(from: string, to: string) {
  expect(FILE).toContain(from);
  const config = parse(FILE.replace(from, to));
  const usual = parse(FILE).notices;
  return { ...config, notices: config.notices.filter((notice) => !usual.includes(notice)) };
}

const after = (line: string, added: string) => edited(line, `${line}\n${added}`);
const appended = (added: string) => edited('[iam]', `${added}\n[iam]`);
const policyOf = ({ credentials }: ReturnType<typeof parse>) =>
  credentials.find(({ accessKeyId }) => accessKeyId === NORTHSTAR_KEY.accessKeyId)?.policy;

test.each([
  ['version = 1', 'novel'],
  ['[rs]', '[rs] novel'],
  ['[[host]]', '[[host]] #1 novel'],
  ['[[host.node]]', '[[host]] #1[[node]] #1 novel'],
  ['[[bucket]]', '[[bucket]] #1 novel'],
  ['[iam]', '[iam] novel'],
  ['[ratelimit]', '[ratelimit] novel'],
  ['[ratelimit.action."s3:PutObject"]', '[ratelimit][action][s3:PutObject] novel'],
])('an unknown key after %s is named, without its value, and changes nothing', (line, place) => {
  for (const added of ['novel = "secret"', 'novel = { deep = [{ er = "secret" }] }']) {
    const notices = [`${place} has no effect: this version does not know it`];
    expect(after(line, added)).toEqual({ ...parse(FILE), notices });
  }
});

test('a file in our own format stays strict', () => {
  const own = 'version = 1\nregion = "r"\n[rs]\ndata = 1\nparity = 0\nnovel = 1';
  expect(() => parse(own)).toThrow('[rs] novel: is not a setting');
  expect(() => parse('version = 2\nregion = "r"')).toThrow('version: is not supported');
});

test('a new version, a new role and an invalid bucket name are warnings', () => {
  expect(edited('version = 1', 'version = 2').notices).toEqual([
    expect.stringContaining('version 2 is unknown'),
  ]);
  const role = edited('[[host.node]]', '[[host.node]]\nid = 70\nrole = "cache"\n[[host.node]]');
  expect(role).toEqual({
    ...parse(FILE),
    notices: [expect.stringContaining('#1 role "cache" is not a role')],
  });
  expect(edited('name = "predastore"', 'name = "A_"').buckets.map(({ name }) => name)).toEqual(['northstar']);
});

test('an error after a skipped entry names the right entry', () => {
  const roles = '[[host.node]]\nrole = "cache"\n[[host.node]]\nid = 70\nrole = "blob"\n[[host.node]]';
  expect(() => edited('[[host.node]]', roles)).toThrow('[[node]] #2 port: is missing');
});

test.each([
  [RULE, `${RULE}, { bucket = "northstar", actions = ["s3:GetObject"], effect = "Deny" }`],
  [RULE, RULE.replace('{', '{ prefix = "zones/",')],
  [`policy = [${RULE}]`, `polcy = [${RULE}]`],
  [`policy = [${RULE}]`, 'policy_document = "{}"'],
])('a policy that is not fully understood allows nothing: %#', (from, to) => {
  const config = edited(from, to);
  expect(policyOf(config)).toEqual([]);
  expect(config.notices).toContainEqual(expect.stringContaining('[[auth]] #2 policy allows nothing'));
});

test('other unknown parts of an access key leave its permissions as they are, and say so', () => {
  const described = after(`access_key_id = "${NORTHSTAR_KEY.accessKeyId}"`, 'expires = 1');
  expect(policyOf(described)).toEqual(policyOf(parse(FILE)));
  expect(described.notices).toContain('[[auth]] #2 expires does not restrict or disable this access key');
  const action = edited(RULE, RULE.replace('[', '["kms:Decrypt", '));
  expect(policyOf(action)).toEqual(policyOf(parse(FILE)));
  expect(action.notices).toEqual([expect.stringContaining('"kms:Decrypt" has no effect')]);
});

test('0 selects the default, as in the Go version', () => {
  const compaction = 'max_bytes_per_sec = 0\nyield_latency_ms = 0\nmax_yield_seconds = 0';
  const zeros = `[compaction]\n${compaction}\n[repair]\nworkers = 0\npage_size = 0\ninterval_seconds = 0`;
  expect(appended(zeros)).toEqual({ ...parse(FILE), notices: [] });
  expect(edited('admin_port = 8660', 'admin_port = 0')).toEqual(edited('admin_port = 8660', ''));
});

test('a compaction interval of 0 still means only when disk space is low', () => {
  expect(appended('[compaction]\ninterval_seconds = 0').compaction.intervalMs).toBe(0);
});

test('the compaction limits are read, and two different rates are refused', () => {
  const { compaction } = appended('[compaction]\nmax_bytes_per_sec = 1000\nyield_latency_ms = 20');
  expect(compaction).toMatchObject({ bytesPerS: 1000, yielding: { latencyMs: 20, totalMsMax: 60_000 } });
  expect(() => appended('[compaction]\nmax_bytes_per_sec = 1000\nrate_mib_per_second = 2')).toThrow(
    'conflicts with rate_mib_per_second',
  );
});

test('known settings without an equivalent say what happens instead', () => {
  expect(after('[rs]', 'hinted_handoff = false').notices).toEqual([
    expect.stringContaining('next free node'),
  ]);
  expect(appended('[meta]\nsnapshot_interval_seconds = 9').notices).toEqual([
    expect.stringContaining('NATS'),
  ]);
});

test('admin_port listens on bind_addr and may not be another port of the host', () => {
  const { nodes } = edited('bind_addr = "10.0.0.1"', 'bind_addr = "0.0.0.0"');
  expect(nodes.map((node) => node.adminListener)).toEqual(
    ['0.0.0.0', '10.0.0.2', '10.0.0.3'].map((host) => ({ host, port: 8660 })),
  );
  for (const port of [8443, 9660])
    expect(() => edited('admin_port = 8660', `admin_port = ${port}`)).toThrow('is used twice on this host');
});

test('the check of variables names an unknown one of Spinifex', () => {
  const known = { SPINIFEX_PREDASTORE_BASE_PATH: '/data', SPINIFEX_PREDASTORE_HOST_ID: '1' };
  expect(unknownVariables({ ...known, SPINIFEX_PREDASTORE_NOVELTY: '1' })).toEqual([
    expect.stringContaining('SPINIFEX_PREDASTORE_NOVELTY has no effect'),
  ]);
});
