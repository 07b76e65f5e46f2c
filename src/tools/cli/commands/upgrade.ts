// `predastore upgrade` shows where an upgrade stands, and finalizes it.
//
// The state comes from the status of each node, so it is also available while no node runs this release.

import {
  earlierNodesWithoutStorage,
  refusalToFinalize,
  supportedVersionOf,
  upgradeStateOf,
  type NodeRelease,
  type UpgradeState,
} from '../../../cluster/upgrade/upgrade-state.ts';
import { PredastoreError } from '../../../base/core/errors.ts';
import { releaseText } from '../../../base/platform/version.ts';
import type { UPGRADE } from '../declarations/upgrade.ts';
import type { Input } from '../input.ts';
import { CommandError, EXIT, report } from '../command.ts';
import { withCalls, type NodeCalls } from './node-calls.ts';

export function upgrade(input: Input<typeof UPGRADE>): Promise<number> {
  return withCalls(input, async (calls) => {
    const nodes = await releasesOf(calls);
    const state = upgradeStateOf(nodes);
    if (input.subcommand === 'status') {
      report(input.flags, documentOf(state, nodes), linesOf(state, nodes));
      return EXIT.ok;
    }
    const refusal = refusalToFinalize(state);
    if (refusal !== undefined) throw new CommandError(EXIT.failed, refusal);
    const reply = await calls.askAny('AdminFinalizeUpgrade', {});
    const outcome = reply.changed ? 'is finalized' : 'was finalized already';
    report(input.flags, reply, [`The upgrade ${outcome}. The cluster version is ${reply.cluster_version}.`]);
    return EXIT.ok;
  });
}

async function releasesOf(calls: NodeCalls): Promise<readonly NodeRelease[]> {
  const ids = await calls.storageNodes();
  const nodes = await Promise.all(
    ids.map(async (id) => ({ id, status: await calls.report(id, 'AdminStatus') })),
  );
  if (nodes.some(({ status }) => status !== undefined)) return nodes;
  throw new PredastoreError('peer-unreachable', 'no node answers. See "predastore status".');
}

/** For scripts. What is not known is absent. */
function documentOf(upgradeState: UpgradeState, nodes: readonly NodeRelease[]): object {
  const { state, clusterVersion, summary, nextStep } = upgradeState;
  return {
    state,
    cluster_version: clusterVersion,
    summary,
    next_step: nextStep,
    earlier_nodes_without_storage: earlierNodesWithoutStorage(nodes),
    nodes: nodes.map(({ id, status }) => ({
      node: id,
      answers: status !== undefined,
      version: status?.version,
      commit: status?.commit,
      cluster_version_max: status && supportedVersionOf(status),
    })),
  };
}

function linesOf(state: UpgradeState, nodes: readonly NodeRelease[]): readonly string[] {
  return [
    state.summary,
    `Cluster version: ${state.clusterVersion ?? 'unknown'}`,
    '',
    ...nodes.map(({ id, status }) =>
      status === undefined
        ? `node ${id}  does not answer`
        : `node ${id}  ${releaseText(status)}  supports cluster version ${supportedVersionOf(status)}`,
    ),
    ...earlierNodesWithoutStorage(nodes).map((id) => `node ${id}  has no storage  runs an earlier release`),
    '',
    `Next step: ${state.nextStep ?? 'None.'}`,
  ];
}
