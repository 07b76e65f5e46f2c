// Checks the findings that a node computes itself. The command line computes its own, with another login.

import { expect } from '@jest/globals';
import type { Health } from '../../src/cluster/health/verdict.ts';
import type { TestCluster } from './cluster.ts';

/** The health reply and the metric of the node have the finding, and lack no report. */
export async function expectFinding(
  cluster: TestCluster,
  node: number,
  code: string,
  severity: string,
): Promise<void> {
  const { findings } = await cluster.ask<Health>(node, 'AdminHealth');
  expect(findings).toContainEqual(expect.objectContaining({ code, severity }));
  expect(findings).not.toContainEqual(expect.objectContaining({ code: 'not-reported' }));
  const series = (await cluster.probe(node, '/-/metrics'))
    .match(/^predastore_cluster_findings\{.*/gm)
    ?.join('\n');
  expect(series).toMatch(new RegExp(`code="${code}",severity="${severity}".*\\} 1$`, 'm'));
  expect(series).not.toContain('not-reported');
}
