// Resolves a cluster name or a configuration path to a local cluster. For example, `3node` uses
// config/3node.toml and keeps its files in $PREDA_DIR, by default /tmp/predastore/3node.
//
// $PREDA_DIR is the same for every name, so the directory records which cluster it holds. That one is the
// default there, and a command that names another does not get the directory's files.

import { readdirSync, readFileSync, statSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { natsUrls, type Config } from '../../../contracts/config/config.ts';
import { loadConfig } from '../../../contracts/config/load-config.ts';
import { systemCodeOf, undefinedOn } from '../../../base/core/errors.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import { ClusterDirectory, NAME_FILE, ownDirectoriesIn } from '../local/cluster-directory.ts';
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
export function clusterNamed(name = heldCluster() ?? USUAL_CLUSTER): LocalCluster {
  const file = configFileOf(name);
  if (file === undefined)
    throw misuse(
      `there is no cluster "${name}": neither ${SAMPLES_DIRECTORY}/${name}.toml nor a file of that name.`,
    );
  return localCluster(loadConfig(file), clusterDirectory(name));
}

/** For a command that uses the key or the data of the directory. A copy of the configuration will do. */
export function clusterWithFiles(name: string | undefined): LocalCluster {
  return requireHeld(name, (held, named) => held.join() === named.join());
}

/** For a command that starts nodes. The configuration may have been renamed, and may have gained nodes. */
export function clusterToStart(name: string | undefined): LocalCluster {
  const entries = undefinedOn(isInaccessible, () => readdirSync(clusterDirectory(name))) ?? [];
  // After `dev certs`, a directory has no data yet, and any cluster may start in it.
  if (!entries.some((entry) => entry.startsWith('node-'))) return clusterNamed(name);
  return requireHeld(name, (held, named) => held.every((server) => named.includes(server)));
}

/** For a command that stops or deletes whatever the directory holds. */
export function clusterToEnd(name: string): LocalCluster {
  return requireHeld(name, () => false);
}

/** `isSame` judges a configuration of another name by its NATS servers and those of the held cluster. */
function requireHeld(
  name: string | undefined,
  isSame: (held: readonly string[], named: readonly string[]) => boolean,
): LocalCluster {
  const cluster = clusterNamed(name);
  const held = heldCluster();
  if (name === undefined || held === undefined || basename(held, '.toml') === basename(name, '.toml'))
    return cluster;
  const file = configFileOf(held);
  const servers = natsUrls(cluster.config);
  // A file that is gone may have been renamed.
  if (isSame(file === undefined ? servers : natsUrls(loadConfig(file)), servers)) return cluster;
  throw misuse(
    `PREDA_DIR names ${cluster.directory}, which holds the cluster ${held}, not ${name}. Leave out the name to use that cluster, or change PREDA_DIR.`,
  );
}

/** The cluster in $PREDA_DIR, if the directory says so. */
function heldCluster(): string | undefined {
  const directory = chosenDirectory();
  if (directory === undefined) return undefined;
  const name = undefinedOn(isInaccessible, () => readFileSync(join(directory, NAME_FILE), 'utf8').trim());
  return name === '' ? undefined : name;
}

/** A sample is recorded by its name, which stays valid if the program moves. */
export async function recordName({ config, directory }: LocalCluster): Promise<void> {
  const file = resolve(config.file);
  const name = dirname(file) === SAMPLES_DIRECTORY ? basename(file, '.toml') : file;
  await writeFile(join(directory, NAME_FILE), `${name}\n`);
}

function isInaccessible(error: unknown): boolean {
  return ['ENOENT', 'ENOTDIR', 'EACCES'].includes(systemCodeOf(error) ?? '');
}

/** Whether this user has started the default cluster of `predastore dev`, and has not stopped it. */
export function isUsualClusterRunning(): boolean {
  const records = join(clusterDirectory(USUAL_CLUSTER), 'run');
  try {
    return statSync(records).uid === process.getuid?.() && readdirSync(records).length > 0;
  } catch (error) {
    if (isInaccessible(error)) return false;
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
