// Puts a new encryption key or cluster key into the key files of a node, and names the old one in its
// environment file. The next start of the node then converts what the old key has encrypted.
//
// Invariants:
//   1. A key file is replaced only after its key has a durable copy (kept-keys.ts).
//   2. Every write is atomic, and the node can start after each.
//   3. A node has one previous key, so a change is refused while it would need two.

import { realpath, stat } from 'node:fs/promises';
import { dirname, join, resolve } from 'node:path';
import { PredastoreError } from '../../../base/core/errors.ts';
import { PRIVATE_MODE, PUBLIC_MODE, replaceFile } from '../../../base/platform/atomic-file.ts';
import { pathExists } from '../../../base/platform/if-exists.ts';
import { deriveSecret } from '../../../base/platform/master-key.ts';
import {
  environmentLine,
  NODE_FILES,
  parseEnvironment,
  readEnvironment,
  type InstalledNode,
} from '../../../cluster/enrollment/installed-node.ts';
import { ADMIN_SECRET_BYTES, FIRST_KEY } from '../../../cluster/enrollment/setup/first-node.ts';
import type { NodeSettings } from '../../../contracts/config/node-settings.ts';
import { s3AuthorityPem } from '../../../net/pki/s3-authority.ts';
import { keepKey, type KeyRole } from '../../../storage/data-directory/kept-keys.ts';
import { takesIamKey } from '../../../storage/data-directory/node-keys.ts';
import { labelledKeys } from '../../../storage/disks/cluster-key-of-disks.ts';
import { clusterFingerprint } from '../../../storage/disks/disk-records.ts';
import { neededKeys, type LocalKeys } from './needed-keys.ts';

export const PREVIOUS_VARIABLE = 'PREDASTORE_PREVIOUS_ENCRYPTION_KEY_FILE';

export interface KeyedNode extends LocalKeys {
  readonly settings: NodeSettings;
  /** Undefined unless the node takes its key files from the environment file of its directory. */
  readonly installed: InstalledNode | undefined;
}

/** Resolves with the copy of the old key, or with undefined if the file has the new key already. */
export async function replaceEncryptionKey(node: KeyedNode, masterKey: Buffer): Promise<string | undefined> {
  const { settings, keys, installed } = node;
  const file = settings.encryptionKeyFile;
  const isNew = !masterKey.equals(keys.masterKey);
  if (masterKey.equals(keys.clusterKey)) throw refusal('the new key is the cluster key', CREATE_ANOTHER);
  const isShared = (await realpath(keys.clusterKeyFile)) === (await realpath(file));
  if (isShared && installed === undefined)
    throw refusal(
      `${file} is also the cluster key, which must not change`,
      'Restart the node with a copy of that file as --cluster-key-file, and give this command the same option',
    );
  const needed = await previousKeyFor(node, { ...keys, masterKey });
  const kept = isNew ? await keepKey(file, 'encryption', keys.masterKey) : undefined;
  if (installed !== undefined) {
    const clusterKeyFile = isShared ? await separateClusterKey(node) : undefined;
    await setVariables(installed, {
      ...(clusterKeyFile !== undefined && { PREDASTORE_CLUSTER_KEY_FILE: clusterKeyFile }),
      ...(await previousVariable(node, 'encryption', needed ?? (isNew ? keys.masterKey : undefined))),
    });
  }
  if (isNew) await writeLike(file, masterKey);
  return kept;
}

export interface ClusterKeyChange {
  /** The copy of the old key; undefined if the file has the new key already. */
  readonly kept: string | undefined;
  /** Whether the disks were last used with another cluster key. */
  readonly isChange: boolean;
}

/** Also replaces the two files that the holder of the old key could use: the CA and the secret of `init`. */
export async function replaceClusterKey(node: KeyedNode, clusterKey: Buffer): Promise<ClusterKeyChange> {
  const { settings, keys, present } = node;
  const installed = requireInstalled(node);
  const isNew = !clusterKey.equals(keys.clusterKey);
  const labelled = await labelledKeys(present.map(({ path }) => path));
  const isChange = !labelled.includes(clusterFingerprint(clusterKey));
  if (clusterKey.equals(keys.masterKey)) throw refusal('the new key is the encryption key', CREATE_ANOTHER);
  if (keys.clusterKey.equals(keys.masterKey) && (isChange || settings.clusterKeyFile === undefined))
    throw refusal('the old cluster key is also the encryption key', 'Replace that first, with --new-key');
  const needed = await previousKeyFor(node, { ...keys, clusterKey });
  const kept = isNew ? await keepKey(settings.encryptionKeyFile, 'cluster', keys.clusterKey) : undefined;
  const replacesKeyInUse = isNew && isChange;
  const previous = needed ?? (replacesKeyInUse ? keys.clusterKey : undefined);
  await setVariables(installed, await previousVariable(node, 'cluster', previous));
  if (replacesKeyInUse) await replaceAdminSecret(installed, clusterKey);
  if (isNew) await writeLike(keys.clusterKeyFile, clusterKey);
  await replaceFile(join(installed.directory, NODE_FILES.ca), await s3AuthorityPem(clusterKey), PUBLIC_MODE);
  return { kept, isChange };
}

