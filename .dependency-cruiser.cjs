// The import rules of the modules in src/. A module may import itself and the modules listed for it.
// docs/architecture.md shows the same order: imports only point downward.
const GROUND = ['core', 'platform', 'contracts'];
const MAY_IMPORT = {
  core: [],
  native: [],
  platform: ['core', 'native'],
  contracts: ['core'],
  config: ['core', 'platform', 'contracts'],
  segments: ['core', 'platform', 'native'],
  transport: ['core', 'platform', 'native'],
  admission: ['core', 'platform'],
  bus: [...GROUND, 'admission'],
  metadata: [...GROUND, 'bus'],
  shards: [...GROUND, 'transport'],
  client: [...GROUND, 'bus', 'auth', 'transport'],
  auth: GROUND,
  objects: [...GROUND, 'metadata', 'shards'],
  buckets: [...GROUND, 'metadata'],
  storage: [...GROUND, 'shards', 'segments', 'transport'],
  'rate-limits': [...GROUND, 'bus'],
  watch: [...GROUND, 'bus', 'metadata'],
  service: [...GROUND, 'objects', 'buckets', 'auth', 'bus', 'rate-limits', 'watch'],
  events: [...GROUND, 'bus', 'metadata'],
  recovery: [...GROUND, 'bus', 'objects', 'metadata'],
  maintenance: [...GROUND, 'recovery', 'objects', 'metadata', 'shards', 'segments'],
  health: [...GROUND, 'bus', 'client', 'metadata'],
  gateway: [...GROUND, 'client', 'auth'],
  outbound: [...GROUND, 'auth', 'gateway'],
  website: [...GROUND, 'gateway'],
  'access-log': [...GROUND, 'gateway', 'bus', 'objects'],
  kms: [...GROUND, 'outbound', 'config', 'auth', 'metadata', 'maintenance', 'recovery', 'objects', 'service'],
  replication: [
    ...GROUND,
    ...['config', 'auth', 'bus', 'metadata', 'objects', 'transport', 'native'],
    ...['events', 'gateway', 'outbound'],
  ],
  webhooks: [...GROUND, 'auth', 'bus', 'metadata', 'events', 'outbound'],
  oidc: [...GROUND, 'auth', 'outbound'],
  pki: [...GROUND, 'config'],
  'data-directory': [...GROUND, 'config', 'bus', 'pki'],
  disks: ['bus', ...GROUND, 'config', 'data-directory', 'segments', 'shards', 'metadata', 'objects'],
  'nats-server': [
    ...GROUND,
    'config',
    'auth',
    'bus',
    'client',
    'pki',
    'data-directory',
    'outbound',
    'metadata',
    'maintenance',
    'events',
    'webhooks',
  ],
  cluster: [
    ...GROUND,
    ...['config', 'auth', 'bus', 'transport', 'segments', 'shards', 'metadata', 'objects', 'service'],
    ...['maintenance', 'health', 'gateway', 'pki', 'data-directory', 'nats-server'],
  ],
  'node-recovery': [
    ...GROUND,
    ...['config', 'bus', 'segments', 'metadata', 'objects', 'recovery'],
    ...['data-directory', 'disks', 'nats-server', 'cluster'],
  ],
  reencoding: [...GROUND, 'config', 'shards', 'metadata', 'objects', 'maintenance', 'health', 'cluster'],
  roles: [...GROUND, 'auth', 'service', 'cluster'],
  'fast-reads': [...GROUND, 'buckets', 'service', 'health'],
  doctor: [...GROUND, 'config', 'bus', 'metadata', 'pki', 'data-directory'],
  enrollment: [
    ...GROUND,
    ...['config', 'transport', 'metadata', 'service', 'outbound', 'pki', 'data-directory', 'cluster'],
    'gateway',
  ],
  observability: [...GROUND, 'config', 'bus', 'segments', 'shards', 'metadata', 'maintenance', 'gateway'],
  'gateway-workers': [...GROUND, 'auth', 'client', 'gateway', 'observability'],
  spinifex: [
    ...GROUND,
    ...['native', 'config', 'bus', 'transport', 'metadata', 'health', 'pki', 'nats-server'],
    ...['auth', 'gateway', 'shards'],
  ],
  // The console runs in browsers, and imports only types from other modules.
  console: ['contracts'],
};
MAY_IMPORT.host = Object.keys(MAY_IMPORT);
MAY_IMPORT.cli = Object.keys(MAY_IMPORT);
MAY_IMPORT.bin = Object.keys(MAY_IMPORT);

// Third-party packages and the modules that may import them (src/ only).
const ONLY_HERE = {
  '@nats-io/': ['bus'],
  // The CLI keeps the journal of an import in LMDB.
  lmdb: ['segments', 'metadata', 'cli'],
  '@chainsafe/': ['transport'],
  '@peculiar/': ['transport', 'pki'],
  '@noble/': ['pki', 'console'],
  express: ['gateway'],
  ajv: ['contracts'],
  'smol-toml': ['config'],
  '@smithy/': ['auth'],
  '@node-rs/': ['platform'],
  'hash-wasm': ['platform'],
  jose: ['oidc'],
  'openid-client': ['oidc'],
  pino: ['platform'],
  'prom-client': ['platform'],
  '@opentelemetry/': ['observability'],
};

module.exports = {
  forbidden: [
    ...Object.entries(MAY_IMPORT).map(([folder, below]) => ({
      name: `${folder}-imports-only-below`,
      severity: 'error',
      from: { path: `^src/${folder}/` },
      to: { path: '^src/', pathNot: `^src/(${[folder, ...below].join('|')})/` },
    })),
    ...Object.entries(ONLY_HERE).map(([name, folders]) => ({
      name: `${name.replace(/\W+/g, '-')}-only-in-${folders.join('-and-')}`,
      severity: 'error',
      from: { path: '^src/', pathNot: `^src/(${folders.join('|')})/` },
      to: { path: `node_modules/${name}` },
    })),
    {
      name: 'unknown-module',
      severity: 'error',
      from: { path: '^src/[^/]+/', pathNot: `^src/(${Object.keys(MAY_IMPORT).join('|')})/` },
      to: {},
    },
    {
      name: 'no-cycles',
      severity: 'error',
      from: {},
      // A command table imports its handlers on demand, and they take the type of their input from it.
      to: { circular: true, viaOnly: { pathNot: '^src/cli/(command-table|s3d-flags)\\.ts$' } },
    },
    {
      name: 'src-never-imports-test',
      severity: 'error',
      from: { path: '^src/' },
      to: { path: '^(test|scripts)/' },
    },
    {
      name: 'no-dev-dependency-in-src',
      severity: 'error',
      // The build replaces this module with a bundle.
      from: { path: '^src/', pathNot: '^src/observability/tracing/opentelemetry\\.ts$' },
      to: { dependencyTypes: ['npm-dev'], pathNot: 'node_modules/@types/' },
    },
  ],
  options: {
    doNotFollow: { path: 'node_modules' },
    tsPreCompilationDeps: true,
    tsConfig: { fileName: 'tsconfig.json' },
    enhancedResolveOptions: {
      exportsFields: ['exports'],
      conditionNames: ['import', 'require', 'node', 'default', 'types'],
    },
  },
};
