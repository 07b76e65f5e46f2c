// Translates MinIO's command line, `server /data --address :9000`, into variables, so that a compose file
// for one MinIO server works after a change of the image. What has no equivalent is refused or logged.

import { access, constants, mkdir } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { NODE_FILES, SYSTEM_DIRECTORIES } from '../../../cluster/enrollment/installed-node.ts';
import { isWildcard } from '../../../contracts/config/address.ts';
import { ConfigDocument } from '../../../contracts/config/config-document.ts';
import { misuse, parseOptions, type Flags } from '../command.ts';
import { lastValueWarning } from '../option-rules.ts';
import { firstOf, isOn, sourcesOf, type Given } from '../s3d-flags.ts';
import { adoptMinioDirectory } from './minio-directory.ts';
import { readMinioFiles, unreadMinioFiles } from './minio-files.ts';
import { isStrictVolume, settleLeftovers, type Leftover } from './minio-leftovers.ts';
import { leftoverVariables } from './minio-variables.ts';
import { serverArgumentsOf } from './running-s3d.ts';
import { isMounted } from './volume-checks.ts';
import { CONFIG_DIRECTORY, hasNode, isNewVolume, MINIO_VOLUME, selectVolume } from './volume-location.ts';

const MINIO_PORT = '9000';
const OPTIONS = {
  '--address ADDR': '',
  '--console-address ADDR': '',
  '-S, --certs-dir DIR': '',
  '--quiet': '',
  '--json': '',
  '--anonymous': '',
} as const;
/** Go's libraries read these for the connections that MinIO opens. */
const GO_VARIABLES = ['HTTP_PROXY', 'HTTPS_PROXY', 'http_proxy', 'https_proxy', 'SSL_CERT_DIR'];
const VOLUME_VARIABLES = ['MINIO_ARGS', 'MINIO_VOLUMES', 'MINIO_ENDPOINTS'];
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
  const { address, 'console-address': consoleFlag, 'certs-dir': certificates, ...unused } = values;
  const directory = directoryOf(positionals);
  const volume = await volumeFor(directory, resolve(setting('base-path')?.text ?? SYSTEM_DIRECTORIES.data));
  const followsMinio = hasDialect(volume, setting('config-dir'));
  // MinIO reads the variables of its options before its environment file.
  const port = portOf(take('address', address, followsMinio ? environment : {}), setting('port'));
  const consoleAddress = take('console-address', consoleFlag, environment);
  Object.assign(environment, { PREDASTORE_BASE_PATH: volume, PREDASTORE_PORT: port });
  const notices = [
    ...(await adoptSetup(environment, { directory, port, followsMinio, certificates, consoleAddress })),
    ...Object.keys(unused).map((name) => `--${name} has no effect`),
    ...repeated.map(lastValueWarning),
  ];
  if (volume !== directory)
    notices.push(`${directory} is not writable and has no volume, so the node uses ${volume} instead`);
  return { args: [], notices, isOfMinio: true };
}

interface Asked {
  readonly directory: string;
  readonly port: string;
  readonly followsMinio: boolean;
  readonly certificates: Flags[string];
  readonly consoleAddress: Given | undefined;
}

/** Brings what MinIO reads besides its variables into `environment`. Resolves with notices for the log. */
async function adoptSetup(environment: NodeJS.ProcessEnv, asked: Asked): Promise<readonly string[]> {
  const { directory, port, followsMinio, certificates, consoleAddress } = asked;
  // It is undefined if a configuration is mounted. Its operator has then decided about every setting.
  const volume = await selectVolume({}, { ...environment });
  const isStrict = volume !== undefined && isStrictVolume(volume);
  const named = certificates === undefined ? undefined : resolve('/', certificates.toString());
  const leftovers = [
    ...(isStrict ? readMinioFiles(environment) : unreadMinioFiles(environment)),
    ...(await adoptMinioDirectory(environment, { named, followsMinio })),
    ...leftoverGoVariables(environment),
  ];
  for (const name of VOLUME_VARIABLES)
    if (resolve('/', environment[name] ?? '') === directory) Reflect.deleteProperty(environment, name);
  // `readVariables` settles the variables of every other store.
  if (volume === undefined) leftovers.push(...leftoverVariables(environment, []));
  return [
    ...(consoleAddress === undefined ? [] : [placeConsole(consoleAddress, port, isStrict, environment)]),
    ...settleLeftovers(leftovers, isStrict),
  ];
}

/** The clients of a store that an earlier release has set up rely on its port and its protocol. */
function hasDialect(volume: string, named: Given | undefined): boolean {
  const configDirectory = named?.text ?? join(volume, CONFIG_DIRECTORY);
  if (isNewVolume({ configDirectory })) return true;
  return 'minio_dialect' in new ConfigDocument(join(configDirectory, NODE_FILES.config)).table('s3');
}

/** The value of an option. Removes its variable if that counts, so that the log does not call it unused. */
function take(option: string, flag: Flags[string], environment: NodeJS.ProcessEnv): Given | undefined {
  if (flag !== undefined) return { text: flag.toString(), from: `--${option}` };
  const from = `MINIO_${option.toUpperCase().replace('-', '_')}`;
  const text = environment[from] ?? '';
  Reflect.deleteProperty(environment, from);
  return text === '' ? undefined : { text, from };
}

/** Returns a notice. A console that MinIO offers on one address only must not appear on all of them. */
function placeConsole(
  { text, from }: Given,
  port: string,
  isStrict: boolean,
  environment: NodeJS.ProcessEnv,
): string {
  const place = `the console is at /-/console on port ${port}`;
  if (text === '' || portOnAllAddresses(text) !== undefined) return `${from} has no effect: ${place}`;
  if (!isStrict) return `${from} has no effect: ${place} of every address, unless s3.console is false`;
  environment['MINIO_BROWSER'] = 'off';
  return `${from} names one host, so the console is off: it can only share the addresses of S3`;
}

function leftoverGoVariables(environment: NodeJS.ProcessEnv): readonly Leftover[] {
  const remedy = 'the node connects directly, and trusts the CAs of the system and of NODE_EXTRA_CA_CERTS';
  return GO_VARIABLES.filter((name) => (environment[name] ?? '') !== '').map((what) => ({
    what,
    remedy,
    isEssential: false,
  }));
}

function isKnownOption(arg: string): boolean {
  return Object.keys(OPTIONS).some((syntax) => syntax.split(/,? /).includes(arg.replace(/=.*/s, '')));
}

/** Undefined if the address names one host, or is malformed. */
function portOnAllAddresses(address: string): string | undefined {
  const [, ipv6, other = '', port] = /^(?:\[(.+)\]|([^:]*)):(\d+)$/.exec(address) ?? [];
  const host = ipv6 ?? other;
  return host === '' || isWildcard(host) ? port : undefined;
}

function portOf(address: Given | undefined, variable: Given | undefined): string {
  if (address === undefined) return variable?.text ?? MINIO_PORT;
  const port = portOnAllAddresses(address.text);
  if (port === undefined)
    throw misuse(
      `${address.from} must name a port on all addresses. Write it as :PORT, and put a host into PREDASTORE_HOST, without brackets.`,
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
