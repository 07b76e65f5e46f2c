// Translates MinIO's command line, `server /data --address :9000`, into variables, so that a compose file
// for one MinIO server works after a change of the image. What has no equivalent is refused or logged.

import { resolve } from 'node:path';
import { SYSTEM_DIRECTORIES } from '../../../cluster/enrollment/installed-node.ts';
import { misuse, parseOptions } from '../command.ts';
import { firstOf, isOn, sourcesOf, type Given } from '../s3d-flags.ts';
import { hasNode, MINIO_VOLUME } from './volume-location.ts';

const MINIO_PORT = '9000';
const OPTIONS = {
  '--address ADDR': '',
  '--console-address ADDR': '',
  '--quiet': '',
  '--json': '',
  '--anonymous': '',
} as const;
const REMOVE_COMMAND = `Remove the command, mount one empty volume at ${SYSTEM_DIRECTORIES.data}, and set PREDASTORE_PORT=9000 and PREDASTORE_TLS=off; docs/containers.md has the details, and how to add disks, nodes and certificates`;
const HEALTH_CHECK_NOTICE =
  'this image has neither curl nor mc. If the compose file has a health check that runs one, remove it: the image has its own';

export interface CommandLine {
  readonly args: readonly string[];
  /** For the log. */
  readonly notices: readonly string[];
}

/** Returns any other command line as it is. For MinIO's, it changes `environment`. */
export function translateMinioCommand(args: readonly string[], environment: NodeJS.ProcessEnv): CommandLine {
  const [word, ...rest] = args[0] === 'minio' ? args.slice(1) : args;
  const setting = (flag: 'auto-setup' | 'port' | 'base-path'): Given | undefined =>
    firstOf(sourcesOf({}, environment), (source) => source(flag));
  if (word !== 'server' || !isOn(setting('auto-setup')?.text)) return { args, notices: [] };
  const unknown = rest.find((arg) => arg.startsWith('-') && !isKnownOption(arg));
  if (unknown !== undefined)
    throw misuse(`MinIO's option ${unknown.replace(/=.*/, '')} has no equivalent. ${REMOVE_COMMAND}.`);
  const { values, positionals } = parseOptions('s3d', rest, OPTIONS);
  const { address, ...unused } = values;
  const port = portOf(address?.toString(), setting('port'));
  const volume = volumeOf(positionals, resolve(setting('base-path')?.text ?? SYSTEM_DIRECTORIES.data));
  Object.assign(environment, { PREDASTORE_BASE_PATH: volume, PREDASTORE_PORT: port });
  if ((environment['PREDASTORE_TLS'] ?? '') === '') environment['PREDASTORE_TLS'] = 'off';
  const notices = Object.keys(unused).map((name) =>
    name === 'console-address'
      ? `--console-address has no effect: the console is at /-/console on port ${port}`
      : `--${name} has no effect`,
  );
  return { args: [], notices: [...notices, HEALTH_CHECK_NOTICE] };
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

/** Commands that run beside the node do not see its arguments, so they must be able to find the directory. */
function volumeOf(directories: readonly string[], basePath: string): string {
  const [only, another] = directories;
  if (only === undefined || another !== undefined || /\{.*\.\.\..*\}|:\/\//.test(only))
    throw misuse(
      `\`server\` takes exactly one directory here, not several drives or hosts. ${REMOVE_COMMAND}.`,
    );
  const volume = resolve('/', only);
  if (volume === basePath) return volume;
  if (hasNode(basePath))
    throw misuse(
      `the command names ${volume}, but the node is in ${basePath}. Write \`server ${basePath}\`.`,
    );
  if (volume === MINIO_VOLUME && basePath === SYSTEM_DIRECTORIES.data) return volume;
  throw misuse(
    `the image has no directory ${volume}. Mount the volume at /data, and write \`server /data\`.`,
  );
}
