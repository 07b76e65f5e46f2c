// Loads a TOML file into a validated, frozen Config, or throws one `invalid-config` error that says what to
// fix.
//
// Loading never uses the network. src/bin handles flags and environment variables, and passes overrides.

import { dirname, resolve } from 'node:path';
import { parse, TomlError } from 'smol-toml';
import { isLoopback } from './address.ts';
import { checkTopology } from './check-topology.ts';
import { type Config, natsNodes } from './config.ts';
import { refuseUnknownSettings } from './known-settings.ts';
import { parseBuckets, parseCredentials, parseIam, parseVault, parseSites } from './parse-access.ts';
import { noEffectNotices } from './no-effect-notices.ts';
import { noticesOfMaintenance, parseMaintenance } from './parse-maintenance.ts';
import { parseRateLimit } from './parse-rate-limit.ts';
import {
  noticesOfS3,
  parseAccessLog,
  parseCompaction,
  parseNats,
  parseQuicTickets,
  parseReclaim,
  parseS3,
  parseSegments,
  parseWatermark,
  pathIn,
  type SecretReader,
} from './parse-services.ts';
import { parseErasure, parseNodes } from './parse-topology.ts';
import { parseWebsite } from './parse-website.ts';
import { refuseConfig, Section } from './section.ts';
import { messageOf } from '../core/errors.ts';
import { openTextFile, readSecretFile, textIn } from '../platform/text-file.ts';

/** A configuration is written by hand; more than this is another kind of file. */
const CONFIG_BYTES_MAX = 1024 * 1024;
const RING_EPOCH_MAX = 2 ** 31 - 1;
const REGION = /^[a-z0-9-]{1,64}$/;

/** What flags may change in a file, for the process that reads it. */
export interface ConfigOverrides {
  readonly s3Host?: string;
  readonly s3Port?: number;
  /** Where sockets listen that have no address of their own, instead of `bind_addr`. */
  readonly bindHost?: string;
  /** Spinifex's own key is held to its `policy` and its account as well. */
  readonly bindSystemKey?: boolean;
}

/** Reads and checks `file`. Throws `invalid-config`, and nothing else, when it cannot be used. */
export function loadConfig(file: string, overrides: ConfigOverrides = {}): Config {
  const notices: string[] = [];
  const warn = (notice: string): void => void notices.push(notice);
  const text = readConfigText(file, warn);
  const directory = dirname(resolve(file));
  const readSecret: SecretReader = (path) => readSecretFile(pathIn(directory, path), warn);
  const config = parseConfig(text, { file, directory, overrides, readSecret });
  return notices.length === 0 ? config : deepFreeze({ ...config, notices: [...notices, ...config.notices] });
}

function readConfigText(file: string, warn: (notice: string) => void): string {
  const { bytes, decoded } = openTextFile(file, { what: 'configuration', limitBytes: CONFIG_BYTES_MAX });
  if (decoded.kind === 'text' || !isForeignInCommentsOnly(bytes)) return textIn(file, decoded);
  warn(`${file}: a comment in this file is ${decoded.encoding}. Save it as UTF-8`);
  return bytes.toString('latin1');
}

/** Whether every setting is ASCII, and therefore the same in all encodings that extend it. */
function isForeignInCommentsOnly(bytes: Buffer): boolean {
  try {
    // eslint-disable-next-line no-control-regex -- all of ASCII
    return /^[\u0000-\u007f]*$/.test(JSON.stringify(parse(bytes.toString('latin1'))));
  } catch (error) {
    if (error instanceof TomlError) return false;
    throw error;
  }
}

export interface ConfigSource {
  readonly file: string;
  /** What relative paths are relative to. */
  readonly directory: string;
  readonly overrides: ConfigOverrides;
  readonly readSecret: SecretReader;
}

/** The part of `loadConfig` that needs no disk. */
export function parseConfig(text: string, source: ConfigSource): Config {
  const { file, directory, overrides } = source;
  const table = parseToml(text, file);
  refuseUnknownSettings(file, table);
  const root = new Section(file, '', table);
  checkVersion(root);
  const region = root.matching('region', REGION, 'lower-case letters, digits and hyphens');
  const { s3, endpoint } = parseS3(root, source.readSecret);
  const nats = parseNats(root, directory);
  const iam = parseIam(root, directory);
  const quicTickets = parseQuicTickets(root);
  const vault = parseVault(root, directory);
  const { rateLimit, notices: ofRateLimit } = parseRateLimit(root);
  const nodes = parseNodes(root, { ...endpoint, bindHost: overrides.bindHost }).map((node) => ({
    ...node,
    ...(node.gateway === undefined ? {} : { gateway: moved(node.gateway, overrides) }),
  }));
  const website = parseWebsite(root, { s3, nodes });
  const config = {
    file,
    region,
    transport: root.oneOf('transport', ['quic', 'tls'], 'quic'),
    erasure: parseErasure(root),
    ringEpoch: root.integer('ring_epoch', { min: 1, max: RING_EPOCH_MAX }, 1),
    hostEntries: root.has('host'),
    nodes,
    credentials: parseCredentials(root, source.readSecret, overrides.bindSystemKey === true),
    buckets: parseBuckets(root, region),
    nats,
    ...(iam === undefined ? {} : { iam }),
    s3,
    reclaim: parseReclaim(root),
    watermark: parseWatermark(root),
    compaction: parseCompaction(root),
    segments: parseSegments(root),
    accessLog: parseAccessLog(root, directory),
    ...(vault === undefined ? {} : { vault }),
    sites: parseSites(root, { directory, region, readSecret: source.readSecret }),
    maintenance: parseMaintenance(root),
    ...(quicTickets === undefined ? {} : { quicTickets }),
    ...(website && { website }),
    ...(rateLimit && { rateLimit }),
  };
  const notices = [
    ...parseUnused(root),
    ...ofRateLimit,
    ...noEffectNotices(root, config),
    ...noticesOf(config),
  ];
  root.finish();
  checkTopology(config);
  return deepFreeze({ ...config, notices });
}

