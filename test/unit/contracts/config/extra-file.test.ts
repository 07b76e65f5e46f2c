// Our settings live in a file beside Spinifex's, because Spinifex refuses them in its own.

import { mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { loadConfig } from '../../../../src/contracts/config/load-config.ts';
import { checkConfigFile } from '../../../../src/cluster/doctor/config-file.ts';
import { NORTHSTAR_KEY, SYSTEM_KEY, spinifexFile } from '../../../support/spinifex-files.ts';

const machines = ['10.0.0.1', '10.0.0.2', '10.0.0.3'];
const SHARED = spinifexFile({ machines });
/** Leaves some keys of its entries to the extra file. */
const BARE = SHARED.replace(/^(tls_ca|admin_port|endpoint_port) = .*\n/gm, '');
let directory = '';
const pathOf = (name: string) => join(directory, name);

beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'extra-file-'));
});
afterEach(() => rmSync(directory, { recursive: true }));

/** The notices are without the directory, and without the one about the system key. */
function load({
  main = SHARED,
  extra,
  name = 'predastore',
}: {
  main?: string;
  extra?: string;
  name?: string;
}) {
  writeFileSync(pathOf(`${name}.toml`), main);
  if (extra !== undefined) writeFileSync(pathOf(`${name}.extra.toml`), extra);
  const config = loadConfig(pathOf(`${name}.toml`));
  const notices = config.notices.filter((notice) => !notice.includes('may act in every account'));
  return { ...config, notices: notices.map((notice) => notice.replaceAll(`${directory}/`, '')) };
}

function after(line: string, added: string, text = SHARED) {
  expect(text).toContain(line);
  return text.replace(line, `${line}\n${added}`);
}

