// Checks that a volume can hold the node of a container. Nothing here writes, and every remedy is one for a
// container.

import { constants, existsSync } from 'node:fs';
import { access, readdir, readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { isPredastoreError, messageOf, systemCodeOf } from '../../../base/core/errors.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { NODE_FILES, SYSTEM_DIRECTORIES } from '../../../cluster/enrollment/installed-node.ts';
import { isHarmlessEntry } from '../../../cluster/enrollment/setup/node-setup.ts';
import { misuse } from '../command.ts';
import { MINIO_VOLUME, type Volume } from './volume-location.ts';

const MINIO_METADATA = '.minio.sys';
/** The directory that Docker, Podman or containerd mounts for a volume which only the image has declared. */
const ANONYMOUS_VOLUME = /\/[0-9a-f]{64}\/_data$|\/volumes\/[0-9a-f]{64}$/;
/** The mount point follows it. */
const MOUNT_SOURCE_COLUMN = 3;
const ROOT_IMAGE = "the image predastore-root, which runs as root like MinIO's";

/**
 * Resolves with notices for the log. Throws `invalid-config` if the volume must not or cannot be used.
 * `buckets` are directories that an empty volume may hold.
 */
export async function checkVolume(volume: Volume, buckets: readonly string[]): Promise<readonly string[]> {
  const { path, configDirectory, hasMinioCommand } = volume;
  const needsMount = hasMinioCommand || [SYSTEM_DIRECTORIES.data, MINIO_VOLUME].includes(path);
  const isInContainer = needsMount && !(await isMounted(path));
  // Without a volume of its own, the container was probably meant to use that of MinIO.
  for (const place of isInContainer ? [path, MINIO_VOLUME] : [path]) refuseMinioData(place);
  await requireWritable(volume);
  const hasBegun = [NODE_FILES.config, NODE_FILES.setup].some((name) =>
    existsSync(join(configDirectory, name)),
  );
  if (!hasBegun) await requireEmpty(volume, buckets);
  if (!isInContainer) return [];
  return [
    `no volume is mounted at ${path}, or only an anonymous one, so the objects may be lost with this container. Mount one there`,
  ];
}

/** Replaces the error of a write to a full volume. */
export function explainFullVolume({ path }: Volume, error: unknown): unknown {
  const isFull = isPredastoreError(error) && error.code === 'store-full';
  const cause = isPredastoreError(error) ? error.cause : error;
  if (!isFull && !['ENOSPC', 'EDQUOT'].includes(systemCodeOf(cause) ?? '')) return error;
  return misuse(`the volume at ${path} is full. Free space on it or enlarge it, and start again.`, error);
}

function refuseMinioData(path: string): void {
  if (!existsSync(join(path, MINIO_METADATA))) return;
  const problem = `${path} holds the data of MinIO (${MINIO_METADATA}), which Predastore cannot read`;
  const remedy = `Give this container a new, empty volume, run MinIO beside it on the old one, and copy the buckets with \`predastore import\`: see docs/guide/migrate-from-minio.md`;
  throw misuse(`${problem}. Nothing was changed. ${remedy}.`);
}

async function requireWritable({ path, configDirectory, hasMinioCommand }: Volume): Promise<void> {
  const user = process.getuid?.() ?? 0;
  try {
    await access(path, constants.R_OK | constants.W_OK | constants.X_OK);
  } catch (error) {
    const asRoot = hasMinioCommand ? `, or use ${ROOT_IMAGE}` : '';
    const remedies: Readonly<Record<string, string>> = {
      ENOENT: hasMinioCommand ? `Mount a writable volume there${asRoot}` : 'Mount a volume there',
      EROFS: 'Mount a volume there, without "ro"',
      EACCES: `Run \`chown -R ${user} DIRECTORY\` on the host, or run the container as the directory's owner with --user${asRoot}`,
    };
    const remedy = remedies[systemCodeOf(error) ?? ''] ?? 'Check the volume';
    throw misuse(`user ${user} cannot write to ${path} (${messageOf(error)}). ${remedy}.`, error);
  }
  const owner = (await ifExists(stat(join(configDirectory, NODE_FILES.config))))?.uid ?? user;
  if (owner === user) return;
  const remedy = `Run it with --user ${owner}, or run \`chown -R ${user} DIRECTORY\` on the host`;
  throw misuse(
    `the node in ${path} belongs to user ${owner}, but this container runs as ${user}. ${remedy}.`,
  );
}

async function requireEmpty({ path, configDirectory }: Volume, buckets: readonly string[]): Promise<void> {
  const isForeign = (name: string): boolean =>
    !isHarmlessEntry(name) && !buckets.includes(name) && join(path, name) !== configDirectory;
  const entry = (await readdir(path)).find(isForeign);
  if (entry === undefined) return;
  const remedy = entry.startsWith('node-')
    ? `Mount the configuration and the key of that node in ${SYSTEM_DIRECTORIES.config}, or restore ${configDirectory}`
    : 'Mount an empty volume; PREDASTORE_BUCKETS creates buckets';
  throw misuse(`${path} holds ${entry}, but no configuration. Nothing was changed. ${remedy}.`);
}

/** The disks that the container's own file system would hold, so that they vanish while the volume stays. */
export async function unmountedDisks(volume: string, disks: readonly string[]): Promise<readonly string[]> {
  if (!(await isMounted(volume))) return [];
  const mounted = await Promise.all(disks.map(isMounted));
  return disks.filter((_, at) => mounted[at] !== true);
}

interface Mount {
  readonly point: string;
  /** False for an anonymous volume, because a new container does not find it again. */
  readonly isChosen: boolean;
}

/** In the order in which they were mounted. Undefined where they cannot be known. */
async function mounts(): Promise<readonly Mount[] | undefined> {
  const mountInfo = await ifExists(readFile('/proc/self/mountinfo', 'utf8'));
  return mountInfo?.split('\n').flatMap((line) => {
    const [source = '', point] = line.split(' ').slice(MOUNT_SOURCE_COLUMN);
    return point === undefined ? [] : { point, isChosen: !ANONYMOUS_VOLUME.test(source) };
  });
}

/** Those that the operator has chosen. Undefined where they cannot be known. */
export async function mountPoints(): Promise<readonly string[] | undefined> {
  return (await mounts())?.flatMap(({ point, isChosen }) => (isChosen ? point : []));
}

/** Whether the path is on a mount that the operator has chosen. True where that cannot be known. */
export async function isMounted(path: string): Promise<boolean> {
  const all = await mounts();
  if (all === undefined) return true;
  // The kernel writes white space and backslashes as octal escapes.
  const escaped = path.replace(/[ \t\n\\]/g, (one) => `\\${one.charCodeAt(0).toString(8).padStart(3, '0')}`);
  // An anonymous volume hides the mount of a directory above it.
  return all.findLast(({ point }) => `${escaped}/`.startsWith(`${point}/`))?.isChosen === true;
}
