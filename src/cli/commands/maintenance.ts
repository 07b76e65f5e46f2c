// `predastore repair`, `scrub`, `orphans`, `lifecycle` and `copies` show the status of a background task on
// every storage node, or start it now.

import type { ReplyOf } from '../../contracts/operations.ts';
import { PredastoreError } from '../../core/errors.ts';
import { ACCESS_HELP, ACCESS_OPTIONS, clusterAccess, type ClusterAccess } from './cluster-access.ts';
import { parseLine, say, type Command } from './command.ts';
import { NodeCalls } from './node-calls.ts';

type Task = 'repair' | 'scrub' | 'orphans' | 'lifecycle' | 'copies';

const MIB = 1024 * 1024;

export const repair = taskCommand('repair', 'show or start the repair of lost shards');
export const scrub = taskCommand('scrub', 'show or start scrubbing, which checks every shard for corruption');
export const orphans = taskCommand('orphans', 'show or start garbage collection of unreferenced shards');

export const lifecycle = taskCommand('lifecycle', 'show or start the processing of bucket lifecycle rules');

export const copies = taskCommand('copies', 'show or start metadata backups');

function taskCommand(task: Task, summary: string): Command {
  const accepts = task === 'orphans' ? ' [--accept]' : '';
  return {
    parameters: `[status|start${accepts}] [CLUSTER]`,
    summary,
    details: ACCESS_HELP,
    run: async (args) => {
      const { values, positionals } = parseLine(args, { ...ACCESS_OPTIONS, accept: { type: 'boolean' } });
      const isWord = positionals[0] === 'status' || positionals[0] === 'start';
      const [word, ...names] = isWord ? positionals : ['status', ...positionals];
      const accept = values.accept === true;
      if (accept && (word !== 'start' || task !== 'orphans'))
        throw new PredastoreError('invalid-config', '--accept belongs to: predastore orphans start --accept');
      const request = word === 'start' ? { start: task, ...(accept ? { accept } : {}) } : {};
      return ask(clusterAccess(values, names), task, request);
    },
  };
}

async function ask(access: ClusterAccess, task: Task, request: object): Promise<number> {
  const calls = await NodeCalls.connect(access);
  try {
    const nodes = await calls.storageNodes();
    const answers = await Promise.all(
      nodes.map((id) => calls.ask<ReplyOf<'AdminMaintenance'>>(id, 'AdminMaintenance', request)),
    );
    for (const answer of answers) {
      say(`node ${answer.node}  ${answer.kind === 'answer' ? DESCRIBE[task](answer.result) : answer.reason}`);
    }
    return answers.every(({ kind }) => kind === 'answer') ? 0 : 1;
  } finally {
    await calls.close();
  }
}

const DESCRIBE: Readonly<Record<Task, (reply: ReplyOf<'AdminMaintenance'>) => string>> = {
  repair: ({ repair: now }) =>
    [
      now.running
        ? `sweeping, ${now.sweep_blobs} blobs so far`
        : `last sweep ${now.sweep_completed || 'never'}`,
      `${now.sweep_lost} lost, ${now.sweep_owed} owed, ${now.sweep_failed} not repaired yet`,
      `journal ${now.journal_paid} paid, ${now.journal_postponed} postponed`,
      `rebuilt ${now.rebuilt_shards} shards (${(now.rebuilt_bytes / MIB).toFixed(1)} MiB), ${now.failures} failures`,
    ].join('  |  '),
  scrub: ({ scrub: now }) =>
    [
      now.running ? `reading since ${now.started}` : `resting, last pass ended ${now.completed || 'never'}`,
      `${now.shards} of ${now.shards_in_store} shards, ${now.damaged} damaged`,
      `${(now.bytes_per_second / MIB).toFixed(1)} MiB/s`,
    ].join('  |  '),
  orphans: ({ orphans: now }) =>
    [
      now.running ? `searching, ${now.shards} shards so far` : `last search ${now.completed || 'never'}`,
      `${now.suspects} in their grace, ${now.collected} collected`,
      ...(now.held === '' ? [] : [`HELD: ${now.held}`]),
    ].join('  |  '),
  lifecycle: ({ lifecycle: now }) =>
    now === undefined ? 'this version does not support lifecycle rules' : lifecycleText(now),
  copies: ({ copies: now }) =>
    now === undefined ? 'this version does not support metadata backups' : copiesText(now),
};

function copiesText(now: NonNullable<ReplyOf<'AdminMaintenance'>['copies']>): string {
  return [
    now.running ? 'copying' : `newest copy ${now.newest || 'none'}`,
    ...(now.kept === 0
      ? []
      : [`${now.kept} kept, the newest with ${now.records} records up to change ${now.applied}`]),
    ...(now.held === '' ? [] : [`FAILING (${now.failures} times): ${now.held}`]),
  ].join('  |  ');
}

function lifecycleText(now: NonNullable<ReplyOf<'AdminMaintenance'>['lifecycle']>): string {
  const others = now.holder === '' ? '' : `, node ${now.holder} had it`;
  return [
    now.running ? 'ending what is due' : `last pass ended ${now.completed || 'never'}${others}`,
    `${now.examined} looked at`,
    `ended ${now.expired} objects, ${now.noncurrent} versions, ${now.markers} delete markers, ${now.uploads} uploads`,
    `${now.marked} marked deleted, ${now.passed_over} passed over`,
    ...(now.held === '' ? [] : [`HELD: ${now.held}`]),
  ].join('  |  ');
}
