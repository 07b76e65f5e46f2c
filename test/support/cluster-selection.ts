// Says for every path of the command table how it selects its cluster, and builds a line that reaches that point.

import { COMMANDS } from '../../src/tools/cli/command-table.ts';
import { findCommand, pathsOf } from '../../src/tools/cli/command-tree.ts';
import { namesOf } from '../../src/tools/cli/command.ts';

/** The paths that connect to no running cluster, by the reason. */
export const WITHOUT_CONNECTION = {
  'It needs no cluster.': ['keygen', 'version', 'completion'],
  'It manages the node of this machine.': ['init', 'join', 'reset'],
  'It manages a development cluster.': ['dev', 'dev up', 'dev down', 'dev clean', 'dev certs'],
  'It reads the disks of stopped nodes.': ['recover', 'recover config'],
};

/** The paths that have the selectors, but at which a test cannot see the servers, by the reason. */
export const UNOBSERVED = {
  'It needs the files of the cluster, and refuses servers alone.': [
    'ca',
    'client-key',
    'nats-users',
    'env',
    'token add',
    'node set-addresses',
    'node start-alone',
  ],
  'It asks its source first, and then connects like the other object commands.': ['import'],
};

const VALUES = {
  ...Object.fromEntries(
    ['BUCKET', 'BUCKET[/KEY]', 'BUCKET[/PREFIX]', 'SOURCE', 'NEW_BUCKET'].map((word) => [word, 'photos']),
  ),
  'BUCKET/KEY': 'photos/a',
  NAME: 'one',
  '[NAME]': 'STANDARD',
  ISSUER: 'https://issuer.example.test',
  UNTIL: '1d',
  'K+M': '2+1',
  PATH: '/disk',
  FILE: 'package.json',
};

/** The rest of the line, for the paths that refuse the usual one before they connect. */
const REQUIRED = Object.fromEntries(
  Object.entries({
    'user add': 'one --bucket photos',
    'bucket quota': '--bucket photos --size 1G',
    'bucket fast-reads': '--bucket photos',
    'bucket fork': 'photos copy --snapshot 1',
    'snapshot add': '--all',
    'snapshot schedule': 'one --all --every 1d --keep 1',
    'clock confirm': '--yes',
    'support-bundle': '--output bundle.tar.gz',
    'token remove': '0123456789abcdef',
    'node set': '1 --weight 2',
    'disk set': '1 --kind ssd',
    'class set': 'STANDARD_IA --kind hdd',
    'class apply,class remove': 'STANDARD_IA',
    'role add,role set': 'one --read-only --trust-account 123456789012',
    'session revoke-subject': 'one --provider https://issuer.example.test',
    'oidc add,oidc set': 'https://issuer.example.test --account 123456789012 --audience one',
    'oidc show,oidc test,oidc remove': 'https://issuer.example.test --account 123456789012',
    'lost discard,recover complete,recover abort,recovery complete,recovery abort': '--all',
  }).flatMap(([paths, words]) => paths.split(',').map((path) => [path, words])),
);

/** A command with subcommands is left out, because it means the first of them. */
const LEAVES = pathsOf(COMMANDS).filter((path) => COMMANDS[path]?.subcommands === undefined);

export const PATHS = LEAVES.map((path) => {
  const { command, subcommand } = findCommand(COMMANDS, path.split(' '));
  const own = command.subcommands?.[subcommand];
  const expected = [own?.args, command.args].flatMap((text) => text?.split(' ') ?? []);
  const takesCluster = expected.includes('[CLUSTER]');
  // CLUSTER is the last argument, so it needs the optional ones before it.
  const placeholders = expected.filter((word) => word !== '[CLUSTER]' && (takesCluster || word[0] !== '['));
  const args = placeholders.map((word) => command.choices?.[0] ?? VALUES[word] ?? '1');
  const words = [...path.split(' '), ...(REQUIRED[path]?.split(' ') ?? args)];
  const options = namesOf({ ...command.options, ...command.shared?.options, ...own?.options });
  return { path, words, takesCluster, shared: command.shared, options };
});
