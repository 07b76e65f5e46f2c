// Resolves the flags, environment variables and configuration file of `s3d` into the settings of one process.

import { hostname, networkInterfaces } from 'node:os';
import { isLoopback } from '../../base/core/ip-range.ts';
import { canonicalHost } from '../../contracts/config/address.ts';
import { nodeOf, processNodes, type Config, type NodeConfig } from '../../contracts/config/config.ts';
import { loadConfig } from '../../contracts/config/load-config.ts';
import { withoutUndefined } from '../../contracts/config/schema.ts';
import { chooseSharedNats } from '../../contracts/config/shared-nats-settings.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import { findInstalledNode } from '../../cluster/enrollment/installed-node.ts';
import type { LogLevel } from '../../base/platform/log.ts';
import { misuse, type Flags } from './command.ts';
import { publicEndpointOverride } from './public-endpoint-variable.ts';
import {
  firstOf,
  isOn,
  sourcesOf,
  unknownVariables,
  type Environment,
  type Flag,
  type Given,
  type Source,
} from './s3d-flags.ts';
import { PassingCondition } from '../../base/core/passing-condition.ts';
import { wholeNumberIn } from './values/numbers.ts';

const LOG_LEVELS: readonly LogLevel[] = ['trace', 'debug', 'info', 'warn', 'error', 'silent'];
const NUMBER = /^\d{1,5}$/;
const NUMBER_MAX = 65_535;

export interface ResolvedSettings {
  readonly settings: NodeSettings;
  readonly logLevel: LogLevel;
  /** For the log: flags and variables that have no effect. */
  readonly notices: readonly string[];
  /** Reads the files again, for a restart. */
  readonly reload: () => NodeSettings;
}

/**
 * Throws `invalid-config` with one line that says what to change. `machineNames`: addresses and name of this
 * machine, by which a process finds its node when it is not told.
 */
export function resolveSettings(
  flags: Flags,
  environment: Environment,
  machineNames: readonly string[] = namesOfThisMachine(),
): ResolvedSettings {
  const ofNode = installedVariables(flags, environment);
  const sources = [...sourcesOf(flags, environment), ...sourcesOf({}, ofNode)];
  const textOf = (flag: Flag): string | undefined => firstOf(sources, (source) => source(flag))?.text;
  const s3Host = firstOf(sources, addressOfS3)?.text;
  const s3Port = integerOf(firstOf(sources, (source) => source('port')));
  const bindHost = textOf('bind-addr');
  const config = loadConfig(configFile(textOf('config')), {
    ...(s3Host === undefined ? {} : { s3Host }),
    ...(s3Port === undefined ? {} : { s3Port }),
    ...(bindHost === undefined ? {} : { bindHost }),
    bindSystemKey: isOn(textOf('bind-system-key')),
    ...publicEndpointOverride(environment, ofNode),
  });
  const node = chooseNode(config, integerOf(firstOf(sources, numberOfNode)), machineNames);
  const shared = chooseSharedNats(
    config,
    node,
    firstOf(sources, (source) => source('shared-nats')),
  );
  const settings = {
    ...settingsOf({ config, node, environment }, textOf),
    ...withoutUndefined({ sharedNats: shared.settings }),
  };
  const binary = environment['NATS_SERVER_BIN'] ?? ofNode['NATS_SERVER_BIN'];
  return {
    settings: binary === undefined ? settings : { ...settings, natsServerBinary: binary },
    logLevel: logLevelOf(firstOf(sources, levelOf)),
    reload: () => resolveSettings(flags, environment).settings,
    notices: [
      ...unknownVariables({ ...ofNode, ...environment }),
      ...unusedFlags(flags),
      ...unusedCertificate(settings),
      ...unusedPreset(settings),
      ...(shared.notice === undefined ? [] : [shared.notice]),
    ],
  };
}

/** The variables of the node installed on this machine. They apply only if no configuration is named. */
function installedVariables(flags: Flags, environment: Environment): Environment {
  const configDir = flags['config-dir']?.toString();
  const named = firstOf(sourcesOf(flags, environment), (source) => source('config'));
  if (named === undefined) return findInstalledNode(configDir, environment)?.variables ?? {};
  if (configDir === undefined) return {};
  throw misuse(`--config-dir and ${named.from} both name a configuration. Keep one of them.`);
}

function configFile(named: string | undefined): string {
  if (named !== undefined && named !== '') return named;
  throw misuse(
    '--config is missing, and `predastore init` or `join` has set up no node here. See s3d --help.',
  );
}

function unusedFlags({
  host,
  'gate-bind-addr': address,
  'metadata-path': metadataPath,
}: Flags): readonly string[] {
  const isOverridden =
    address !== undefined && typeof host === 'string' && host !== address && !NUMBER.test(host);
  return [
    ...(isOverridden ? ['--host has no effect with --gate-bind-addr'] : []),
    ...(metadataPath === '' ? ['--metadata-path has no effect: its value is empty'] : []),
  ];
}

function unusedPreset({ viperblock, node }: NodeSettings): readonly string[] {
  if (viperblock !== true || node.storage !== undefined) return [];
  return ['--viperblock has no effect on a node without storage: give it to a storage node'];
}