function moved(gateway: { host: string; port: number }, overrides: ConfigOverrides): typeof gateway {
  return { host: overrides.s3Host ?? gateway.host, port: overrides.s3Port ?? gateway.port };
}

function noticesOf(config: Omit<Config, 'notices'>): readonly string[] {
  const hosts = config.nodes.flatMap((node) => node.gateway?.host ?? []);
  const idle = config.nats.urls.length > 0 && config.nodes.some((node) => node.natsServer !== undefined);
  return [
    ...noticesOfS3(config.s3, hosts),
    ...noticesOfMaintenance(config.maintenance),
    ...noticesOfNats(config),
    ...noticesOfKeys(config),
    ...(idle ? ['[nats] urls is set: the servers of [[db]] are not started'] : []),
    ...(config.nats.allowUnsafeSync
      ? ['[nats] allow_unsafe_sync = true: a power failure may lose acknowledged writes']
      : []),
  ];
}

function noticesOfNats(config: Omit<Config, 'notices'>): readonly string[] {
  const open = natsNodes(config).find(({ natsServer }) => !isLoopback(natsServer.host));
  if (open === undefined || config.nats.embeddedTls !== false) return [];
  const what = 'metadata, requests and the password between servers travel without encryption';
  return [`[nats] tls = false: ${what} on ${open.natsServer.host}`];
}

function noticesOfKeys({ credentials }: Omit<Config, 'notices'>): readonly string[] {
  const free = credentials.find(({ systemKey }) => systemKey === true);
  if (free === undefined) return [];
  const what = 'may act in every account and beyond its policy, as Spinifex expects of its own key';
  return [
    `[[auth]] ${free.accessKeyId} ${what}; s3d --bind-system-key restricts it to its account and policy`,
  ];
}

/** Files for the Go Predastore say 1, older ones "1.0". */
function checkVersion(root: Section): void {
  const version = root.value('version');
  if (version === 1 || version === '1' || version === '1.0') return;
  root.refuse('version', version === undefined ? 'is missing' : 'is not supported', 'Write version = 1.');
}

function parseToml(text: string, file: string): Record<string, unknown> {
  try {
    return parse(text);
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    const problem = messageOf(error).split('\n')[0] ?? 'not TOML';
    return refuseConfig(`${file}:${error.line}:${error.column}`, problem, 'Correct that line.');
  }
}

/** Freezes a plain value with everything in it. */
export function deepFreeze<T>(value: T): T {
  if (typeof value !== 'object' || value === null || Object.isFrozen(value)) return value;
  Object.freeze(value);
  for (const part of Object.values(value)) deepFreeze(part);
  return value;
}

// Settings of the Go version that existing configurations carry. They are checked for their shape, so that a
// typing error is still found, and reported at start: a setting without effect must not look like one with
// effect.

type Shape = Readonly<Record<string, 'text' | 'number' | 'flag'>>;

const UNUSED: Readonly<Record<string, Shape>> = {
  meta: { snapshot_threshold: 'number', trailing_logs: 'number' },
};

/** Consumes the sections; returns one sentence for each that is present. */
export function parseUnused(root: Section): readonly string[] {
  const notices: string[] = [];
  for (const [name, shape] of Object.entries(UNUSED)) {
    if (!root.has(name)) continue;
    checkShape(root.section(name), shape);
    notices.push(`[${name}] has no effect in this version`);
  }
  if (root.section('s3').has('enable_http2')) notices.push('[s3] enable_http2 has no effect in this version');
  return notices;
}

function checkShape(section: Section, shape: Shape): void {
  for (const [key, kind] of Object.entries(shape)) {
    if (kind === 'text') section.optionalString(key);
    if (kind === 'number') section.number(key, { min: 0, max: Number.MAX_SAFE_INTEGER }, 0);
    if (kind === 'flag') section.boolean(key, false);
  }
  section.finish();
}
