// `predastore disk` lists the disks of the nodes, and changes a disk of one node.

import { hostname, networkInterfaces } from 'node:os';
import { counted, bytesText } from '../../../base/core/amounts.ts';
import { isLoopback } from '../../../base/core/ip-range.ts';
import { processNodes } from '../../../contracts/config/config.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { DISK_KINDS, type DiskKind } from '../../../base/core/disk-kind.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import type { DISK } from '../declarations/disk.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse, notFound, report } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { changeSetting, type Comparison } from './change-setting.ts';
import type { ClusterAccess } from './cluster-access.ts';
import { withCalls, type NodeCalls } from './node-calls.ts';
import { warnOfUnusableSpace } from './unusable-space.ts';
import { nodeIdIn } from '../values/numbers.ts';
import { parityIn } from '../values/parity.ts';
import { timeLeftText } from '../values/periods.ts';

type Reply = ReplyOf<'AdminDisks'>;

/** Taking a disk back can include a rebuild of its index. */
const CHANGE_TIMEOUT_MS = 120_000;

export async function disk(input: Input<typeof DISK>): Promise<number> {
  const { subcommand, flags } = input;
  const id = flags.node === undefined ? undefined : nodeIdIn('--node', flags.node);
  const request = requestOf(input);
  return withCalls(input, async (calls, access) => {
    const nodes = await calls.storageNodes();
    if (subcommand === 'list') return list(calls, id === undefined ? nodes : [named(id, nodes)], flags);
    const node = id === undefined ? localNode(nodes, access) : named(id, nodes);
    const ask = async (change: RequestOf<'AdminDisks'>, timeoutMs?: number): Promise<Reply> => {
      const answer = await calls.ask<Reply>(node, 'AdminDisks', { node, ...change }, timeoutMs);
      if (answer.kind === 'silent') throw failureOf(node, answer.reason);
      return answer.result;
    };
    const result = await changeSetting(input, {
      read: async () => request.kind && (await ask({})),
      write: () => ask(request, CHANGE_TIMEOUT_MS),
      compare: comparisonOf,
    });
    const done = `Disk ${result.disk ?? ''} of node ${node} ${DONE[subcommand]}.`;
    report(flags, result, [
      done,
      ...describeNode(result),
      ...(result.notice === undefined ? [] : [result.notice]),
    ]);
    for (const warning of result.warnings) printMessage(`Warning: ${warning}`);
    if (subcommand === 'add' || subcommand === 'replace') await warnOfUnusableSpace(calls, node);
    return EXIT.ok;
  });
}

function comparisonOf(before: Reply, after: Reply): Comparison {
  const kindIn = ({ disks }: Reply): DiskKind | undefined =>
    disks.find((one) => one.disk === after.disk)?.kind;
  return {
    subject: `disk ${after.disk ?? ''} of node ${after.node_id}`,
    before: { '--kind': kindIn(before) },
    after: { '--kind': kindIn(after) },
    command: ['disk', 'set', String(after.disk)],
    options: { '--node': after.node_id },
  };
}

const DONE = {
  add: 'is in service',
  set: 'has that kind now',
  drain: 'takes no new shards. Remove it when `predastore disk list` shows it as drained',
  remove: 'was removed. Its files were left in place',
  replace: 'was replaced',
} as const;

function requestOf({ subcommand, flags, args: [name = ''] }: Input<typeof DISK>): RequestOf<'AdminDisks'> {
  if (subcommand === 'list') return {};
  const path = subcommand === 'add' ? name : flags.path;
  if (path !== undefined && !path.startsWith('/'))
    throw misuse(`"${path}" is not an absolute path. Name the directory as the node sees it.`);
  return {
    action: subcommand,
    ...((flags.kind !== undefined || subcommand === 'set') && { kind: kindOf(flags.kind) }),
    ...(subcommand !== 'add' && { disk: name }),
    ...(path !== undefined && { path }),
    ...(flags.force === true && { force: true }),
    ...parityIn(flags),
  };
}

function kindOf(name: string | undefined): DiskKind {
  const kind = DISK_KINDS.find((known) => known === name);
  if (kind === undefined) throw misuse(`--kind must be ${DISK_KINDS.join(' or ')}.`);
  return kind;
}

