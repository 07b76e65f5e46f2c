// `predastore config` shows, changes and checks the settings of the nodes.

import { loadConfig } from '../../../contracts/config/load-config.ts';
import { TEST_KEYS } from '../../../contracts/config/setting-keys.ts';
import type { Config } from '../../../contracts/config/config.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { isPredastoreError } from '../../../base/core/errors.ts';
import type { CONFIG } from '../declarations/config.ts';
import type { Input } from '../input.ts';
import { CommandError, EXIT, misuse, report } from '../command.ts';
import { configFileOf } from '../local/config-file.ts';
import { changeSetting, type Comparison } from './change-setting.ts';
import { clusterAccess, variable } from './cluster-access.ts';
import { clusterNamed } from './clusters.ts';
import {
  changeLines,
  checkLines,
  fileLines,
  hasFindings,
  nodesWithoutStoredValue,
  settingLines,
} from './config-text.ts';
import { defaultNode } from './default-node.ts';
import { withCalls } from './node-calls.ts';

type Overview = ReplyOf<'AdminSettings'>;

export function config(input: Input<typeof CONFIG>): Promise<number> {
  if (input.subcommand === 'check') return check(input);
  const [first = '', value = ''] = input.args;
  // A key may be written as in a file: ratelimit.action."s3:PutObject".rate.
  const key = first.replaceAll('"', '');
  if (input.subcommand === 'get') {
    const isCluster = input.args.length === 1 && configFileOf(first) !== undefined;
    return isCluster ? get({ ...input, cluster: first }, '') : get(input, key);
  }
  if (key === '') throw misuse('KEY is empty. "predastore config get --all" lists the settings.');
  return change(input, input.subcommand === 'set' ? { key, value } : { key });
}

function get(input: Input<typeof CONFIG>, key: string): Promise<number> {
  return withCalls(input, async (calls) => {
    const all = await calls.askAny('AdminSettings', key === '' ? {} : { key });
    const isShown = ({ stored, values }: Overview['settings'][number]): boolean =>
      stored !== undefined || values.some(({ source }) => source !== 'default');
    const showsAll = key !== '' || input.flags.all === true;
    const overview = showsAll ? all : { ...all, settings: all.settings.filter(isShown) };
    const offered = overview.settings.filter(
      (one) => one.key === key || isShown(one) || !TEST_KEYS.includes(one.key),
    );
    report(input.flags, overview, settingLines({ ...overview, settings: offered }));
    return EXIT.ok;
  });
}

function change(input: Input<typeof CONFIG>, request: RequestOf<'AdminChangeSetting'>): Promise<number> {
  return withCalls(input, async (calls) => {
    const reply = await changeSetting(input, {
      read: async () => (await calls.askAny('AdminSettings', { key: request.key })).settings[0],
      write: () => calls.askAny('AdminChangeSetting', request),
      compare: (before, { changed, settings: [after] }) =>
        changed ? comparisonOf(before, after?.stored) : undefined,
    });
    report(input.flags, reply, changeLines(reply));
    return nodesWithoutStoredValue(reply).length === 0 ? EXIT.ok : EXIT.failed;
  });
}

function comparisonOf({ key, stored, values }: Overview['settings'][number], after?: string): Comparison {
  const used = values.map(({ value, source }) => `${value || 'no value'} (${source})`).join(' and ');
  return {
    subject: 'the settings of the cluster',
    before: { [key]: `= ${stored ?? (used || 'no value')}` },
    after: { [key]: after === undefined ? undefined : `= ${after}` },
    command: stored === undefined ? ['config', 'unset', key] : ['config', 'set', key, stored],
  };
}

/** An invalid file is thrown, with the message that `s3d` would give. */
async function check(input: Input<typeof CONFIG>): Promise<number> {
  const isLocal = input.flags.local === true;
  const own = isLocal ? localFile(input) : clusterAccess(input).config;
  const file = own && { file: own.file, file_notices: own.notices };
  const lines = own === undefined ? [] : fileLines(own);
  if (isLocal) {
    report(input.flags, file, lines);
    return EXIT.ok;
  }
  try {
    return await withCalls(input, async (calls) => {
      const { nodes } = await calls.askAny('AdminSettings', {});
      report(input.flags, { ...file, nodes }, [...lines, ...checkLines(nodes)]);
      return hasFindings(nodes) ? EXIT.failed : EXIT.ok;
    });
  } catch (error) {
    if (own === undefined || !isPredastoreError(error) || error.code === 'invalid-config') throw error;
    report(input.flags, file, lines);
    const remedy = 'Start the nodes, or use --local to check only the file';
    const problem = `the nodes were not compared: ${error.message.replace(/\.$/, '')}. ${remedy}.`;
    throw new CommandError(EXIT.unavailable, problem, error);
  }
}

/** It reads neither the keys nor the data directory, so that a systemd unit can run it before every start. */
function localFile({ flags, cluster = variable('config') }: Input<typeof CONFIG>): Config {
  const configDir = flags['config-dir'];
  if (configDir === undefined && cluster !== undefined) return clusterNamed(cluster).config;
  const node = defaultNode({ configDir, cluster: undefined, environment: process.env });
  return node === undefined ? clusterNamed().config : loadConfig(node.configFile);
}
