// `predastore node` lists and changes cluster membership, and shows the progress of rebalancing.

import { storageNodes, type Config } from '../../config/config.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { PredastoreError } from '../../core/errors.ts';
import { nodeId, type NodeId } from '../../core/ids.ts';
import type { Membership } from '../../health/verdict.ts';
import type { Input } from '../command-table.ts';
import { misuse, say } from '../command.ts';
import { NodeCalls, withCalls, type NodeAnswer } from './node-calls.ts';

const MIB = 1024 * 1024;
const MINUTE_S = 60;
/** Counting reads every record: a minute for a million. */
const COUNTED_OBJECTS_MAX = 100_000;

export async function node(input: Input<'node'>): Promise<number> {
  const request = requestOf(input);
  return withCalls(input, async (calls, access) => {
    const { ids: nodes, membership } = await calls.members();
    if (request.action !== undefined)
      await first(calls, nodes, withPlacement(request, access.config, membership));
    // Programs read the counts, however long they take.
    const count = input.flags.count === true || !process.stdout.isTTY || (await isSoonCounted(calls, nodes));
    const ring = await first(calls, nodes, { count });
    const ids = [...new Set([...nodes, ...ring.nodes.map((member) => nodeId(member.node))])];
    const states = await Promise.all(
      ids.map((id) => calls.ask<ReplyOf<'AdminMaintenance'>>(id, 'AdminMaintenance', {})),
    );
    say(...describeRing(ring, states));
    if (!count)
      say(
        'Shard counts are omitted because counting this many objects is slow. Use --count to include them.',
      );
    return 0;
  });
}

/**
 * A node joins with the weight and failure domain of the file. One that is only draining keeps those of the
 * ring.
 */
function withPlacement(
  request: RequestOf<'AdminMembership'>,
  config: Config | undefined,
  membership: Membership | undefined,
): RequestOf<'AdminMembership'> {
  const isDraining = membership?.nodes.some(
    ({ node: id, state }) => id === request.node && state === 'draining',
  );
  const configured = config && storageNodes(config).find(({ id }) => id === request.node);
  if (request.action !== 'add' || configured === undefined || isDraining === true) return request;
  const { weight, domain } = configured.storage;
  return { ...request, weight, ...(domain !== undefined && { domain }) };
}

async function isSoonCounted(calls: NodeCalls, nodes: readonly NodeId[]): Promise<boolean> {
  for (const id of nodes) {
    const answer = await calls.ask<ReplyOf<'AdminStatus'>>(id, 'AdminStatus', {});
    if (answer.kind === 'answer') return (answer.result.objects ?? 0) <= COUNTED_OBJECTS_MAX;
  }
  return true;
}

function requestOf({ subcommand, flags, args: [id = ''] }: Input<'node'>): RequestOf<'AdminMembership'> {
  if (subcommand === 'list') return {};
  if (!/^[1-9]\d{0,4}$/.test(id))
    throw misuse(`invalid node ID. Usage: predastore node ${subcommand} ID [CLUSTER]`);
  return { action: subcommand, node: Number(id), ...(flags.force === true && { force: true }) };
}

/** The answer of the first node that gives one; a refusal is an answer too, and thrown. */
async function first(
  calls: NodeCalls,
  nodes: readonly NodeId[],
  request: RequestOf<'AdminMembership'>,
): Promise<ReplyOf<'AdminMembership'>> {
  const reasons: string[] = [];
  for (const id of nodes) {
    const answer = await calls.ask<ReplyOf<'AdminMembership'>>(id, 'AdminMembership', request);
    if (answer.kind === 'answer') return answer.result;
    if (answer.reason.startsWith('InvalidRequest')) throw misuse(answer.reason);
    reasons.push(`node ${id}: ${answer.reason}`);
  }
  throw new PredastoreError('peer-unreachable', `no node answers. ${reasons.join('; ')}`);
}

/** The ring, a line per node, with the pass that is under way there. */
function describeRing(
  { epoch, source, changed, nodes }: ReplyOf<'AdminMembership'>,
  states: readonly NodeAnswer<ReplyOf<'AdminMaintenance'>>[],
): readonly string[] {
  const since = changed === '' ? '' : `, changed ${changed}`;
  return [
    `ring epoch ${epoch}, from the ${source}${since}`,
    ...nodes.map((member) => {
      const state = states.find((answer) => Number(answer.node) === member.node);
      return [
        `node ${member.node}  ${member.state}`,
        `weight ${member.weight}`,
        ...(member.domain === '' ? [] : [`domain ${member.domain}`]),
        ...(member.shards === undefined ? [] : [`${member.shards} shards`]),
        member.address === '' ? 'has not introduced itself' : member.address,
        state?.kind === 'answer' ? describeMoving(state.result) : 'silent',
      ].join('  |  ');
    }),
  ];
}

function describeMoving({ repair }: ReplyOf<'AdminMaintenance'>): string {
  const took = `took over ${repair.moved_shards ?? 0} shards (${((repair.moved_bytes ?? 0) / MIB).toFixed(1)} MiB)`;
  if (!repair.running) return took;
  const part = `${repair.sweep_blobs} of ${repair.sweep_total ?? repair.sweep_blobs} blobs`;
  return `${took}, sweeping: ${part}, ${repair.sweep_moving ?? 0} to move, ${timeText(repair.eta_seconds ?? 0)} left`;
}

function timeText(seconds: number): string {
  return seconds < MINUTE_S ? `${seconds} s` : `${Math.ceil(seconds / MINUTE_S)} min`;
}
