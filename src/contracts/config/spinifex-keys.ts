// Warns about keys in Spinifex's `predastore.toml` that Spinifex refuses. Its daemon parses that file for
// every health probe, and reports the store as unreachable if the file has a key that it does not know.

import { basename } from 'node:path';
import { extraFileOf } from './extra-file.ts';
import { isTable, type Section, type Settings, type TomlTable } from './schema.ts';
import { SETTINGS } from './settings/config-file.ts';

/** The keys of each table, by its dotted name. `*` stands for names that the operator chooses. */
type Keys = Readonly<Record<string, readonly string[]>>;

/** What the Go Predastore 1.29 accepts. All of its numbers are integers. */
const ACCEPTED_KEYS: Keys = {
  '': [
    ...['version', 'region', 'rs', 'host', 'repair', 'reaper', 'compaction', 'meta', 's3'],
    ...['bucket', 'auth', 'iam', 'ratelimit'],
  ],
  rs: ['data', 'parity', 'degraded_writes', 'hinted_handoff', 'stream_range_reads'],
  host: [
    ...['id', 'addr', 'bind_addr', 'data_dir', 'encryption_key'],
    ...['tls_cert', 'tls_key', 'tls_ca', 'admin_port', 'node'],
  ],
  'host.node': ['id', 'role', 'port', 'bind_addr', 'endpoint_port', 'data_dir'],
  repair: ['enabled', 'workers', 'page_size', 'interval_seconds'],
  reaper: ['enabled', 'workers', 'page_size', 'interval_seconds', 'intent_max_age_seconds'],
  compaction: ['interval_seconds', 'max_bytes_per_sec', 'yield_latency_ms', 'max_yield_seconds'],
  meta: ['snapshot_interval_seconds', 'snapshot_threshold', 'trailing_logs'],
  s3: ['enable_http2'],
  bucket: ['name', 'region', 'public', 'account_id'],
  auth: ['access_key_id', 'secret_access_key', 'account_id', 'policy'],
  'auth.policy': ['bucket', 'actions'],
  iam: ['nats_url', 'nats_token', 'master_key_path', 'access_keys_bucket'],
  ratelimit: ['enabled', 'rate', 'burst', 'action'],
  'ratelimit.action': ['*'],
  'ratelimit.action.*': ['rate', 'burst'],
};

interface RefusedKey {
  /** As the file writes it, such as `[s3] workers`. */
  readonly name: string;
  /** No known release of Spinifex accepts it. */
  readonly isOurs: boolean;
}

/** `root` is the top level of a file with `[[host]]` entries, as it was written. */
export function spinifexNotices(root: Section): readonly string[] {
  const { file } = root.source;
  // Spinifex reads no file of another name, and always writes [iam].
  if (basename(file) !== 'predastore.toml' || !root.has('iam')) return [];
  const refused = [...refusedKeys(root.table, SETTINGS, '', '')];
  const namesOf = (ours: boolean): readonly string[] => [
    ...new Set(refused.filter(({ isOurs }) => isOurs === ours).map(({ name }) => name)),
  ];
  const [later, extra] = [namesOf(false), extraFileOf(file)];
  const effect = 'report the store as unreachable';
  const notices = namesOf(true).map(
    (name) => `${name} in ${file} makes Spinifex ${effect}. Move it to ${extra}`,
  );
  if (later.length === 0) return notices;
  const remedy = `Unless a later Spinifex wrote them, remove them or move them to ${extra}`;
  return [...notices, `Some keys in ${file} make Spinifex 1.29 ${effect}. ${remedy}: ${later.join(', ')}`];
}

function* refusedKeys(
  table: TomlTable,
  known: Settings,
  path: string,
  header: string,
): Generator<RefusedKey> {
  for (const [written, value] of Object.entries(table)) {
    const key = Object.hasOwn(known, '*') ? '*' : written;
    const setting = Object.hasOwn(known, key) ? known[key] : undefined;
    const name = nameOf(path, header, written, value);
    const isAccepted = ACCEPTED_KEYS[path]?.includes(key) === true;
    // A key that we do not know either may come from a later Spinifex.
    if (!isAccepted) yield { name, isOurs: setting !== undefined };
    else if (isFraction(value)) yield { name: `the fraction in ${name}`, isOurs: true };
    if (setting?.settings === undefined || !isAccepted) continue;
    for (const entry of [value].flat().filter(isTable))
      yield* refusedKeys(entry, setting.settings, dotted(path, key), name);
  }
}

function isFraction(value: unknown): boolean {
  return typeof value === 'number' && !Number.isInteger(value);
}

function nameOf(path: string, header: string, key: string, value: unknown): string {
  if (isTable(value)) return `[${dotted(path, key)}]`;
  if (Array.isArray(value) && value.some(isTable)) return `[[${dotted(path, key)}]]`;
  return `${header} ${key}`.trimStart();
}

function dotted(path: string, key: string): string {
  return path === '' ? key : `${path}.${key}`;
}
