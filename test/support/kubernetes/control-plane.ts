// A real Kubernetes control plane: etcd, the API server, the controller manager and the scheduler. Every
// program uses the administrator's token, and every namespace enforces the Pod Security level `restricted`.

import { generateKeyPairSync, randomUUID } from 'node:crypto';
import { until } from '../until.ts';
import { KUBECONFIG, kubectl, pathOf, shell, startProgram, WAIT_MS, writeFile } from './host.ts';

export const NAMESPACE = 'storage';
export const MACHINE_ADDRESS = '10.0.0.1';
const SERVER = `https://${MACHINE_ADDRESS}:6443`;

export interface ControlPlane {
  /** Meanwhile nothing updates the endpoints, so the names of pods keep their earlier addresses. */
  withoutControllers(work: () => Promise<void>): Promise<void>;
}

export async function startControlPlane(): Promise<ControlPlane> {
  // The bridge has no ports. Its default route lets this machine use the addresses of Services.
  await shell(`ip link add machine up type bridge; ip address add ${MACHINE_ADDRESS}/24 dev machine
    ip route add default dev machine; echo 1 >/proc/sys/net/ipv4/ip_forward`);
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const accountsKey = writeFile('accounts.key', privateKey.export({ type: 'sec1', format: 'pem' }));
  startProgram('etcd', { 'data-dir': pathOf('etcd'), 'unsafe-no-fsync': true });
  startProgram('kube-apiserver', {
    'etcd-servers': 'http://127.0.0.1:2379',
    'bind-address': MACHINE_ADDRESS,
    'advertise-address': MACHINE_ADDRESS,
    'service-cluster-ip-range': '10.96.0.0/24',
    'cert-dir': pathOf('certificates'),
    'token-auth-file': writeLogin(),
    'service-account-issuer': 'test',
    'service-account-key-file': accountsKey,
    'service-account-signing-key-file': accountsKey,
    'kubelet-preferred-address-types': 'InternalIP',
    'admission-control-config-file': writeAdmission(),
  });
  await until(() => kubectl('get', '--raw', '/readyz').then(() => true), WAIT_MS);
  const client = { kubeconfig: KUBECONFIG, 'leader-elect': false, 'secure-port': 0 };
  startProgram('kube-scheduler', client);
  const controllers = startProgram('kube-controller-manager', {
    ...client,
    'service-account-private-key-file': accountsKey,
    'flex-volume-plugin-dir': pathOf('volume-plugins'),
  });
  return {
    withoutControllers: async (work) => {
      controllers.kill('SIGSTOP');
      await work().finally(() => controllers.kill('SIGCONT'));
    },
  };
}

/** Writes the kubeconfig. Returns the file in which the API server finds its token. */
function writeLogin(): string {
  const token = randomUUID();
  const cluster = { server: SERVER, 'certificate-authority': pathOf('certificates/apiserver.crt') };
  writeFile('kubeconfig', {
    ...{ apiVersion: 'v1', kind: 'Config', 'current-context': 'test' },
    clusters: [{ name: 'test', cluster }],
    users: [{ name: 'admin', user: { token } }],
    contexts: [{ name: 'test', context: { cluster: 'test', user: 'admin', namespace: NAMESPACE } }],
  });
  return writeFile('tokens.csv', `${token},admin,admin,system:masters\n`);
}

function writeAdmission(): string {
  const configuration = {
    apiVersion: 'pod-security.admission.config.k8s.io/v1',
    kind: 'PodSecurityConfiguration',
    defaults: { enforce: 'restricted' },
  };
  return writeFile('admission.json', {
    apiVersion: 'apiserver.config.k8s.io/v1',
    kind: 'AdmissionConfiguration',
    plugins: [{ name: 'PodSecurity', configuration }],
  });
}