describe('the extra file', () => {
  test('means what its keys mean in the shared file, without a warning', () => {
    const tables = '[website]\nport = 8081\n[s3]\nworkers = 2\n[access_log]\nfile = "access.log"\n';
    const action = '[ratelimit.action."s3:GetObject"]\nrate = 0.5\nburst = 1\n';
    const bucket = '[[bucket]]\nname = "more"\naccount_id = "000000000007"\n';
    const key = `access_key_id = "${NORTHSTAR_KEY.accessKeyId}"`;
    const edits = [
      ['version = 1', 'transport = "tls"'],
      ['[rs]', 'write_floor = 3'],
      ['addr = "10.0.0.2"', 'admin_port = 8660\ntls_ca = "/ca.pem"'],
      ['[[host.node]]\nid = 2', 'endpoint_port = 8444'],
      [key, 'display_name = "DNS"'],
    ] as const;
    const main = edits.reduce((text, [line, added]) => after(line, added, text), BARE);
    const inOneFile = load({ main: main + tables + action + bucket });
    const host = '[[host]]\nid = 2\nadmin_port = 8660\ntls_ca = "/ca.pem"\n';
    const entries = `${host}[[host.node]]\nid = 2\nendpoint_port = 8444\n[[auth]]\n${key}\ndisplay_name = "DNS"\n`;
    const config = load({
      main: BARE,
      extra: `transport = "tls"\n[rs]\nwrite_floor = 3\n${tables}${action}${bucket}${entries}`,
    });
    expect(config).toEqual({ ...inOneFile, notices: [] });
    expect(config.nodes.map(({ endpointPort }) => endpointPort)).toEqual([undefined, 8444, undefined]);
    expect(config.accessLog.file).toBe(pathOf('access.log'));
  });

  test('wins, and the warning names each replaced key without its value', () => {
    const key = `[[auth]]\naccess_key_id = "${NORTHSTAR_KEY.accessKeyId}"\nsecret_access_key = "other"\npolicy = []`;
    const config = load({ extra: `version = 1\n[ratelimit]\nenabled = true\nrate = 100\n${key}` });
    expect(config.rateLimit).toMatchObject({ rate: 100, burst: 500 });
    expect(config.credentials[1]).toMatchObject({ secretAccessKey: 'other', policy: [] });
    expect(config.notices).toEqual(
      ['[ratelimit] enabled', '[[auth]] #1 secret_access_key', '[[auth]] #1 policy'].map(
        (place) =>
          `predastore.extra.toml: ${place} replaces the value in predastore.toml. Keep one of the two`,
      ),
    );
  });

  test('adds keys after the system key, and has its secret files checked', () => {
    writeFileSync(pathOf('secret'), 'of-the-file\n', { mode: 0o604 });
    const key = 'access_key_id = "MORE"\naccount_id = "000000000000"\nsecret_access_key_file = "secret"';
    const { credentials, notices } = load({ extra: `[[auth]]\n${key}` });
    expect(credentials.filter(({ systemKey }) => systemKey)).toMatchObject([SYSTEM_KEY]);
    expect(credentials[2]?.secretAccessKey).toBe('of-the-file');
    expect(notices).toEqual([expect.stringContaining('secret: everybody on this machine can read')]);
    const { furtherFiles } = checkConfigFile(pathOf('predastore.toml'));
    expect(furtherFiles).toEqual([pathOf('predastore.extra.toml'), pathOf('secret')]);
  });

  test.each([
    ['[s3', ':1:'],
    ['[s3]\nworker = 2', ': [s3] worker: is not a setting of Predastore. Did you mean workers?'],
    ['[s3]\nworkers = 99', ': [s3] workers: must be a whole number'],
    ['[website]', ': [website] port: is missing'],
    ['[rs]\nwrite_floor = 9', ': [rs] write_floor: must be'],
    ['iam = 1', ': iam: must be a table'],
    ['[auth]', ': auth: must be an array of tables'],
    ['[[host]]\nid = 3\nadmin_port = 8443', ': [[host]] #1 admin_port: 8443 is used twice'],
    ['[[host]]\nid = 9\nadmin_port = 8660', ': [[host]] #1 addr: is missing'],
    ['[[host]]\nadmin_port = 8660', ': [[host]] #1 id: is missing'],
    ['[[host]]\nid = 3\n[[host]]\nid = 3', ': [[host]] #2 id: 3 is used twice'],
    ['[[host]]\nid = 2\nnode = [{ id = 2, endpoint_port = 1 }]', ': [[host]] #1 tls_ca: is missing'],
    [
      '[[auth]]\naccess_key_id = "ABC"\naccount_id = "000000000007"\npolicy = [{}]',
      ': [[auth]] #1[[policy]] #1',
    ],
    ['[[storage]]\nid = 9', ': storage: conflicts with [[host]]'],
    ['[rs]\ndata = 3', ': [rs]: data + parity is 4'],
  ])('is named in the error for %j', (extra, problem) => {
    expect(() => load({ main: BARE, extra })).toThrow(`${pathOf('predastore.extra.toml')}${problem}`);
    const { checks } = checkConfigFile(pathOf('predastore.toml'));
    expect(checks).toMatchObject([{ result: 'failed', remedy: expect.stringContaining(problem) }]);
  });

  test('is named in a warning about its keys, but not in an error of the shared file', () => {
    const extra = '[[host]]\nid = 3\ntls_ca = "/ca.pem"';
    expect(load({ main: BARE, extra }).notices).toEqual([
      expect.stringMatching(/^predastore.extra.toml: ..host.. #1 tls_ca/),
    ]);
    const main = SHARED.replace('\naddr = "10.0.0.3"', '\naddr = 3');
    expect(() => load({ main, extra })).toThrow('predastore.toml: [[host]] #3 addr: must be');
  });

  test('is an error if it cannot be read', () => {
    symlinkSync('missing', pathOf('predastore.extra.toml'));
    expect(() => load({})).toThrow('predastore.extra.toml: the configuration cannot be read');
  });

  test('is not a complete configuration that has its name, nor a neighbour of our own format', () => {
    const alone = load({});
    const notices = [expect.stringContaining('predastore.extra.toml has no effect')];
    expect(load({ extra: `${SHARED}[website]\nport = 8081` })).toEqual({ ...alone, notices });
    const node = 'id = 1\nhost = "127.0.0.1"';
    const main = `version = 1\nregion = "r"\n[rs]\ndata = 1\nparity = 0\n[[db]]\n${node}\nport = 1\n[[storage]]\n${node}\nport = 2`;
    expect(load({ main, name: 'own' })).toEqual(load({ main, name: 'own', extra: 'not TOML' }));
  });
});

describe('a key that Spinifex refuses in the shared file', () => {
  const SITE = 'name = "b"\nendpoint = "https://b"\naccess_key_id = "ABC"\nsecret_access_key = "secret"';

  test.each([
    ['[website]', `${SHARED}[website]\nport = 8081`],
    ['[nats]', `${SHARED}[nats]`],
    ['[[site]]', `${SHARED}[[site]]\n${SITE}`],
    ['[s3] domains', `${SHARED}[s3]\ndomains = ["s3.example.org"]`],
    ['[iam] nats_tls_ca', `${SHARED}nats_tls_ca = "/ca.pem"`],
    ['transport', after('version = 1', 'transport = "tls"')],
    ['[rs] write_floor', after('[rs]', 'write_floor = 3')],
    ['[[auth]] email', SHARED.replaceAll('[[auth]]', '[[auth]]\nemail = "a@example.org"')],
    ['the fraction in [ratelimit.action.s3:PutObject] rate', SHARED.replace('rate = 50', 'rate = 0.5')],
  ])('is named with the file to move it to: %s', (name, main) => {
    const effect = 'makes Spinifex report the store as unreachable';
    expect(load({ main }).notices).toEqual([
      `${name} in predastore.toml ${effect}. Move it to predastore.extra.toml`,
    ]);
    const details = checkConfigFile(pathOf('predastore.toml')).checks.map(({ detail }) => detail);
    expect(details).toContainEqual(
      expect.stringContaining(`${name} in ${pathOf('predastore.toml')} ${effect}`),
    );
  });

  test('may come from a later Spinifex if we do not know it, and is none that the Go version has', () => {
    const later = spinifexFile({ machines, hasOptionalSettings: true });
    const { notices } = load({ main: after('[repair]', 'max_mib_per_second = 5', later) });
    expect(notices.filter((notice) => notice.includes('as unreachable'))).toEqual([
      expect.stringMatching(/^\[repair\] max_mib_per_second in predastore.toml makes Spinifex report/),
      expect.stringMatching(/Unless a later Spinifex wrote them.*toml: \[not_yet_invented\]$/),
    ]);
    expect(notices.join()).not.toContain('Did you mean');
  });

  test('causes no warning in a file that Spinifex does not read', () => {
    const website = '[website]\nport = 8081';
    expect(load({}).notices).toEqual([]);
    expect(load({ main: SHARED + website, name: 'moving' }).notices).toEqual([]);
    expect(load({ main: SHARED.slice(0, SHARED.indexOf('[iam]')) + website }).notices).toEqual([]);
  });
});
