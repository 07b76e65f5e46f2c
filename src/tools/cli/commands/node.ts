// `predastore node` lists and changes cluster membership, and shows the progress of rebalancing.

import { storageNodes, type Config } from '../../../contracts/config/config.ts';
import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { nodeId, type NodeId } from '../../../base/core/ids.ts';
import { MIB, RING_WEIGHT_MAX, RING_WEIGHT_MIN } from '../../../base/core/limits.ts';
import type { Membership } from '../../../cluster/health/verdict.ts';
import { releaseText } from '../../../base/platform/version.ts';
import { counted } from '../../../base/core/amounts.ts';
import type { NODE } from '../declarations/node.ts';
import type { Input } from '../input.ts';
import { misuse, report } from '../command.ts';
import { changeSetting, type Comparison, type Values } from './change-setting.ts';
import { NodeCalls, withCalls, type NodeAnswer } from './node-calls.ts';
import { askRing, untilDrained } from './ring-calls.ts';
import { decimalIn, nodeIdIn } from '../values/numbers.ts';
import { timeLeftText } from '../values/periods.ts';

const DOMAIN_PATTERN = /^\P{C}{1,255}$/u;
/** Counting reads every record: a minute for a million. */
const COUNTED_OBJECTS_MAX = 100_000;

export async function node(input: Input<typeof NODE>): Promise<number> {
  const { subcommand } = input;
  if (subcommand === 'start-alone') return (await import('./start-alone.ts')).startAlone(input);
  if (subcommand === 'set-addresses') return (await import('./set-addresses.ts')).setAddresses(input);
  if (subcommand === 'retire' || subcommand === 'replace')
    return (await import('../routine/retire.ts')).retire(input);
  const request = requestOf({ ...input, subcommand });
  return withCalls(input, async (calls, access) => {
    const { ids: nodes, membership } = await calls.members();
    if (request.action !== undefined)
      await changeSetting(input, {
        read: () => Promise.resolve(subcommand === 'set' || subcommand === 'add' ? membership : undefined),
        write: () => askRing(calls, nodes, withPlacement(request, access.config, membership), membership),
        compare: (before, after) => comparisonOf(Number(request.node), before, after),
      });
    if (input.flags.wait === true) await untilDrained(calls, nodes, Number(request.node));
    // Programs read the counts, however long they take.
    const count = input.flags.count === true || !process.stdout.isTTY || (await isSoonCounted(calls, nodes));
    const ring = await askRing(calls, nodes, { count });
    const ids = [...new Set([...nodes, ...ring.nodes.map((member) => nodeId(member.node))])];
    const [states, releases] = await Promise.all([
      Promise.all(ids.map((id) => calls.ask<ReplyOf<'AdminMaintenance'>>(id, 'AdminMaintenance', {}))),
      releasesOf(calls, ids),
    ]);
    const omitted =
      'Shard counts are omitted because counting this many objects is slow. Use --count to include them.';
    report(input.flags, documentOf(ring, states, releases), [
      ...describeRing(ring, states, releases),
      ...(count ? [] : [omitted]),
    ]);
    return 0;
  });
}

function comparisonOf(id: number, before: Membership, after: Membership): Comparison {
  const valuesOf = ({ nodes }: Membership): Values => {
    const member = nodes.find((one) => one.node === id && one.state !== 'outside');
    if (member === undefined) return {};
    return {
      '--weight': member.auto_weight === true ? 'auto' : member.weight,
      '--domain': member.domain || 'auto',
    };
  };
  return {
    subject: `the placement of node ${id}`,
    before: valuesOf(before),
    after: valuesOf(after),
    command: ['node', 'set', String(id)],
    merges: true,
  };
}

