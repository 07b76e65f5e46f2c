// Declares each flag of `s3d` once, with its environment variables and its help text.
//
// Flags override variables, and variables override the configuration file. Every flag has the variable
// PREDASTORE_<FLAG>. If that is not set, `s3d` falls back to older names that other programs also use (PORT,
// NODE), and then to the variables of Spinifex's systemd unit.

import { parseArgs, type ParseArgsConfig } from 'node:util';
import { PredastoreError, messageOf, systemCodeOf } from '../core/errors.ts';
import { nearestWord } from '../core/nearest-word.ts';
import { helpEntry } from './help-columns.ts';

interface Declaration {
  /** What follows the flag; absent: it is a switch. */
  readonly argument?: string;
  readonly help: readonly string[];
  /** Other names of the flag, as the Go version has them. */
  readonly aliases?: readonly string[];
  /** Other names of its variable. */
  readonly variables?: readonly string[];
}

const FLAGS = {
  config: {
    argument: 'FILE',
    help: ['cluster configuration (TOML)'],
    variables: ['CONFIG', 'SPINIFEX_PREDASTORE_CONFIG_PATH'],
  },
  node: {
    argument: 'N',
    help: ['ID of the node to run; default: the node', 'whose address belongs to this machine'],
    variables: ['NODE', 'SPINIFEX_PREDASTORE_HOST_ID'],
  },
  'base-path': {
    argument: 'DIR',
    help: ['store data in DIR/node-N (alias: --data-dir)'],
    aliases: ['data-dir'],
  },
  'encryption-key-file': {
    argument: 'FILE',
    help: ['32 raw bytes, mode 0600 (predastore keygen FILE)'],
    aliases: ['encryption-key'],
    variables: ['ENCRYPTION_KEY_FILE', 'SPINIFEX_PREDASTORE_ENCRYPTION_KEY_FILE'],
  },
  'previous-encryption-key-file': {
    argument: 'FILE',
    help: ['the old key, during key rotation'],
    variables: ['PREVIOUS_ENCRYPTION_KEY_FILE'],
  },
  'cluster-key-file': {
    argument: 'FILE',
    help: [
      'key of the embedded NATS servers, the same on every node;',
      'default: the encryption key, or the [iam] key with [[host]] entries',
    ],
    variables: ['CLUSTER_KEY_FILE'],
  },
  'beside-go-data': { help: ['start an empty store next to data of the Go version'] },
  'bind-system-key': { help: ["restrict Spinifex's system key to its policy and account"] },
  host: {
    argument: 'ADDR',
    help: ['override the listen address of the S3 endpoint;', 'a number is treated as --node'],
    variables: ['SPINIFEX_PREDASTORE_HOST'],
  },
  port: {
    argument: 'P',
    help: ['override the port of the S3 endpoint'],
    variables: ['PORT', 'SPINIFEX_PREDASTORE_PORT'],
  },
  'bind-addr': { argument: 'ADDR', help: ['override bind_addr of the [[host]] entry'] },
  'gate-bind-addr': { argument: 'ADDR', help: ['same as --host ADDR'] },
  'tls-cert': {
    argument: 'FILE',
    help: ['certificate chain of the S3 endpoint (PEM)'],
    variables: ['TLS_CERT', 'SPINIFEX_PREDASTORE_TLS_CERT'],
  },
  'tls-key': {
    argument: 'FILE',
    help: [
      'private key for --tls-cert (PEM); if both are omitted,',
      'a certificate is generated in the data directory',
    ],
    variables: ['TLS_KEY', 'SPINIFEX_PREDASTORE_TLS_KEY'],
  },
  'log-level': { argument: 'LEVEL', help: ['trace, debug, info, warn, error, silent; default info'] },
  debug: { help: ['same as --log-level debug'] },
  version: { help: ['print the version'] },
  help: { help: ['print this help'] },
} as const satisfies Readonly<Record<string, Declaration>>;

export type Flag = keyof typeof FLAGS;
export type Environment = Readonly<Record<string, string | undefined>>;

/** A value, and the flag or variable it came from, for messages. */
export interface Given {
  readonly text: string;
  readonly from: string;
}

/** What one source says of a flag. */
export type Source = (flag: Flag) => Given | undefined;

