// predastore status [CLUSTER]: how every node is.

import { storageNodes, type Config } from '../../config/config.ts';
import { ACCESS_HELP, ACCESS_OPTIONS, clusterAccess } from './cluster-access.ts';
import { ClusterWatcher, describeNode, type NodeState } from './cluster-state.ts';
import { parseLine, say, type Command } from './command.ts';

export const status: Command = {
  parameters: '[--json] [--caught-up] [CLUSTER]',
  summary: 'show how every node of a cluster is',
  details: `Ends with 1 while a node is not ready. With --caught-up also while one lacks shards or metadata
of the time that it was away: wait for that before you stop the next one.

${ACCESS_HELP}`,
  run: async (args) => {
    const { values, positionals } = parseLine(args, {
      ...ACCESS_OPTIONS,
      json: { type: 'boolean' },
      'caught-up': { type: 'boolean' },
    });
    const access = clusterAccess(values, positionals);
    const watcher = new ClusterWatcher(access);
    try {
      const nodes = await watcher.look();
      const findings = { nodes, natsProblem: watcher.natsProblem, config: access.config };
      if (values.json === true) say(JSON.stringify(documentOf(findings), undefined, 2));
      else for (const line of describe(findings)) say(line);
      const isBehind = values['caught-up'] === true && !hasCaughtUp(findings);
      return nodes.every((node) => node.ready) && !isBehind ? 0 : 1;
    } finally {
      await watcher.close();
    }
  },
};

interface Findings {
  readonly nodes: readonly NodeState[];
  readonly natsProblem: string | undefined;
  readonly config: Config | undefined;
}

/** Nodes of earlier versions do not say. In an upgrade they are those that have not been away yet. */
function hasCaughtUp({ nodes, config }: Findings): boolean {
  const hasShards = ({ id }: NodeState): boolean =>
    config === undefined || storageNodes(config).some((node) => node.id === id);
  return nodes
    .filter(hasShards)
    .every(({ status: reply }) => reply !== undefined && reply.caught_up !== false);
}

function describe({ nodes, natsProblem, config }: Findings): readonly string[] {
  const unseen = nodes.filter((node) => node.unseen !== undefined);
  const isUnproven = unseen.some((node) => node.ready);
  return [
    ...nodes.map(describeNode),
    ...unseen.map(({ endpoint, unseen: reason }) => `${endpoint ?? ''}: ${reason ?? ''}`),
    ...(isUnproven ? ['--ca FILE names the authority of S3 certificates that are not its own'] : []),
    ...(natsProblem === undefined ? [] : [`not asked: ${natsProblem}`]),
    ...(config === undefined ? ['not looked at: S3 endpoints, which the configuration names'] : []),
  ];
}

/**
 * For scripts: names stay, more may come; what is not known is absent. `status` is the reply of
 * `s3.admin.status`.
 */
function documentOf({ nodes, natsProblem }: Findings): object {
  return {
    ready: nodes.every((node) => node.ready),
    nodes: nodes.map(({ id, ready, condition, endpoint, unseen, pid, status: reply }) => {
      return { node: id, ready, condition, endpoint, endpoint_problem: unseen, pid, status: reply };
    }),
    nats_problem: natsProblem,
  };
}
