// What the Helm chart renders and refuses. test/kubernetes runs the result.

import { describe, expect, test } from '@jest/globals';
import { hasHelm, renderChart } from '../../support/kubernetes/render-chart.ts';

const INGRESS = 'ingress.enabled=true,ingress.host=s3.example.org';
const PROXIES =
  'networkPolicy.enabled=true,networkPolicy.proxies[0].podSelector.matchLabels.app=traefik,networkPolicy.proxyAddresses={10.244.0.0/16}';

const withService = (spec) => ({ services: { predastore: { spec } } });
const CLUSTERS = {
  'no cluster': undefined,
  'a new installation': {},
  'a ClusterIP': withService({ type: 'ClusterIP' }),
  'the policy Cluster': withService({ externalTrafficPolicy: 'Cluster' }),
  'the policy Local': withService({ externalTrafficPolicy: 'Local' }),
};

(hasHelm ? describe : describe.skip)('the Helm chart (needs helm)', () => {
  test.each([
    ['replicas=2', /Two pods tolerate no failure/],
    ['tls.enabled=false', /Pods join through TLS/],
    ['erasureCode=4+2', /needs 6 pods/],
    ['hold={predastore-3}', /no pod of this release/],
    ['replicaCount=3', /replicaCount/],
    ['persistence.size=100GB', /persistence.size/],
    ['persistence.disks[0].name=big', /size/],
    [
      'persistence.disks[0].name=a,persistence.disks[0].size=1Ti,persistence.disks[1].name=a,persistence.disks[1].size=1Ti',
      /its own name/,
    ],
    ['publicEndpoint=s3.example.org', /publicEndpoint/],
    ['ingress.enabled=true', /ingress.host is missing/],
    ['ingress.host=https://s3.example.org', /ingress.host/],
    ['settings.s3.port=9000', /Set service.port instead/],
    ['clusterDomain=cluster.local #', /clusterDomain/],
    ['keys.existingSecret=my keys', /keys.existingSecret/],
    ['metrics.tokenSecret=token,settings.s3.metrics_token_file=/run/other', /Remove one of them/],
    ['settings.website.port=4222', /website.port/],
    ['networkPolicy.clients[0].namespace=apps', /namespace/],
    ['service.externalTrafficPolicy=Local', /no effect on a ClusterIP/],
    ['service.type=NodePort,service.externalTrafficPolicy=local', /externalTrafficPolicy/],
    [`${INGRESS},networkPolicy.proxyAddresses={10.244.0.0/16}`, /select the proxies/],
    [`${INGRESS},${PROXIES},networkPolicy.enabled=false`, /Set networkPolicy.enabled/],
    [`${INGRESS},${PROXIES},settings.s3.http_proxies={10.0.0.1}`, /both list the proxies/],
    [`${INGRESS},${PROXIES},ingress.backendProtocol=HTTPS,settings.s3.http_port=8080`, /port of the clients/],
    ['metrics.serviceMonitor.enabled=true,tls.existingSecret=mine', /serviceMonitor.tlsConfig/],
  ])('it refuses %s', async (value, message) => {
    await expect(renderChart('statefulset.yaml', `keys.existingSecret=mine,${value}`)).rejects.toThrow(
      message,
    );
  });

  test.each([
    ['LoadBalancer', '', 'a new installation', 'Local'],
    ['NodePort', '', 'a new installation', 'Local'],
    ['LoadBalancer', '', 'a ClusterIP', 'Local'],
    ['LoadBalancer', '', 'the policy Cluster', 'Cluster'],
    ['NodePort', '', 'the policy Local', 'Local'],
    ['NodePort', 'Local', 'the policy Cluster', 'Local'],
    ['LoadBalancer', 'Cluster', 'a new installation', 'Cluster'],
    ['ClusterIP', '', 'the policy Local', undefined],
    ['LoadBalancer', '', 'no cluster', 'Local'],
    ['NodePort', '', 'no cluster', undefined],
  ])('a %s with the value "%s" and %s has the traffic policy %s', async (type, value, cluster, policy) => {
    const values = `keys.existingSecret=mine,service.type=${type},service.externalTrafficPolicy=${value}`;
    const service = await renderChart('service.yaml', values, CLUSTERS[cluster]);
    expect(/externalTrafficPolicy: (\w+)/.exec(service)?.[1]).toBe(policy);
  });

  test.each([
    ['', undefined, '0.0.0.0'],
    ['IPv4', 'SingleStack', '0.0.0.0'],
    ['IPv6', 'SingleStack', '::'],
    ['IPv4,IPv6', 'RequireDualStack', '::'],
  ])('with the families "%s", the Service is %s and the pods listen on %s', async (list, policy, host) => {
    const values = `keys.existingSecret=mine,${INGRESS}${list && `,service.ipFamilies={${list}}`}`;
    expect(/ipFamilyPolicy: (\w+)/.exec(await renderChart('service.yaml', values))?.[1]).toBe(policy);
    const pods = await renderChart('statefulset.yaml', values);
    expect(pods).toContain(`http_host = \\"${host}\\"`);
    expect(/PREDASTORE_HOST\s+value: '::'/.test(pods)).toBe(host === '::');
  });

  test('a hold restarts no pod, and its container has the variables and mounts of the node', async () => {
    const render = (values) => renderChart('statefulset.yaml', `keys.existingSecret=mine${values}`);
    const pods = await render('');
    expect(await render(',hold={predastore-1}')).toBe(pods);
    const [ofHold, ofNode] = pods.match(/envFrom:.*?mountPath: \/tmp/gs);
    expect(ofHold).toBe(ofNode);
  });

  test.each([
    ['extraEnv[0].name=added,extraEnv[0].value=on', 2],
    ['extraVolumeMounts[0].name=added,extraVolumeMounts[0].mountPath=/run/more', 2],
    ['extraVolumes[0].name=added,extraVolumes[0].secret.secretName=more', 1],
    ['podAnnotations.note=added', 1],
    ['nodeSelector.pool=added', 1],
    ['tolerations[0].key=added,tolerations[0].operator=Exists', 1],
    ['image.pullSecrets={added}', 1],
    ['priorityClassName=added', 1],
  ])('the pods are valid YAML with %s', async (values, times) => {
    const pods = await renderChart('statefulset.yaml', `keys.existingSecret=mine,${values}`);
    expect(pods.match(/added/g)).toHaveLength(times);
  });

  test('the pods trust the addresses of the Ingress controller only on the plain port', async () => {
    const pods = await renderChart('statefulset.yaml', `keys.existingSecret=mine,${INGRESS},${PROXIES}`);
    expect(pods).toMatch(/http_proxies = \[\\?"10\.244\.0\.0\/16/);
    expect(pods).not.toContain('trusted_proxies');
  });

  describe('the encryption key', () => {
    test('is not generated without a cluster to look at', async () => {
      await expect(renderChart('statefulset.yaml', '')).rejects.toThrow(/set keys\.existingSecret/i);
    });

    test('is not needed without a cluster if the operator has a Secret', async () => {
      expect(await renderChart('statefulset.yaml', 'keys.existingSecret=mine')).toMatch(/secretName: "?mine/);
    });

    test('is generated if the cluster has neither a key nor a volume', async () => {
      expect(await renderChart('secret.yaml', '', {})).toMatch(/encryption-key: "[\w+/]{43}="/);
    });

    test('is kept if the cluster has one', async () => {
      const secrets = { 'predastore-keys': { data: { 'encryption-key': 'c3RvcmVk' } } };
      expect(await renderChart('secret.yaml', '', { secrets })).toContain('encryption-key: c3RvcmVk');
    });

    test.each(['data-predastore-0', 'disk-big-predastore-2'])('is not generated beside %s', async (claim) => {
      const cluster = { persistentvolumeclaims: { [claim]: {} } };
      await expect(renderChart('secret.yaml', '', cluster)).rejects.toThrow(/would not open the data/);
    });
  });
});