const OPTIONS: NonNullable<ParseArgsConfig['options']> = Object.fromEntries(
  Object.entries<Declaration>(FLAGS).flatMap(([flag, { argument, aliases = [] }]) =>
    [flag, ...aliases].map(
      (name) => [name, { type: argument === undefined ? 'boolean' : 'string' }] as const,
    ),
  ),
);
OPTIONS['help'] = { type: 'boolean', short: 'h' };
const HELP_COLUMN = 32;

export function flagsHelp(): string {
  return Object.entries<Declaration>(FLAGS)
    .map(([flag, { argument, help }]) => {
      const words = argument === undefined ? `--${flag}` : `--${flag} ${argument}`;
      return helpEntry(words, help, HELP_COLUMN);
    })
    .join('\n');
}

/** The sources of settings, the stronger one first. */
export function sourcesOf(args: readonly string[], environment: Environment): readonly Source[] {
  const flags = parseFlags(args);
  return [
    (flag) => firstOf(namesOf(flag), (name) => given(flags[name], `--${name}`)),
    (flag) => firstOf(variablesOf(flag), (name) => ofVariable(flag, name, environment[name])),
  ];
}

/**
 * Variables of the native core and of the `predastore` command, and those that Kubernetes sets for a service.
 */
const OTHER_VARIABLE =
  /^PREDASTORE_(NATIVE|ACCOUNT|CA|NATS|NKEY|QUIC|SIGN|(\w+_)?(SERVICE_HOST|SERVICE_PORT\w*|PORT|PORT_\d\w*))$/;

/** One sentence for each variable that looks like a setting of `s3d` and is none. */
export function unknownVariables(environment: Environment): readonly string[] {
  const known = (Object.keys(FLAGS) as Flag[]).flatMap(variablesOf);
  return Object.keys(environment)
    .filter((name) => name.startsWith('PREDASTORE_') && !known.includes(name) && !OTHER_VARIABLE.test(name))
    .map((name) => {
      const meant = nearestWord(name, known);
      return `${name} has no effect: ${meant === undefined ? 'see s3d --help' : `did you mean ${meant}?`}`;
    });
}

/** What the first of `items` answers that has an answer. */
export function firstOf<T, R>(items: readonly T[], ask: (item: T) => R | undefined): R | undefined {
  for (const item of items) {
    const found = ask(item);
    if (found !== undefined) return found;
  }
  return undefined;
}

function namesOf(flag: Flag): readonly string[] {
  const { aliases = [] }: Declaration = FLAGS[flag];
  return [flag, ...aliases];
}

function variablesOf(flag: Flag): readonly string[] {
  const { variables = [] }: Declaration = FLAGS[flag];
  return [
    ...namesOf(flag).map((name) => `PREDASTORE_${name.toUpperCase().replaceAll('-', '_')}`),
    ...variables,
  ];
}

function given(text: string | undefined, from: string): Given | undefined {
  return text === undefined ? undefined : { text, from };
}

/**
 * An empty variable counts as not set. So does what others put there without meaning us: npm the path of node
 * into NODE, Kubernetes the URL of a service named "predastore" into PREDASTORE_PORT.
 */
function ofVariable(flag: Flag, name: string, value: string | undefined): Given | undefined {
  const isOfNpm = flag === 'node' && value?.startsWith('/') === true;
  const isOfKubernetes = flag === 'port' && /^(tcp|udp):\/\//.test(value ?? '');
  return value === '' || isOfNpm || isOfKubernetes ? undefined : given(value, name);
}

function parseFlags(args: readonly string[]): Readonly<Record<string, string | undefined>> {
  // Go's flag package takes one dash as well as two.
  const doubled = args.map((arg) => (/^-[a-z][a-z-]+(=|$)/.test(arg) ? `-${arg}` : arg));
  try {
    const { values } = parseArgs({ args: doubled, options: OPTIONS, strict: true, allowPositionals: false });
    return Object.fromEntries(Object.entries(values).map(([name, value]) => [name, String(value)]));
  } catch (error) {
    throw new PredastoreError('invalid-config', `${problemOf(error)} See s3d --help.`, error);
  }
}

function problemOf(error: unknown): string {
  const unknown = /^Unknown option '--?([^']+)'/.exec(messageOf(error))?.[1];
  if (systemCodeOf(error) !== 'ERR_PARSE_ARGS_UNKNOWN_OPTION' || unknown === undefined)
    return messageOf(error);
  const meant = nearestWord(unknown, Object.keys(OPTIONS));
  return `Unknown option --${unknown}.${meant === undefined ? '' : ` Did you mean --${meant}?`}`;
}