/**
 * Without flags, a node joins with the weight and failure domain that this file sets, or else its own file.
 * One that is only draining keeps those of the ring.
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
  return {
    ...(weight !== 1 && request.auto_weight !== true && { weight }),
    ...(domain !== undefined && request.default_domain !== true && { domain }),
    ...request,
  };
}

async function isSoonCounted(calls: NodeCalls, nodes: readonly NodeId[]): Promise<boolean> {
  for (const id of nodes) {
    const answer = await calls.ask<ReplyOf<'AdminStatus'>>(id, 'AdminStatus', {});
    if (answer.kind === 'answer') return (answer.result.objects ?? 0) <= COUNTED_OBJECTS_MAX;
  }
  return true;
}

function requestOf({
  subcommand,
  flags,
  args: [id = ''],
}: Input<typeof NODE> & {
  readonly subcommand: Exclude<
    Input<typeof NODE>['subcommand'],
    'start-alone' | 'set-addresses' | 'retire' | 'replace'
  >;
}): RequestOf<'AdminMembership'> {
  if (subcommand === 'list') return {};
  const changed = nodeIdIn('The node ID', id);
  if (subcommand === 'set' && flags.weight === undefined && flags.domain === undefined)
    throw misuse('there is nothing to change. Give --weight, --domain or both.');
  const placement = { ...weightOf(flags.weight), ...domainOf(flags.domain) };
  return { action: subcommand, node: changed, ...placement, ...(flags.force === true && { force: true }) };
}

function weightOf(text: string | undefined): RequestOf<'AdminMembership'> {
  if (text === undefined) return {};
  if (text === 'auto') return { auto_weight: true };
  return { weight: decimalIn('--weight', text, { min: RING_WEIGHT_MIN, max: RING_WEIGHT_MAX }) };
}

function domainOf(domain: string | undefined): RequestOf<'AdminMembership'> {
  if (domain === undefined) return {};
  if (domain === 'auto') return { default_domain: true };
  if (DOMAIN_PATTERN.test(domain)) return { domain };
  throw misuse('--domain must be "auto" or a name of 1 to 255 printable characters.');
}

type Releases = ReadonlyMap<number, ReplyOf<'AdminStatus'> | undefined>;

async function releasesOf(calls: NodeCalls, ids: readonly NodeId[]): Promise<Releases> {
  return new Map(
    await Promise.all(ids.map(async (id) => [id, await calls.report(id, 'AdminStatus')] as const)),
  );
}

/** The reply of the cluster. A node that answers also has its `repair` report, which covers moved shards. */
function documentOf(
  ring: ReplyOf<'AdminMembership'>,
  states: readonly NodeAnswer<ReplyOf<'AdminMaintenance'>>[],
  releases: Releases,
): object {
  const nodes = ring.nodes.map((member) => {
    const state = states.find((answer) => Number(answer.node) === member.node);
    const repair = state?.kind === 'answer' ? state.result.repair : undefined;
    const { version, commit } = releases.get(member.node) ?? {};
    return { ...member, answers: repair !== undefined, version, commit, repair };
  });
  return { ...ring, nodes };
}

/** The ring, a line per node, with the pass that is under way there. */
function describeRing(
  { epoch, source, changed, nodes, gateways = [] }: ReplyOf<'AdminMembership'>,
  states: readonly NodeAnswer<ReplyOf<'AdminMaintenance'>>[],
  releases: Releases,
): readonly string[] {
  const since = changed === '' ? '' : `, changed ${changed}`;
  return [
    `ring epoch ${epoch}, from the ${source}${since}`,
    ...nodes.map((member) => {
      const state = states.find((answer) => Number(answer.node) === member.node);
      const release = releases.get(member.node);
      return [
        `node ${member.node}  ${member.state}`,
        `weight ${member.weight}${member.auto_weight === true ? ' (by capacity)' : ''}`,
        ...(member.domain === '' ? [] : [`domain ${member.domain}`]),
        ...(member.shards === undefined ? [] : [counted(member.shards, 'shard')]),
        member.address === '' ? 'has not introduced itself' : member.address,
        state?.kind === 'answer' ? describeMoving(state.result) : 'silent',
        ...(release === undefined ? [] : [`version ${releaseText(release)}`]),
      ].join('  |  ');
    }),
    ...gateways.map((gateway) =>
      [
        `node ${gateway.node}  gateway without storage`,
        gateway.host,
        ...(gateway.connected ? ['connected', `version ${releaseText(gateway)}`] : ['silent']),
      ].join('  |  '),
    ),
  ];
}

function describeMoving({ repair }: ReplyOf<'AdminMaintenance'>): string {
  const took = `took over ${counted(repair.moved_shards ?? 0, 'shard')} (${((repair.moved_bytes ?? 0) / MIB).toFixed(1)} MiB)`;
  if (!repair.running) return took;
  const part = `${repair.sweep_blobs} of ${repair.sweep_total ?? repair.sweep_blobs} blobs`;
  return `${took}, sweeping: ${part}, ${repair.sweep_moving ?? 0} to move, ${timeLeftText(repair.eta_seconds ?? 0)} left`;
}
