// Loads a TOML file into a validated, frozen Config, or throws one `invalid-config` error that says what to
// fix. A file with `[[host]]` entries or a `cluster_id` may have an extra file beside it (extra-file.ts).
//
// Loading never uses the network. src/bin handles flags and environment variables, and passes overrides.

import { lstatSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { parse, TomlError } from 'smol-toml';
import { isLoopback } from '../../base/core/ip-range.ts';
import { natsNodes, storageNodes, type Config, type NodeConfig, type SiteConfig } from './config.ts';
import { extraFileOf, mergeExtraFile } from './extra-file.ts';
import { adaptHostFile, isHostFile } from './host-file.ts';
import {
  type ConfigOverrides,
  type ConfigSource,
  isTable,
  pathIn,
  refuseConfig,
  refuseUnknownKeys,
  Section,
  type TomlTable,
  withoutUndefined,
} from './schema.ts';
import { SITE } from './settings/access.ts';
import { CONFIG_FILE, SETTINGS } from './settings/config-file.ts';
import { spinifexNotices } from './spinifex-keys.ts';
import { messageOf } from '../../base/core/errors.ts';
import { readSecretFile, readTextFile } from '../../base/platform/text-file.ts';
import { counted } from '../../base/core/amounts.ts';
import { joinHostPort } from '../../base/core/host-port.ts';

/** Configuration files are handwritten, so a larger file is probably the wrong one. */
const CONFIG_BYTES_MAX = 1024 * 1024;
/** Characters that come with text from a web page or a word processor, and look like a space or nothing. */
const INVISIBLE = /[\u00a0\u00ad\u2000-\u200f\u2028-\u202f\u205f\u2060\u3000\ufeff]/;
const STRING_OR_COMMENT = /"(?:[^"\\]|\\.)*"|'[^']*'|#.*/g;

/**
 * Reads and checks `file`. Throws `invalid-config`, and nothing else, when it cannot be used. `onFile`
 * receives the path of every further file before it is read.
 */
export function loadConfig(
  file: string,
  overrides: ConfigOverrides = {},
  onFile?: (path: string) => void,
): Config {
  const notices: string[] = [];
  const warn = (notice: string): void => void notices.push(notice);
  const text = readConfigText(file);
  const directory = dirname(resolve(file));
  const readSecret = (path: string): string => {
    onFile?.(pathIn(directory, path));
    return readSecretFile(pathIn(directory, path), warn);
  };
  const readExtra = (path: string): string | undefined => {
    // A link to a missing file is an error, not an absent file.
    if (lstatSync(path, { throwIfNoEntry: false }) === undefined) return undefined;
    onFile?.(path);
    return readConfigText(path);
  };
  const config = parseConfig(text, { file, directory, overrides, readSecret }, readExtra);
  return notices.length === 0 ? config : deepFreeze({ ...config, notices: [...notices, ...config.notices] });
}

export function readConfigText(file: string): string {
  return readTextFile(file, 'configuration', CONFIG_BYTES_MAX);
}

/** Returns the text of the extra file, or undefined if there is none. */
type ReadExtra = (path: string) => string | undefined;

/** The part of `loadConfig` that needs no disk. */
export function parseConfig(text: string, source: ConfigSource, readExtra?: ReadExtra): Config {
  const secrets: Config['input']['secrets'][number][] = [];
  const readSecret = (path: string): string => {
    const secret = source.readSecret(path);
    secrets.push({ path, secret });
    return secret;
  };
  const main = new Section({ ...source, readSecret }, parseToml(text, source.file));
  const root = isHostFile(main) ? readHostFile(main, readExtra) : readOwnFile(main, readExtra);
  if (!root.has('version')) root.refuse('version', 'is missing', 'Write version = 1.');
  insertPublicEndpoint(root, source.overrides);
  const config = CONFIG_FILE.read(root);
  // These checks concern several settings, which may be in either file.
  checkTopology(
    root === main ? config : { ...config, file: `${source.file} with ${extraFileOf(source.file)}` },
  );
  const input = {
    table: root.table,
    secrets,
    directory: source.directory,
    overrides: { ...source.overrides },
  };
  return deepFreeze({ ...config, input, notices: [...root.notices, ...noticesOfNodes(config)] });
}

/** Changes the parsed table only. Earlier releases refuse a file with this key, so a rollback would fail. */
function insertPublicEndpoint({ table }: Section, { publicEndpoint }: ConfigOverrides): void {
  const s3 = table['s3'] ?? {};
  if (publicEndpoint === undefined || !isTable(s3)) return;
  Object.assign(table, { s3: Object.assign(s3, { public_endpoint: publicEndpoint }) });
}

/** Adapts a file with `[[host]]` entries, and merges its extra file into it. */
function readHostFile(main: Section, readExtra: ReadExtra | undefined): Section {
  main.notices.push(...spinifexNotices(main));
  adaptHostFile(main);
  return withExtraFile(main, readExtra);
}

function readOwnFile(main: Section, readExtra: ReadExtra | undefined): Section {
  refuseUnknownKeys(main, SETTINGS);
  return main.has('cluster_id') ? withExtraFile(main, readExtra) : main;
}

function withExtraFile(main: Section, readExtra: ReadExtra | undefined): Section {
  const file = extraFileOf(main.source.file);
  const text = readExtra?.(file);
  if (text === undefined) return main;
  const extra = new Section({ ...main.source, file }, parseToml(text, file));
  if (!extra.has('version') || !extra.has('region')) return mergeExtraFile(main, extra);
  const remedy = `Remove these two keys if it should extend ${main.source.file}`;
  main.notices.push(
    `${file} has no effect: with version and region, it is a separate configuration. ${remedy}`,
  );
  return main;
}