function requireInstalled({ settings, installed, directory }: KeyedNode): InstalledNode {
  if (installed === undefined || (settings.clusterKeyFile === undefined && takesIamKey(settings, directory)))
    throw refusal(
      '--new-cluster-key is for a node that `predastore init` or `join` has set up, without options for keys',
      'Start another node with the new key as --cluster-key-file, and the old one as --previous-encryption-key-file',
    );
  return installed;
}

/** The secret is derived, so that all machines get the same one. */
async function replaceAdminSecret({ directory }: InstalledNode, clusterKey: Buffer): Promise<void> {
  const file = join(directory, FIRST_KEY.secret_access_key_file);
  if (!pathExists(file)) return;
  const secret = deriveSecret(clusterKey, 'administrator secret v1', ADMIN_SECRET_BYTES);
  await writeLike(file, `${secret.toString('hex')}\n`);
}

/** Keeps the other lines of the environment file. Undefined removes a variable. */
export async function setVariables(
  { directory, variables }: InstalledNode,
  values: Readonly<Record<string, string | undefined>>,
): Promise<void> {
  if (Object.entries(values).every(([name, value]) => variables[name] === value)) return;
  const kept = readEnvironment(directory)
    .trimEnd()
    .split('\n')
    .filter((line) => !Object.keys(parseEnvironment(line)).some((name) => name in values));
  const added = Object.entries(values).flatMap(([name, value]) =>
    value === undefined ? [] : environmentLine(name, resolve(value)),
  );
  const [file, text] = [join(directory, NODE_FILES.environment), `${[...kept, ...added].join('\n')}\n`];
  await (pathExists(file) ? writeLike(file, text) : replaceFile(file, text, PUBLIC_MODE));
}

const CREATE_ANOTHER = 'Create another one with `predastore keygen FILE`';

async function previousKeyFor(node: KeyedNode, pair: KeyedNode['keys']): Promise<Buffer | undefined> {
  const needs = await neededKeys(node, pair);
  const [first] = needs;
  if (needs.every(({ key }) => first?.key.equals(key))) return first?.key;
  const earlier = needs.filter(
    ({ key }) => ![node.keys.masterKey, node.keys.clusterKey].some((own) => own.equals(key)),
  );
  const reasons = (earlier.length > 0 ? earlier : needs).map(({ path, reason }) => `${path}: ${reason}`);
  throw refusal(
    'an earlier change of a key is not finished',
    `${reasons.join(' ')} Then repeat this command`,
  );
}

/** A variable that names the key already stays as it is. */
async function previousVariable({ settings, keys }: KeyedNode, role: KeyRole, key: Buffer | undefined) {
  if (key === undefined || (role === 'encryption' && keys.previousMasterKey?.equals(key) === true)) return {};
  return { [PREVIOUS_VARIABLE]: await keepKey(settings.encryptionKeyFile, role, key) };
}

/** Gives the cluster key a file of its own. */
async function separateClusterKey({ settings: { encryptionKeyFile }, keys, files }: KeyedNode) {
  const path = join(dirname(encryptionKeyFile), NODE_FILES.clusterKey);
  const held = files.find((file) => file.path === path)?.key;
  if (held?.equals(keys.clusterKey) === true) return path;
  if (pathExists(path))
    throw refusal(
      `${path} exists, and is not the cluster key of this node's settings`,
      'If it is the key of the cluster, name it in PREDASTORE_CLUSTER_KEY_FILE. Otherwise rename it',
    );
  await replaceFile(path, keys.clusterKey, PRIVATE_MODE, await stat(encryptionKeyFile));
  return path;
}

/** Replaces the content of a file, and keeps its owner, its mode and a link to it. */
async function writeLike(file: string, content: string | Buffer): Promise<void> {
  const before = await stat(file);
  await replaceFile(await realpath(file), content, before.mode & 0o777, before);
}

function refusal(problem: string, remedy: string): PredastoreError {
  return new PredastoreError('invalid-key-file', `${problem}. ${remedy}.`);
}
