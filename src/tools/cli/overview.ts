// Answers `predastore help`: with the common commands, with all of them, with how commands find the cluster,
// or with the help of one command.

import { join } from 'node:path';
import { PROJECT_DIRECTORY } from '../../base/platform/version.ts';
import { findCommand, subcommandsAt, type Found } from './command-tree.ts';
import type { Commands } from './command.ts';
import { columns, commandHelp, paragraphs, subcommandHelp } from './help.ts';
import { unknownCommand } from './suggestions.ts';

type Groups = Readonly<Record<string, string>>;

/** In the order in which people need them. With the rest of the text, they must fit into 30 lines. */
const COMMON_COMMANDS: Groups = {
  'Get started': 'init user dev',
  'Store objects': 'bucket ls put get snapshot import',
  Operate: 'status doctor check config recover',
  'Add or replace machines and disks': 'token join node disk',
};

const ALL_COMMANDS: Groups = {
  'Get started': 'init user env dev',
  'Store objects': 'bucket ls put get cp rm stat watch snapshot import',
  Monitor: 'status doctor check top du tasks support-bundle',
  Maintain: 'config restart upgrade rs class clock',
  'Add or replace machines and disks': 'token join node disk metadata reset',
  'Control access and encryption': 'account key role session oidc kms',
  'Send data and events elsewhere': 'replication webhook',
  'Recover from a loss': 'recover recovery lost',
  'Export keys and certificates': 'ca client-key keygen nats-users',
  'About this program': 'version completion',
};

const CONNECTING = `On a node, in its container, and beside a development cluster, a command needs no option to find the cluster.
Every command takes the first of these that applies:

${columns(
  {
    '1. --config-dir DIR': 'the node whose configuration and keys are in DIR',
    '2. CLUSTER': `a configuration file: a path, or a name in config/ such as 3node. PREDASTORE_CONFIG does the
same, also for commands without this argument.`,
    '3. --nats URL': 'these NATS servers (PREDASTORE_NATS), with --nkey FILE',
    '4. PREDA_DIR': 'the development cluster in this directory',
    '5. PREDASTORE_CONFIG_DIR': 'the node in this directory',
    '6. a development cluster': 'the cluster 3node, while it runs',
    '7. the installed node':
      'the node of `predastore init` or `join`, or the one on the volume of a container',
  },
  28,
)}

--nats also replaces the servers of 1 and 2, and so does PREDASTORE_NATS unless the variables hold the key of
another cluster. An empty DIR, CLUSTER or URL is an error, and an empty variable counts as unset. It is also an
error to give both 1 and 2, or a CLUSTER whose files PREDA_DIR should hold if it holds another cluster.

For another machine, \`predastore client-key --role operator FILE\` writes a key and prints the variables to set
there. With that key, neither the configuration nor the encryption key has to leave the nodes. Without --role,
the key is for objects only.

The commands for objects (ls, put, get, cp, rm, stat, watch, import, and bucket list, add and remove) can also
act as any other NATS client. If --nats or NATS_URL is set, and no option names a node or its keys, they use
those servers and your own login: --nkey, --creds or their variables, or else AWS_ACCESS_KEY_ID,
AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN. --sign needs these three and AWS_REGION.`;

const EXIT_CODES = `Every command takes --json. Exit codes: 0 success, 1 failure, 2 usage error, 3 not found,
4 access denied, 5 unavailable. Only check has those of Nagios.`;

/** `line` begins with `help`, has `--help` anywhere, or is empty. */
export function helpAbout(commands: Commands, line: readonly string[]): string {
  const words = line.filter((word) => !word.startsWith('-') && word !== 'help');
  if (words.length === 0) return overview(commands, line.includes('--all'));
  if (words[0] === 'connect') return paragraphs(CONNECTING);
  const found = findCommand(commands, words);
  if (found === undefined) throw unknownCommand(commands, words);
  return helpOf(commands, found);
}

function helpOf(commands: Commands, { path, command, subcommand = '' }: Found): string {
  const chosen = command.subcommands?.[subcommand];
  return chosen === undefined
    ? commandHelp(`predastore ${path}`, command, subcommandsAt(commands, path))
    : subcommandHelp(`predastore ${path}`, command, chosen);
}

function overview(commands: Commands, isAll: boolean): string {
  const groups = Object.entries(isAll ? ALL_COMMANDS : COMMON_COMMANDS).map(([title, names]) => {
    const rows = names.split(' ').map((name) => [name, commands[name]?.summary ?? ''] as const);
    return `${title}:\n${columns(Object.fromEntries(rows), isAll ? 20 : 12)}`;
  });
  const more = isAll
    ? `\`predastore help COMMAND\` shows the subcommands and options of a command.
\`predastore help connect\` explains how commands find the cluster.\n${paragraphs(EXIT_CODES)}`
    : 'For more, run `predastore help COMMAND` or `predastore help --all`.';
  return `Usage: predastore COMMAND [options]

${groups.join('\n\n')}

${more}
The manual: ${join(PROJECT_DIRECTORY, 'docs/README.md')}`;
}