/** Parses the settings of a site that is added at run time. They are those of `[[site]]`, without files. */
export function parseSiteSettings(settings: TomlTable, region: string): SiteConfig {
  const readSecret = (): string =>
    section.refuse('secret_access_key_file', 'cannot be used at run time', 'Pass the secret itself.');
  const source = { file: `site ${String(settings['name'])}`, directory: '', overrides: {}, readSecret };
  const section: Section = new Section(source, withoutUndefined(settings));
  refuseUnknownKeys(section, SITE.settings ?? {});
  return { region, ...SITE.read(section) };
}

/** Warnings that depend on the nodes as well as on a setting. */
function noticesOfNodes({ nodes, nats, s3 }: Pick<Config, 'nodes' | 'nats' | 's3'>): readonly string[] {
  const notices: string[] = [];
  const exposed = nodes.flatMap(({ gateway }) => gateway?.host ?? []).find((host) => !isLoopback(host));
  if (!s3.tls && exposed !== undefined)
    notices.push(`[s3] tls = false: S3 is served without encryption on ${exposed}`);
  const open = natsNodes({ nodes, nats }).find(({ natsServer }) => !isLoopback(natsServer.host));
  if (nats.embeddedTls === false && open !== undefined) {
    const what = 'metadata, requests and the password between servers travel without encryption';
    notices.push(`[nats] tls = false: ${what} on ${open.natsServer.host}`);
  }
  if (nats.urls.length > 0 && nodes.some((node) => node.natsServer !== undefined))
    notices.push('[nats] urls is set: the servers of [[db]] are not started');
  return notices;
}

function parseToml(text: string, file: string): Record<string, unknown> {
  try {
    return parse(text);
  } catch (error) {
    if (!(error instanceof TomlError)) throw error;
    const problem = messageOf(error).split('\n')[0] ?? 'not TOML';
    const line = text.split('\n')[error.line - 1] ?? '';
    const { index, 0: character = '' } = INVISIBLE.exec(line.replaceAll(STRING_OR_COMMENT, blank)) ?? {};
    if (index === undefined)
      return refuseConfig(`${file}:${error.line}:${error.column}`, problem, 'Correct that line.');
    const code = `U+${character.charCodeAt(0).toString(16).toUpperCase().padStart(4, '0')}`;
    const what = character === '\u00a0' ? 'a no-break space' : 'an invisible character';
    const place = `${file}:${error.line}:${index + 1}`;
    return refuseConfig(
      place,
      `TOML does not allow ${what} (${code}) here`,
      'Delete it, or type a normal space.',
    );
  }
}

function blank(text: string): string {
  return ' '.repeat(text.length);
}

/** Freezes a plain value with everything in it. */
export function deepFreeze<T>(value: T): T {
  if (typeof value !== 'object' || value === null || Object.isFrozen(value)) return value;
  Object.freeze(value);
  for (const part of Object.values(value)) deepFreeze(part);
  return value;
}

type Topology = Pick<Config, 'file' | 'nodes' | 'erasure' | 'nats' | 'clusterId'>;

/**
 * Validates the cluster as a whole: enough storage nodes, at least one NATS server, and no duplicate peer ids
 * or listener addresses. A file with `cluster_id` may describe only a part of its cluster.
 */
function checkTopology(topology: Topology): void {
  checkStorage(topology);
  checkControlPlane(topology);
  checkListeners(topology);
}

function checkStorage({ file, nodes, erasure, clusterId }: Topology): void {
  const stores = storageNodes({ nodes });
  const { dataShards, parityShards } = erasure;
  if (clusterId === undefined && stores.length < dataShards + parityShards) {
    refuseConfig(
      `${file}: [rs]`,
      `data + parity is ${dataShards + parityShards} but there ${stores.length === 1 ? 'is' : 'are'} ${counted(stores.length, 'storage node')}`,
      'Add [[storage]] entries or lower data or parity: every shard of an object needs a node of its own.',
    );
  }
  const pinned = stores.flatMap(({ storage }) => storage.peerId ?? []);
  const twice = firstDuplicate(pinned);
  if (twice !== undefined) {
    refuseConfig(`${file}: peer_id ${twice}`, 'is used by two nodes', 'Every node has a key of its own.');
  }
}

function checkControlPlane({ file, nodes, nats, clusterId }: Topology): void {
  if (clusterId === undefined && nats.urls.length === 0 && natsNodes({ nodes, nats }).length === 0) {
    const remedy = 'Add a [[db]] entry for each node that runs a NATS server, or name yours in [nats] urls.';
    refuseConfig(file, 'there is no NATS server', remedy);
  }
}

function checkListeners({ file, nodes, nats }: Topology): void {
  const twice = firstDuplicate(nodes.flatMap((node) => listenersOf(node, nats.urls.length === 0)));
  if (twice === undefined) return;
  refuseConfig(file, `${twice} is used by two listeners`, 'Give each one an address or a port of its own.');
}

/** The listen addresses that the file fixes. The S3 endpoint is excluded, because flags can move it. */
function listenersOf(node: NodeConfig, embedded: boolean): readonly string[] {
  const { storage, natsServer } = node;
  const stores = storage === undefined ? [] : [joinHostPort(storage)];
  if (natsServer === undefined || !embedded) return stores;
  const ports = [natsServer.port, natsServer.clusterPort, natsServer.monitorPort ?? []].flat();
  return [...stores, ...ports.map((port) => joinHostPort({ host: natsServer.host, port }))];
}

function firstDuplicate(values: readonly string[]): string | undefined {
  return values.find((value, index) => values.indexOf(value) !== index);
}
