// Adapts a file with `[[host]]` entries before it is parsed. Spinifex writes such files, and a new release of
// it may add to them. What this version does not know therefore causes a warning instead of an error, but it
// never gives an access key more permissions. Files in our own format stay strict.

import { bucketNameProblem } from '../../base/core/bucket-name.ts';
import { nearestWord } from '../../base/core/nearest-word.ts';
import { isTable, type Section, SKIPPED_ENTRY, unknownKeys } from './schema.ts';
import { AUTH, S3_ACTION } from './settings/access.ts';
import { KNOWN_VERSIONS, SETTINGS } from './settings/config-file.ts';
import { NODE_ROLES } from './settings/topology.ts';

/**
 * In the Go version, 0 selects the default of these settings. It does for `[compaction] interval_seconds`
 * too, but our earlier releases gave that value another meaning, which stays.
 */
const ZERO_IS_DEFAULT = {
  compaction: ['max_bytes_per_sec', 'yield_latency_ms', 'max_yield_seconds'],
  repair: ['workers', 'page_size', 'interval_seconds'],
  host: ['admin_port'],
  node: ['endpoint_port'],
};

export function isHostFile(root: Section): boolean {
  return entriesOf(root, 'host').length > 0;
}

/** Changes the tables of `root` in place, and adds a notice for everything that will have no effect. */
export function adaptHostFile(root: Section): void {
  acceptVersion(root);
  for (const host of entriesOf(root, 'host')) {
    removeZeros(host, ZERO_IS_DEFAULT.host);
    skipEntries(host, 'node', 'role', (role) =>
      NODE_ROLES.some((known) => known === role) ? undefined : 'is not a role that this version knows',
    );
    for (const node of entriesOf(host, 'node')) removeZeros(node, ZERO_IS_DEFAULT.node);
  }
  for (const name of ['compaction', 'repair'] as const) removeZeros(root.child(name), ZERO_IS_DEFAULT[name]);
  skipEntries(root, 'bucket', 'name', bucketNameProblem);
  // The values are left out, because they may be secrets.
  for (const { section, key, known } of unknownKeys(root, SETTINGS)) {
    const meant = nearestWord(key, Object.keys(known));
    const hint = meant === undefined ? '' : `. Did you mean ${meant}?`;
    section.noEffect(key, `this version does not know it${hint}`);
  }
  for (const accessKey of entriesOf(root, 'auth')) restrictAccessKey(accessKey);
}

function acceptVersion(root: Section): void {
  const { version } = root.table;
  if (version === undefined || KNOWN_VERSIONS.includes(version)) return;
  root.warn('version', `${JSON.stringify(version)} is unknown: the file is read as version 1`);
  replace(root, 'version', 1);
}

/** Skips the entries of `[[table]]` whose string `key` has a problem. */
function skipEntries(
  parent: Section,
  table: string,
  key: string,
  problemOf: (value: string) => string | undefined,
): void {
  const entries = entriesOf(parent, table).map((entry) => {
    const value = entry.table[key];
    const problem = typeof value === 'string' ? problemOf(value) : undefined;
    if (problem === undefined) return entry.table;
    entry.warn(key, `${JSON.stringify(value)} ${problem}: this entry has no effect`);
    return SKIPPED_ENTRY;
  });
  if (entries.length > 0) replace(parent, table, entries);
}

/**
 * An unknown key in a rule may be a condition or turn the rule into a denial, and a key without `policy` has
 * all permissions of its account. A policy that is not fully understood therefore allows nothing.
 */
function restrictAccessKey(accessKey: Section): void {
  const unknown = [...unknownKeys(accessKey, AUTH.settings ?? {})];
  const inPolicy = unknown.find(({ section, key }) => section !== accessKey || resemblesPolicy(key));
  if (inPolicy !== undefined) {
    accessKey.warn('policy', `allows nothing, because the unknown ${inPolicy.key} may restrict it`);
    replace(accessKey, 'policy', []);
    return;
  }
  for (const { key } of unknown) accessKey.warn(key, 'does not restrict or disable this access key');
  for (const rule of entriesOf(accessKey, 'policy')) removeUnknownActions(rule);
}

function resemblesPolicy(key: string): boolean {
  return /polic/i.test(key) || nearestWord(key, ['policy']) !== undefined;
}

function removeUnknownActions(rule: Section): void {
  const { actions } = rule.table;
  if (!Array.isArray(actions)) return;
  const known = actions.filter((action: unknown) => {
    if (typeof action !== 'string' || S3_ACTION.test(action)) return true;
    rule.warn('actions', `${JSON.stringify(action)} has no effect: it is not an S3 action`);
    return false;
  });
  replace(rule, 'actions', known);
}

function removeZeros({ table }: Section, keys: readonly string[]): void {
  for (const key of keys) if (table[key] === 0) Reflect.deleteProperty(table, key);
}

function replace({ table }: Section, key: string, value: unknown): void {
  Object.assign(table, { [key]: value });
}

/** The entries of `[[key]]`. The parser reports a value of another type. */
function entriesOf(parent: Section, key: string): readonly Section[] {
  const entries = parent.table[key];
  if (!Array.isArray(entries) || !entries.every(isTable)) return [];
  return entries.map((_, index) => parent.child(key, index));
}
