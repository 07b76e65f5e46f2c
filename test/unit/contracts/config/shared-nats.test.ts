import { expect, test } from '@jest/globals';
import { parseConfig } from '../../../../src/contracts/config/load-config.ts';
import {
  chooseSharedNats,
  sharedNatsInForce,
} from '../../../../src/contracts/config/shared-nats-settings.ts';
import { withStoredSettings } from '../../../../src/contracts/config/stored-settings.ts';

const FILE = `version = 1\nregion = "r"\n[rs]\ndata = 1\nparity = 0
[[db]]\nid = 1\nhost = "192.0.2.1"\nport = 7660\n[[storage]]\nid = 1\nhost = "192.0.2.1"\nport = 9991\n`;
const IAM =
  '[iam]\nmaster_key_path = "/k"\nnats_url = "nats://192.0.2.9:4222"\nnats_token = "t"\nnats_tls_ca = "/ca"\n';

/** As in a node, the choice is made from the file, before the stored settings are read. */
function choose(tables, text?, stored = {}) {
  const config = parseConfig(FILE + tables, {
    file: 'c.toml',
    directory: '/etc',
    overrides: {},
    readSecret: () => '',
  });
  const choice = chooseSharedNats(config, config.nodes[0], text && { text, from: '--shared-nats' });
  const { nats } = withStoredSettings(config, config.nodes[0], stored).config;
  return { ...choice, settings: choice.settings && sharedNatsInForce(choice.settings, nats) };
}

test('nothing is shared unless it is asked for', () => {
  expect([choose(IAM), choose(`${IAM}[shared_nats]\n`, 'off')]).toEqual([{}, {}]);
});

test('the flag or an empty table selects the server, login and CA of [iam]', () => {
  const settings = {
    ...{ urls: ['nats://192.0.2.9:4222'], login: { kind: 'token-text', token: 't' }, tls: { caFile: '/ca' } },
    ...{ trust: 'header', events: true, queueGroup: 'predastore', replyPrefixes: ['_INBOX', '_R_.'] },
  };
  expect([choose(IAM, 'iam'), choose(`${IAM}[shared_nats]\n`)]).toEqual([{ settings }, { settings }]);
});

test("other servers get the login of the table, and never Spinifex's token", () => {
  expect(choose(IAM, 'nats://a:1, tls://b:2').settings).toMatchObject({
    ...{ urls: ['nats://a:1', 'tls://b:2'], login: { kind: 'none' }, tls: undefined },
  });
  const table = '[shared_nats]\nurls = ["nats://c:3"]\ncredentials_file = "s.creds"\n';
  const login = { kind: 'credentials', file: '/etc/s.creds' };
  expect(choose(table).settings).toMatchObject({ urls: ['nats://c:3'], login });
  expect(choose(table, 'nats://a:1').settings).toMatchObject({ urls: ['nats://a:1'], login });
});

test('a cluster that requires signatures requires them there too, and keeps its events to itself', () => {
  const signed = '[nats]\ntrust = "signed"\n';
  expect(choose(signed, 'nats://a:1').settings).toMatchObject({ trust: 'signed', events: false });
  expect(choose(`${signed}[shared_nats]\nevents = true\n`, 'nats://a:1').settings.events).toBe(true);
});

test('a stored nats.trust applies there too, unless the table has its own', () => {
  const settingsOf = (tables) => choose(tables, 'nats://a:1', { 'nats.trust': 'signed' }).settings;
  expect(settingsOf('')).toMatchObject({ trust: 'signed', events: false });
  expect(settingsOf('[shared_nats]\ntrust = "header"\n')).toMatchObject({ trust: 'header', events: true });
});

test.each([
  ['', 'tls://192.0.2.1:7660'],
  ['[nats]\nurls = ["nats://a:1"]\nsync_interval_always = true\n', 'nats://b:1,nats://a:1'],
  ['[iam]\nmaster_key_path = "/k"\n', 'iam'],
])("the cluster's own system is not served twice: %j %s", (tables, text) => {
  expect(choose(tables, text)).toEqual({ notice: expect.stringContaining("the cluster's own NATS system") });
});

test('mistakes are refused without repeating a password', () => {
  expect(() => choose('', 'iam')).toThrow('needs the NATS server of [iam]');
  expect(() => choose('', 'nats://user:hunter2@a:1')).toThrow(/^(?!.*hunter2).*Credentials belong in/);
  expect(() => choose(`${IAM}[shared_nats]\ntoken_file = "t"\n`)).toThrow('but no urls');
  expect(() => choose(`${IAM}[shared_nats]\ntoken_file = "t"\n`, 'iam')).toThrow('but no urls');
  expect(() => choose('[shared_nats]\nreply_prefixes = ["_INBOX.>"]\n')).toThrow('the start of a subject');
});
