// The steps that `predastore init` and `join` share: choose the directories, write the node unless an
// interrupted run has done so, start it, and describe it.

import { join, resolve } from 'node:path';
import { canonicalHost, nodeHost } from '../../../contracts/config/address.ts';
import type { Config } from '../../../contracts/config/config.ts';
import { dataDirectoryOf, runningNode } from '../../../storage/data-directory/data-directory.ts';
import {
  defaultDirectories,
  namedConfigDirectory,
  NODE_FILES,
  readInstalledNode,
  SYSTEM_DIRECTORIES,
} from '../../../cluster/enrollment/installed-node.ts';
import { NodeSetup, type SetupPlan } from '../../../cluster/enrollment/setup/node-setup.ts';
import {
  findSystemService,
  thisSystem,
  type SystemService,
} from '../../../cluster/enrollment/setup/system-service.ts';
import type { INIT } from '../declarations/enrollment.ts';
import type { Context, Input } from '../input.ts';
import { misuse, report } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { clusterOfNode } from '../commands/default-node.ts';
import { shellWord } from '../commands/shell-lines.ts';
import { endpointOf } from '../local/endpoint-probe.ts';
import { PUBLIC_ENDPOINT_VARIABLE } from '../s3d-flags.ts';
import { resolveSettings } from '../s3d-settings.ts';
import { logOf, startInstalledNode, type StartPlan } from './start-installed-node.ts';

/** These do not shape the node, so a repeated command may change them. */
const RUN_OPTIONS = ['config-dir', 'no-start', 'json', 'token-file'];
const LABEL_COLUMNS = 12;

type SetupFlags = Pick<Input<typeof INIT>['flags'], 'config-dir' | 'data-dir' | 'no-start' | 'json'>;

export interface SetupSteps {
  readonly command: SetupPlan['command'];
  write(setup: NodeSetup): Promise<void>;
  /** Throws if the node that an interrupted run has written is not the one that this run asks for. */
  checkWritten?(setup: NodeSetup): Promise<void>;
  /** What to print in addition to the facts of every node. */
  describe(config: Config, directory: string): Description;
}

export interface Description {
  readonly document: object;
  readonly rows: readonly (readonly [label: string, value: string])[];
  readonly advice: readonly string[];
}

export async function runSetup(
  { flags, environment }: Pick<Context, 'environment'> & { readonly flags: SetupFlags },
  steps: SetupSteps,
): Promise<void> {
  const defaults = defaultDirectories(environment);
  const configDirectory = namedConfigDirectory(flags['config-dir'], environment) ?? defaults.config;
  const dataDirectory = resolve(flags['data-dir'] ?? defaults.data);
  if (/\p{Cc}/u.test(configDirectory + dataDirectory))
    throw misuse('a directory name has a control character. Choose another one.');
  const isSystemNode = configDirectory === SYSTEM_DIRECTORIES.config && process.getuid?.() === 0;
  const service: SystemService = isSystemNode
    ? await findSystemService(thisSystem, dataDirectory)
    : { owner: undefined, unit: undefined };
  const given = Object.entries(flags).filter(([name]) => !RUN_OPTIONS.includes(name));
  const options = Object.fromEntries(given.map(([name, value]) => [name, String(value)]));
  const { owner, unit } = service;
  const setup = await NodeSetup.open({
    command: steps.command,
    options,
    configDirectory,
    dataDirectory,
    owner,
  });
  // With a stricter umask the service user could not enter the directory. Secrets have their own modes.
  const umask = process.umask(0o022);
  if (setup.isWritten) {
    await steps.checkWritten?.(setup);
    warn(`continuing the interrupted \`predastore ${steps.command}\` in ${configDirectory}`);
    await setup.begin();
  } else await steps.write(setup);
  process.umask(umask);
  const node = readInstalledNode(configDirectory);
  // The environment file may move the endpoint.
  const { config, node: own } = resolveSettings({ 'config-dir': configDirectory }, {}).settings;
  const plan: StartPlan = {
    ...{ owner, unit, node, environment, onProgress: warn },
    directory: dataDirectoryOf(node.basePath, own.id),
    endpoint: endpointOf(config, own),
    id: own.id,
    caFile: join(configDirectory, NODE_FILES.ca),
  };
  await unit?.allowDataDirectory(node.basePath);
  if (flags['no-start'] !== true) await startInstalledNode(plan);
  await printNode(flags, plan, config, steps.describe(config, configDirectory));
  await setup.finish();
}

