// predastore status [CLUSTER]: the state of every node, and the health verdict of the cluster.

import type { Config } from '../../config/config.ts';
import { counted, nodeList } from '../../health/phrases.ts';
import type { Health } from '../../health/verdict.ts';
import type { Input } from '../command-table.ts';
import { misuse, report } from '../command.ts';
import { clusterAccess } from './cluster-access.ts';
import { ClusterWatcher, describeNode, type NodeState } from './cluster-state.ts';

const UNPROTECTED =
  '  Replace no disk while objects have no parity. For a restart, wait with --caught-up --allow-unprotected.';

export async function status(input: Input<'status'>): Promise<number> {
  const { flags } = input;
  const [waits, allowsUnprotected] = [flags['caught-up'] === true, flags['allow-unprotected'] === true];
  if (allowsUnprotected && !waits)
    throw misuse('--allow-unprotected belongs to: predastore status --caught-up');
  const access = clusterAccess(input);
  const watcher = new ClusterWatcher(access);
  try {
    const { nodes, health } = await watcher.assess();
    const findings = { nodes, health, natsProblem: watcher.natsProblem, config: access.config };
    report(flags, documentOf(findings), describe(findings));
    const isAtRisk = health.unprotected_objects === true && !allowsUnprotected;
    const isBehind = waits && (!health.caught_up || isAtRisk);
    return nodes.every((node) => node.ready) && !isBehind ? 0 : 1;
  } finally {
    await watcher.close();
  }
}

interface Findings {
  readonly nodes: readonly NodeState[];
  readonly health: Health;
  readonly natsProblem: string | undefined;
  readonly config: Config | undefined;
}

function layoutOf(health: Health): readonly string[] {
  const { metadata_nodes: ids = [], metadata_servers: servers = [], failures_tolerated_max: best } = health;
  const holders = ids.length === servers.length ? nodeList(ids) : `NATS servers ${servers.join(', ')}`;
  return [
    ...(servers.length === 0 ? [] : [`The metadata replicas are on ${holders}.`]),
    ...(best === undefined || health.caught_up
      ? []
      : [`With nothing missing, this layout tolerates ${counted(best, 'node failure')}.`]),
  ];
}

/** Nodes that are down, or of an earlier version, do not report it and are left out. */
function nativeCoresOf(nodes: readonly NodeState[]): readonly string[] {
  const loaded = nodes.filter((node) => node.status?.native_core === 'loaded').map(({ id }) => id);
  return [
    ...(loaded.length === 0 ? [] : [`The native core is loaded on ${nodeList(loaded)}.`]),
    ...nodes.flatMap(({ id, status: reply }) =>
      reply?.native_core_problem === undefined
        ? []
        : [`Node ${id} runs without the native core: ${reply.native_core_problem}.`],
    ),
  ];
}

function vaultOf(nodes: readonly NodeState[]): readonly string[] {
  const up = nodes.filter((node) => node.status?.vault_up === true).map(({ id }) => id);
  return [
    ...(up.length === 0 ? [] : [`Vault answers ${nodeList(up)}.`]),
    ...nodes.flatMap(({ id, status: reply }) =>
      reply?.vault_problem === undefined ? [] : [`Node ${id} cannot use Vault: ${reply.vault_problem}.`],
    ),
  ];
}

function describe({ nodes, health, natsProblem, config }: Findings): readonly string[] {
  const unseen = nodes.filter((node) => node.unseen !== undefined);
  const isUnproven = unseen.some((node) => node.ready);
  return [
    ...nodes.map(describeNode),
    ...unseen.map(({ endpoint, unseen: reason }) => `${endpoint ?? ''}: ${reason ?? ''}`),
    ...(isUnproven ? ['--ca FILE names the authority of S3 certificates that are not its own'] : []),
    ...(natsProblem === undefined ? [] : [`not asked: ${natsProblem}`]),
    ...(config === undefined ? ['not looked at: S3 endpoints, which the configuration names'] : []),
    ...nativeCoresOf(nodes),
    ...vaultOf(nodes),
    ...layoutOf(health),
    health.summary,
    ...health.reasons.map((reason) => `  ${reason}`),
    ...(health.unprotected_objects === true ? [UNPROTECTED] : []),
  ];
}

/**
 * For scripts: names stay, more may come; what is not known is absent. `status` is the reply of
 * `s3.admin.status`, and `health` has the form of the reply of `s3.admin.health`.
 */
function documentOf({ nodes, health, natsProblem }: Findings): object {
  return {
    ready: nodes.every((node) => node.ready),
    nodes: nodes.map(({ id, ready, condition, endpoint, unseen, pid, status: reply }) => {
      return { node: id, ready, condition, endpoint, endpoint_problem: unseen, pid, status: reply };
    }),
    health,
    nats_problem: natsProblem,
  };
}
