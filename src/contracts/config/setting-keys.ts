// Names every setting by a dotted key, such as `s3.domains`, and decides where it may be set: in the cluster,
// or only in the configuration files.
//
// Invariant: a key of the scope `machine` is never stored, compared or shown. Every secret has that scope.

import { nearestWord } from '../../base/core/nearest-word.ts';
import type { Config, NodeConfig } from './config.ts';
import { FILE_KEY } from './node-config-file.ts';
import { isTable, type Setting, type Settings, type TomlTable } from './schema.ts';
import { SETTINGS } from './settings/config-file.ts';
import { MAINTENANCE } from './settings/maintenance.ts';
import { LISTENER_KEYS, STORAGE_TABLES } from './settings/roles.ts';

/**
 * - `cluster`: `predastore config set` stores it for all nodes.
 * - `files`: it stays in the files, and all of them should agree on it.
 * - `machine`: an address, port, path or secret, which may differ between machines.
 * - `unused`: it is accepted in a file, and has no effect.
 */
type Scope = 'cluster' | 'files' | 'machine' | 'unused';

export interface SettingKey {
  readonly key: string;
  readonly setting: Setting;
  readonly scope: Scope;
}

/** A running node follows these, because their users read them from the configuration each time. */
export const LIVE_KEYS: readonly string[] = [
  'reclaim.grace_seconds',
  'repair.max_mib_per_second',
  'scrub.max_mib_per_second',
];

/** Lists of the defaults and suggestions leave these out, so that no operator is led to set one. */
export const TEST_KEYS: readonly string[] = ['lifecycle.debug_day_seconds'];

/** These describe the nodes and the erasure code, which the cluster record has in fields of its own. */
export const LAYOUT_TABLES: readonly string[] = [
  ...['version', 'cluster_id', 'ring_epoch', 'rs'],
  ...['db', 'storage', 'gateway', 'host'],
];

const MACHINE_NAME = /(^|_)(host|port|urls?|address(es)?|user|role_id|token|file)$|secret|password/;
const CLUSTER_TABLES: readonly string[] = ['s3', 'ratelimit', ...Object.keys(MAINTENANCE)];
const UNUSED_TABLES: readonly string[] = ['meta', 'reaper', 'quic_tickets'];
const EXCEPTIONS: ReadonlyMap<string, Scope> = new Map([
  ['nats.logins', 'cluster'],
  ['nats.trust', 'cluster'],
  ['nats.max_file_store_bytes', 'cluster'],
  ['nats.stream_messages', 'cluster'],
  ['s3.enabled', 'machine'],
  // It is valid only beside `http_port`, which only the files have.
  ['s3.http_proxies', 'files'],
  ['s3.tls', 'files'],
  ['s3.enable_http2', 'unused'],
  ['lifecycle.debug_day_seconds', 'files'],
]);

const NODE_COMMAND = 'describes the nodes. See "predastore node --help".';
const OWN_COMMANDS: ReadonlyMap<string, string> = new Map([
  [
    'rs',
    'belongs to the erasure code. Show it with "predastore rs", and change it with "predastore rs set".',
  ],
  ['db', 'describes the metadata members. See "predastore metadata --help".'],
  ['storage', NODE_COMMAND],
  ['gateway', NODE_COMMAND],
  ['host', NODE_COMMAND],
  ['ring_epoch', NODE_COMMAND],
  ['auth', 'describes access keys. Use "predastore key", or edit [[auth]] in the file of every node.'],
  ['bucket', 'describes buckets. Use "predastore bucket add", or edit [[bucket]] in the file of every node.'],
  [
    'site',
    'describes replication sites. Use "predastore replication site", or edit [[site]] in the file of every node.',
  ],
]);

const ACTION_KEY = /^ratelimit\.action\.s3:[A-Za-z]{1,64}\.(rate|burst)$/;

function scopeOf(key: string, setting: Setting): Scope {
  const [table = '', name = table] = [key.split('.')[0], key.split('.').at(-1)];
  if (UNUSED_TABLES.includes(table) || setting.options.ignored !== undefined) return 'unused';
  if (LAYOUT_TABLES.includes(table) || MACHINE_NAME.test(name) || FILE_KEY.test(name)) return 'machine';
  return EXCEPTIONS.get(key) ?? (CLUSTER_TABLES.includes(table) ? 'cluster' : 'files');
}

function keysIn(settings: Settings, prefix: string): readonly SettingKey[] {
  return Object.entries(settings).flatMap(([name, setting]) => {
    const key = prefix + name;
    if (setting.repeated === true) return [];
    if (setting.settings !== undefined) return keysIn(setting.settings, `${key}.`);
    return { key, setting, scope: scopeOf(key, setting) };
  });
}

