// Declares the flags and maintenance commands of `s3d` once, with their variables and help text.
//
// Flags override variables, and variables override the configuration file. Every flag has the variable
// PREDASTORE_<FLAG>. If that is not set, `s3d` falls back to older names that other programs also use (PORT,
// NODE), and then to the variables of Spinifex's systemd unit.

import { nearestWord } from '../../base/core/nearest-word.ts';
import { JOURNAL_FORMAT_VARIABLE } from '../../base/platform/journal.ts';
import {
  namesOf,
  parseOptions,
  suggest,
  misuse,
  type Flags,
  type FlagsOf,
  type Subcommand,
} from './command.ts';
import { SETUP_VARIABLES } from './container/variable-names.ts';
import { columns, commandList } from './help.ts';
import { checkOptions } from './option-rules.ts';

export const S3D_OPTIONS = {
  '--config FILE': 'cluster configuration (TOML)',
  '--config-dir DIR':
    'without --config: run the node that `predastore init` or `join`\nhas set up in DIR; default /etc/predastore',
  '--auto-setup': `without a configuration file: set up a node in --base-path
from variables, as the image does (docs/guide/containers.md)`,
  '--hold': `wait for a signal instead of starting the node, so that
its container can run a recovery (docs/guide/recovery.md)`,
  '--node N': 'ID of the node to run; default: the node\nwhose address belongs to this machine',
  '--base-path DIR': 'store data in DIR/node-N (alias: --data-dir)',
  '--data-dir DIR': '',
  '--metadata-path DIR': 'keep the metadata in DIR/node-N, such as on a faster disk;\nthe node remembers it',
  '--encryption-key-file FILE': '32 raw bytes, mode 0600 (predastore keygen FILE)',
  '--encryption-key FILE': '',
  '--previous-encryption-key-file FILE': 'the old key, during key rotation',
  '--cluster-key-file FILE': `key of the embedded NATS servers, the same on every node;
default: the encryption key, or the [iam] key with [[host]] entries`,
  '--beside-go-data': 'start an empty store next to data of the Go version',
  '--ignore-cluster-settings':
    'start despite a `predastore config set` that prevents it;\nonly the stored settings for deletions apply',
  '--bind-system-key': "restrict Spinifex's system key to its policy and account",
  '--viperblock': `turn on write-once reads and full copies for Viperblock's chunks
in the bucket predastore, unless you have set other fast-read options`,
  '--shared-nats iam|URLS': `also serve S3 operations and bucket events on the NATS system
of [iam], or on these servers; see [shared_nats]`,
  '--host ADDR': 'override the listen address of the S3 endpoint;\na number is treated as --node',
  '--port P': 'override the port of the S3 endpoint',
  '--bind-addr ADDR': 'override bind_addr of the [[host]] entry',
  '--gate-bind-addr ADDR': 'same as --host ADDR',
  '--tls-cert FILE': 'certificate chain of the S3 endpoint (PEM)',
  '--tls-key FILE': `private key for --tls-cert (PEM); if both are omitted,
a certificate is generated in the data directory`,
  '--log-level LEVEL': 'trace, debug, info, warn, error, silent; default info',
  '--debug': 'same as --log-level debug',
  '--version': 'print the version',
  '-h, --help': 'print this help',
} as const;

export type Flag = keyof FlagsOf<keyof typeof S3D_OPTIONS>;

/** The names that the Go version uses. */
const ALIASES: Partial<Record<Flag, Flag>> = {
  'base-path': 'data-dir',
  'encryption-key-file': 'encryption-key',
};

/** A node must keep starting with the flags of an earlier release, so these rules only warn. */
const S3D_RULES = {
  // s3d-settings.ts checks the values.
  mayBeEmpty: namesOf(S3D_OPTIONS),
  overrides: { 'base-path': ['data-dir'], 'encryption-key-file': ['encryption-key'], 'log-level': ['debug'] },
} as const;

