import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterAll, describe, expect, test } from '@jest/globals';
import { parseS3dFlags, s3dHelp } from '../../../../src/tools/cli/s3d-flags.ts';
import { resolveSettings } from '../../../../src/tools/cli/s3d-settings.ts';
import { unusedTracingVariables } from '../../../../src/base/platform/tracing/unused-variables.ts';

const CONFIG = fileURLToPath(new URL('../../../../config/3node.toml', import.meta.url));
const COMPLETE = ['--config', CONFIG, '--node', '2', '--base-path', '/data', '--encryption-key-file', '/key'];

/** Hosts as the Go version has them: `count` machines with all roles. */
function hostFile(count: number): string {
  const hosts = Array.from({ length: count }, (_, index) => {
    const ports = { gate: 8443, blob: 6660, meta: 7660 };
    const nodes = Object.entries(ports).map(
      ([role, port], at) => `[[host.node]]\nid = ${index * 3 + at + 1}\nrole = "${role}"\nport = ${port}\n`,
    );
    return `[[host]]
id = ${index + 1}
addr = "10.0.0.${index + 1}"
bind_addr = "0.0.0.0"
data_dir = "/var/lib/data"
encryption_key = "/etc/encryption.key"
tls_cert = "/etc/server.pem"
tls_key = "/etc/server.key"
${nodes.join('')}`;
  });
  const file = join(directory, `${count}host.toml`);
  writeFileSync(file, `version = 1\nregion = "r"\n[rs]\ndata = 1\nparity = 0\n${hosts.join('')}`);
  return file;
}

const directory = mkdtempSync(join(tmpdir(), 's3d-settings-'));
afterAll(() => rmSync(directory, { recursive: true }));
const ONE_HOST = hostFile(1);
const THREE_HOSTS = hostFile(3);
const HOST_FILE = ['--config', ONE_HOST];

function run(args: string[], environment: Record<string, string> = {}, names?: string[]) {
  return resolveSettings(
    parseS3dFlags(args).flags,
    { PREDASTORE_CONFIG_DIR: directory, ...environment },
    names,
  );
}

describe('flags', () => {
  test('that have no effect are named in the log', () => {
    const addresses = ['--host', '10.0.0.8', '--gate-bind-addr', '10.0.0.9'];
    const { settings, notices } = run([...COMPLETE, ...addresses, '--metadata-path', '']);
    expect(settings.metadataPath).toBeUndefined();
    expect(notices).toEqual([
      '--host has no effect with --gate-bind-addr',
      '--metadata-path has no effect: its value is empty',
    ]);
  });

  test('name node, data and key; the S3 endpoint may be moved', () => {
    const { settings, logLevel } = run([...COMPLETE, '--host', '0.0.0.0', '--port', '443']);
    expect(settings.node.id).toBe(2);
    expect(settings.node.gateway).toEqual({ host: '0.0.0.0', port: 443 });
    expect(settings).toMatchObject({ basePath: '/data', encryptionKeyFile: '/key' });
    expect(settings.tls).toBeUndefined();
    expect(logLevel).toBe('info');
  });

  test('may be written with one dash and with =', () => {
    const single = COMPLETE.map((arg) => arg.replace(/^--/, '-'));
    expect(run([...single, '-port=444', '-debug'])).toMatchObject({
      logLevel: 'debug',
      settings: { node: { gateway: { port: 444 } } },
    });
  });

  test('--help and --version need nothing else', () => {
    expect(parseS3dFlags(['-help']).flags.help).toBe(true);
    expect(parseS3dFlags(['-h']).flags.help).toBe(true);
    expect(parseS3dFlags(['--version']).flags.version).toBe(true);
  });
});

