// `predastore metadata` lists and changes the metadata members.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { errorCodeOf } from '../../../base/core/errors.ts';
import { nodeList } from '../../../cluster/health/phrases.ts';
import type { METADATA } from '../declarations/metadata.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse, report } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { withCalls, type NodeCalls } from './node-calls.ts';
import { leaderWatch } from './member-wait.ts';
import { retryDuringOutage, waitUntil } from './wait-until.ts';
import { nodeIdIn } from '../values/numbers.ts';

type Members = ReplyOf<'AdminMetadata'>;

const REPLICA_WORDS: Readonly<Record<Members['members'][number]['replica'], string>> = {
  leader: 'leader',
  current: 'up to date',
  behind: 'not up to date',
  none: 'no replica',
  unknown: 'state unknown',
};

const LOST_REPLY = { limitMs: 15_000, pauseMs: 1_000, notice: 'Checking whether the change has begun.' };

export function metadata(input: Input<typeof METADATA>): Promise<number> {
  const request = requestOf(input);
  return withCalls(input, async (calls) => {
    const answer = await ask(calls, request);
    const members = input.flags.wait === true ? await untilComplete(calls, answer) : answer;
    report(input.flags, members, describe(members));
    return EXIT.ok;
  });
}

/** A change stops the NATS servers of the members that leave, so it can cause the loss of its own reply. */
async function ask(calls: NodeCalls, request: RequestOf<'AdminMetadata'>): Promise<Members> {
  const before = await calls.askAny('AdminMetadata', {});
  if (request.action === undefined) return before;
  try {
    return await calls.askAny('AdminMetadata', request);
  } catch (error) {
    if (errorCodeOf(error) !== 'peer-unreachable') throw error;
    const begun = await retryDuringOutage(async () => {
      const after = await calls.askAny('AdminMetadata', {});
      if (hasBegun(request, before, after)) return after;
      // A node that reaches no leader lists what it last knew, so the question is repeated.
      if (after.epoch < before.epoch || !after.members.some(({ replica }) => replica === 'leader'))
        throw error;
      return undefined;
    }, LOST_REPLY);
    if (begun === undefined) throw error;
    return begun;
  }
}

/** Every named node must have changed its role, because a request for the role that it had is invalid. */
function hasBegun(
  { action, node, to }: RequestOf<'AdminMetadata'>,
  before: Members,
  after: Members,
): boolean {
  const stays = ({ members }: Members, id?: number): boolean =>
    members.some((one) => one.node === id && one.role !== 'leaving');
  const joins = (id?: number): boolean => !stays(before, id) && stays(after, id);
  const hasChanged = action === 'add' ? joins(node) : stays(before, node) && !stays(after, node);
  return after.epoch > before.epoch && hasChanged && (to === undefined || joins(to));
}

function requestOf({
  subcommand,
  flags,
  args: [first = '', second = ''],
}: Input<typeof METADATA>): RequestOf<'AdminMetadata'> {
  if (subcommand === 'list') return {};
  const words = { add: first.split(','), move: [first, second], remove: [first] }[subcommand];
  const [node, to, third] = words.map(idOf);
  if (third !== undefined) throw misuse('At most two nodes can be added at once. Name one or two.');
  return {
    action: subcommand,
    ...(node !== undefined && { node }),
    ...(to !== undefined && { to }),
    ...(flags.force === true && { force: true }),
  };
}

function idOf(word: string): number {
  return nodeIdIn('A node ID', word);
}

/** Prints on standard error what the change waits for, whenever that is something else. */
async function untilComplete(calls: NodeCalls, first: Members): Promise<Members> {
  let members = first;
  if (first.change === undefined) return first;
  printMessage(describeChange(first.change));
  const watch = leaderWatch();
  await waitUntil(async () => {
    const next = await calls.askAny('AdminMetadata', {});
    // Any node may answer, also one that has not heard of the change yet.
    if (next.epoch >= members.epoch) members = next;
    if (members.change === undefined) return undefined;
    watch(members.waiting);
    return members.waiting === undefined ? '' : `State: ${members.waiting}`;
  });
  return members;
}

function describe({ automatic, members, change, waiting }: Members): readonly string[] {
  const lines = members.map((member) =>
    [
      `node ${member.node}  ${member.role}`,
      member.address,
      ...(member.domain === '' ? [] : [`domain ${member.domain}`]),
      REPLICA_WORDS[member.replica],
      ...(member.running ? [] : ['the node does not answer']),
    ].join('  |  '),
  );
  if (change !== undefined) lines.push(describeChange(change));
  if (waiting !== undefined) lines.push(`State: ${waiting}`);
  lines.push(
    automatic ? 'The members follow the cluster as machines join.' : 'The members change only by command.',
  );
  return lines;
}

function describeChange({ adding, removing, since }: NonNullable<Members['change']>): string {
  const parts = [
    ...(adding.length > 0 ? [`adding ${nodeList(adding)}`] : []),
    ...(removing.length > 0 ? [`removing ${nodeList(removing)}`] : []),
  ];
  return `A change is in progress since ${since}: ${parts.join(', ') || 'completing the replicas'}.`;
}
