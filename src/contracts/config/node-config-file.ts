// Generates the configuration file of a node that `predastore init` or `join` sets up.
//
// Such a file names its cluster and describes only its own node. The machines and the erasure code are in the
// cluster record, so the file does not become outdated when the cluster changes.

import { basename, dirname, resolve } from 'node:path';
import { parse, stringify } from 'smol-toml';
import { isLoopback } from '../../base/core/ip-range.ts';
import { isWildcard } from './address.ts';
import { parseConfig, readConfigText } from './load-config.ts';
import { isTable, pathIn, withoutUndefined, type TomlTable } from './schema.ts';
import type { Config } from './config.ts';
import { LISTENER_KEYS, STORAGE_TABLES } from './settings/roles.ts';
import { readSecretFile } from '../../base/platform/text-file.ts';

/** The keys whose value is the path of a file that a node reads. */
export const FILE_KEY = /_file$|_path$|tls_(ca|cert|key)$/;
/** The cluster record replaces these. */
const LAYOUT_KEYS = ['cluster_id', 'ring_epoch', 'rs', 'db', 'storage', 'gateway', 'host'];
const HEADER = `# The settings of this node; docs/reference/configuration.md lists them all. The machines of the cluster and its
# erasure code are in the metadata: see \`predastore node\` and \`predastore rs\`.
`;

export interface OwnNode {
  readonly clusterId: string;
  readonly id: number;
  readonly host: string;
  readonly followAddress?: 'any' | 'never' | undefined;
  /** Undefined: a gateway without storage. */
  readonly shardPort: number | undefined;
  /** Undefined: a storage node that serves no S3. */
  readonly s3Port: number | undefined;
  readonly domain?: string | undefined;
  readonly weight?: number | undefined;
}

export interface SharedSettings {
  readonly settings: TomlTable;
  /** Maps each file name in `settings` to the path of that file on this machine. */
  readonly files: ReadonlyMap<string, string>;
}

/** The text of the file. `settings` are the TOML values that all nodes have in common. */
export function nodeConfigText(settings: TomlTable, node: OwnNode): string {
  const { clusterId, id, host, followAddress, shardPort, s3Port, domain, weight } = node;
  const shared = tableOf(settings['s3']);
  const servesS3 = s3Port !== undefined;
  const s3 = servesS3 ? { ...shared, port: s3Port } : without(shared, LISTENER_KEYS);
  const exception = servesS3 === (shared['enabled'] ?? true) ? undefined : servesS3;
  const address = { host, follow_address: followAddress, port: shardPort };
  const entry =
    shardPort === undefined
      ? { gateway: [{ id, host }] }
      : { storage: [withoutUndefined({ id, ...address, domain, weight, s3: exception })] };
  return `${HEADER}${stringify({ ...settings, cluster_id: clusterId, s3, ...entry }).trimEnd()}\n`;
}

/**
 * Reads the settings of a configuration file that another machine can use. Files that it refers to get
 * relative names that differ from each other and from `reservedNames`.
 */
export function sharedSettingsOf(
  file: string,
  reservedNames: readonly string[],
  { hasStorage } = { hasStorage: true },
): SharedSettings {
  const directory = dirname(resolve(file));
  const text = readConfigText(file);
  const readSecret = (path: string): string => readSecretFile(pathIn(directory, path), ignoreNotice);
  // The file may have been edited since the node started.
  parseConfig(text, { file, directory, overrides: {}, readSecret });
  const files = new Map<string, string>();
  const rename = (value: string): string => {
    const path = pathIn(directory, value);
    const wanted = basename(path)
      .replace(/^\W|[^\w.-]/g, '_')
      .slice(0, 80);
    const isFree = (name: string): boolean =>
      !reservedNames.includes(name) && (files.get(name) ?? path) === path;
    let name = wanted;
    for (let number = 2; !isFree(name); number += 1) name = `${number}-${wanted}`;
    files.set(name, path);
    return name;
  };
  const shared = without(parse(text), hasStorage ? LAYOUT_KEYS : [...LAYOUT_KEYS, ...STORAGE_TABLES]);
  return { settings: portableTable(shared, '', rename), files };
}

/** Validates generated text as the new node will. `files` are those of `sharedSettingsOf`. */
export function parseNodeConfig(text: string, file: string, files: SharedSettings['files']): Config {
  const readSecret = (name: string): string => readSecretFile(files.get(name) ?? name, ignoreNotice);
  return parseConfig(text, { file, directory: '', overrides: {}, readSecret });
}

function portableTable(table: TomlTable, name: string, rename: (path: string) => string): TomlTable {
  const portable = (value: unknown, key: string): unknown => {
    if (Array.isArray(value)) return value.map((item) => portable(item, key));
    if (isTable(value)) return portableTable(value, key, rename);
    return typeof value === 'string' && FILE_KEY.test(key) ? rename(value) : value;
  };
  const kept = Object.entries(table).filter(([key, value]) => !isOwnAddress(`${name}.${key}`, value));
  return Object.fromEntries(kept.map(([key, value]) => [key, portable(value, key)]));
}

/** A listen address that exists only on this machine. The other machine gets the default instead. */
function isOwnAddress(setting: string, value: unknown): boolean {
  if (!['s3.host', 's3.http_host', 'website.host'].includes(setting) || typeof value !== 'string')
    return false;
  return !isWildcard(value) && !(isLoopback(value) && setting !== 's3.host');
}

function without(table: TomlTable, keys: readonly string[]): TomlTable {
  return Object.fromEntries(Object.entries(table).filter(([key]) => !keys.includes(key)));
}

function tableOf(value: unknown): TomlTable {
  return isTable(value) ? value : {};
}

/** The node has logged the notices of its file at its start. */
function ignoreNotice(): void {}