describe('precedence', () => {
  test('a flag overrides its variables, and a Predastore variable overrides a generic one', () => {
    const variables = { PREDASTORE_NODE: '1', NODE: '3', PREDASTORE_PORT: '9000', PORT: '3000', HOST: 'x' };
    expect(run(COMPLETE, variables).settings.node).toMatchObject({ id: 2, gateway: { port: 9000 } });
    const others = COMPLETE.toSpliced(2, 2);
    expect(run(others, variables).settings.node.id).toBe(1);
    expect(run([...others, '--port', '443'], { NODE: '3', PORT: '3000' }).settings.node).toMatchObject({
      id: 3,
      gateway: { port: 443 },
    });
  });

  test('a variable overrides the configuration', () => {
    expect(run(COMPLETE, { PORT: '9443' }).settings.node.gateway?.port).toBe(9443);
    expect(run(HOST_FILE, { PREDASTORE_DATA_DIR: '/other', TLS_CERT: '/c' }).settings).toMatchObject({
      basePath: '/other',
      tls: { certFile: '/c', keyFile: '/etc/server.key' },
    });
  });

  test('every flag has a variable', () => {
    const environment = {
      PREDASTORE_CONFIG: CONFIG,
      PREDASTORE_NODE: '3',
      PREDASTORE_BASE_PATH: '/data',
      PREDASTORE_ENCRYPTION_KEY_FILE: '/key',
      PREDASTORE_PREVIOUS_ENCRYPTION_KEY_FILE: '/before',
      PREDASTORE_CLUSTER_KEY_FILE: '/cluster',
      PREDASTORE_HOST: '0.0.0.0',
      PREDASTORE_PORT: '443',
      PREDASTORE_TLS_CERT: '/c',
      PREDASTORE_TLS_KEY: '/k',
      PREDASTORE_LOG_LEVEL: 'WARN',
      PREDASTORE_VERSION: 'latest',
    };
    expect(run([], environment)).toMatchObject({
      logLevel: 'warn',
      settings: {
        node: { id: 3, gateway: { host: '0.0.0.0', port: 443 } },
        basePath: '/data',
        encryptionKeyFile: '/key',
        previousEncryptionKeyFile: '/before',
        clusterKeyFile: '/cluster',
        tls: { certFile: '/c', keyFile: '/k' },
      },
    });
    expect(run([], { ...environment, PREDASTORE_LOG_LEVEL: '', PREDASTORE_DEBUG: '1' }).logLevel).toBe(
      'debug',
    );
    expect(run(['--debug'], environment).logLevel).toBe('debug');
  });

  test('a variable that is empty, or meant for another program, is ignored', () => {
    expect(run(COMPLETE, { PREDASTORE_PORT: '', PORT: '' }).settings.node.gateway?.port).toBe(8443);
    // Kubernetes tells every container of a service that is named "predastore".
    const service = { PREDASTORE_PORT: 'tcp://10.96.0.7:8443', PREDASTORE_SERVICE_HOST: '10.96.0.7' };
    expect(run(COMPLETE, service).settings.node.gateway?.port).toBe(8443);
    const unnamed = COMPLETE.toSpliced(2, 2);
    expect(() => run(unnamed, { NODE: '/usr/bin/node' })).toThrow(/several nodes/);
  });
});

describe('the command line of the Go version', () => {
  test('-host N says which [[host]] this is', () => {
    const rest = ['-data-dir', '/d', '-encryption-key', '/k', '-log-level', 'INFO'];
    const command = run(['-config', THREE_HOSTS, '-host', '2', ...rest]);
    expect(command).toMatchObject({
      logLevel: 'info',
      settings: { node: { id: 2, gateway: { host: '0.0.0.0' } }, basePath: '/d', encryptionKeyFile: '/k' },
    });
    const both = [...HOST_FILE, '--node', '1', '--host', '2'];
    expect(() => run(both)).toThrow(/--node 1 and --host 2 name two nodes/);
  });

  test('-host ADDR is where S3 listens, as it always was here', () => {
    expect(run([...HOST_FILE, '-host', '127.0.0.9']).settings.node).toMatchObject({
      id: 1,
      gateway: { host: '127.0.0.9' },
    });
  });

  test('-gate-bind-addr wins over -bind-addr, and both over the file', () => {
    const hostOf = (...args: string[]) => run([...HOST_FILE, ...args]).settings.node.gateway?.host;
    expect(hostOf()).toBe('0.0.0.0');
    expect(hostOf('-bind-addr', '127.0.0.2')).toBe('127.0.0.2');
    expect(hostOf('-bind-addr', '127.0.0.2', '-gate-bind-addr', '127.0.0.3')).toBe('127.0.0.3');
  });

  test('the variables of Spinifex are taken as they are', () => {
    const unit = {
      SPINIFEX_PREDASTORE_CONFIG_PATH: ONE_HOST,
      SPINIFEX_PREDASTORE_BASE_PATH: '/var/lib/spinifex/predastore/',
      SPINIFEX_PREDASTORE_TLS_CERT: '/etc/spinifex/server.pem',
      SPINIFEX_PREDASTORE_TLS_KEY: '/etc/spinifex/server.key',
      SPINIFEX_PREDASTORE_ENCRYPTION_KEY_FILE: '/etc/spinifex/predastore/encryption.key',
    };
    expect(run([], unit).settings).toMatchObject({
      // The data is where the file says; Go keeps only its process file in the base path.
      basePath: '/var/lib/data',
      encryptionKeyFile: '/etc/spinifex/predastore/encryption.key',
      tls: { certFile: '/etc/spinifex/server.pem', keyFile: '/etc/spinifex/server.key' },
    });
    const bare = { ...unit, SPINIFEX_PREDASTORE_CONFIG_PATH: CONFIG, SPINIFEX_PREDASTORE_HOST_ID: '3' };
    expect(run([], bare).settings).toMatchObject({
      node: { id: 3 },
      basePath: '/var/lib/spinifex/predastore/',
    });
  });
});

