// Sample lines with which the commands of the table get to their work in fake-cluster.ts.

import { declarationOf, PATHS } from './command-options.ts';

/** The examples belong to another account. */
export const ACCOUNT = '444455556666';
const SITE = `--endpoint https://127.0.0.1:9 --access-key-id KEY --secret-file secret --account ${ACCOUNT}`;
export const OWNER = `--account ${ACCOUNT}`;
const ROLE = [
  `${OWNER} --bucket photos --trust-key KEY`,
  `${OWNER} --trust-key KEY --policy policy`,
  `${OWNER} --bucket photos --trust-policy trust`,
];
/** The node of this machine. */
const ON_NODE = '--config-dir node/config';
const SETUP = '--config-dir new/config --data-dir new/data';
const SCOPE = ['--bucket photos', '--all'];

/** These start nodes, inspect this machine, or do not end by themselves, so no sample line runs them. */
const NOT_RUN = [
  ...['dev', 'dev up', 'dev down', 'dev clean', 'dev certs'],
  ...['doctor', 'support-bundle', 'top', 'watch', 'recover config'],
];
export const RUNNABLE = PATHS.filter((path) => !NOT_RUN.includes(path));

/** The options with which a command reaches the cluster. Each further line lets other options apply. */
const LINES: Record<string, readonly string[]> = {
  'bucket quota': ['--bucket photos --size 5M', `${OWNER} --size 5M`, '--bucket photos', 'photos'],
  'bucket rate-limit': ['', '--bucket photos'],
  'bucket fast-reads': ['--bucket photos', '--bucket photos --leases', '--cluster'],
  'bucket fork': ['--snapshot 1'],
  'class set': ['--kind ssd'],
  'clock confirm': ['--yes'],
  'disk set': ['--kind ssd'],
  import: [`--iam archive --nats nats://127.0.0.1:9 --nkey secret ${OWNER}`],
  init: [SETUP],
  join: [`${SETUP} --token-file token`],
  'key add': [OWNER, '--account 000000000000'],
  status: ['', '--wait'],
  'key limit': ['--expires never', '--policy none --admin'],
  'lost list': ['--bucket photos'],
  'lost discard': ['--bucket photos --yes', '--all --yes'],
  'node set': ['--weight 3'],
  'oidc add': [OWNER],
  'oidc set': [OWNER],
  'oidc show': [OWNER],
  'oidc test': [OWNER],
  'oidc remove': [OWNER],
  'recover complete': ['--all --yes', '--upload x --yes'],
  'recover abort': ['--all --yes', '--upload x --yes'],
  'recover accept': ['--yes'],
  'recovery complete': ['--all --yes', '--upload x --yes'],
  'recovery abort': ['--all --yes', '--upload x --yes'],
  'recovery accept': ['--yes'],
  'replication status': ['--caught-up'],
  'replication verify': ['--refill --site edge', '--refill --site edge --no-preview'],
  'replication site add': [SITE],
  'replication site set': ['--region eu'],
  reset: [`${ON_NODE} --yes`],
  ...Object.fromEntries(
    ['recover', 'node set-addresses', 'node start-alone'].map((path) => [path, [`${ON_NODE} --node 1`]]),
  ),
  rm: ['', '--recursive --versions'],
  'role add': ROLE,
  'role set': ROLE,
  'role show': [OWNER],
  'role remove': [OWNER],
  'role revoke-sessions': [OWNER],
  'session revoke-subject': ['--provider https://127.0.0.1:9'],
  'snapshot add': SCOPE,
  'snapshot restore': ['--yes'],
  'snapshot schedule': SCOPE.map((scope) => `${scope} --every 1d --keep 3`),
  ...Object.fromEntries(
    ['ca', 'client-key', 'config check', 'env', 'nats-users', 'token add', 'node replace'].map((path) => [
      path,
      [ON_NODE],
    ]),
  ),
  'user add': ['--bucket photos'],
  'webhook add': [`--url https://127.0.0.1:9 ${OWNER}`],
};

/** Values by `option`, or else by placeholder. Any other placeholder gets `sample`. */
const VALUES: Record<string, string> = {
  ...{
    ACCOUNT,
    DIGITS: ACCOUNT,
    ID: '1',
    'ID[,ID]': '1',
    FROM: '1',
    TO: '2',
    N: '20',
    NUMBER: '2',
    MIB: '2',
  },
  ...{ SIZE: '1G', PERIOD: '2d', UNTIL: '2d', TIME: '2h', WHEN: '2d', PORT: '9', KIND: 'hdd', 'K+M': '2+1' },
  ...{ FILE: 'secret', PATH: '/disk', URL: 'https://127.0.0.1:9', STATE: 'failed', FORMAT: 'env' },
  ...{
    'BUCKET/KEY': 'photos/cat',
    'BUCKET[/KEY]': 'other/cat',
    '[BUCKET[/PREFIX]]': 'photos',
    '[FILE]': '-',
  },
  ...{ 'GROUP=ROLE': 'a=b', '--policy': 'policy', '--trust-policy': 'trust', '--overflow': 'STANDARD' },
  ...{
    '--copies': '2',
    '--write-floor': '2',
    '--uses': '2',
    'token remove': '0123456789abcdef',
    'tasks start': 'orphans',
    'tasks status': 'orphans',
  },
  ...{ 'class set': 'STANDARD_IA', 'class apply': 'STANDARD_IA', 'class remove': 'STANDARD_IA' },
  ...{ 'webhook show': 'thumbnails', 'replication site show': 'centre' },
  ...{
    ADDR: '127.0.0.2',
    ROLE: 'operator',
    'HOST[:PORT]': '127.0.0.1:9',
    '--lost': 'lost',
    '--iam': 'archive',
  },
  ...{ keygen: 'new/key', 'client-key': 'new/key', completion: 'bash', 'node set-addresses': '1=127.0.0.2' },
  ...{ '--encryption-key-file': 'key', '--previous-encryption-key-file': 'key', '--cluster-key-file': 'key' },
  '--base-path': 'node/copy',
  'oidc show': 'https://id.example.com/realms/main',
};

/** The first of these keys that has a value decides. */
const sampleOf = (...keys: string[]) => keys.map((key) => VALUES[key]).find(Boolean) ?? 'sample';

/** Each line is complete, with the words of the command and its arguments. */
export function linesOf(path: string): string[][] {
  const args = declarationOf(path)
    .args.filter((name) => !name.startsWith('[') || name in VALUES)
    .map((name) => sampleOf(path, name));
  return (LINES[path] ?? ['']).map((line) => [
    ...path.split(' '),
    ...args,
    ...line.split(' ').filter(Boolean),
  ]);
}

/** The words that give an option of `declarationOf` its sample value. */
export function wordsOf({ name, value }): string[] {
  return [`--${name}`, ...(value === undefined ? [] : [sampleOf(`--${name}`, value.replace('...', ''))])];
}
