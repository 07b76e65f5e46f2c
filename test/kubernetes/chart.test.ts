// The Helm chart on a real kube-apiserver, and its pods in namespaces. The tests build on each other.
// They need root and the Kubernetes programs, so they are skipped unless `make test-kubernetes` runs them.

import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, jest, test } from '@jest/globals';
import { systemClock } from '../../src/base/platform/clock.ts';
import { ApiServer, NAMESPACE } from '../support/kubernetes/api-server.ts';
import { Pods, type StatefulSet } from '../support/kubernetes/pods.ts';
import { until } from '../support/until.ts';

const WAIT_MS = 240_000;
const CHART = join(import.meta.dirname, '../../config/helm/predastore');
const SERVICE = `predastore.${NAMESPACE}.svc`;
const scenario = process.env['KUBERNETES_SCENARIO'] === undefined ? describe.skip : describe;

jest.setTimeout(3 * WAIT_MS);

scenario('the Helm chart (needs `make test-kubernetes`)', () => {
  const objects = new Map<string, Buffer>();
  let directory: string;
  let api: ApiServer;
  let pods: Pods | undefined;
  let clusterId: string;

  const helm = (release: string, ...values: string[]) =>
    api.run('helm', [
      ...['upgrade', '--install', release, CHART],
      ...['image.repository=predastore', 'buckets={photos}', ...values].flatMap((value) => ['--set', value]),
    ]);
  const statefulSet = (name = 'predastore') => api.get<StatefulSet>('statefulset', name);
  const keys = async (name = 'predastore') =>
    (await api.get<{ data: Record<string, string> }>('secret', `${name}-keys`)).data;
  const admit = (spec: object) =>
    api.create({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'pod' }, spec }, '--dry-run=server');
  const predastore = (ordinal: number, ...args: string[]) => pods!.exec(ordinal, ['predastore', ...args]);
  const membership = async (ordinal: number) =>
    JSON.parse(await predastore(ordinal, 'node', '--json')) as {
      cluster_id: string;
      nodes: { node: number }[];
    };
  const untilLogged = (ordinal: number, text: string) =>
    until(() => pods!.logs[ordinal]?.includes(text) === true, WAIT_MS);

  /** Asks once a second, because every attempt starts a process. */
  const eventually = (check: () => Promise<unknown>) =>
    until(() => systemClock.sleep(1_000).then(async () => (await check()) !== false), WAIT_MS);

  async function untilReady(...ordinals: number[]) {
    for (const name of ['startupProbe', 'readinessProbe', 'livenessProbe'] as const)
      await eventually(async () => {
        for (const ordinal of ordinals) expect(await pods!.probe(ordinal, name)).toMatch(/\n200$/);
      });
  }

  /** Connects to one pod under the name of the Service, and verifies its certificate. */
  async function curl(ordinal: number, key: string, ...args: string[]) {
    const payload = 'x-amz-content-sha256: UNSIGNED-PAYLOAD';
    await promisify(execFile)('curl', [
      ...['-sS', '--fail', '--noproxy', '*', '--resolve', `${SERVICE}:8443:${pods!.addressOf(ordinal)}`],
      ...['--config', join(directory, 'curl.conf'), '--aws-sigv4', 'aws:amz:us-east-1:s3', '-H', payload],
      ...['--cacert', join(directory, 'ca.pem'), ...args, `https://${SERVICE}:8443/photos/${key}`],
    ]);
  }

  async function store(ordinal: number, bytes: number) {
    const [key, body] = [`object-${objects.size}`, randomBytes(bytes)];
    await writeFile(join(directory, 'body'), body);
    await eventually(() => curl(ordinal, key, '-T', join(directory, 'body')));
    objects.set(key, body);
  }

  async function expectObjects(ordinal: number) {
    for (const [key, body] of objects) {
      await eventually(() => curl(ordinal, key, '-o', join(directory, 'body')));
      expect((await readFile(join(directory, 'body'))).equals(body)).toBe(true);
    }
  }

  beforeAll(async () => {
    directory = await mkdtemp(join(tmpdir(), 'predastore-kubernetes-'));
    api = new ApiServer(directory);
    await Promise.all([api.start(), Pods.createNetwork()]);
    await helm('predastore');
    pods = new Pods(api, await statefulSet(), directory);
  });

  afterAll(async () => {
    await Promise.all([pods?.kill(), api.stop()]);
    await rm(directory, { recursive: true, force: true });
    // For the reader of a failure.
    const file = join(import.meta.dirname, '../../.cache/kubernetes-pods.log');
    await writeFile(file, (pods?.logs ?? []).map((log, ordinal) => `pod ${ordinal}\n${log}`).join('\n'));
  });

  test('Pod Security `restricted` admits its pods, with generated and with existing Secrets', async () => {
    await helm('own', 'keys.existingSecret=mine', 'tls.existingSecret=my-tls', 'antiAffinity=preferred');
    await expect(keys('own-predastore')).rejects.toThrow(/not found/);
    for (const name of ['predastore', 'own-predastore']) {
      const { spec } = (await statefulSet(name)).spec.template;
      const volumes = [...spec.volumes, { name: 'data', persistentVolumeClaim: { claimName: 'data' } }];
      expect(await admit({ ...spec, volumes })).toContain('created');
      await expect(admit({ ...spec, volumes, securityContext: {} })).rejects.toThrow(/violates PodSecurity/);
    }
  });

  test('scaling changes neither the keys nor the pod template, and a lost key is not generated again', async () => {
    await helm('other', 'replicas=1');
    const state = async () => [
      await keys('other-predastore'),
      (await statefulSet('other-predastore')).spec.template,
    ];
    const before = await state();
    await helm('other', 'replicas=5');
    expect(await state()).toEqual(before);
    const spec = { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } };
    const metadata = { name: 'data-other-predastore-1' };
    await api.create({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata, spec });
    await api.run('kubectl', ['delete', 'secret', 'other-predastore-keys']);
    await expect(helm('other')).rejects.toThrow(/a new key would not open the data/);
  });

  test.each([
    ['replicas=2', /Two pods tolerate no failure/],
    ['tls.enabled=false', /Pods join through TLS/],
    ['erasureCode=4+2', /needs 6 pods/],
    ['replicaCount=3', /replicaCount/],
  ])('it refuses %s', async (value, message) => {
    await expect(helm('refused', value)).rejects.toThrow(message);
  });

  test('a single pod serves plain HTTP, and may stop at once', async () => {
    await helm('single', 'replicas=1', 'tls.enabled=false');
    const single = new Pods(api, await statefulSet('single-predastore'), directory);
    try {
      await single.start(0, 5);
      await single.publishNames();
      await eventually(async () => expect(await single.probe(0, 'readinessProbe')).toBe('ready\n200'));
      expect(await single.preStop(0)).toContain('Node 1 can stop');
    } finally {
      await single.kill();
    }
  });

  test('three pods that start before their names resolve form a cluster with the code 2+1', async () => {
    await Promise.all([0, 1, 2].map((ordinal) => pods!.start(ordinal, 10 + ordinal)));
    await untilLogged(0, 'no answer from');
    await pods!.publishNames();
    await untilReady(0, 1, 2);
    await eventually(async () => {
      expect(await predastore(1, 'status')).toContain('Healthy: the cluster tolerates 1 node failure');
    });
    clusterId = (await membership(2)).cluster_id;
    await writeFile(join(directory, 'ca.pem'), await predastore(0, 'ca'));
    const secret = Buffer.from((await keys())['secret-access-key']!, 'base64');
    await writeFile(join(directory, 'curl.conf'), `user = "admin:${String(secret)}"\n`);
    for (const [ordinal, bytes] of [100, 200_000, 5_000_000].entries()) await store(ordinal, bytes);
    for (const ordinal of [0, 1, 2]) {
      const files = await readdir(join(pods!.volumeOf(ordinal), 'config'));
      expect(files).toContain('cluster.toml');
      expect(files).not.toContain('encryption.key');
    }
  });

  test('commands in a pod find its node and its key', async () => {
    expect(await predastore(2, 'token', 'create', '--uses', '2')).toContain('works 2 times');
    expect(await predastore(0, 'token', 'list')).toContain('0 of 2 uses');
  });

  test('all pods are killed and get other addresses, two of them those of each other', async () => {
    await pods!.kill();
    await Promise.all([11, 10, 22].map((last, ordinal) => pods!.start(ordinal, last)));
    await Promise.all([untilLogged(0, 'still resolves to'), untilLogged(1, 'still resolves to')]);
    await pods!.publishNames();
    await untilReady(0, 1, 2);
    await expectObjects(2);
    await eventually(() => predastore(0, 'status', '--caught-up'));
  });

  test('a pod is not stopped while another one is down, and running pods find that at its new address', async () => {
    await pods!.kill([2]);
    await pods!.publishNames();
    let hook: string | undefined;
    const stopping = pods!.preStop(1).then((output) => (hook = output));
    await store(0, 300_000);
    // Longer than the pause at the end of the hook.
    await systemClock.sleep(15_000);
    expect(hook).toBeUndefined();
    await pods!.start(2, 32);
    await pods!.publishNames();
    await stopping;
    expect(hook).toContain('Waiting.');
    expect(hook).toContain('Node 2 can stop.');
    await predastore(0, 'status', '--caught-up');
  });

  test('pod 0 without its volume waits for its peers, and returns as node 1 of the same cluster', async () => {
    await pods!.kill();
    await rm(pods!.volumeOf(0), { recursive: true });
    pods!.logs[0] += '\nwithout its volume\n';
    await pods!.start(0, 40);
    await pods!.publishNames();
    await until(() => /without its volume[^]*no answer from/.test(pods!.logs[0]!), WAIT_MS);
    expect(existsSync(join(pods!.volumeOf(0), 'config/cluster.toml'))).toBe(false);
    await Promise.all([1, 2].map((ordinal) => pods!.start(ordinal, 40 + ordinal)));
    await pods!.publishNames();
    await untilReady(0, 1, 2);
    await eventually(() => predastore(0, 'status', '--caught-up'));
    expect(await membership(0)).toMatchObject({
      cluster_id: clusterId,
      nodes: [1, 2, 3].map((node) => ({ node })),
    });
  });

  test('with one pod permanently lost, the others become ready after a restart and serve every object', async () => {
    await pods!.kill();
    await Promise.all([0, 2].map((ordinal) => pods!.start(ordinal, 50 + ordinal)));
    await pods!.publishNames();
    await untilReady(0, 2);
    await expectObjects(0);
  });

  test('a further pod joins, and can be retired', async () => {
    await helm('predastore', 'replicas=4');
    await Promise.all([1, 3].map((ordinal) => pods!.start(ordinal, 50 + ordinal)));
    await pods!.publishNames();
    await untilReady(1, 3);
    await eventually(() => predastore(3, 'status', '--caught-up'));
    expect((await membership(0)).nodes).toHaveLength(4);
    await predastore(0, 'node', 'retire', '4');
    await pods!.kill([3]);
    expect((await membership(0)).nodes).toHaveLength(3);
    await eventually(() => predastore(0, 'status', '--caught-up'));
    await expectObjects(1);
  });
});