test('a process that is not told which node it is finds it by the address of its machine', () => {
  const args = ['-config', THREE_HOSTS, '-data-dir', '/d', '-encryption-key', '/k'];
  const nodeAt = (...names: string[]) => {
    return run(args, {}, names).settings.node.id;
  };
  expect(nodeAt('host-b', '10.0.0.3', 'fe80::1')).toBe(3);
  expect(() => nodeAt('10.0.0.9')).toThrow(/use --node with one of: 1, 2, 3/);
  expect(() => nodeAt('10.0.0.1', '10.0.0.2')).toThrow(/Use --node/);
});

test('a misspelled variable is reported, and those of clients and of Kubernetes are not', () => {
  const names = ['LOGLEVEL', 'REGION', 'COLOUR', 'NATS', 'NATIVE', 'SERVICE_HOST', 'PORT_8443_TCP_ADDR'];
  const environment = Object.fromEntries(names.map((name) => [`PREDASTORE_${name}`, 'x']));
  expect(run(COMPLETE, { ...environment, PREDASTORE_LOG_LEVEL: 'info' }).notices).toEqual([
    'PREDASTORE_LOGLEVEL has no effect: did you mean PREDASTORE_LOG_LEVEL?',
    'PREDASTORE_REGION has no effect: it applies only with --auto-setup and without a configuration file',
    'PREDASTORE_COLOUR has no effect: see s3d --help',
  ]);
});

test('a certificate beside tls = false is reported', () => {
  const file = join(directory, 'plain.toml');
  writeFileSync(file, `${readFileSync(ONE_HOST, 'utf8')}[s3]\ntls = false\n`);
  expect(run(['--config', file]).notices).toEqual([expect.stringContaining('server.pem has no effect')]);
  expect(run(HOST_FILE).notices).toEqual([]);
});

test.each([
  [{ OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc', OTEL_SERVICE_NAME: 's3' }, true, ['OTEL_EXPORTER_OTLP_PROTOCOL']],
  [{ OTEL_EXPORTER_OTLP_PROTOCOL: 'http/json', OTEL_EXPORTER_OTLP_TRACES_HEADERS: 'a=b' }, true, []],
  [{ OTEL_EXPORTER_OTLP_METRICS_HEADERS: 'token=secret' }, true, ['OTEL_EXPORTER_OTLP_METRICS_HEADERS']],
  [{ OTEL_TRACES_EXPORTER: 'zipkin' }, false, ['OTEL_TRACES_EXPORTER']],
  [{ OTEL_TRACES_SAMPLER: 'always_on' }, false, ['OTEL_TRACES_SAMPLER']],
  [{ OTEL_TRACES_SAMPLER: 'always_on', OTEL_SDK_DISABLED: 'true' }, false, []],
])('of %j (tracing: %s) these have no effect: %j', (environment, isTracing, names) => {
  const notices = unusedTracingVariables(environment, isTracing);
  expect(notices.map((notice) => notice.split(' has no effect: ')[0])).toEqual(names);
  expect(notices.join()).not.toContain('secret');
});

test('the help has every flag on a line, and two columns', () => {
  const lines = s3dHelp().split('\n');
  for (const flag of ['--config FILE', '--gate-bind-addr ADDR', '--log-level LEVEL', 'rebuild-index']) {
    expect(lines.filter((line) => line.startsWith(`  ${flag}`))).toHaveLength(1);
  }
  expect(lines.filter((line) => /\]\w/.test(line))).toEqual([]);
});

test.each([
  ['no configuration', [], /--config is missing/],
  ['no node of several', ['--config', CONFIG], /Use --node with one of: 1, 2, 3/],
  ['no data directory', COMPLETE.slice(0, 4), /--base-path is missing/],
  ['no key', COMPLETE.slice(0, 6), /--encryption-key-file is missing/],
  ['half of TLS', [...COMPLETE, '--tls-key', '/k'], /belong together/],
  ['an invalid port', [...COMPLETE, '--port', '70000'], /--port must be a number/],
  ['a node id that is not a number', ['--config', CONFIG, '--node', 'one'], /--node must be a number/],
  ['an unknown flag', ['--nonsense'], /Unknown option --nonsense\. See s3d --help/],
  ['a misspelt flag', ['-basepath', '/data'], /Did you mean --base-path\?/],
  ['a misspelt command', ['segscna'], /Did you mean segscan\?/],
  ['an unknown level', [...COMPLETE, '--log-level', 'loud'], /--log-level must be one of/],
])('%s is refused in one line', (_what, args, message) => {
  expect(() => run(args, {}, [])).toThrow(message);
  expect(() => run(args, {})).toThrow(expect.objectContaining({ code: 'invalid-config' }));
});