const FALLBACK_VARIABLES: Partial<Record<Flag, readonly string[]>> = {
  config: ['CONFIG', 'SPINIFEX_PREDASTORE_CONFIG_PATH'],
  node: ['NODE', 'SPINIFEX_PREDASTORE_HOST_ID'],
  'encryption-key-file': ['ENCRYPTION_KEY_FILE', 'SPINIFEX_PREDASTORE_ENCRYPTION_KEY_FILE'],
  'previous-encryption-key-file': ['PREVIOUS_ENCRYPTION_KEY_FILE'],
  'cluster-key-file': ['CLUSTER_KEY_FILE'],
  host: ['SPINIFEX_PREDASTORE_HOST'],
  port: ['PORT', 'SPINIFEX_PREDASTORE_PORT'],
  'tls-cert': ['TLS_CERT', 'SPINIFEX_PREDASTORE_TLS_CERT'],
  'tls-key': ['TLS_KEY', 'SPINIFEX_PREDASTORE_TLS_KEY'],
};

/** Each command works on the data directory of one node, without starting the node. */
export const S3D_COMMANDS = {
  ready: {
    summary: 'exit with 0 if the running node can serve requests, for health checks',
    options: { '--json': 'print JSON' },
  },
  'wait-safe-to-stop': {
    summary: 'wait until the cluster tolerates a stop of the running node',
    options: { '--timeout TIME': 'then exit with 1; default 10m', '--json': 'print JSON' },
  },
  'rotate-key': {
    summary: 'switch to a new key, and say which earlier keys the node still needs',
    options: {
      '--new-key FILE': 'make this the encryption key, and keep the old one',
      '--new-cluster-key FILE': 'make this the cluster key of a stopped node, and keep the old one',
      '--json': 'print JSON',
    },
    rules: { once: ['new-key', 'new-cluster-key'] },
  },
  'rebuild-index': {
    summary: 'rebuild the shard index of a stopped node from its sidecars',
    options: {
      '--compare': 'compare the new index with the old one',
      '--disk ID': 'only this disk',
      '--json': 'print JSON',
    },
    rules: { once: ['disk'] },
  },
  segscan: {
    summary: 'show the live, dead and orphaned bytes of every segment',
    options: { '--disk ID': 'only this disk', '--json': 'print JSON' },
    rules: { once: ['disk'] },
  },
} as const;

type Table = typeof S3D_COMMANDS;
export type S3dFlags<Name extends keyof Table> = FlagsOf<keyof Table[Name]['options'] & string>;

export function s3dHelp(): string {
  return `Usage: s3d --config FILE --node N --base-path DIR --encryption-key-file FILE [options]

Runs one node of a Predastore cluster. Every node has the same configuration and the same encryption key.

${columns(S3D_OPTIONS)}

Flags also work with a single dash: -config FILE. Every flag has an environment variable, such as
PREDASTORE_BASE_PATH for --base-path. Flags override variables, and variables override the configuration.
Fallback variables: CONFIG, NODE, PORT, TLS_CERT, TLS_KEY, ENCRYPTION_KEY_FILE, PREVIOUS_ENCRYPTION_KEY_FILE,
CLUSTER_KEY_FILE, and the SPINIFEX_PREDASTORE_… variables of Spinifex's systemd units.

Maintenance commands for the data directory of a node. They take the same options; see s3d COMMAND --help.

${commandList(S3D_COMMANDS)}`;
}

export type Environment = Readonly<Record<string, string | undefined>>;

/** A value, and the flag or variable it came from, for messages. */
export interface Given {
  readonly text: string;
  readonly from: string;
}

/** Looks up the value of a flag in one source. */
export type Source = (flag: Flag) => Given | undefined;

/** The sources of settings, in order of precedence. */
export function sourcesOf(flags: Flags, environment: Environment): readonly Source[] {
  return [
    (flag) => firstOf(spellingsOf(flag), (name) => given(flags[name]?.toString(), `--${name}`)),
    (flag) => firstOf(variablesOf(flag), (name) => ofVariable(flag, name, environment[name])),
  ];
}

/**
 * Variables of the native core and of the `predastore` command, and those that Kubernetes sets for a service.
 */
const OTHER_VARIABLE =
  /^PREDASTORE_(NATIVE|ACCOUNT|CA|JSON|NATS|NKEY|SIGN|(\w+_)?(SERVICE_HOST|SERVICE_PORT\w*|PORT|PORT_\d\w*))$/;

