// Implements `s3d --auto-setup`: sets up a node on an empty volume as `predastore init` does, and applies the
// variables at every start. The result is an ordinary node.
//
// Invariants:
//   1. Nothing is written before the variables and the volume have been checked.
//   2. An interrupted first start continues at the next one (node-setup.ts).
//   3. An empty volume beside used disks never creates a cluster (surviving-disks.ts).

import { readdir } from 'node:fs/promises';
import { isIPv6 } from 'node:net';
import { join } from 'node:path';
import { systemClock } from '../../../base/platform/clock.ts';
import { loadMasterKey } from '../../../base/platform/master-key.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import { exitProcess } from '../../../base/platform/exit.ts';
import { NODE_FILES, SYSTEM_DIRECTORIES } from '../../../cluster/enrollment/installed-node.ts';
import { DEFAULT_NODE, FIRST_KEY, setUpFirstNode } from '../../../cluster/enrollment/setup/first-node.ts';
import { NodeSetup } from '../../../cluster/enrollment/setup/node-setup.ts';
import { NODE_DIRECTORY } from '../../../storage/data-directory/data-directory.ts';
import { EXIT, misuse, type Flags } from '../command.ts';
import { resolveSettings, type ResolvedSettings } from '../s3d-settings.ts';
import { applyVariables, requireOwnAddress } from './apply-variables.ts';
import { isStrictVolume, markStrict } from './minio-leftovers.ts';
import { bucketDirectoriesOf, minioStoreOn } from './minio-store.ts';
import { peerSetupOf } from './peers/peer-setup.ts';
import { restorePrivateModes } from './private-modes.ts';
import { applySettings } from './settings-variable.ts';
import { recoveryAdvice, restoreConfig, survivingDisks } from './surviving-disks.ts';
import { SETUP_VARIABLES } from './variable-names.ts';
import { ALLOW_DEFAULT_KEY, NEW_SECRET, readVariables, type SetupVariables } from './variables.ts';
import { checkVolume, explainFullVolume, unmountedDisks } from './volume-checks.ts';
import { isNewVolume, type Volume } from './volume-location.ts';
import { lockVolume } from './volume-lock.ts';

/** Every container has this address, so a single node does not depend on the one that the engine assigns. */
const LOOPBACK = '127.0.0.1';
export const STOP_SIGNALS = ['SIGTERM', 'SIGINT'] as const;

/** Resolves with the settings of the node. Removes the variables of the setup from `environment`. */
export async function prepareVolume(
  volume: Volume,
  flags: Flags,
  environment: NodeJS.ProcessEnv,
): Promise<ResolvedSettings> {
  // The kernel drops a signal for which the first process of a container has no handler.
  const exit = (): void => exitProcess(EXIT.ok);
  for (const signal of STOP_SIGNALS) process.on(signal, exit);
  try {
    const directories = volume.hasMinioCommand ? await bucketDirectoriesOf(volume) : [];
    const ofVolume = await checkVolume(volume, directories);
    const variables = readVariables(flags, environment, minioStoreOn(volume), isStrictVolume(volume));
    const ofSetup = await setUp(volume, variables, directories);
    await applySettings(volume.configDirectory, variables.settings);
    // Child processes do not need the secret.
    for (const name of [...SETUP_VARIABLES, 'MINIO_ROOT_PASSWORD', 'MINIO_SECRET_KEY'])
      Reflect.deleteProperty(environment, name);
    const { settings, notices, logLevel, reload } = resolveSettings(flags, environment);
    const unmounted = await unmountedDisks(volume.path, variables.disks);
    const unused =
      settings.node.storage === undefined ? noticesWithoutStorage(variables) : unmounted.map(unmountedNotice);
    const ofPod = noticesOfPod(settings, environment);
    return {
      settings: {
        ...settings,
        initialBuckets: { names: bucketsOf(volume, variables, directories), account: FIRST_KEY.account_id },
        firstCode: variables.erasureCode,
        namedDisks: variables.disks.filter((path) => !unmounted.includes(path)),
      },
      notices: [...ofVolume, ...variables.notices, ...ofSetup, ...unused, ...ofPod, ...notices],
      logLevel,
      reload,
    };
  } catch (error) {
    throw explainFullVolume(volume, error);
  } finally {
    for (const signal of STOP_SIGNALS) process.off(signal, exit);
  }
}

/** Kubernetes gives every pod the address of its API, which has the first family of the cluster. */
function noticesOfPod({ config }: ResolvedSettings['settings'], environment: NodeJS.ProcessEnv): string[] {
  if (config.s3.http?.host !== '0.0.0.0' || !isIPv6(environment['KUBERNETES_SERVICE_HOST'] ?? '')) return [];
  return [
    'the plain port listens on IPv4 only, but an Ingress of this Kubernetes cluster connects over IPv6. List IPv6 in service.ipFamilies of the chart',
  ];
}

function noticesWithoutStorage({ buckets, disks }: SetupVariables): readonly string[] {
  return Object.entries({ PREDASTORE_BUCKETS: buckets, PREDASTORE_DISKS: disks })
    .filter(([, values]) => values.length > 0)
    .map(([name]) => `${name} has no effect on a node without storage: give it to a storage node`);
}