async function printNode(
  flags: SetupFlags,
  plan: StartPlan,
  { region }: Config,
  more: Description,
): Promise<void> {
  const { node, endpoint, caFile, unit, owner } = plan;
  const started = flags['no-start'] !== true;
  const pid = (await runningNode(plan.directory))?.pid;
  const publicEndpoint = publicEndpointOf(plan);
  const consoleUrl = consoleUrlOf(plan);
  const asOwner = owner === undefined ? '' : `runuser -u ${owner.name} -- `;
  const startCommand = unit?.startCommand ?? `${asOwner}s3d --config-dir ${shellWord(node.directory)}`;
  const document = {
    ...{
      node: node.id,
      endpoint,
      public_endpoint: publicEndpoint,
      console: consoleUrl,
      region,
      ca_file: caFile,
      ...more.document,
    },
    ...{ config_dir: node.directory, data_dir: node.basePath, started, pid, start_command: startCommand },
  };
  const rows = [
    ...endpointRows(endpoint, publicEndpoint, consoleUrl),
    ...[['Region', region], ['CA file', caFile], ...more.rows],
    ...[['Config', node.directory], ['Data', node.basePath], ...(started ? [['Log', logOf(plan)]] : [])],
  ];
  const detached = `It runs as process ${pid ?? 'unknown'} and will not start at boot. To stop it, kill that process. To start it again: ${startCommand}`;
  report(flags, document, [
    started
      ? `Node ${node.id ?? ''} is serving.`
      : `Node ${node.id ?? ''} is set up. To start it: ${startCommand}`,
    ...(started && unit === undefined ? [detached] : []),
    '',
    ...rows.map(([label = '', value = '']) => `${label.padEnd(LABEL_COLUMNS)}${value}`),
    '',
    ...more.advice,
  ]);
}

/** Warns if the caller's shell has another one, because its variables do not reach the node. */
function publicEndpointOf({ node, environment }: StartPlan): string | undefined {
  const { publicEndpoint } = clusterOfNode(node, {}).config.s3;
  if (![publicEndpoint, ''].includes(environment[PUBLIC_ENDPOINT_VARIABLE] ?? ''))
    warn(
      `${PUBLIC_ENDPOINT_VARIABLE} does not reach the node. Run: predastore config set s3.public_endpoint URL`,
    );
  return publicEndpoint;
}

function consoleUrlOf({ node, endpoint: ofNode }: StartPlan): string | undefined {
  const { s3 } = clusterOfNode(node, {}).config;
  const endpoint = s3.publicEndpoint ?? ofNode;
  return s3.console && endpoint !== undefined ? new URL('/-/console', endpoint).href : undefined;
}

function endpointRows(
  ofNode: string | undefined,
  publicEndpoint: string | undefined,
  consoleUrl: string | undefined,
): Description['rows'] {
  const row = ['Endpoint', ofNode ?? 'none: this node serves S3 only over NATS'] as const;
  const rows = consoleUrl === undefined ? [row] : [row, ['Console', consoleUrl] as const];
  return publicEndpoint === undefined ? rows : [['Public URL', publicEndpoint], ...rows];
}

/** Standard output is reserved for the result. */
export function warn(line: string): void {
  printMessage(`predastore: ${line}`);
}

export function checkedAddress(text: string | undefined): string | undefined {
  if (text === undefined) return undefined;
  const failure = nodeHost(text);
  if (failure === undefined) return canonicalHost(text);
  throw misuse(`--address: ${failure.join('. ')}`);
}
