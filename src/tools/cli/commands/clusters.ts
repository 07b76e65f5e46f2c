// Resolves a cluster name or a configuration path to a local cluster. For example, `3node` uses
// config/3node.toml and keeps its files in $PREDA_DIR, by default /tmp/predastore/3node.

import { readdirSync, statSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Config } from '../../../contracts/config/config.ts';
import { loadConfig } from '../../../contracts/config/load-config.ts';
import { systemCodeOf } from '../../../base/core/errors.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import { ClusterDirectory, ownDirectoriesIn } from '../local/cluster-directory.ts';
import { LocalCluster } from '../local/local-cluster.ts';
import { misuse } from '../command.ts';
import { SAMPLES_DIRECTORY, configFileOf } from '../local/config-file.ts';

const USUAL_CLUSTER = '3node';
const ROOT_DEFAULT = '/tmp/predastore';

/** $PREDA_DIR, or /tmp/predastore/<cluster>. */
export function clusterDirectory(name = USUAL_CLUSTER): string {
  return chosenDirectory() ?? join(ROOT_DEFAULT, basename(name, '.toml'));
}

/** Many systems empty /tmp when they start. */
export function rebootNote(directory: string): readonly string[] {
  if (!resolve(directory).startsWith('/tmp/')) return [];
  return [`${directory} may not survive a reboot. To keep data, set PREDA_DIR to a directory outside /tmp.`];
}

export function chosenDirectory(): string | undefined {
  const chosen = process.env['PREDA_DIR'];
  return chosen === '' ? undefined : chosen;
}

/** Where this user may have development clusters: $PREDA_DIR, or every directory in /tmp/predastore. */
export async function clusterDirectories(): Promise<readonly ClusterDirectory[]> {
  const chosen = chosenDirectory();
  const paths = chosen === undefined ? await ownDirectoriesIn(ROOT_DEFAULT) : [chosen];
  return paths.map((path) => new ClusterDirectory(path, { clock: systemClock }));
}

/** The cluster with this name or configuration file. It may be running, stopped or on other machines. */
export function clusterNamed(name = USUAL_CLUSTER): LocalCluster {
  const file = configFileOf(name);
  if (file === undefined)
    throw misuse(
      `there is no cluster "${name}": neither ${SAMPLES_DIRECTORY}/${name}.toml nor a file of that name.`,
    );
  return localCluster(loadConfig(file), clusterDirectory(name));
}

/** Whether this user has started the default cluster of `predastore dev`, and has not stopped it. */
export function isUsualClusterRunning(): boolean {
  const records = join(clusterDirectory(USUAL_CLUSTER), 'run');
  try {
    return statSync(records).uid === process.getuid?.() && readdirSync(records).length > 0;
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'EACCES'].includes(systemCodeOf(error) ?? '')) return false;
    throw error;
  }
}

export function localCluster(config: Config, directory: string): LocalCluster {
  return new LocalCluster({
    config,
    directory,
    entry: fileURLToPath(new URL('../../../bin/s3d.cjs', import.meta.url)),
    environment: process.env,
    clock: systemClock,
    random: systemRandom,
  });
}

/** The nodes that answer S3. */
export function servingNodes(cluster: LocalCluster): readonly NodeId[] {
  return cluster.nodes.filter(({ gateway }) => gateway !== undefined).map(({ id }) => id);
}

export function endpointsOf(cluster: LocalCluster): readonly string[] {
  return servingNodes(cluster).map((id) => cluster.endpoint(id));
}