function unusedCertificate({ tls, config }: NodeSettings): readonly string[] {
  if (tls === undefined || config.s3.tls) return [];
  return [`the certificate ${tls.certFile} has no effect: [s3] tls is false`];
}

/**
 * In the Go version, `-host 1` selects the process. A small number cannot be an address, so it means the node
 * id.
 */
function numberOfNode(source: Source): Given | undefined {
  const [node, host] = [source('node'), source('host')];
  if (host === undefined || !NUMBER.test(host.text)) return node;
  if (node === undefined || integerOf(node) === integerOf(host)) return host;
  throw misuse(`${node.from} ${node.text} and ${host.from} ${host.text} name two nodes. Keep one of them.`);
}

export function addressOfS3(source: Source): Given | undefined {
  const host = source('host');
  return source('gate-bind-addr') ?? (host === undefined || NUMBER.test(host.text) ? undefined : host);
}

function levelOf(source: Source): Given | undefined {
  const debug = source('debug');
  const asked = debug !== undefined && isOn(debug.text) ? { ...debug, text: 'debug' } : undefined;
  return source('log-level') ?? asked;
}

interface Choice {
  readonly config: Config;
  readonly node: NodeConfig;
  readonly environment: Environment;
}

function settingsOf(
  { config, node, environment }: Choice,
  textOf: (flag: Flag) => string | undefined,
): NodeSettings {
  const { locations } = node;
  const tls = tlsOf(textOf('tls-cert') ?? locations.tlsCertFile, textOf('tls-key') ?? locations.tlsKeyFile);
  const keyFile = textOf('encryption-key-file') ?? locations.encryptionKeyFile;
  const previousEncryptionKeyFile = textOf('previous-encryption-key-file');
  const clusterKeyFile = textOf('cluster-key-file');
  // An empty path would stand for the working directory.
  const metadataPath = [textOf('metadata-path'), locations.metadataDirectory].find(Boolean);
  // Spinifex keeps a pid file in its base path, so a data directory in its configuration takes precedence.
  const basePath =
    textOf('base-path') ?? locations.dataDirectory ?? environment['SPINIFEX_PREDASTORE_BASE_PATH'];
  return {
    config,
    node,
    basePath: required('--base-path', basePath),
    encryptionKeyFile: required('--encryption-key-file', keyFile),
    ...withoutUndefined({ previousEncryptionKeyFile, clusterKeyFile, metadataPath, tls }),
    besideGoData: isOn(textOf('beside-go-data')),
    ...(isOn(textOf('ignore-cluster-settings')) && { ignoresClusterSettings: true }),
    ...(isOn(textOf('viperblock')) && { viperblock: true }),
  };
}

function required(flag: string, value: string | undefined): string {
  if (value !== undefined && value !== '') return value;
  throw misuse(`${flag} is missing. See s3d --help.`);
}

function integerOf(given: Given | undefined): number | undefined {
  return given && wholeNumberIn(given.from, given.text, { min: 1, max: NUMBER_MAX });
}

function chooseNode(config: Config, id: number | undefined, machineNames: readonly string[]): NodeConfig {
  if (id !== undefined) return nodeOf(config, id);
  const nodes = processNodes(config);
  const [only, another] = nodes;
  if (only !== undefined && another === undefined) return only;
  const [own, ambiguous] = nodes.filter(({ host }) => machineNames.includes(canonicalHost(host)));
  if (own !== undefined && ambiguous === undefined) return own;
  const ids = nodes.map((node) => node.id).join(', ');
  if (own === undefined && !nodes.some(({ host }) => isLoopback(host))) {
    const problem = `no node in ${config.file} has an address of this machine (${machineNames.join(', ')})`;
    const remedy = `If the address has changed, correct it in the file. Behind NAT, use --node with one of: ${ids}`;
    throw new PassingCondition(`${problem}. ${remedy}.`);
  }
  const remedy = `Use --node with one of: ${ids}; or run them all with \`predastore dev\``;
  throw misuse(`${config.file} has several nodes. ${remedy}.`);
}

/** Omits loopback addresses, because every machine has them. */
function namesOfThisMachine(): readonly string[] {
  const addresses = Object.values(networkInterfaces()).flatMap((entries = []) => entries);
  return [hostname(), ...addresses.map(({ address }) => address)].filter((name) => !isLoopback(name));
}

function tlsOf(certFile: string | undefined, keyFile: string | undefined): NodeSettings['tls'] {
  if (certFile !== undefined && keyFile !== undefined) return { certFile, keyFile };
  if (certFile === undefined && keyFile === undefined) return undefined;
  throw misuse('--tls-cert and --tls-key belong together: give both or none.');
}

function logLevelOf(given: Given | undefined): LogLevel {
  if (given === undefined) return 'info';
  const level = LOG_LEVELS.find((known) => known === given.text.toLowerCase());
  if (level !== undefined) return level;
  throw misuse(`${given.from} must be one of: ${LOG_LEVELS.join(', ')}.`);
}