/** The node still starts, because it may know the disk already, and then counts it as failed. */
function unmountedNotice(path: string): string {
  return `no volume is mounted at ${path}, so PREDASTORE_DISKS does not add it as a disk. Mount one there`;
}

function bucketsOf({ path }: Volume, variables: SetupVariables, directories: readonly string[]): string[] {
  const { buckets, disks, minioStore } = variables;
  // A new disk is an empty directory too.
  const isDisk = (name: string): boolean =>
    disks.some((disk) => `${disk}/`.startsWith(`${join(path, name)}/`));
  const made = minioStore === 'none' ? [] : directories.filter((name) => !isDisk(name));
  return [...new Set([...buckets, ...made])];
}

/** Resolves with notices for the log. */
async function setUp(
  volume: Volume,
  variables: SetupVariables,
  bucketDirectories: readonly string[],
): Promise<readonly string[]> {
  const { path, configDirectory } = volume;
  const isNew = isNewVolume(volume);
  if (isNew && variables.key === undefined) throw missingKey(volume);
  if (isNew && variables.key?.secret.includes('\n') === true)
    throw misuse('The secret access key has more than one line. Give only the secret.');
  const peers = peerSetupOf(variables);
  const notices = [
    ...(await lockVolume(path)),
    ...(await restorePrivateModes(volume, variables.encryptionKeyFile)),
  ];
  await peers?.untilNamesAreCurrent();
  if (!isNew) return [...notices, ...(await applyVariables(configDirectory, variables))];
  const disks = await survivingDisks(volume, variables);
  const setup = await openSetup(volume, variables, bucketDirectories, disks);
  const found = (): Promise<void> =>
    disks.length > 0 ? restoreConfig(setup, variables, disks) : writeNode(setup, variables);
  if (!setup.isWritten) await (peers === undefined ? found() : peers.writeNode(setup, found, disks));
  await applyVariables(configDirectory, variables);
  await markStrict(volume);
  await setup.finish();
  if (!(await readdir(path)).some((name) => NODE_DIRECTORY.test(name)))
    throw misuse(`${recoveryAdvice(volume, disks)}.`);
  const keyFile = variables.encryptionKeyFile ?? setup.path(NODE_FILES.encryptionKey);
  return [...notices, `set up a new node. Keep a copy of ${keyFile}: the data cannot be read without it`];
}

/** Does only what the commands for a stopped node need. Resolves with notices for the log. */
export async function prepareForRecovery(
  volume: Volume,
  flags: Flags,
  environment: NodeJS.ProcessEnv,
): Promise<readonly string[]> {
  const variables = readVariables(flags, environment, minioStoreOn(volume), isStrictVolume(volume));
  if (!isNewVolume(volume)) return restorePrivateModes(volume, variables.encryptionKeyFile);
  const disks = await survivingDisks(volume, variables);
  if (disks.length === 0) return [`${volume.path} holds no node, and no other disk of one was found`];
  const directories = volume.hasMinioCommand ? await bucketDirectoriesOf(volume) : [];
  const notices = [...(await checkVolume(volume, directories)), ...(await lockVolume(volume.path))];
  await peerSetupOf(variables)?.untilNamesAreCurrent();
  const setup = await openSetup(volume, variables, directories, disks);
  if (!setup.isWritten) await restoreConfig(setup, variables, disks);
  await applyVariables(volume.configDirectory, variables);
  await markStrict(volume);
  await setup.finish();
  await applySettings(volume.configDirectory, variables.settings);
  return [...notices, recoveryAdvice(volume, disks)];
}

function openSetup(
  { path, configDirectory }: Volume,
  { encryptionKeyFile }: SetupVariables,
  bucketDirectories: readonly string[],
  usedDisks: readonly string[],
): Promise<NodeSetup> {
  return NodeSetup.open({
    command: 'init',
    options: {},
    configDirectory,
    dataDirectory: path,
    owner: undefined,
    keptEntries: bucketDirectories,
    keptFiles: usedDisks.length > 0 ? [NODE_FILES.encryptionKey] : [],
    omittedFiles: encryptionKeyFile === undefined ? [] : [NODE_FILES.encryptionKey],
  });
}

async function writeNode(setup: NodeSetup, variables: SetupVariables): Promise<void> {
  const { address: host = LOOPBACK, port: s3Port = DEFAULT_NODE.s3Port, encryptionKeyFile } = variables;
  await requireOwnAddress(host);
  const region = variables.region?.text ?? DEFAULT_NODE.region;
  const key = encryptionKeyFile === undefined ? undefined : await loadMasterKey(encryptionKeyFile);
  const runtime = { clock: systemClock, random: systemRandom };
  const abortsUploads = variables.minioStore === 'new';
  await setUpFirstNode(setup, { ...DEFAULT_NODE, host, region, s3Port, key, abortsUploads }, runtime);
}

function missingKey({ path, hasMinioCommand }: Volume): Error {
  const file = join(SYSTEM_DIRECTORIES.config, NODE_FILES.config);
  const other = hasMinioCommand ? ALLOW_DEFAULT_KEY : `mount a configuration at ${file}`;
  return misuse(
    `${path} holds no node yet, and a new one needs an access key. Set PREDASTORE_ACCESS_KEY_ID to a name and PREDASTORE_SECRET_ACCESS_KEY to ${NEW_SECRET}; or ${other}.`,
  );
}
