// Translates MinIO's command line, `server /data --address :9000`, into variables, so that a compose file
// for one MinIO server works after a change of the image. What has no equivalent is refused or logged.

import { access, constants, mkdir } from 'node:fs/promises';
import { resolve } from 'node:path';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { SYSTEM_DIRECTORIES } from '../../../cluster/enrollment/installed-node.ts';
import { misuse, parseOptions } from '../command.ts';
import { firstOf, isOn, sourcesOf, type Given } from '../s3d-flags.ts';
import { serverArgumentsOf } from './running-s3d.ts';
import { isMounted } from './volume-checks.ts';
import { hasNode, MINIO_VOLUME } from './volume-location.ts';

const MINIO_PORT = '9000';
const OPTIONS = {
  '--address ADDR': '',
  '--console-address ADDR': '',
  '--quiet': '',
  '--json': '',
  '--anonymous': '',
} as const;
const REMOVE_COMMAND = `Remove the command, mount one empty volume at ${SYSTEM_DIRECTORIES.data}, and set PREDASTORE_PORT=9000 and PREDASTORE_TLS=off; docs/guide/containers.md has the details, and how to add disks, nodes and certificates`;

export interface CommandLine {
  readonly args: readonly string[];
  /** For the log. */
  readonly notices: readonly string[];
  readonly isOfMinio?: true;
}

/** Returns any other command line as it is. For MinIO's, it changes `environment`. */
export async function translateMinioCommand(
  args: readonly string[],
  environment: NodeJS.ProcessEnv,
): Promise<CommandLine> {
  const rest = serverArgumentsOf(args);
  const setting = (flag: 'auto-setup' | 'port' | 'base-path'): Given | undefined =>
    firstOf(sourcesOf({}, environment), (source) => source(flag));
  if (rest === undefined || !isOn(setting('auto-setup')?.text)) return { args, notices: [] };
  const unknown = rest.find((arg) => arg.startsWith('-') && !isKnownOption(arg));
  if (unknown !== undefined)
    throw misuse(`MinIO's option ${unknown.replace(/=.*/, '')} has no equivalent. ${REMOVE_COMMAND}.`);
  const { values, positionals } = parseOptions('s3d', rest, OPTIONS);
  const { address, ...unused } = values;
  const port = portOf(address?.toString(), setting('port'));
  const directory = directoryOf(positionals);
  const volume = await volumeFor(directory, resolve(setting('base-path')?.text ?? SYSTEM_DIRECTORIES.data));
  Object.assign(environment, { PREDASTORE_BASE_PATH: volume, PREDASTORE_PORT: port });
  if ((environment['PREDASTORE_TLS'] ?? '') === '') environment['PREDASTORE_TLS'] = 'off';
  const notices = Object.keys(unused).map((name) =>
    name === 'console-address'
      ? `--console-address has no effect: the console is at /-/console on port ${port}`
      : `--${name} has no effect`,
  );
  if (volume !== directory)
    notices.push(`${directory} is not writable and has no volume, so the node uses ${volume} instead`);
  return { args: [], notices, isOfMinio: true };
}

function isKnownOption(arg: string): boolean {
  return Object.keys(OPTIONS).some((syntax) => syntax.split(' ')[0] === arg.split('=')[0]);
}

function portOf(address: string | undefined, variable: Given | undefined): string {
  if (address === undefined) return variable?.text ?? MINIO_PORT;
  const [, port] = /^(?:0\.0\.0\.0)?:(\d+)$/.exec(address) ?? [];
  if (port === undefined)
    throw misuse(
      `--address ${address} is not supported. Write it as :PORT, and put a host into PREDASTORE_HOST.`,
    );
  if (variable === undefined || variable.text === port) return port;
  throw misuse(`--address and ${variable.from} name two ports. Keep one of them.`);
}

function directoryOf(directories: readonly string[]): string {
  const [only, another] = directories;
  if (only === undefined || another !== undefined || /\{.*\.\.\..*\}|:\/\//.test(only))
    throw misuse(
      `\`server\` takes exactly one directory here, not several drives or hosts. ${REMOVE_COMMAND}.`,
    );
  // The working directory of MinIO's image.
  return resolve('/', only);
}

/** Creates the directory of the command. Resolves with it, or with the directory that replaces it. */
async function volumeFor(directory: string, basePath: string): Promise<string> {
  if (directory === basePath) return directory;
  const elsewhere = (used: string): Error =>
    misuse(`the command names ${directory}, but the node is in ${used}. Write \`server ${used}\`.`);
  if (basePath !== SYSTEM_DIRECTORIES.data)
    throw misuse(`the command names ${directory}, and PREDASTORE_BASE_PATH ${basePath}. Keep one of them.`);
  if (hasNode(MINIO_VOLUME) && !hasNode(directory)) throw elsewhere(MINIO_VOLUME);
  // Without a volume, the objects last as long as the container, in whichever directory they are.
  if (!(await createWritable(directory)) && !(await isMounted(directory))) return basePath;
  if (hasNode(basePath)) throw elsewhere(basePath);
  return directory;
}

async function createWritable(directory: string): Promise<boolean> {
  const attempt = async (): Promise<true> => {
    await mkdir(directory, { recursive: true });
    await access(directory, constants.W_OK);
    return true;
  };
  return (await ifExists(attempt(), ['EACCES', 'EROFS', 'EEXIST', 'ENOTDIR'])) ?? false;
}
