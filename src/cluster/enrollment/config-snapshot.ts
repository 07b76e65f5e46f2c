// Decides whether the configuration directory of a node may be sealed, and reads its files.
//
// Invariants:
//   1. Nothing is sealed under a secret that could be guessed, because a thief can try secrets without limit.
//   2. A key that the operator keeps outside the directory is never copied.
//   3. A snapshot has the configuration and every key that the node uses. A directory that is failing, or
//      being deleted, therefore never replaces a good copy.

import { constants, type Stats } from 'node:fs';
import { lstat, open, readdir, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { PredastoreError } from '../../base/core/errors.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import type { NodeSettings } from '../../contracts/config/node-settings.ts';
import type { NodeKeys } from '../../storage/data-directory/node-keys.ts';
import { deviceOf } from '../../storage/disks/disk-probe.ts';
import { clusterFingerprint } from '../../storage/disks/disk-records.ts';
import { NODE_FILES } from './installed-node.ts';
import { FIRST_KEY } from './setup/first-node.ts';
import type { ConfigOrigin, ConfigSnapshot } from '../disks/sealed-config/sealed-copies.ts';
import { CONTENT_BYTES_MAX, type ConfigFile } from '../disks/sealed-config/sealed-format.ts';

const SECRET_FILE = FIRST_KEY.secret_access_key_file;
const SECRET_LENGTH_MIN = 32;
/** Fewer than one in a million secrets of `init` lack this many changes. Most phrases do. */
const CLASS_CHANGES_MIN = 5;
const CLASS_CHANGE = /\d(?=[A-Za-z])|[A-Za-z](?=\d)|[a-z](?=[A-Z])/g;
/** Capitalized words change their class often too. They make up far less of a random secret. */
const WORD = /[A-Z][a-z]{3,}/g;
const WORDS_SHARE_MAX = 2 / 3;
/** A repeated part, or the mark of the secrets that AWS prints in its manual. */
const PATTERN = /(.{8}).*\1|example/i;
const WEAK_SECRET = `the administrator's secret is not a random one of ${SECRET_LENGTH_MIN} or more characters`;
/** A larger file is no setting, key or certificate. */
const FILE_BYTES_MAX = 1024 * 1024;
/** They would make a restored node look like one whose setup was interrupted. */
const SETUP_FILES: readonly string[] = [NODE_FILES.setup, NODE_FILES.nodeKey];

/** The directory to seal, or a clause that says why the node gets no copies. */
export async function configOriginOf(
  { config, encryptionKeyFile }: Pick<NodeSettings, 'config' | 'encryptionKeyFile'>,
  { masterKey, clusterKey, clusterKeyFile }: NodeKeys,
): Promise<ConfigOrigin | string> {
  const directory = dirname(resolve(config.file));
  const secret = config.input.secrets.find(
    ({ path }) => resolve(directory, path) === join(directory, SECRET_FILE),
  )?.secret;
  if (resolve(config.file) !== join(directory, NODE_FILES.config) || secret === undefined)
    return `its configuration is not a ${NODE_FILES.config} with the ${SECRET_FILE} of \`init\``;
  if (!isStrong(secret)) return WEAK_SECRET;
  const { dev } = await stat(directory);
  for (const file of [encryptionKeyFile, clusterKeyFile]) {
    const found = await lstat(file);
    if (dirname(resolve(file)) !== directory || !found.isFile() || found.dev !== dev)
      return `${file} is kept outside ${directory}`;
  }
  const fingerprints = [masterKey, clusterKey].map(clusterFingerprint);
  const device = deviceOf(await systemFiles.identityOf(directory));
  const keyStats = await stat(encryptionKeyFile);
  return { device, read: () => readSnapshot(directory, keyStats, fingerprints) };
}

/** The owner of the encryption key is the user of the node. `fingerprints` are those of the keys in use. */
async function readSnapshot(
  directory: string,
  keyStats: Stats,
  fingerprints: readonly string[],
): Promise<ConfigSnapshot> {
  const unusable = (problem: string): Error =>
    new PredastoreError('invalid-config', `${directory} ${problem}`);
  const files: ConfigFile[] = [];
  let bytes = 0;
  for (const name of (await readdir(directory)).filter((one) => !SETUP_FILES.includes(one)).sort()) {
    const file = await readConfigFile(directory, name, keyStats);
    if (file === undefined) continue;
    files.push(file);
    bytes += name.length + file.content.length;
    if (bytes > CONTENT_BYTES_MAX) throw unusable(`holds more than ${CONTENT_BYTES_MAX} bytes`);
  }
  const contentOf = (name: string): Buffer => {
    const content = files.find((file) => file.name === name)?.content;
    if (content === undefined) throw unusable(`has no file ${name} that the node can read`);
    return content;
  };
  contentOf(NODE_FILES.config);
  const secret = contentOf(SECRET_FILE).toString('utf8').trim();
  if (!isStrong(secret)) throw new PredastoreError('invalid-config', WEAK_SECRET);
  const held = files.map(({ content }) => clusterFingerprint(content));
  if (!fingerprints.every((one) => held.includes(one))) throw unusable('lacks a key that the node uses');
  return { secret, files };
}

function isStrong(secret: string): boolean {
  const changes = secret.match(CLASS_CHANGE)?.length ?? 0;
  const isPhrase = (secret.match(WORD) ?? []).join('').length > WORDS_SHARE_MAX * secret.length;
  return (
    secret.length >= SECRET_LENGTH_MIN && changes >= CLASS_CHANGES_MIN && !isPhrase && !PATTERN.test(secret)
  );
}

/** Undefined unless it is a small regular file that `user` may read. Root thus seals the same files. */
async function readConfigFile(directory: string, name: string, user: Stats): Promise<ConfigFile | undefined> {
  const flags = constants.O_RDONLY | constants.O_NOFOLLOW | constants.O_NONBLOCK;
  const file = await ifExists(open(join(directory, name), flags), ['EACCES', 'ELOOP', 'ENXIO']);
  if (file === undefined) return undefined;
  try {
    const found = await file.stat();
    const isPublic = (found.mode & constants.S_IROTH) !== 0;
    const isOfGroup = found.gid === user.gid && (found.mode & constants.S_IRGRP) !== 0;
    const isReadable = isPublic || isOfGroup || found.uid === user.uid;
    if (!found.isFile() || !isReadable || found.size > FILE_BYTES_MAX) return undefined;
    return { name, isPublic, content: await file.readFile() };
  } finally {
    await file.close();
  }
}
