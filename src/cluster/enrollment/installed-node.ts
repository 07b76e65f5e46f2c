// Finds the node that is installed on this machine, so that `s3d` and `predastore` need no flags or variables
// there.
//
// The configuration directory holds `cluster.toml`, `encryption.key` and `environment`. The systemd unit
// reads the same three files, and this module gives the same variables that the unit does. Every command
// loads this module, so it imports nothing heavy.

import { accessSync, constants, readFileSync, statSync } from 'node:fs';
import { homedir } from 'node:os';
import { isAbsolute, join, resolve } from 'node:path';
import { invalidConfig, messageOf, PredastoreError, systemCodeOf } from '../../base/core/errors.ts';

export const SYSTEM_DIRECTORIES = { config: '/etc/predastore', data: '/var/lib/predastore' } as const;

/** The files of a configuration directory. */
export const NODE_FILES = {
  config: 'cluster.toml',
  environment: 'environment',
  encryptionKey: 'encryption.key',
  /** Only if it differs from the encryption key. */
  clusterKey: 'cluster.key',
  ca: 'ca.pem',
  /** Only in a container. It is an empty file, because earlier releases would refuse a new setting. */
  strictSetup: 'strict-setup',
  /** These two exist only while `init` or `join` has not finished. */
  setup: 'setup.json',
  nodeKey: 'node.key',
} as const;

export type Variables = Readonly<Record<string, string | undefined>>;

export interface InstalledNode {
  readonly directory: string;
  readonly configFile: string;
  readonly basePath: string;
  /** Undefined if the node finds its id by its address. */
  readonly id: number | undefined;
  /** The variables of `s3d`. */
  readonly variables: Variables;
}

/** A node is installed, but this user may not read its files. */
export class NodeAccessError extends PredastoreError {
  constructor(file: string, cause: unknown) {
    const remedy = 'Run this command as root or as the user of the node';
    super('invalid-config', `this user may not read ${file}. ${remedy}.`, cause);
  }
}

/** Where `init` and `join` put a node unless they are told otherwise. */
export function defaultDirectories(
  environment: Variables,
  isRoot = process.getuid?.() === 0,
): { readonly config: string; readonly data: string } {
  if (isRoot) return SYSTEM_DIRECTORIES;
  // The XDG specification ignores relative paths.
  const below = (variable: string, fallback: string): string => {
    const base = environment[variable] ?? '';
    return join(isAbsolute(base) ? base : join(environment['HOME'] ?? homedir(), fallback), 'predastore');
  };
  return { config: below('XDG_CONFIG_HOME', '.config'), data: below('XDG_DATA_HOME', '.local/share') };
}

/** The directory of `--config-dir` or PREDASTORE_CONFIG_DIR. */
export function namedConfigDirectory(flag: string | undefined, environment: Variables): string | undefined {
  const named = flag ?? environment['PREDASTORE_CONFIG_DIR'];
  return named === undefined || named === '' ? undefined : resolve(named);
}

/**
 * The node in the named directory, or else that of this user, or else that of the system. Throws
 * `invalid-config` if `flag` names a directory without a node, or if this user may not read the node's files.
 */
export function findInstalledNode(
  flag: string | undefined,
  environment: Variables,
): InstalledNode | undefined {
  const directory = candidateDirectories(flag, environment).find(hasConfig);
  if (directory === undefined && flag !== undefined) {
    const remedy = 'Check --config-dir, or set up a node with `predastore init` or `predastore join`';
    throw invalidConfig(`${flag} has no ${NODE_FILES.config}. ${remedy}.`);
  }
  return directory === undefined ? undefined : readInstalledNode(directory);
}

export function candidateDirectories(flag: string | undefined, environment: Variables): readonly string[] {
  const named = namedConfigDirectory(flag, environment);
  return named === undefined ? [defaultDirectories(environment).config, SYSTEM_DIRECTORIES.config] : [named];
}

export function readInstalledNode(directory: string): InstalledNode {
  const defaults = {
    PREDASTORE_CONFIG: join(directory, NODE_FILES.config),
    PREDASTORE_ENCRYPTION_KEY_FILE: join(directory, NODE_FILES.encryptionKey),
    PREDASTORE_BASE_PATH: SYSTEM_DIRECTORIES.data as string,
  };
  const variables: typeof defaults & Variables = {
    ...defaults,
    ...parseEnvironment(readEnvironment(directory)),
  };
  const id = Number(variables['PREDASTORE_NODE']);
  return {
    directory,
    configFile: variables.PREDASTORE_CONFIG,
    basePath: variables.PREDASTORE_BASE_PATH,
    id: Number.isInteger(id) && id > 0 ? id : undefined,
    variables,
  };
}

/** The text of the environment file; empty if there is none. */
export function readEnvironment(directory: string): string {
  const file = join(directory, NODE_FILES.environment);
  try {
    return readFileSync(file, 'utf8');
  } catch (error) {
    if (systemCodeOf(error) === 'ENOENT') return '';
    throw unreadable(file, error);
  }
}

/** Parses single-line assignments as systemd's EnvironmentFile does. Other lines are comments. */
export function parseEnvironment(text: string): Readonly<Record<string, string>> {
  const entries = text.split('\n').flatMap((line) => {
    const [, name, value = ''] = /^\s*([A-Za-z_]\w*)\s*=\s*(.*?)\s*$/.exec(line) ?? [];
    return name === undefined ? [] : [[name, unquoted(value)] as const];
  });
  return Object.fromEntries(entries);
}

export function environmentLine(name: string, value: string): string {
  return `${name}=${/^[\w./:@+-]+$/.test(value) ? value : `"${value.replace(/["\\`$]/g, '\\$&')}"`}`;
}

function unquoted(value: string): string {
  if (/^'.*'$/.test(value)) return value.slice(1, -1);
  if (/^".*"$/.test(value)) return value.slice(1, -1).replace(/\\(["\\`$])/g, '$1');
  return value.replace(/\\(.)/g, '$1');
}

function hasConfig(directory: string): boolean {
  const file = join(directory, NODE_FILES.config);
  try {
    accessSync(file, constants.R_OK);
    return true;
  } catch (error) {
    const code = systemCodeOf(error);
    if (code === 'ENOENT' || code === 'ENOTDIR') return false;
    // A service user may have inherited the home directory of root.
    if (code === 'EACCES' && !isVisible(directory)) return false;
    throw unreadable(file, error);
  }
}

function isVisible(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch (error) {
    if (systemCodeOf(error) === 'EACCES') return false;
    throw error;
  }
}

function unreadable(file: string, error: unknown): PredastoreError {
  if (systemCodeOf(error) === 'EACCES') return new NodeAccessError(file, error);
  const message = `${file} cannot be read: ${messageOf(error)}. Check its path and permissions.`;
  return invalidConfig(message, error);
}
