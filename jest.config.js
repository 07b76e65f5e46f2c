// One configuration for every tier: `npm test -- test/unit/s3` runs one folder.
// ESM through SWC; relative imports carry the .ts extension, as Node's own type stripping wants them.

import { randomUUID } from 'node:crypto';
import { delimiter, join } from 'node:path';

/** Nobody listens there. */
const NOWHERE = 'http://127.0.0.1:9';
const PROXIES = ['http_proxy', 'https_proxy', 'all_proxy'];
const TOOL_FOLDERS = ['test/support/aws-clients/bin', '.cache/bin'];

// Tests run programs of other people, which inherit this. Whoever is not told where the test's own cluster is finds nobody, and neither the
// settings nor the keys of whoever runs the tests. test/support/loopback-only.ts does the same for the tests themselves.
for (const name of Object.keys(process.env)) if (name.startsWith('AWS_')) delete process.env[name];
// Every node and command would parse these CA certificates, and no server of a test needs them.
delete process.env.NODE_EXTRA_CA_CERTS;
delete process.env.SSL_CERT_FILE;
Object.assign(process.env, {
  // Nodes often run in a local zone, on which no result may depend. This one is 9.5 hours behind UTC.
  TZ: 'Pacific/Marquesas',
  // For test/support/shared-cluster.ts.
  TEST_RUN_ID: randomUUID(),
  ...Object.fromEntries(PROXIES.flatMap((name) => [name, name.toUpperCase()]).map((name) => [name, NOWHERE])),
  no_proxy: 'localhost,127.0.0.0/8',
  NO_PROXY: 'localhost,127.0.0.0/8',
  // `aws` is the pinned AWS CLI, also in the shells that tests start. .cache/bin has promtool, mc and nats.
  PATH: [...TOOL_FOLDERS.map((folder) => join(import.meta.dirname, folder)), process.env.PATH].join(
    delimiter,
  ),
  // Commands must not find a node that is installed on this machine.
  PREDASTORE_CONFIG_DIR: '/dev/null/predastore',
  AWS_ENDPOINT_URL: NOWHERE,
  AWS_EC2_METADATA_DISABLED: 'true',
  AWS_SDK_JS_NODE_VERSION_SUPPORT_WARNING_DISABLED: 'true',
  AWS_CONFIG_FILE: '/dev/null',
  AWS_SHARED_CREDENTIALS_FILE: '/dev/null',
  S3CMD_CONFIG: join(import.meta.dirname, 'test/support/s3cmd-nowhere.conf'),
  // Hundreds of nodes and commands are started: from Node 22 on they find their modules compiled.
  NODE_COMPILE_CACHE: join(import.meta.dirname, '.cache/compiled'),
});

const fileLog = process.env.TEST_FILE_LOG;
// From scripts/test/run-tests.ts. Jest would repeat hundreds of arguments in its summary.
const files = process.env.TEST_FILES?.split('\n');
delete process.env.TEST_FILES;

export default {
  testEnvironment: '<rootDir>/test/support/environment.js',
  roots: ['<rootDir>/test'],
  testMatch: files?.map((file) => `<rootDir>/${file}`) ?? ['**/*.test.ts'],
  setupFiles: ['<rootDir>/test/support/loopback-only.ts', '<rootDir>/test/support/forget-contexts.ts'],
  setupFilesAfterEnv: ['<rootDir>/test/support/equal-bytes.ts'],
  extensionsToTreatAsEsm: ['.ts'],
  transform: {
    '^.+\\.ts$': [
      '@swc/jest',
      {
        jsc: { parser: { syntax: 'typescript' }, target: 'es2022' },
        module: { type: 'es6' },
        // Not inline: every test file would read and parse the maps of all its modules.
        sourceMaps: true,
      },
    ],
  },
  ...(fileLog && { reporters: ['default', ['<rootDir>/test/support/file-log.js', { path: fileLog }]] }),
  // It only ends a test that hangs. It is longer than the limit of `until`, whose error names the cause.
  testTimeout: 90_000,
  testSequencer: '<rootDir>/test/support/longest-first.js',
  // One for each of two cores. With more, the timeouts of real servers end while they wait for a core.
  maxWorkers: 2,
  // A worker keeps the modules of all files that it ran, and its collector goes through them again and again.
  workerIdleMemoryLimit: '500MB',
  // With the default of half a second, Jest warns of leaks when a worker merely ends slowly.
  workerGracefulExitTimeout: 5_000,
};