/** In the order of the declarations. `*` stands for the name of an action. */
const DECLARED = new Map(keysIn(SETTINGS, '').map((known) => [known.key, known]));

/** Undefined if this release has no such setting, or if it is part of a `[[list]]`. */
export function settingKey(key: string): SettingKey | undefined {
  if (key.includes('*')) return undefined;
  const known = DECLARED.get(ACTION_KEY.test(key) ? key.replace(/s3:\w+/, '*') : key);
  return known && { ...known, key };
}

/** Why `key` cannot be shown, or with `toChange` not be stored, with the remedy. Undefined if it can. */
export function keyRefusal(key: string, { toChange }: { readonly toChange: boolean }): string | undefined {
  const command = OWN_COMMANDS.get(key.split('.')[0] ?? '');
  if (command !== undefined) return `${key} ${command}`;
  const scope = settingKey(key)?.scope;
  if (scope === undefined) return `there is no setting ${JSON.stringify(key)}. ${suggestionFor(key)}`;
  if (scope === 'unused') return `${key} has no effect in this release. Remove it from the files.`;
  if (scope === 'machine')
    return `${key} belongs to one machine, like every address, port, path and secret. Set ${nameInFile(key)} in the configuration file of that node, and restart the node.`;
  if (scope === 'cluster' || !toChange) return undefined;
  return `${key} cannot be stored in the cluster. Set ${nameInFile(key)} in the configuration file of every node, and restart the nodes.`;
}

function suggestionFor(key: string): string {
  const keys = [...DECLARED.values()]
    .filter((known) => known.scope !== 'unused' && !TEST_KEYS.includes(known.key))
    .map((known) => known.key.replace('*', 's3:PutObject'));
  const lastOf = (dotted: string): string => dotted.split('.').at(-1) ?? dotted;
  const whole = nearestWord(key, keys);
  const last = nearestWord(lastOf(key), keys.map(lastOf));
  const meant = whole === undefined ? keys.filter((known) => lastOf(known) === last) : [whole];
  return meant.length > 0 && meant.length <= 4
    ? `Did you mean ${meant.join(' or ')}?`
    : '"predastore config get --all" lists the settings.';
}

/** Converts `s3.domains` to `[s3] domains`. */
export function nameInFile(key: string): string {
  return key.replace(/^(.+)\.([^.]+)$/, '[$1] $2');
}

/** Whether a node with these roles reads the setting, or the table. */
export function appliesTo(key: string, { storage, gateway }: NodeConfig): boolean {
  const [table = '', name = ''] = key.split('.');
  if (STORAGE_TABLES.includes(table)) return storage !== undefined;
  const isOfListener = table === 'website' || (table === 's3' && LISTENER_KEYS.includes(name));
  return !isOfListener || gateway !== undefined;
}

/** The tables that a file may leave out to turn a feature off. */
export const OPTIONAL_TABLES: readonly string[] = Object.entries<Setting>(SETTINGS)
  .filter(([, { settings, options }]) => settings !== undefined && options.default === undefined)
  .filter(([, { options }]) => options.ignored === undefined)
  .map(([name]) => name);

/** The keys that `node` reads from `config`, except those of one machine. */
export function sharedKeysOf({ input: { table } }: Config, node: NodeConfig): readonly SettingKey[] {
  const actions = valueAt(table, 'ratelimit.action');
  const ofActions = Object.keys(isTable(actions) ? actions : {}).flatMap((action) =>
    ['rate', 'burst'].map((name) => `ratelimit.action.${action}.${name}`),
  );
  const absent = OPTIONAL_TABLES.filter((name) => !Object.hasOwn(table, name));
  return [...DECLARED.keys(), ...ofActions]
    .flatMap((key) => settingKey(key) ?? [])
    .filter(({ scope }) => scope === 'cluster' || scope === 'files')
    .filter(({ key }) => appliesTo(key, node) && !absent.some((name) => key.startsWith(`${name}.`)));
}

/** Undefined if the table does not set the key. */
export function valueAt(table: TomlTable, key: string): unknown {
  const step = (parent: unknown, name: string): unknown =>
    isTable(parent) && Object.hasOwn(parent, name) ? parent[name] : undefined;
  return key.split('.').reduce(step, table);
}

/** The value of a setting in `config`, as `predastore config set` takes it. It is empty if there is none. */
export function effectiveText({ input, s3 }: Config, { key, setting }: SettingKey): string {
  // These two have other defaults in files with [[host]] entries.
  if (key === 's3.min_tls_version') return s3.minTlsVersion.replace('TLSv', '');
  if (key === 's3.path_style_hosts') return valueText(s3.pathStyleHosts);
  return valueText(valueAt(input.table, key) ?? setting.options.default ?? '');
}

export function valueText(value: unknown): string {
  return typeof value === 'string' ? value : JSON.stringify(value);
}
