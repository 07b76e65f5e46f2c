// The values that the Helm chart refuses. They are skipped unless `make test-kubernetes` runs them.

import { join } from 'node:path';
import { describe, expect, test } from '@jest/globals';
import { CHECKOUT, DIRECTORY, run } from '../support/kubernetes/host.ts';

const CHART = join(CHECKOUT, 'config/helm/predastore');

(DIRECTORY === '' ? describe.skip : describe)('the Helm chart (needs `make test-kubernetes`)', () => {
  test.each([
    ['replicas=2', /Two pods tolerate no failure/],
    ['tls.enabled=false', /Pods join through TLS/],
    ['erasureCode=4+2', /needs 6 pods/],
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
    ['metrics.serviceMonitor.enabled=true,tls.existingSecret=mine', /serviceMonitor.tlsConfig/],
  ])('it refuses %s', async (value, message) => {
    await expect(
      run('helm', ['template', CHART, '--set', `image.repository=predastore,${value}`]),
    ).rejects.toThrow(message);
  });
});
