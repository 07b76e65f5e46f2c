// Decides whether a command means the node that is installed on this machine, and describes that node's
// cluster with the node's local copy of the layout.
//
// The installed node is the last default. A CLUSTER argument, PREDASTORE_CONFIG, PREDA_DIR and a running
// cluster of `predastore dev` come first. `predastore help connect` has the whole order.

import { accessSync, constants, existsSync } from 'node:fs';
import { basename, dirname, join, resolve } from 'node:path';
import { readLayoutCopy } from '../../../cluster/layout/layout-copy.ts';
import { localConfig } from '../../../cluster/layout/local-config.ts';
import { listenHost } from '../../../contracts/config/address.ts';
import { nodeOf, processNodes, type Config } from '../../../contracts/config/config.ts';
import { loadConfig } from '../../../contracts/config/load-config.ts';
import { withStoredSettings } from '../../../contracts/config/stored-settings.ts';
import { systemCodeOf } from '../../../base/core/errors.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { dataDirectoryOf } from '../../../storage/data-directory/data-directory.ts';
import {
  candidateDirectories,
  findInstalledNode,
  namedConfigDirectory,
  NODE_FILES,
  NodeAccessError,
  readInstalledNode,
  type InstalledNode,
  type Variables,
} from '../../../cluster/enrollment/installed-node.ts';
import { misuse } from '../command.ts';
import type { LocalCluster } from '../local/local-cluster.ts';
import { publicEndpointOverride } from '../public-endpoint-variable.ts';
import { firstOf, sourcesOf } from '../s3d-flags.ts';
import { addressOfS3 } from '../s3d-settings.ts';
import { isUsualClusterRunning, localCluster } from './clusters.ts';

export interface NodeChoice {
  readonly configDir: string | undefined;
  /** The CLUSTER argument or PREDASTORE_CONFIG. */
  readonly cluster: string | undefined;
  readonly environment: Variables;
}

export function defaultNode({ configDir, cluster, environment }: NodeChoice): InstalledNode | undefined {
  if (configDir !== undefined) return findInstalledNode(configDir, environment);
  if (cluster !== undefined) return nodeOfFile(resolve(cluster), environment);
  if ((environment['PREDA_DIR'] ?? '') !== '') return undefined;
  const named = namedConfigDirectory(undefined, environment);
  if (named === undefined)
    return isUsualClusterRunning() ? undefined : findInstalledNode(undefined, environment);
  const node = findInstalledNode(undefined, environment);
  // Otherwise a mistyped directory would select the development cluster.
  if (node === undefined && isUsualClusterRunning())
    throw misuse(
      `PREDASTORE_CONFIG_DIR names ${named}, which has no ${NODE_FILES.config}. Correct it, or unset it to use the development cluster.`,
    );
  return node;
}

/** The variables of `s3d` for a selected node. The caller's own override them, but name no other node. */
export function variablesFor(node: InstalledNode, environment: Variables): Variables {
  const set = Object.entries(environment).filter(([, value]) => value !== '');
  return { ...node.variables, ...Object.fromEntries(set), PREDASTORE_CONFIG: node.configFile };
}

/** The named file may be that of an installed node, whose data directory has the current layout. */
function nodeOfFile(file: string, environment: Variables): InstalledNode | undefined {
  const directory = dirname(file);
  if (basename(file) !== NODE_FILES.config || !existsSync(file)) return undefined;
  const isInstalled =
    existsSync(join(directory, NODE_FILES.environment)) ||
    candidateDirectories(undefined, environment).includes(directory);
  const node = isInstalled ? readableNode(directory) : undefined;
  return node && { ...node, configFile: file };
}

/** A user who names the file and has a key needs neither the environment file nor the data directory. */
function readableNode(directory: string): InstalledNode | undefined {
  try {
    const node = readInstalledNode(directory);
    accessSync(node.basePath, constants.X_OK);
    return node;
  } catch (error) {
    if (error instanceof NodeAccessError || systemCodeOf(error) === 'EACCES') return undefined;
    if (systemCodeOf(error) === 'ENOENT') return readInstalledNode(directory);
    throw error;
  }
}

/** The cluster of an installed node, with the machines and settings that the node has last seen. */
export function clusterOfNode(
  { configFile, basePath, id: own, variables }: InstalledNode,
  environment: Variables = process.env,
): LocalCluster {
  const file = loadConfig(configFile, publicEndpointOverride(environment, variables));
  const ids = processNodes(file).map(({ id }) => id);
  const hasData = (id: (typeof ids)[number]): boolean => existsSync(dataDirectoryOf(basePath, id).path);
  const self = ids.find((id) => id === own) ?? ids.find(hasData) ?? ids[0];
  if (self === undefined) throw misuse(`${configFile} has no node. Add its [[storage]] entry.`);
  const directory = dataDirectoryOf(basePath, self);
  const record = readLayoutCopy(directory, file);
  const s3Host = firstOf([...sourcesOf({}, environment), ...sourcesOf({}, variables)], addressOfS3)?.text;
  if (record === undefined) return localCluster(withS3Host(file, self, s3Host), basePath);
  const { config } = withStoredSettings(file, nodeOf(file, self), record.settings);
  return localCluster(withS3Host(localConfig(config, record, self, directory), self, s3Host), basePath);
}

/** A variable of `s3d` moves the S3 listener of this node only. `s3d` reports a value that is no address. */
function withS3Host(config: Config, self: NodeId, host: string | undefined): Config {
  if (host === undefined || listenHost(host) !== undefined) return config;
  const nodes = config.nodes.map((node) =>
    node.id === self && node.gateway !== undefined ? { ...node, gateway: { ...node.gateway, host } } : node,
  );
  return { ...config, nodes };
}
