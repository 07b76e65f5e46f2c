// Gives an empty volume the configuration of the node whose other disks have survived. The node's directory
// is left to `predastore recover`, as on a machine that has lost the disk with its data directory.
//
// Invariant: beside a used disk, no cluster id and no encryption key is generated.

import { existsSync } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { nodeId } from '../../../base/core/ids.ts';
import { systemFiles } from '../../../base/platform/files.ts';
import { loadMasterKey } from '../../../base/platform/master-key.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import {
  DESCRIPTION_FILE,
  readDescription,
  type DiskDescription,
} from '../../../cluster/disks/history/disk-description.ts';
import { mountedDisksOf } from '../../../cluster/disks/history/earlier-data.ts';
import {
  ConfigSeal,
  readSealed,
  SEALED_FILE,
  type ConfigFile,
} from '../../../cluster/disks/sealed-config/sealed-format.ts';
import { NODE_FILES, SYSTEM_DIRECTORIES } from '../../../cluster/enrollment/installed-node.ts';
import { configFilesOf, DEFAULT_NODE } from '../../../cluster/enrollment/setup/first-node.ts';
import type { NodeSetup } from '../../../cluster/enrollment/setup/node-setup.ts';
import { newestLayout } from '../../../cluster/node-recovery/review-directory.ts';
import { clusterFingerprint, LABEL_FILE } from '../../../storage/disks/disk-records.ts';
import { errorCodeOf } from '../../../base/core/errors.ts';
import { misuse } from '../command.ts';
import { shellWord } from '../commands/shell-lines.ts';
import { firstConflict } from '../recover/recover-config.ts';
import type { SetupVariables } from './variables.ts';
import { MINIO_VOLUME, type Volume } from './volume-location.ts';

export const RECOVERY_PAGE = 'docs/guide/recovery.md#containers-and-pods';
const IF_UNWANTED = 'For a new, empty store, start without that disk';

/**
 * The disks that a node has used. Without PREDASTORE_DISKS, they are searched among the mounts, because
 * `disk add` needs no variable. A volume at another path than the image's may be on a machine with other
 * nodes, so its mounts prove nothing.
 */
export async function survivingDisks(
  { path }: Volume,
  variables: SetupVariables,
): Promise<readonly string[]> {
  const { disks, peers } = variables;
  const isUsed = (disk: string): boolean =>
    [LABEL_FILE, DESCRIPTION_FILE].some((name) => existsSync(join(disk, name)));
  if (disks.length > 0 || peers !== undefined) return disks.filter(isUsed);
  return [SYSTEM_DIRECTORIES.data, MINIO_VOLUME].includes(path) ? mountedDisksOf(undefined) : [];
}

/** Throws `invalid-config`, and writes nothing, unless the disks are of one node and its key can be had. */
export async function restoreConfig(
  setup: NodeSetup,
  variables: SetupVariables,
  disks: readonly string[],
): Promise<void> {
  const { configDirectory, dataDirectory } = setup.plan;
  const refusal = (problem: string, remedy: string): Error =>
    misuse(
      `${dataDirectory} holds no node, but ${disks.join(' and ')} was used by one, and ${problem}. Nothing was changed. ${remedy}: see ${RECOVERY_PAGE}. ${IF_UNWANTED}.`,
    );
  const ofCopy = `your copy of ${configDirectory}`;
  const descriptions = (await Promise.all(disks.map(intactDescription))).filter((one) => one !== undefined);
  const owners = new Set(descriptions.map(({ layout, node }) => `${layout?.id ?? ''} ${node}`));
  if (owners.size > 1)
    throw refusal('not all by the same', 'List the disks of this node in PREDASTORE_DISKS');
  const layout = newestLayout(descriptions.map((one) => one.layout));
  const machine = layout?.machines.find(({ id }) => id === descriptions[0]?.node);
  if (layout === undefined || machine === undefined)
    throw refusal(`no ${DESCRIPTION_FILE} there names the node and its cluster`, `Restore ${ofCopy}`);
  const sealed = await sealedFilesOn(disks, variables, configDirectory);
  if (sealed !== undefined) {
    await setup.begin();
    return setup.writeConfig(nodeId(machine.id), new Map(sealed.map(({ name, content }) => [name, content])));
  }
  const keyFile = variables.encryptionKeyFile ?? setup.path(NODE_FILES.encryptionKey);
  const keyRemedy = `Restore the key of that node as ${keyFile}, or ${ofCopy}`;
  if (!existsSync(keyFile))
    throw refusal(
      'a new encryption key would not open it',
      `PREDASTORE_SECRET_ACCESS_KEY opens no sealed copy of the key there. ${keyRemedy}`,
    );
  const key = await loadMasterKey(keyFile);
  if (!descriptions.some(({ cluster }) => cluster === clusterFingerprint(key)))
    throw refusal(`${keyFile} is not the key of its cluster`, keyRemedy);
  const node = {
    clusterId: layout.id,
    id: machine.id,
    host: variables.address ?? machine.host,
    shardPort: machine.shardPort,
    s3Port: machine.s3Port,
  };
  const files = await configFilesOf(node, variables.region?.text ?? DEFAULT_NODE.region, key, systemRandom);
  await setup.begin();
  await setup.writeConfig(nodeId(machine.id), files);
}

/**
 * The files of the newest copy that the secret opens, because a disk that was away during a key change has an
 * outdated one. A key that the operator has restored goes first.
 */
async function sealedFilesOn(
  disks: readonly string[],
  { key }: SetupVariables,
  configDirectory: string,
): Promise<readonly ConfigFile[] | undefined> {
  if (key === undefined) return undefined;
  const seal = new ConfigSeal(key.secret);
  const copies: { sealed: Buffer; writtenMs: number }[] = [];
  for (const disk of disks) {
    const sealed = await readSealed(systemFiles, disk);
    if (sealed !== undefined)
      copies.push({ sealed, writtenMs: (await stat(join(disk, SEALED_FILE))).mtimeMs });
  }
  for (const { sealed } of copies.sort((one, other) => other.writtenMs - one.writtenMs)) {
    const files = await seal.open(sealed);
    if (typeof files !== 'object') continue;
    if ((await firstConflict(configDirectory, files.filter(isKey))) === undefined) return files;
  }
  return undefined;
}

function isKey({ name }: ConfigFile): boolean {
  return name.endsWith('.key');
}

/** What to do once `restoreConfig` has succeeded. */
export function recoveryAdvice({ path }: Volume, disks: readonly string[]): string {
  const paths = disks.map(shellWord).join(' --disk ');
  return `${path} was empty, and has taken the identity of the node on ${disks.join(' and ')}. If the node's first volume still exists, mount that instead. Otherwise run \`predastore recover --disk ${paths}\`: see ${RECOVERY_PAGE}`;
}

/** Another disk may have an intact one. */
function intactDescription(disk: string): Promise<DiskDescription | undefined> {
  return readDescription(disk).catch((error: unknown) => {
    if (errorCodeOf(error) !== 'store-damaged') throw error;
    return undefined;
  });
}
