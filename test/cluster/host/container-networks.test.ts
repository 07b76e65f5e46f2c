// Containers with the variables of the image and of the chart, on networks with IPv4, IPv6 or both.

import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { joinHostPort } from '../../../src/base/core/host-port.ts';
import { addressOf, hasPodNetwork, PodNetwork } from '../../support/containers/pod-network.ts';
import { until } from '../../support/until.ts';

const LIMIT_MS = 120_000;
const BOTH = ['IPv4', 'IPv6'];
const SECRET = 'first-secret-0123456789';
const STORE = {
  ...{ PREDASTORE_ACCESS_KEY_ID: 'admin', PREDASTORE_SECRET_ACCESS_KEY: SECRET },
  PREDASTORE_BUCKETS: 'photos',
};
const SIGNED = `--aws-sigv4 aws:amz:us-east-1:s3 --user admin:${SECRET} -H x-amz-content-sha256:UNSIGNED-PAYLOAD`;
const SERVICE = 'peers.test';

jest.setTimeout(3 * LIMIT_MS);
let network;

const urlOf = (family, number, port = 8443) =>
  `${port === 8443 ? 'https' : 'http'}://${joinHostPort({ host: addressOf(family, number), port })}`;
/** The status, or 0 without an answer. */
const statusOf = async (url, flags = '') =>
  Number(await network.run(`curl -gsk -m 30 -o /dev/null -w '%{http_code}' ${flags} '${url}' || true`));
const untilLogged = (number, text) =>
  until(() => network.log(number).includes(text), LIMIT_MS).catch((cause) => {
    throw new Error(network.log(number), { cause });
  });

async function untilReady(number) {
  await untilLogged(number, '"msg":"ready"');
  await until(async () => (await network.exec(number, 's3d ready')) === 'ready\n', LIMIT_MS);
}

async function servedFamilies(number) {
  const served = [];
  for (const family of BOTH)
    if ((await statusOf(`${urlOf(family, number)}/-/healthz`)) === 200) served.push(family);
  return served;
}

async function serve(families, variables = {}) {
  await network.connect(1, families);
  await network.start(1, { ...STORE, ...variables });
  await untilReady(1);
}

(hasPodNetwork ? describe : describe.skip)('containers (need namespaces, IPv6 and curl)', () => {
  beforeEach(async () => {
    network = await PodNetwork.create();
  });
  afterEach(() => network.close());

  test('a store without an address serves on IPv6 alone', async () => {
    await serve(['IPv6']);
    expect(await servedFamilies(1)).toEqual(['IPv6']);
  });

  test('a volume that has served IPv4 adds IPv6 only when the node gets an IPv6 address', async () => {
    await serve(['IPv4']);
    await network.stop(1);
    const settings = '[s3]\nhttp_port = 8080\nhttp_host = "0.0.0.0"';
    await serve(BOTH, { PREDASTORE_SETTINGS: settings, KUBERNETES_SERVICE_HOST: 'fd00:96::1' });
    expect(await servedFamilies(1)).toEqual(['IPv4']);
    expect(network.log(1)).toContain('List IPv6 in service.ipFamilies');
    await network.stop(1);
    await serve(BOTH, { PREDASTORE_ADDRESS: addressOf('IPv6', 1) });
    expect(await servedFamilies(1)).toEqual(BOTH);
    expect(network.log(1)).toContain('S3 now listens on IPv6 too');
  });

  test('a store with an IPv4 address serves only IPv4', async () => {
    await serve(BOTH, { PREDASTORE_ADDRESS: addressOf('IPv4', 1) });
    expect(await servedFamilies(1)).toEqual(['IPv4']);
  });

  test('on one socket for both families, policies and proxies tell the senders apart', async () => {
    const [ipv4, ipv6] = BOTH.map((family) => addressOf(family, 254));
    const settings = `[s3]\nhttp_port = 8080\nhttp_host = "::"\ntrusted_proxies = ["${ipv4}"]`;
    await serve(BOTH, { PREDASTORE_SETTINGS: settings });
    const bucket = `${urlOf('IPv6', 1)}/photos`;
    expect(await statusOf(`${bucket}/cat`, `${SIGNED} -X PUT -d meow`)).toBe(200);
    const deniedBy = async (range, flags = '') => {
      const Statement = {
        ...{ Effect: 'Deny', Principal: '*', Action: 's3:GetObject', Resource: 'arn:aws:s3:::photos/*' },
        Condition: { IpAddress: { 'aws:SourceIp': range } },
      };
      const policy = JSON.stringify({ Version: '2012-10-17', Statement });
      expect(await statusOf(`${bucket}?policy=`, `${SIGNED} -X PUT -d '${policy}'`)).toBe(204);
      const denied = [];
      for (const family of BOTH) {
        const get = (port) => statusOf(`${urlOf(family, 1, port)}/photos/cat`, `${SIGNED} ${flags}`);
        const [secure, plain] = [await get(8443), await get(8080)];
        expect([200, 403]).toContain(secure);
        expect(plain).toBe(secure);
        if (secure === 403) denied.push(family);
      }
      return denied;
    };
    for (const range of [ipv4, '0.0.0.0/0', `::ffff:${ipv4}`])
      expect(await deniedBy(range)).toEqual(['IPv4']);
    for (const range of [ipv6, '::/0']) expect(await deniedBy(range)).toEqual(['IPv6']);
    // Only the IPv4 sender is a trusted proxy, so only its address gives way to the reported one.
    expect(await deniedBy([ipv4, ipv6], '-H X-Forwarded-For:2001:db8::7')).toEqual(['IPv6']);
    expect(await deniedBy('2001:db8::/32', '-H X-Forwarded-For:2001:db8::7')).toEqual(BOTH);
    expect(await deniedBy('192.0.2.0/24', '-H X-Forwarded-For:::ffff:c000:201')).toEqual(BOTH);
  });

  test.each([[['IPv6']], [BOTH]])('three pods with %j form a cluster', async (families) => {
    const pods = [1, 2, 3];
    const nameOf = (pod) => `pod${pod}.${SERVICE}`;
    network.setNames(
      pods.flatMap((pod) => families.map((family) => `${addressOf(family, pod)} ${nameOf(pod)} ${SERVICE}`)),
    );
    await network.run('umask 077; head -c 32 /dev/urandom >key');
    for (const pod of pods) {
      await network.connect(pod, families);
      await network.start(pod, {
        ...{ ...STORE, PREDASTORE_ENCRYPTION_KEY_FILE: `${network.directory}/key` },
        ...{ PREDASTORE_ADDRESS: nameOf(pod), PREDASTORE_PEERS: pods.map(nameOf).join() },
        ...{ PREDASTORE_PEER_SERVICE: SERVICE, PREDASTORE_ERASURE_CODE: '2+1' },
      });
    }
    for (const pod of pods) await untilReady(pod);
    for (const pod of pods) expect(await servedFamilies(pod)).toEqual(families);
    await until(
      async () => /tolerates 1 node failure/.test(await network.exec(3, 'predastore status --wait')),
      LIMIT_MS,
    );
    await network.run('head -c 300000 /dev/urandom >object');
    const objectAt = (pod) => `${urlOf('IPv6', pod)}/photos/object`;
    expect(await statusOf(objectAt(1), `${SIGNED} -T object`)).toBe(200);
    expect(await network.exec(1, 's3d wait-safe-to-stop')).toContain('can stop');
    await network.stop(1);
    await network.run(`curl -gskf --retry 10 ${SIGNED} -o copy '${objectAt(3)}'; cmp object copy`);
  });
});
