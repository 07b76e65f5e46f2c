// Defines the validated configuration, which is plain frozen data with defaults applied, and queries on it.
//
// The types derive from the declarations in settings/, and load-config.ts reads the file. One file describes
// the whole cluster; the flags of a process select which node it runs.

import { invalidConfig } from '../../base/core/errors.ts';
import type { ClassDefinition } from '../storage-classes.ts';
import { isLoopback } from '../../base/core/ip-range.ts';
import { hostOfUrl } from './address.ts';
import type { ConfigSource, TomlTable, ValueOf } from './schema.ts';
import type { CONFIG_FILE } from './settings/config-file.ts';
import { joinHostPort } from '../../base/core/host-port.ts';

export interface Config extends ValueOf<typeof CONFIG_FILE> {
  /** Warnings for the operator about settings that have no effect or are questionable. */
  readonly notices: readonly string[];
  /** Only the cluster record defines them. Absent: there are none. */
  readonly storageClasses?: readonly ClassDefinition[] | undefined;
  /** What it was parsed from, so that it can be parsed again with the settings of the cluster. */
  readonly input: Pick<ConfigSource, 'directory' | 'overrides'> & {
    readonly table: TomlTable;
    /** The contents of the secret files, with the paths that the table names. */
    readonly secrets: readonly { readonly path: string; readonly secret: string }[];
  };
}

export type NodeConfig = Config['nodes'][number];
export type BucketConfig = Config['buckets'][number];
export type NatsConfig = Config['nats'];
export type NatsLogin = NatsConfig['login'];
export type IamConfig = NonNullable<Config['iam']>;
export type VaultConfig = NonNullable<Config['vault']>;
export type VaultLoginConfig = VaultConfig['login'];
export type DailyHours = NonNullable<SiteConfig['fullSpeed']>;

export type SiteConfig = Config['sites'][number] & {
  /** The CA certificate as PEM text, for a site that was added at run time. */
  readonly ca?: string;
  /** Distinguishes a site that was added at run time from an earlier one of the same name. */
  readonly id?: string;
};

export function nodeOf(config: Config, id: number): NodeConfig {
  const found = config.nodes.find((node) => node.id === id);
  if (found !== undefined) return found;
  const known = config.nodes.map((node) => node.id).join(', ');
  throw invalidConfig(`${config.file}: there is no node ${id}. Use --node with one of: ${known}.`);
}

/** The address of a node's additional S3 listener without TLS, if it has one. */
export function plainListenerOf(
  { nodes, s3 }: Pick<Config, 'nodes' | 's3'>,
  { host: own }: NodeConfig,
): { readonly host: string; readonly port: number } | undefined {
  if (s3.http === undefined) return undefined;
  // Nodes at loopback addresses share a machine, and only one of them can have 127.0.0.1.
  const neighbours = nodes.filter(({ host, gateway }) => gateway !== undefined && isLoopback(host));
  const usual = neighbours.length > 1 && isLoopback(own) ? own : '127.0.0.1';
  return { host: usual, ...s3.http };
}

/** The names that stay in the certificate and stay path style, whatever `s3.domains` says. */
export function fixedNamesOf({ s3 }: Pick<Config, 's3'>): readonly string[] {
  return s3.publicEndpoint === undefined ? s3.fileDomains : [...s3.fileDomains, hostOfUrl(s3.publicEndpoint)];
}

/** The nodes that can be started as an `s3d` process. */
export function processNodes({ nodes }: Pick<Config, 'nodes'>): readonly NodeConfig[] {
  return nodes.filter(({ runBy }) => runBy === undefined);
}

/** A node that stores shards. */
export type StorageNode = NodeConfig & Required<Pick<NodeConfig, 'storage'>>;
export type NatsNode = NodeConfig & Required<Pick<NodeConfig, 'natsServer'>>;

export function storageNodes(config: Pick<Config, 'nodes'>): readonly StorageNode[] {
  return config.nodes.filter((node): node is StorageNode => node.storage !== undefined);
}

/** The nodes with an embedded NATS server; none if the cluster uses external servers. */
export function natsNodes(config: Pick<Config, 'nodes' | 'nats'>): readonly NatsNode[] {
  if (config.nats.urls.length > 0) return [];
  return config.nodes.filter((node): node is NatsNode => node.natsServer !== undefined);
}

/** Where clients of the control plane connect. */
export function natsUrls(config: Pick<Config, 'nodes' | 'nats'>): readonly string[] {
  if (config.nats.urls.length > 0) return config.nats.urls;
  return natsNodes(config).map(natsUrlOf);
}

export function natsUrlOf({ natsServer }: NatsNode): string {
  return `nats://${joinHostPort(natsServer)}`;
}

/** Whether connections to embedded servers, and between them, are encrypted. */
export function natsEncrypted(config: Pick<Config, 'nodes' | 'nats'>): boolean {
  const servers = natsNodes(config);
  if (servers.length === 0) return false;
  return config.nats.embeddedTls ?? servers.some(({ natsServer }) => !isLoopback(natsServer.host));
}

/** Never with external servers, where anyone might publish to the subjects of a login. */
export function hasNatsLogins({ nats }: Pick<Config, 'nats'>): boolean {
  return nats.logins && nats.urls.length === 0;
}
