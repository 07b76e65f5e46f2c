// Who may import whom. A room may import itself and the rooms listed; everything else is an error.
// The order is the one drawn in docs/architecture.md: a request falls, it never climbs.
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
  shards: [...GROUND, 'transport', 'native'],
  client: [...GROUND, 'bus', 'auth', 'transport'],
  auth: GROUND,
  objects: [...GROUND, 'metadata', 'shards'],
  buckets: [...GROUND, 'metadata'],
  storage: [...GROUND, 'shards', 'segments', 'transport'],
  'rate-limits': [...GROUND, 'bus'],
  service: [...GROUND, 'objects', 'buckets', 'auth', 'bus', 'rate-limits'],
  events: [...GROUND, 'bus', 'metadata'],
  maintenance: [...GROUND, 'objects', 'metadata', 'shards', 'segments'],
  health: [...GROUND, 'bus', 'client', 'metadata'],
  gateway: [...GROUND, 'client', 'auth'],
  website: [...GROUND, 'gateway'],
  'access-log': [...GROUND, 'gateway', 'bus', 'objects'],
  kms: [...GROUND, 'config', 'auth', 'metadata', 'maintenance', 'objects', 'service'],
  replication: [
    ...GROUND,
    ...['config', 'auth', 'bus', 'metadata', 'objects', 'transport', 'native'],
    ...['events', 'gateway', 'maintenance'],
  ],
  // Runs in browsers: of everything else it knows types.
  console: ['contracts'],
};
MAY_IMPORT.host = Object.keys(MAY_IMPORT);
MAY_IMPORT.bin = [...MAY_IMPORT.host, 'host'];

// Third-party packages and the rooms that may know them (src/ only).
const ONLY_HERE = {
  '@nats-io/': ['bus'],
  // In bin: what an import remembers.
  lmdb: ['segments', 'metadata', 'bin'],
  '@chainsafe/': ['transport'],
  '@peculiar/': ['transport', 'host'],
  '@noble/': ['host'],
  express: ['gateway'],
  ajv: ['contracts'],
  'smol-toml': ['config'],
  '@smithy/': ['auth'],
  '@node-rs/': ['platform'],
  'hash-wasm': ['platform'],
  pino: ['platform'],
  'prom-client': ['platform'],
  '@opentelemetry/': ['host'],
};

/**
 * The declaration of an operation stands beside its handler and is read by every room: it may know shapes and errors only.
 */
const DECLARATION = '^src/service/[^/]+/contract\\.ts$';

module.exports = {
  forbidden: [
    {
      name: 'declarations-know-shapes-only',
      severity: 'error',
      from: { path: DECLARATION },
      to: { path: '^src/', pathNot: '^src/(core|contracts)/' },
    },
    ...Object.entries(MAY_IMPORT).map(([room, below]) => ({
      name: `${room}-imports-only-below`,
      severity: 'error',
      from: { path: `^src/${room}/` },
      to: { path: '^src/', pathNot: [`^src/(${[room, ...below].join('|')})/`, DECLARATION] },
    })),
    ...Object.entries(ONLY_HERE).map(([name, rooms]) => ({
      name: `${name.replace(/\W+/g, '-')}-only-in-${rooms.join('-and-')}`,
      severity: 'error',
      from: { path: '^src/', pathNot: `^src/(${rooms.join('|')})/` },
      to: { path: `node_modules/${name}` },
    })),
    {
      name: 'unknown-room',
      severity: 'error',
      from: { path: '^src/[^/]+/', pathNot: `^src/(${Object.keys(MAY_IMPORT).join('|')})/` },
      to: {},
    },
    { name: 'no-cycles', severity: 'error', from: {}, to: { circular: true } },
    {
      name: 'src-never-imports-test',
      severity: 'error',
      from: { path: '^src/' },
      to: { path: '^(test|scripts)/' },
    },
    {
      name: 'no-dev-dependency-in-src',
      severity: 'error',
      from: { path: '^src/' },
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
