// The one machine of the test cluster: a real kubelet with containerd and kube-proxy. CoreDNS and the Ingress
// controller Traefik run beside them as processes, because the test has no images of them.

import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { until } from '../until.ts';
import { MACHINE_ADDRESS } from './control-plane.ts';
import {
  create,
  KUBECONFIG,
  kubectl,
  LOGS,
  pathOf,
  run,
  shell,
  startProgram,
  WAIT_MS,
  writeFile,
} from './host.ts';

export const MACHINE = 'machine';
/** The name that docs/guide/kubernetes.md uses. The kubelet finds it in containerd, and pulls nothing. */
export const IMAGE = { repository: 'registry.example.org/predastore', tag: '1' };
const SAVED_IMAGE = 'localhost/predastore-kubernetes';
const POD_NETWORK = '10.244.0.0/24';
const SOCKET = '/run/containerd/containerd.sock';

const ctr = (...args: string[]) => run('ctr', ['--namespace', 'k8s.io', ...args]);

export async function startMachine(): Promise<void> {
  await startContainerd();
  startKubelet();
  await until(() => kubectl('wait', '--for=condition=Ready', `node/${MACHINE}`).then(() => true), WAIT_MS);
  const proxy = writeFile('kube-proxy.json', {
    ...{ apiVersion: 'kubeproxy.config.k8s.io/v1alpha1', kind: 'KubeProxyConfiguration' },
    ...{ mode: 'nftables', hostnameOverride: MACHINE, clusterCIDR: POD_NETWORK, oomScoreAdj: 0 },
    clientConnection: { kubeconfig: KUBECONFIG },
    // Any other value would resize a table of the whole machine.
    conntrack: { maxPerCore: 0 },
  });
  startProgram('kube-proxy', { config: proxy });
}

export function startNameService(): void {
  const zone = `cluster.local {\n bind ${MACHINE_ADDRESS}\n kubernetes {\n kubeconfig ${KUBECONFIG} test\n }\n}\n`;
  startProgram('coredns', { conf: writeFile('Corefile', zone) });
}

export async function startIngressController(): Promise<void> {
  await create({
    ...{ apiVersion: 'networking.k8s.io/v1', kind: 'IngressClass', metadata: { name: 'traefik' } },
    spec: { controller: 'traefik.io/ingress-controller' },
  });
  startProgram('traefik', {
    'global.checkNewVersion': false,
    'global.sendAnonymousUsage': false,
    'providers.kubernetesIngress': true,
    'entryPoints.https.address': `${MACHINE_ADDRESS}:443`,
    'entryPoints.https.http.tls': true,
  });
}

/** The pod gets this address at its next start. Without one, it gets the next that is free. */
export function chooseAddress(pod: string, address: string | undefined): void {
  if (address === undefined) rmSync(pathOf(`addresses/${pod}`));
  else writeFile(`addresses/${pod}`, address);
}

/** Kills every container of these pods, as a crash of their machines would. The kubelet starts them again. */
export async function killPods(...pods: string[]): Promise<void> {
  const filters = pods.map((pod) => `labels."io.kubernetes.pod.name"==${pod}`);
  const ids = (await ctr('containers', 'list', '--quiet', ...filters)).split('\n');
  const tasks = (await ctr('tasks', 'list')).split('\n').map((line) => line.split(/\s+/));
  for (const [id, pid, state] of tasks)
    if (ids.includes(id!) && state === 'RUNNING') process.kill(Number(pid), 'SIGKILL');
}

async function startContainerd(): Promise<void> {
  await writeNetwork();
  const settings = `version = 2
root = "${pathOf('containerd')}"
[plugins."io.containerd.internal.v1.opt"]
path = "${pathOf('containerd/opt')}"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "${SAVED_IMAGE}:pause"
# The test needs no protection from the OOM killer, and AppArmor profiles belong to the whole machine.
restrict_oom_score_adj = true
disable_apparmor = true
cni = { bin_dir = "${pathOf('cni/bin')}", conf_dir = "${pathOf('cni/networks')}" }
`;
  startProgram('containerd', { config: writeFile('containerd.toml', settings) });
  await until(() => ctr('version').then(() => true), WAIT_MS);
  for (const tag of ['node', 'pause']) await ctr('images', 'import', pathOf(`${tag}.tar`));
  await ctr('images', 'tag', `${SAVED_IMAGE}:node`, `${IMAGE.repository}:${IMAGE.tag}`);
}

/** The machine routes between the pods. The plugin `chosen` passes a chosen address on to host-local. */
async function writeNetwork(): Promise<void> {
  const chosen = `#!/bin/sh
file=${pathOf('addresses')}/$(echo "$CNI_ARGS" | sed 's/.*K8S_POD_NAME=\\([^;]*\\).*/\\1/')
[ ! -f "$file" ] || CNI_ARGS="$CNI_ARGS;IP=$(cat "$file")"
exec /usr/lib/cni/host-local
`;
  writeFile('cni/bin/chosen', chosen, 0o700);
  await shell('ln -s /usr/lib/cni/ptp /usr/lib/cni/loopback cni/bin');
  const ipam = { type: 'chosen', subnet: POD_NETWORK, routes: [{ dst: '0.0.0.0/0' }] };
  writeFile('cni/networks/pods.conflist', {
    cniVersion: '1.0.0',
    name: 'pods',
    plugins: [{ type: 'ptp', ipam }],
  });
}

function startKubelet(): void {
  const podLogsDir = join(LOGS, 'pods');
  rmSync(podLogsDir, { recursive: true, force: true });
  const config = writeFile('kubelet.json', {
    ...{ apiVersion: 'kubelet.config.k8s.io/v1beta1', kind: 'KubeletConfiguration' },
    authentication: { anonymous: { enabled: true }, webhook: { enabled: false } },
    authorization: { mode: 'AlwaysAllow' },
    ...{ clusterDNS: [MACHINE_ADDRESS], clusterDomain: 'cluster.local', resolvConf: '' },
    ...{
      containerRuntimeEndpoint: `unix://${SOCKET}`,
      podLogsDir,
      volumePluginDir: pathOf('volume-plugins'),
    },
    ...{ failSwapOn: false, makeIPTablesUtilChains: false, oomScoreAdj: 0 },
    // How full the disks of this machine are must not evict a pod or delete an image.
    ...{ evictionHard: { 'memory.available': '100Mi' }, imageGCHighThresholdPercent: 100 },
  });
  startProgram('kubelet', {
    ...{ config, kubeconfig: KUBECONFIG, 'root-dir': pathOf('kubelet') },
    ...{ 'hostname-override': MACHINE, 'node-ip': MACHINE_ADDRESS },
  });
}