/** Spinifex's units also set `BASE_PATH`, which has no flag of its own. */
const SETTING_VARIABLE = /^(PREDASTORE_|SPINIFEX_PREDASTORE_(?!BASE_PATH$))/;

export const PUBLIC_ENDPOINT_VARIABLE = 'PREDASTORE_PUBLIC_ENDPOINT';

/** The names of all variables that stand for a flag or a setting. */
export function settingVariables(): readonly string[] {
  return [
    ...(namesOf(S3D_OPTIONS) as Flag[]).flatMap(variablesOf),
    PUBLIC_ENDPOINT_VARIABLE,
    JOURNAL_FORMAT_VARIABLE,
  ];
}

/** One sentence for each variable that looks like a setting of `s3d` and is none. */
export function unknownVariables(environment: Environment): readonly string[] {
  const known = settingVariables();
  return Object.keys(environment)
    .filter((name) => SETTING_VARIABLE.test(name) && !known.includes(name) && !OTHER_VARIABLE.test(name))
    .map((name) => {
      if (SETUP_VARIABLES.includes(name))
        return `${name} has no effect: it applies only with --auto-setup and without a configuration file`;
      const meant = nearestWord(name, [...known, ...SETUP_VARIABLES]);
      return `${name} has no effect: ${meant === undefined ? 'see s3d --help' : `did you mean ${meant}?`}`;
    });
}

/** Parses a switch, which a variable may also set to off. */
export function isOn(text: string | undefined): boolean {
  return text !== undefined && !['false', '0'].includes(text);
}

/** Returns the first result of `ask` that is not undefined. */
export function firstOf<T, R>(items: readonly T[], ask: (item: T) => R | undefined): R | undefined {
  for (const item of items) {
    const found = ask(item);
    if (found !== undefined) return found;
  }
  return undefined;
}

function spellingsOf(flag: Flag): readonly string[] {
  const alias = ALIASES[flag];
  return alias === undefined ? [flag] : [flag, alias];
}

function variablesOf(flag: Flag): readonly string[] {
  const own = spellingsOf(flag).map((name) => `PREDASTORE_${name.toUpperCase().replaceAll('-', '_')}`);
  return [...own, ...(FALLBACK_VARIABLES[flag] ?? [])];
}

function given(text: string | undefined, from: string): Given | undefined {
  return text === undefined ? undefined : { text, from };
}

/**
 * An empty variable counts as unset. So do values that other programs set: npm puts the path of node into
 * NODE, and Kubernetes puts the URL of a service named "predastore" into PREDASTORE_PORT.
 */
function ofVariable(flag: Flag, name: string, value: string | undefined): Given | undefined {
  const isOfNpm = flag === 'node' && value?.startsWith('/') === true;
  const isOfKubernetes = flag === 'port' && /^(tcp|udp):\/\//.test(value ?? '');
  return value === '' || isOfNpm || isOfKubernetes ? undefined : given(value, name);
}

/** `command` is the maintenance command that the flags follow. The warnings name flags without an effect. */
export function parseS3dFlags(
  args: readonly string[],
  command: Subcommand = { summary: '' },
): { readonly flags: Flags; readonly warnings: readonly string[] } {
  // Go's flag package takes one dash as well as two.
  const doubled = args.map((arg) => (/^-[a-z][a-z-]+(=|$)/.test(arg) ? `-${arg}` : arg));
  const {
    values: flags,
    positionals,
    repeated,
  } = parseOptions('s3d', doubled, { ...S3D_OPTIONS, ...command.options });
  const [word] = positionals;
  const shared = { options: S3D_OPTIONS, rules: S3D_RULES };
  if (word === undefined)
    return { flags, warnings: checkOptions('s3d', { ...command, shared }, { flags, repeated }) };
  const hint = Object.hasOwn(S3D_COMMANDS, word)
    ? ' A command must come first.'
    : suggest(word, Object.keys(S3D_COMMANDS));
  throw misuse(`Unexpected argument "${word}".${hint} See s3d --help.`);
}
