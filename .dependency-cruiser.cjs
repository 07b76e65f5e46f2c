// The import rules of src/. docs/internals/architecture.md shows the same layers.

/** Lowest first. A layer may import itself and the layers before it. */
const LAYERS = 'base contracts auth net storage metadata objects s3 cluster features node tools bin'.split(
  ' ',
);

/** Folders that may import less than their layer allows: only themselves and the folders listed. */
const COMMON = ['base', 'contracts'];
const RESTRICTED = {
  'base/core': [],
  'base/native': [],
  contracts: ['base'],
  'net/admission': ['base'],
  'net/transport': ['base'],
  'net/bus': [...COMMON, 'net/admission'],
  'storage/segments': ['base'],
  'storage/shards': [...COMMON, 'net/transport'],
  'storage/placement': [...COMMON, 'storage/shards'],
  metadata: [...COMMON, 'net/bus'],
  objects: [...COMMON, 'net/bus', 'storage/segments', 'storage/shards', 'storage/placement', 'metadata'],
  // The gateway is a NATS client like any other.
  's3/gateway': [...COMMON, 'auth', 'net/client'],
  // The console runs in browsers, and imports only types.
  'tools/console': ['contracts'],
};

// Third-party packages and the modules that may import them (src/ only).
const ONLY_HERE = {
  '@nats-io/': ['net/bus'],
  // The CLI keeps the journal of an import in LMDB.
  lmdb: ['storage/segments', 'metadata', 'tools/cli'],
  '@chainsafe/': ['net/transport'],
  '@peculiar/': ['net/transport', 'net/pki'],
  '@noble/': ['net/pki', 'tools/console'],
  express: ['s3/gateway'],
  ajv: ['contracts'],
  'smol-toml': ['contracts/config'],
  '@smithy/': ['auth'],
  '@node-rs/': ['base/platform'],
  'hash-wasm': ['base/platform'],
  jose: ['features/oidc'],
  'openid-client': ['features/oidc'],
  pino: ['base/platform'],
  'prom-client': ['base/platform'],
  '@opentelemetry/': ['base/platform'],
};

module.exports = {
  forbidden: [
    ...[...LAYERS.map((layer, at) => [layer, LAYERS.slice(0, at)]), ...Object.entries(RESTRICTED)].map(
      ([folder, below]) => ({
        name: `${folder.replace('/', '-')}-imports-only-below`,
        severity: 'error',
        from: { path: `^src/${folder}/` },
        to: { path: '^src/', pathNot: `^src/(${[folder, ...below].join('|')})/` },
      }),
    ),
    ...Object.entries(ONLY_HERE).map(([name, folders]) => ({
      name: `${name.replace(/\W+/g, '-')}-only-in-${folders.join('-and-').replaceAll('/', '-')}`,
      severity: 'error',
      from: { path: '^src/', pathNot: `^src/(${folders.join('|')})/` },
      to: { path: `node_modules/${name}` },
    })),
    {
      name: 'unknown-layer',
      severity: 'error',
      from: { path: '^src/[^/]+/', pathNot: `^src/(${LAYERS.join('|')})/` },
      to: {},
    },
    {
      // A simulated machine and its processes, or a server and its parts, name each other's types.
      name: 'no-cycles-at-run-time',
      severity: 'error',
      from: { path: '^test/simulation/cluster/(os|nats)/' },
      to: { circular: true, viaOnly: { dependencyTypesNot: ['type-only'] } },
    },
    {
      name: 'no-cycles',
      severity: 'error',
      from: { pathNot: '^test/simulation/cluster/(os|nats)/' },
      to: { circular: true },
    },
    {
      name: 'no-cycles-between-subfolders',
      severity: 'error',
      scope: 'folder',
      from: { path: '^src/[^/]+/[^/]+$' },
      to: { path: '^src/[^/]+/[^/]+$', circular: true },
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
      from: { path: '^src/', pathNot: '^src/base/platform/tracing/opentelemetry\\.ts$' },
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
