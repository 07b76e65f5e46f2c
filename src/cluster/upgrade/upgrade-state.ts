// Decides from the nodes' reports where an upgrade stands, and what the operator does next.
//
// Invariant: only the answer of a running node counts. A stopped node may have been given another release.

import { CLUSTER_VERSION } from '../../contracts/cluster-version.ts';
import type { ReplyOf } from '../../contracts/operations.ts';
import { nodeId, type NodeId } from '../../base/core/ids.ts';
import { nodeList } from '../health/phrases.ts';
import { predastoreVersion } from '../../base/platform/version.ts';
import { compareVersions } from '../../net/bus/server-version.ts';

export interface NodeRelease {
  readonly id: NodeId;
  /** Undefined if the node does not answer. */
  readonly status: ReplyOf<'AdminStatus'> | undefined;
}

export interface UpgradeState {
  readonly state: 'finalized' | 'ready-to-finalize' | 'in-progress' | 'unknown' | 'later-release';
  /** Undefined if no version is stored and a node does not answer. */
  readonly clusterVersion: number | undefined;
  readonly summary: string;
  /** Undefined if nothing is left to do. */
  readonly nextStep: string | undefined;
}

/** The highest cluster version that a node supports. Earlier releases do not report it. */
export function supportedVersionOf(status: ReplyOf<'AdminStatus'>): number {
  return status.cluster_version_max ?? (status.supports_reencoding === true ? 3 : 2);
}

/** Nodes without storage cannot be asked, so the storage nodes report those of an earlier release. */
export function earlierNodesWithoutStorage(nodes: readonly NodeRelease[]): readonly NodeId[] {
  const reported = new Set(nodes.flatMap(({ status }) => status?.earlier_nodes ?? []));
  for (const { id } of nodes) reported.delete(id);
  return [...reported].sort((a, b) => a - b).map((id) => nodeId(id));
}

/** Negative if the node runs an earlier release than this one. Releases may share a cluster version. */
function compareRelease(status: ReplyOf<'AdminStatus'>): number {
  const { version = '' } = status;
  return supportedVersionOf(status) - CLUSTER_VERSION || compareVersions(version, predastoreVersion());
}

export function upgradeStateOf(nodes: readonly NodeRelease[]): UpgradeState {
  const idsOf = (matches: (order: number | undefined) => boolean): readonly NodeId[] =>
    nodes.filter(({ status }) => matches(status && compareRelease(status))).map(({ id }) => id);
  const silent = idsOf((order) => order === undefined);
  const earlier = [...idsOf((order = 0) => order < 0), ...earlierNodesWithoutStorage(nodes)];
  const later = idsOf((order = 0) => order > 0);
  const reports = nodes.flatMap(({ status }) => status ?? []);
  const stored = Math.max(0, ...reports.map((status) => status.cluster_version ?? 0));
  const oldest = silent.length > 0 ? undefined : Math.min(3, ...reports.map(supportedVersionOf));
  const clusterVersion = stored > 0 ? stored : oldest;
  // Two builds may have the same release number and support different cluster versions.
  const release = `release ${predastoreVersion()} with cluster version ${CLUSTER_VERSION}`;
  const install = `Install ${release} on ${nodeList(earlier)}, one node at a time. Run "predastore status --wait" after each restart.`;
  if (later.length > 0) {
    const summary = `This command is of ${release}, and a later release runs on ${nodeList(later)}.`;
    const nextStep = 'Run "predastore upgrade status" of that release.';
    return { state: 'later-release', clusterVersion, summary, nextStep };
  }
  if (stored >= CLUSTER_VERSION) {
    const progress =
      earlier.length > 0 ? `An earlier release runs on ${nodeList(earlier)}` : 'The upgrade is finalized';
    const summary = `${progress}. Releases that do not support cluster version ${stored} refuse this cluster.`;
    return {
      state: 'finalized',
      clusterVersion,
      summary,
      nextStep: earlier.length > 0 ? install : undefined,
    };
  }
  if (silent.length > 0) {
    const summary = `The upgrade is not finalized, and the release on ${nodeList(silent)} is unknown because no answer came.`;
    const nextStep = `Start ${nodeList(silent)}, or remove a lost node with "predastore node remove ID --force".`;
    return { state: 'unknown', clusterVersion, summary, nextStep };
  }
  if (earlier.length > 0) {
    const summary = `The upgrade is not finalized, and an earlier release runs on ${nodeList(earlier)}.`;
    return { state: 'in-progress', clusterVersion, summary, nextStep: install };
  }
  const summary = `Every node runs ${release}, and the upgrade is not finalized.`;
  const nextStep = `Run "predastore upgrade finalize" when you want to keep this release. Until then any node can go back to the previous release.`;
  return { state: 'ready-to-finalize', clusterVersion, summary, nextStep };
}

/** Why the upgrade cannot be finalized, with the remedy; undefined if it can, or if it is finalized. */
export function refusalToFinalize({ state, summary, nextStep = '' }: UpgradeState): string | undefined {
  return state === 'ready-to-finalize' || state === 'finalized' ? undefined : `${summary} ${nextStep}`;
}
