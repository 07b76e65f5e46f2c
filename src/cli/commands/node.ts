// `predastore node` lists and changes cluster membership, and shows the progress of rebalancing.

import { storageNodes, type Config } from '../../config/config.ts';
import type { ReplyOf, RequestOf } from '../../contracts/operations.ts';
import { PredastoreError } from '../../core/errors.ts';
import { nodeId, type NodeId } from '../../core/ids.ts';
import type { Membership } from '../../health/verdict.ts';
import { ACCESS_HELP, ACCESS_OPTIONS, clusterAccess } from './cluster-access.ts';
import { parseLine, say, type Command } from './command.ts';
import { NodeCalls, type NodeAnswer } from './node-calls.ts';

const WORDS = ['list', 'add', 'drain', 'remove', 'accept'] as const;
type Word = (typeof WORDS)[number];

const MIB = 1024 * 1024;
const MINUTE_S = 60;
/** Counting reads every record: a minute for a million. */
const COUNTED_OBJECTS_MAX = 100_000;

export const node: Command = {
  parameters: '[list [--count]|add ID|drain ID|remove ID [--force]|accept ID] [CLUSTER]',
  summary: 'list, add, drain or remove storage nodes',
  details: `  list [--count]        list the nodes; --count counts their shards even in a large cluster
  add ID                start placing shards on a node, or cancel its drain
  drain ID              move all shards off a node, to decommission it
  remove ID [--force]   remove a drained node; --force removes a lost one and rebuilds its shards elsewhere
  accept ID             accept a new key from a node whose node.key was lost

${ACCESS_HELP}`,
  run: async (args) => {
    const { values, positionals } = parseLine(args, {
      ...ACCESS_OPTIONS,
      force: { type: 'boolean' },
      count: { type: 'boolean' },
    });
    const { word, request, names } = parse(positionals, values.force === true);
    const access = clusterAccess(values, names);
    const calls = await NodeCalls.connect(access);
    try {
      const { ids: nodes, membership } = await calls.members();
      if (word !== 'list') await first(calls, nodes, withPlacement(request, access.config, membership));
      // Programs read the counts, however long they take.
      const count = values.count === true || !process.stdout.isTTY || (await isSoonCounted(calls, nodes));
      const ring = await first(calls, nodes, { count });
      const ids = [...new Set([...nodes, ...ring.nodes.map((member) => nodeId(member.node))])];
      const states = await Promise.all(
        ids.map((id) => calls.ask<ReplyOf<'AdminMaintenance'>>(id, 'AdminMaintenance', {})),
      );
      for (const line of describeRing(ring, states)) say(line);
      if (!count)
        say(
          'Shard counts are omitted because counting this many objects is slow. Use --count to include them.',
        );
      return 0;
    } finally {
      await calls.close();
    }
  },
};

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

interface Parsed {
  readonly word: Word;
  readonly request: RequestOf<'AdminMembership'>;
  readonly names: readonly string[];
}

function parse(args: readonly string[], force: boolean): Parsed {
  const word = WORDS.find((known) => known === args[0]) ?? 'list';
  if (force && word !== 'remove')
    throw new PredastoreError('invalid-config', '--force belongs to: predastore node remove ID --force');
  if (word === 'list') return { word, request: {}, names: args[0] === 'list' ? args.slice(1) : args };
  const [id, ...names] = args.slice(1);
  if (id === undefined || !/^[1-9]\d{0,4}$/.test(id))
    throw new PredastoreError(
      'invalid-config',
      `missing or invalid node ID. Usage: predastore node ${word} ID [CLUSTER]`,
    );
  return { word, request: { action: word, node: Number(id), ...(force ? { force } : {}) }, names };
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
    if (answer.reason.startsWith('InvalidRequest'))
      throw new PredastoreError('invalid-config', answer.reason);
    reasons.push(`node ${id}: ${answer.reason}`);
  }
  throw new PredastoreError('peer-unreachable', `no node answers. ${reasons.join('; ')}`);
}

/** The ring, a line per node, with the pass that is under way there. */
export function describeRing(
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
