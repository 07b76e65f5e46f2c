// The Helm chart on a real Kubernetes with one machine, by the commands and values of
// docs/guide/kubernetes.md. The tests build on each other, and are skipped unless `make test-kubernetes` runs
// them. Nothing enforces the NetworkPolicy, no operator reads the ServiceMonitor, and no driver grows a volume.

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { systemClock } from '../../src/base/platform/clock.ts';
import { systemFiles } from '../../src/base/platform/files.ts';
import { storeIdAt } from '../../src/storage/disks/disk-probe.ts';
import { documentedCommands } from '../support/documented-commands.ts';
import {
  MACHINE_ADDRESS,
  startControlPlane,
  type ControlPlane,
} from '../support/kubernetes/control-plane.ts';
import {
  CHECKOUT,
  create,
  DIRECTORY,
  get,
  kubectl,
  pathOf,
  run,
  shell,
  WAIT_MS,
  writeFile,
} from '../support/kubernetes/host.ts';
import {
  addressOfService,
  changedObjects,
  commands,
  curl,
  eventually,
  logOf,
  podOf,
  predastore,
  secretOf,
  SERVICE,
  setDocumentedValues,
  setValues,
  signedWith,
  startAllPods,
  startPods,
  stopPods,
  store,
  untilCaughtUp,
  untilReady,
  upgrade,
} from '../support/kubernetes/installation.ts';
import {
  chooseAddress,
  IMAGE,
  killPods,
  startIngressController,
  startMachine,
  startNameService,
} from '../support/kubernetes/machine.ts';
import { createVolumes, directoryOfClaim, growVolume } from '../support/kubernetes/volumes.ts';

const CHART = 'config/helm/predastore';
/** Release 0.9.0. */
const RELEASE = 'a289062';
const ONE_MACHINE = 'antiAffinity: preferred\nresources: { requests: { cpu: 100m, memory: 256Mi } }\n';
const PODS = [0, 1, 2];
const scenario = DIRECTORY === '' ? describe.skip : describe;

jest.setTimeout(3 * WAIT_MS);

interface Endpoint {
  scheme: string;
  path: string;
  tlsConfig: { ca: { configMap: { name: string; key: string } }; serverName: string };
  authorization: { credentials: { name: string; key: string } };
}

let controlPlane: ControlPlane;
let clusterId: string;

const helm = (...args: string[]) => run('helm', args);
const setting = (...values: string[]) =>
  [`image.repository=${IMAGE.repository}`, `image.tag=${IMAGE.tag}`, ...values].flatMap((value) => [
    value.startsWith('image.') ? '--set-string' : '--set',
    value,
  ]);
const untilLogged = (ordinal: number, text: string) =>
  eventually(async () => (await logOf(ordinal)).includes(text));
const podIds = async () => (await Promise.all(PODS.map(podOf))).map(({ metadata }) => metadata.uid);
const keys = async (name = 'predastore-keys') => (await get<{ data: object }>('secret', name)).data;
const membership = async () =>
  JSON.parse(await predastore(0, 'node', '--json')) as { cluster_id: string; nodes: { node: number }[] };

async function disksOf(ordinal: number) {
  const { nodes } = JSON.parse(await predastore(ordinal, 'status', '--json')) as {
    nodes: {
      node: number;
      status: { disks: { path: string; state: string; shards: number; capacity_bytes: number }[] };
    }[];
  };
  return nodes.find(({ node }) => node === ordinal + 1)!.status.disks;
}

/** Returns the file of the certificate, which is its own CA. */
async function createCertificate(secret: string, namespace: string, ...hosts: string[]) {
  await shell(`openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=test \\
      -addext 'subjectAltName=${hosts.map((host) => `DNS:${host}`).join()}' -keyout ${secret}.key -out ${secret}.pem
    kubectl -n ${namespace} create secret tls ${secret} --cert ${secret}.pem --key ${secret}.key`);
  return `${secret}.pem`;
}