function named(id: NodeId, nodes: readonly NodeId[]): NodeId {
  const node = nodes.find((known) => known === id);
  if (node === undefined)
    throw notFound(`there is no storage node ${id}. The nodes are: ${nodes.join(', ')}.`);
  return node;
}

/** The installed node, that of PREDASTORE_NODE, the only node, or the one with an address of this machine. */
function localNode(nodes: readonly NodeId[], { config, node: installed }: ClusterAccess): NodeId {
  const variable = String(installed?.id ?? process.env['PREDASTORE_NODE'] ?? '');
  if (variable !== '') return named(nodeIdIn('PREDASTORE_NODE', variable), nodes);
  const addresses = Object.values(networkInterfaces()).flatMap((entries = []) => entries);
  const names = [hostname(), ...addresses.map(({ address }) => address)].filter((name) => !isLoopback(name));
  const here = (config === undefined ? [] : processNodes(config)).filter(({ host }) => names.includes(host));
  const [only, another] =
    nodes.length === 1 ? nodes : nodes.filter((id) => here.some((node) => node.id === id));
  if (only !== undefined && another === undefined) return only;
  throw misuse(`the cluster has several nodes. Use --node with one of: ${nodes.join(', ')}.`);
}

function failureOf(node: NodeId, reason: string): Error {
  const [, code, message = ''] = /^(\w+): (.*)$/s.exec(reason) ?? [];
  if (code === 'NoSuchDisk') return notFound(message);
  if (code === 'InvalidRequest') return misuse(message);
  const remedy = 'Check that it runs this release, and look at `predastore disk list` before you try again';
  return new PredastoreError(
    'peer-unreachable',
    `node ${node} did not confirm the change (${reason}). ${remedy}.`,
  );
}

async function list(
  calls: NodeCalls,
  nodes: readonly NodeId[],
  flags: Input<typeof DISK>['flags'],
): Promise<number> {
  const answers = await Promise.all(nodes.map((id) => calls.ask<Reply>(id, 'AdminDisks', {})));
  const documents = answers.map((answer) =>
    answer.kind === 'answer' ? answer.result : { node_id: String(answer.node), error: answer.reason },
  );
  const lines = answers.flatMap((answer) =>
    answer.kind === 'answer' ? describeNode(answer.result) : [`node ${answer.node}  ${answer.reason}`],
  );
  report(flags, { nodes: documents }, lines);
  if (answers.every(({ kind }) => kind === 'answer')) return EXIT.ok;
  return answers.some(({ kind }) => kind === 'answer') ? EXIT.failed : EXIT.unavailable;
}

function describeNode(reply: Reply): readonly string[] {
  const lines = reply.disks.flatMap((one) => {
    const move = reply.moves.find((candidate) => candidate.disk === one.disk);
    const figures = one.state === 'failed' ? [] : [counted(one.shards, 'shard'), describeSpace(one)];
    return [
      [`  disk ${one.disk}  ${one.state}`, one.path, ...figures, ...(one.kind ? [one.kind] : [])].join(
        '  |  ',
      ),
      ...(move === undefined ? [] : [`    ${describeMove(move)}`]),
      ...(one.problem === undefined ? [] : [`    ${one.problem}`]),
      ...(one.held === undefined ? [] : [`    Held: ${one.held}.`]),
    ];
  });
  return [`node ${reply.node_id}  ${describeSpace(reply)}`, ...lines];
}

function describeSpace(space: Pick<Reply, 'capacity_bytes' | 'used_bytes' | 'free_bytes'>): string {
  return `${bytesText(space.used_bytes)} used, ${bytesText(space.free_bytes)} free of ${bytesText(space.capacity_bytes)}`;
}

function describeMove(move: Reply['moves'][number]): string {
  if (move.holds_metadata === true)
    return 'The other disks have all of its shards, but it must stay mounted: its file system holds the data directory or the metadata.';
  if (move.complete) return 'The other disks have all of its shards, so it can be removed.';
  const copied = `Copied ${counted(move.moved_shards, 'shard')} (${bytesText(move.moved_bytes)}); ${bytesText(move.left_bytes)} remain`;
  const { eta_seconds: seconds } = move;
  return seconds === undefined ? `${copied}.` : `${copied}, about ${timeLeftText(seconds)}.`;
}
