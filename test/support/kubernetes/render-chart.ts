// Renders the Helm chart with the real Helm, without a cluster or against a mock of the Kubernetes API that
// answers the chart's lookups.

import { execFile, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';

const CHART = join(import.meta.dirname, '../../../config/helm/predastore');

export const hasHelm = spawnSync('helm', ['version']).error === undefined;

const KINDS = { secrets: 'Secret', services: 'Service', persistentvolumeclaims: 'PersistentVolumeClaim' };

/** The objects in the namespace, by resource and name. */
export type ClusterObjects = Partial<Record<keyof typeof KINDS, Record<string, object>>>;

/** Resolves with one template of the release `predastore`. Without `cluster`, Helm can look nothing up. */
export async function renderChart(
  template: string,
  values: string,
  cluster?: ClusterObjects,
): Promise<string> {
  const args = ['template', 'predastore', CHART, '--show-only', `templates/${template}`];
  const helm = async (...more: string[]): Promise<string> => {
    const all = [...args, '--set', `image.repository=predastore,${values}`, ...more];
    // Helm caches what it learns of a cluster in the home directory.
    const HOME = mkdtempSync(join(tmpdir(), 'predastore-helm-'));
    const env = { PATH: process.env['PATH'], HOME, KUBECONFIG: '/dev/null' };
    const running = promisify(execFile)('helm', all, { env });
    return (await running.finally(() => rmSync(HOME, { recursive: true }))).stdout;
  };
  if (cluster === undefined) return helm();
  const server = createServer((request, response) => {
    const answer = answerTo(request.url!.split('?')[0]!, cluster);
    response.writeHead(answer === undefined ? 404 : 200, { 'content-type': 'application/json' });
    response.end(
      JSON.stringify(answer ?? { kind: 'Status', apiVersion: 'v1', reason: 'NotFound', code: 404 }),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  try {
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
    return await helm(
      '--dry-run=server',
      '--disable-openapi-validation',
      '--take-ownership',
      '--kube-apiserver',
      url,
    );
  } finally {
    server.close();
  }
}

/** The kinds of objects that the chart has, by API version. */
const RESOURCES: Record<string, Record<string, string>> = {
  v1: { ...KINDS, configmaps: 'ConfigMap' },
  'apps/v1': { statefulsets: 'StatefulSet' },
  'policy/v1': { poddisruptionbudgets: 'PodDisruptionBudget' },
};

function answerTo(path: string, cluster: ClusterObjects): object | undefined {
  if (path === '/version') return { major: '1', minor: '34', gitVersion: 'v1.34.0' };
  if (path === '/api') return { kind: 'APIVersions', versions: ['v1'] };
  if (path === '/apis') {
    const groups = ['apps', 'policy'].map((name) => ({
      name,
      versions: [{ groupVersion: `${name}/v1`, version: 'v1' }],
    }));
    return { kind: 'APIGroupList', groups };
  }
  const groupVersion = path.replace(/^\/apis?\//, '');
  const kinds = RESOURCES[groupVersion];
  if (kinds !== undefined) {
    const resources = Object.entries(kinds).map(([name, kind]) => ({ name, kind, namespaced: true }));
    return { kind: 'APIResourceList', groupVersion, resources };
  }
  const [, resource, name] = /^\/api\/v1\/namespaces\/default\/(\w+)(?:\/(.+))?$/.exec(path) ?? [];
  if (resource === undefined || !(resource in KINDS)) return undefined;
  const kind = KINDS[resource as keyof typeof KINDS];
  const items = Object.entries(cluster[resource as keyof typeof KINDS] ?? {}).map(([name, fields]) => ({
    apiVersion: 'v1',
    kind,
    metadata: { name },
    ...fields,
  }));
  if (name === undefined) return { apiVersion: 'v1', kind: `${kind}List`, items };
  return items.find(({ metadata }) => metadata.name === name);
}