scenario('the Helm chart (needs `make test-kubernetes`)', () => {
  beforeAll(async () => {
    controlPlane = await startControlPlane();
    await Promise.all([startMachine(), createVolumes(), shell(`ln -s ${CHECKOUT}/config .`)]);
  });

  let unfinished: string | undefined;

  // After a failure, each later test would only wait for its time limit.
  beforeEach(() => {
    if (unfinished !== undefined) throw new Error(`not run, because this test has failed: ${unfinished}`);
  });
  const step = (name: string, work: () => Promise<void>) =>
    test(name, async () => {
      unfinished = name;
      await work();
      unfinished = undefined;
    });

  step(
    'three pods that start before their names resolve are ready once they have formed a cluster',
    async () => {
      const [, install = '', saveKeys = ''] = commands('Install', 3);
      const [before, after] = install
        .replace('buckets:', `${ONE_MACHINE}buckets:`)
        .split(/(?=kubectl.*rollout)/);
      await shell(before!);
      await untilLogged(0, 'no answer from');
      startNameService();
      await kubectl('rollout', 'status', 'statefulset/predastore');
      // The other nodes may need a moment longer, which makes the command exit with 1.
      const status = await shell('kubectl exec predastore-2 -- predastore status --json || true');
      expect(JSON.parse(status).nodes[2]).toMatchObject({ status: { metadata_members: [1, 2, 3] } });
      expect(await shell(after!)).toContain('Healthy: the cluster tolerates 1 node failure');
      await shell(saveKeys);
      expect(readFileSync(pathOf('predastore-keys.yaml'), 'utf8')).toContain('encryption-key:');
      clusterId = (await membership()).cluster_id;
      for (const ordinal of PODS) {
        const files = readdirSync(join(await directoryOfClaim(`data-predastore-${ordinal}`), 'config'));
        expect(files).toContain('cluster.toml');
        expect(files).not.toContain('encryption.key');
      }
    },
  );

  step('the AWS CLI connects through a forwarded port, and other clients through the Service', async () => {
    expect(await shell(`trap 'kill $!' EXIT\n${commands('Connect', 1)[0]}`)).toContain('photos');
    for (const bytes of [100, 200_000, 5_000_000]) await store(bytes);
    expect(await changedObjects()).toEqual([]);
  });

  step('commands in a pod find its node and its key, and hand out the Service', async () => {
    expect(await predastore(2, 'token', 'add', '--uses', '2')).toContain('predastore join -');
    expect(await predastore(0, 'token', 'list')).toContain('0 of 2 uses');
    expect(await predastore(1, 'ls', 's3://photos')).toContain('object-2');
    const user = await predastore(2, 'user', 'add', 'app', '--bucket', 'photos', '--format', 'env');
    expect(user).toMatch(new RegExp(`AWS_ENDPOINT_URL='?https://${SERVICE}:8443`));
  });

  step(
    'one pod of the released chart serves plain HTTP, and keeps its keys and objects in an upgrade',
    async () => {
      await shell(`mkdir released; git -C ${CHECKOUT} archive ${RELEASE} ${CHART} | tar -x -C released`);
      const values = ['-f', 'my-values.yaml', ...setting('replicas=1', 'tls.enabled=false', 'buckets={old}')];
      const rollOut = () => kubectl('rollout', 'status', 'statefulset/single-predastore');
      await helm('install', 'single', `released/${CHART}`, ...values);
      await rollOut();
      const [address, before] = [
        await addressOfService('single-predastore'),
        await keys('single-predastore-keys'),
      ];
      const signed = await signedWith('single-predastore-keys');
      const request = (...args: string[]) =>
        curl('http://single-predastore:8443/old/note', address, ...signed, ...args);
      await eventually(() => request('-T', writeFile('note', 'a note')));
      // It takes the defaults from the released chart too. The pod must not wait for another one to stop.
      await helm('upgrade', 'single', CHART, '--reuse-values');
      await rollOut();
      expect(await kubectl('exec', 'single-predastore-0', '--', 'env')).toContain(
        'PREDASTORE_PUBLIC_ENDPOINT=http:',
      );
      await helm('upgrade', 'single', CHART, ...values);
      expect(await keys('single-predastore-keys')).toEqual(before);
      await eventually(async () => expect(await request()).toBe('a note'));
    },
  );

  step('`import` runs in a pod, and keeps its journal on the volume', async () => {
    const secret = await secretOf('single-predastore-keys', 'secret-access-key');
    const script = `export AWS_ACCESS_KEY_ID=admin AWS_SECRET_ACCESS_KEY=${secret}
        predastore import --from http://single-predastore:8443`;
    await run('kubectl', ['exec', '-i', 'predastore-0', '--', 'sh', '-e'], script);
    expect(await predastore(1, 'ls', 's3://old')).toContain('note');
    expect(
      await shell(`find ${await directoryOfClaim('data-predastore-0')} -path '*import*' -type f`),
    ).not.toBe('');
  });

  step('an uninstall keeps the keys, and a lost key is not generated again', async () => {
    await helm('uninstall', 'single');
    await kubectl('delete', 'secret', 'single-predastore-keys');
    await expect(helm('install', 'single', CHART, ...setting())).rejects.toThrow(/would not open the data/);
  });

  step('the copy of the generated keys fails if their Secret has another name', async () => {
    const copy = commands('Take over generated keys', 1)[0]!.replace('predastore-keys', 'other-keys');
    await expect(shell(copy)).rejects.toThrow(/not found/);
    await expect(kubectl('get', 'secret', 'my-keys')).rejects.toThrow(/not found/);
  });

  step(
    'a copy of the generated keys has all of them, and no label by which a tool would prune it',
    async () => {
      await shell(commands('Take over generated keys', 1)[0]!);
      expect(await keys('my-keys')).toEqual(await keys());
      expect((await get<{ metadata: object }>('secret', 'my-keys')).metadata).not.toHaveProperty('labels');
    },
  );

  step("a pod uses the operator's own keys and certificate", async () => {
    const install = commands('Use your own Secret', 1)[0]!.replaceAll(' storage', ' own').trimEnd();
    await shell(`${install} --set replicas=1,tls.existingSecret=my-tls`);
    const ca = await createCertificate('my-tls', 'own', 'own.example.org');
    await kubectl('-n', 'own', 'rollout', 'status', 'statefulset/predastore');
    expect(await kubectl('-n', 'own', 'get', 'secrets')).not.toContain('predastore-keys');
    const address = await kubectl(
      '-n',
      'own',
      'get',
      'pod',
      'predastore-0',
      '-o',
      'jsonpath={.status.podIP}',
    );
    expect(await curl('https://own.example.org:8443/-/readyz', address, '--cacert', ca)).toBe('ready\n');
    await helm('-n', 'own', 'uninstall', 'predastore');
  });

  step('all pods are killed and get other addresses, two of them those of each other', async () => {
    const [first, second] = await Promise.all([podOf(0), podOf(1)]);
    await controlPlane.withoutControllers(async () => {
      chooseAddress('predastore-0', second.status.podIP);
      chooseAddress('predastore-1', first.status.podIP);
      // The next free address could be one of those two.
      chooseAddress('predastore-2', '10.244.0.200');
      await killPods(...PODS.map((ordinal) => `predastore-${ordinal}`));
      for (const ordinal of [0, 1]) await untilLogged(ordinal, 'still resolves to');
    });
    for (const ordinal of PODS) chooseAddress(`predastore-${ordinal}`, undefined);
    await untilReady(...PODS);
    expect(await changedObjects()).toEqual([]);
    await untilCaughtUp(0);
  });

  step('a pod is neither evicted nor stopped while another one is down', async () => {
    await stopPods(2);
    await store(300_000);
    const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name: 'predastore-1' } };
    const path = '/api/v1/namespaces/storage/pods/predastore-1/eviction';
    await expect(
      kubectl('create', '--raw', path, '-f', writeFile('eviction.json', eviction)),
    ).rejects.toThrow(/disruption budget/);
    const { uid } = (await podOf(1)).metadata;
    await kubectl('delete', 'pod', 'predastore-1', '--wait=false');
    // Longer than the pause at the end of the hook.
    await systemClock.sleep(20_000);
    expect(await podOf(1)).toMatchObject({
      metadata: { uid },
      status: { containerStatuses: [{ state: { running: {} } }] },
    });
    await startAllPods();
    await eventually(async () => (await podOf(1)).metadata.uid !== uid);
    await untilReady(...PODS);
    await untilCaughtUp(0);
  });

  step('one upgrade applies a setting of the cluster and every optional value', async () => {
    await create({
      ...{ apiVersion: 'apiextensions.k8s.io/v1', kind: 'CustomResourceDefinition' },
      metadata: { name: 'servicemonitors.monitoring.coreos.com' },
      spec: {
        ...{
          group: 'monitoring.coreos.com',
          scope: 'Namespaced',
          names: { kind: 'ServiceMonitor', plural: 'servicemonitors' },
        },
        versions: [
          {
            name: 'v1',
            served: true,
            storage: true,
            schema: { openAPIV3Schema: { type: 'object', 'x-kubernetes-preserve-unknown-fields': true } },
          },
        ],
      },
    });
    await createCertificate('s3-example-org', 'storage', 's3.example.org', '*.s3.example.org');
    await kubectl('create', 'secret', 'generic', 'vault-token', '--from-literal', 'token=of-vault');
    const before = await keys();
    await predastore(0, 'config', 'set', 's3.domains', 's3.example.org');
    for (const heading of ['Collect metrics', "Change the administrator's secret"]) {
      await shell(commands(heading, 1)[0]!);
      setDocumentedValues(heading);
    }
    for (const heading of ['Reach it from outside', 'Restrict connections', 'Change a setting'])
      setDocumentedValues(heading);
    await upgrade();
    expect(await keys()).toEqual(before);
    expect(await changedObjects()).toEqual([]);
    expect(await untilCaughtUp(0)).not.toMatch(/differs|restart/);
  });

  step(
    "every pod has the Service in its certificate, and accepts only the administrator's new secret",
    async () => {
      for (const { status } of await Promise.all(PODS.map(podOf))) {
        const list = async (secret: string) =>
          curl(`https://${SERVICE}:8443/`, status.podIP, ...(await signedWith(secret)));
        expect(await list('predastore-admin-2')).toContain('photos');
        await expect(list('predastore-keys')).rejects.toThrow('SignatureDoesNotMatch');
      }
    },
  );

  step('Traefik serves the Ingress, which commands now hand out', async () => {
    await startIngressController();
    const flags = [...(await signedWith('predastore-admin-2')), '--cacert', 's3-example-org.pem'];
    const request = (url: string, ...args: string[]) => curl(url, MACHINE_ADDRESS, ...flags, ...args);
    await eventually(() =>
      request('https://s3.example.org/photos/a%20b/c', '-T', writeFile('note', 'a note')),
    );
    expect(await request('https://photos.s3.example.org/a%20b/c')).toBe('a note');
    const user = await predastore(1, 'user', 'add', 'outside', '--bucket', 'photos', '--format', 'env');
    expect(user).toMatch(/AWS_ENDPOINT_URL='?https:\/\/s3\.example\.org'?\n/);
  });

  step("only the Ingress controller can name a client's address", async () => {
    const Condition = { IpAddress: { 'aws:SourceIp': '203.0.113.5' } };
    const Resource = 'arn:aws:s3:::photos/a b/*';
    const Statement = [{ Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource, Condition }];
    const policy = writeFile('policy.json', { Version: '2012-10-17', Statement });
    const signed = await signedWith('predastore-admin-2');
    const ca = ['--cacert', 's3-example-org.pem'];
    await curl('https://s3.example.org/photos?policy=', MACHINE_ADDRESS, ...signed, ...ca, '-T', policy);
    const { podIP } = (await podOf(0)).status;
    const read = (origin: string, address: string, ...flags: string[]) =>
      curl(`${origin}/photos/a%20b/c`, address, '-H', 'X-Forwarded-For: 203.0.113.5', ...flags);
    // This machine runs the controller, and has an address in the range of the pods.
    expect(await read('http://s3.example.org:8080', podIP)).toBe('a note');
    await expect(read(`https://${SERVICE}:8443`, podIP)).rejects.toThrow('AccessDenied');
    await expect(read('https://s3.example.org', MACHINE_ADDRESS, ...ca)).rejects.toThrow('AccessDenied');
  });

  step(
    'a scrape as the ServiceMonitor describes it gets the metrics of buckets from each pod once',
    async () => {
      const { spec } = await get<{ spec: { selector: { matchLabels: object }; endpoints: [Endpoint] } }>(
        'servicemonitor',
        'predastore',
      );
      const [{ scheme, path, tlsConfig, authorization }] = spec.endpoints;
      const { name, key } = tlsConfig.ca.configMap;
      const ca = writeFile(
        'monitor.pem',
        (await get<{ data: Record<string, string> }>('configmap', name)).data[key]!,
      );
      const token = await secretOf(authorization.credentials.name, authorization.credentials.key);
      const labels = Object.entries(spec.selector.matchLabels).map((pair) => pair.join('='));
      const addresses = await kubectl(
        'get',
        'endpointslices',
        '-l',
        labels.join(),
        '-o',
        'jsonpath={..addresses[0]}',
      );
      expect(addresses.split(' ')).toHaveLength(3);
      const scrape = (address: string, bearer: string) =>
        curl(
          `${scheme}://${tlsConfig.serverName}:8443${path}`,
          address,
          '--cacert',
          ca,
          '--oauth2-bearer',
          bearer,
        );
      const scraped = await Promise.all(addresses.split(' ').map((address) => scrape(address, token)));
      expect(scraped.join()).toContain('bucket="photos"');
      await expect(scrape(addresses.split(' ')[0]!, 'wrong'.repeat(8))).rejects.toThrow('401');
    },
  );

  step('the pods have the access log, the websites and the token of Vault', async () => {
    expect((await Promise.all(PODS.map(logOf))).join()).toContain('"via":"http"');
    const site = curl('http://none.web.example.org:8081/', await addressOfService('predastore'));
    await expect(site).rejects.toThrow('NoSuchBucket');
    expect(await predastore(0, 'config', 'get', 'vault.mount')).toContain('transit');
    expect(await kubectl('exec', 'predastore-0', '--', 'cat', '/run/vault/token')).toBe('of-vault');
  });

  step('the volumes grow while the pods run', async () => {
    const [enlarge, restart] = commands('Grow a volume', 2);
    setDocumentedValues('Grow a volume');
    await expect(upgrade()).rejects.toThrow('Follow "Grow a volume"');
    const before = await podIds();
    await shell(enlarge!);
    for (const ordinal of PODS) await growVolume(`data-predastore-${ordinal}`);
    expect(await podIds()).toEqual(before);
    await shell(restart!);
    await untilCaughtUp(0);
    for (const ordinal of PODS)
      expect(await disksOf(ordinal)).toMatchObject([{ capacity_bytes: 200 * 2 ** 30 }]);
    expect(await changedObjects()).toEqual([]);
  });

  step('every pod gets a second disk and uses it, and settings end with their values', async () => {
    setDocumentedValues('Add a disk');
    setValues('settings: {}\nextraVolumes: []\nextraVolumeMounts: []\n');
    await shell(commands('Add a disk', 1)[0]!);
    expect(await shell('kubectl exec predastore-0 -- predastore doctor || true')).toContain(': 0 failed');
    await expect(predastore(0, 'config', 'get')).resolves.not.toContain('website');
    await eventually(async () => {
      await store(200_000);
      return (await Promise.all(PODS.map(disksOf))).every(([, big]) => big!.shards > 0);
    });
  });

  step('a lost disk is replaced', async () => {
    await shell(commands('Replace a lost disk', 1)[0]!);
    expect(await disksOf(1)).toMatchObject([{ state: 'active' }, { path: '/mnt/big', state: 'active' }]);
    expect(await changedObjects()).toEqual([]);
  });

  step('a pod with a lost volume returns with its other disk', async () => {
    // The disk's count of shards proves nothing: it gives up those few that repair has rebuilt before it.
    const storeId = async () => storeIdAt(systemFiles, await directoryOfClaim('disk-big-predastore-2'));
    const before = await storeId();
    expect(before).toBeDefined();
    await shell(commands('Replace a lost volume', 1)[0]!.replaceAll('predastore-1', 'predastore-2'));
    expect(await untilCaughtUp(0)).toContain('Healthy: the cluster tolerates 1 node failure');
    expect(await disksOf(2)).toMatchObject([{ state: 'active' }, { path: '/mnt/big', state: 'active' }]);
    expect([await storeId(), await changedObjects()]).toEqual([before, []]);
  });

  step(
    'pod 0 without its volumes waits for its peers, and returns as node 1 of the same cluster',
    async () => {
      await kubectl('delete', 'pvc', 'data-predastore-0', 'disk-big-predastore-0', '--wait=false');
      await stopPods(...PODS);
      await startPods(0);
      await untilLogged(0, 'no answer from');
      expect(existsSync(join(await directoryOfClaim('data-predastore-0'), 'config/cluster.toml'))).toBe(
        false,
      );
      await startAllPods();
      await untilReady(...PODS);
      await untilCaughtUp(0);
      expect(await membership()).toMatchObject({
        cluster_id: clusterId,
        nodes: [1, 2, 3].map((node) => ({ node })),
      });
    },
  );

  step('a held pod runs the commands for a stopped node, while the others keep running', async () => {
    const page = (heading: string) => documentedCommands('recovery.md', heading, 1)[0]!;
    const before = await podIds();
    const output = await shell(page('With the Helm chart') + page('Recover a container'));
    expect(output).toContain('from the other nodes, which serve');
    await untilReady(0);
    await untilCaughtUp(0);
    expect((await podIds()).slice(1)).toEqual(before.slice(1));
    expect(await changedObjects()).toEqual([]);
  });

  step('with one pod lost, the others become ready after a restart and serve every object', async () => {
    await stopPods(...PODS);
    await startPods(0, 2);
    await untilReady(0, 2);
    expect(await changedObjects()).toEqual([]);
    await startAllPods();
    await untilReady(1);
  });

  step('a further pod joins without a restart of the others, and can be retired', async () => {
    const before = [await podIds(), await keys()];
    setValues('replicas: 4');
    await shell(commands('Add pods', 2)[0]!);
    await untilCaughtUp(3);
    expect((await membership()).nodes).toHaveLength(4);
    await shell(commands('Remove a pod', 1)[0]!);
    expect((await membership()).nodes).toHaveLength(3);
    expect([await podIds(), await keys()]).toEqual(before);
    await untilCaughtUp(0);
    expect(await changedObjects()).toEqual([]);
  });

  step('an invalid setting stops one pod, until it is corrected', async () => {
    const before = await podIds();
    setValues("settings: { acces_log: { file: '-' } }");
    await helm('upgrade', 'predastore', CHART, '-f', 'my-values.yaml');
    await untilLogged(2, 'access_log');
    expect(await changedObjects()).toEqual([]);
    setValues('settings: {}');
    await helm('upgrade', 'predastore', CHART, '-f', 'my-values.yaml');
    await untilReady(2);
    await untilCaughtUp(0);
    expect((await podIds()).slice(0, 2)).toEqual(before.slice(0, 2));
  });

  step('the second disks are taken out', async () => {
    for (const ordinal of PODS) await predastore(ordinal, 'disk', 'drain', '2');
    for (const ordinal of PODS) await eventually(() => predastore(ordinal, 'disk', 'remove', '2'));
    setDocumentedValues('Grow a volume');
    await shell(commands('Remove a disk', 1)[0]!);
    await untilCaughtUp(0);
    for (const ordinal of PODS) expect(await disksOf(ordinal)).toHaveLength(1);
    expect(await changedObjects()).toEqual([]);
  });

  step('an uninstall stops the pods, and keeps the claims until they are deleted', async () => {
    const [uninstall, deleteData] = commands('Uninstall', 2);
    await shell(uninstall!);
    // The hooks must not wait for their limit of ten minutes.
    await eventually(async () => (await kubectl('get', 'pods')) === '');
    expect(await kubectl('get', 'pvc,secret')).toMatch(/data-predastore-0[^]*predastore-keys/);
    await shell(deleteData!);
    expect(await kubectl('get', 'pvc,secret')).not.toMatch(/(data|big)-predastore-|\/predastore-keys/);
  });
});
