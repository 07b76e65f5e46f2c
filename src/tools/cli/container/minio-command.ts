// Translates MinIO's command line, `server /data --address :9000`, into variables, so that a compose file
// for one MinIO server works after a change of the image. What has no equivalent is refused or logged.

import { existsSync } from 'node:fs';
import { access, constants, mkdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { NODE_FILES, SYSTEM_DIRECTORIES } from '../../../cluster/enrollment/installed-node.ts';
import { ConfigDocument } from '../../../contracts/config/config-document.ts';
import { misuse, parseOptions } from '../command.ts';
import { lastValueWarning } from '../option-rules.ts';
import { firstOf, isOn, sourcesOf, type Given } from '../s3d-flags.ts';
import { serverArgumentsOf } from './running-s3d.ts';
import { isMounted } from './volume-checks.ts';
import { CONFIG_DIRECTORY, hasNode, isNewVolume, MINIO_VOLUME } from './volume-location.ts';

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
  const setting = (flag: 'auto-setup' | 'port' | 'base-path' | 'config-dir'): Given | undefined =>
    firstOf(sourcesOf({}, environment), (source) => source(flag));
  if (rest === undefined || !isOn(setting('auto-setup')?.text)) return { args, notices: [] };
  const unknown = rest.find((arg) => arg.startsWith('-') && !isKnownOption(arg));
  if (unknown !== undefined)
    throw misuse(`MinIO's option ${unknown.replace(/=.*/, '')} has no equivalent. ${REMOVE_COMMAND}.`);
  const { values, positionals, repeated } = parseOptions('s3d', rest, OPTIONS);
  const { address, ...unused } = values;
  const directory = directoryOf(positionals);
  const volume = await volumeFor(directory, resolve(setting('base-path')?.text ?? SYSTEM_DIRECTORIES.data));
  const followsMinio = hasDialect(volume, setting('config-dir'));
  const port = portOf(takeAddress(address?.toString(), followsMinio ? environment : {}), setting('port'));
  Object.assign(environment, { PREDASTORE_BASE_PATH: volume, PREDASTORE_PORT: port });
  selectProtocol(environment, followsMinio);
  const notices = Object.keys(unused).map((name) =>
    name === 'console-address'
      ? `--console-address has no effect: the console is at /-/console on port ${port}`
      : `--${name} has no effect`,
  );
  notices.push(...repeated.map(lastValueWarning));
  if (volume !== directory)
    notices.push(`${directory} is not writable and has no volume, so the node uses ${volume} instead`);
  return { args: [], notices, isOfMinio: true };
}

/** The clients of a store that an earlier release has set up rely on its port and its protocol. */
function hasDialect(volume: string, named: Given | undefined): boolean {
  const configDirectory = named?.text ?? join(volume, CONFIG_DIRECTORY);
  if (isNewVolume({ configDirectory })) return true;
  return 'minio_dialect' in new ConfigDocument(join(configDirectory, NODE_FILES.config)).table('s3');
}

/** Removes the variable if it counts, so that the log does not call it unused. */
function takeAddress(flag: string | undefined, environment: NodeJS.ProcessEnv): Given | undefined {
  if (flag !== undefined) return { text: flag, from: '--address' };
  const from = 'MINIO_ADDRESS';
  const text = environment[from] ?? '';
  Reflect.deleteProperty(environment, from);
  return text === '' ? undefined : { text, from };
}

/** MinIO serves HTTPS if it finds a certificate in the home directory. */
function selectProtocol(environment: NodeJS.ProcessEnv, followsMinio: boolean): void {
  if ((environment['PREDASTORE_TLS'] ?? '') !== '') return;
  const directory = join(environment['HOME'] ?? '/root', '.minio/certs');
  const files = {
    PREDASTORE_TLS_CERT: join(directory, 'public.crt'),
    PREDASTORE_TLS_KEY: join(directory, 'private.key'),
  };
  const isSecure = followsMinio && Object.values(files).every((file) => existsSync(file));
  environment['PREDASTORE_TLS'] = isSecure ? 'on' : 'off';
  if (isSecure) for (const [name, file] of Object.entries(files)) environment[name] ??= file;
}

function isKnownOption(arg: string): boolean {
  return Object.keys(OPTIONS).some((syntax) => syntax.split(' ')[0] === arg.split('=')[0]);
}

function portOf(address: Given | undefined, variable: Given | undefined): string {
  if (address === undefined) return variable?.text ?? MINIO_PORT;
  const [, port] = /^(?:0\.0\.0\.0|\[::\])?:(\d+)$/.exec(address.text) ?? [];
  if (port === undefined)
    throw misuse(
      `${address.from} ${address.text} is not supported. Write it as :PORT, and put a host into PREDASTORE_HOST.`,
    );
  if (variable === undefined || variable.text === port) return port;
  throw misuse(`${address.from} and ${variable.from} name two ports. Keep one of them.`);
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
