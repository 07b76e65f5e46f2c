// Varies the name by which a client calls the store, and what a proxy makes of it.

import type { Dimension } from './comparison.ts';
import type { RawRequest } from './requests.ts';
import { MINIO_DOMAIN } from './stores.ts';

export const hostNames: Dimension = async (comparison, chance) => {
  const [bucket, other] = [await comparison.newBucket(), await comparison.newBucket()];
  const path = `/${bucket}/file`;
  await comparison.both((store) => store.send({ method: 'PUT', target: path, body: 'content' }));
  const read = (name: string, host: string, target = path, later: Partial<RawRequest> = {}) => {
    const signing = chance.pick([{}, { expiresSeconds: 60 }]);
    const signed = comparison.minio.sign({ method: 'GET', target, headers: { host } }, signing);
    const sent = signed.target.replace(target, later.target ?? target);
    const request = { ...signed, target: sent, headers: { ...signed.headers, ...later.headers } };
    return comparison.compare(name, async (store) => (await store.transmit(request)).outcome, request);
  };
  const port = (): string => chance.pick(['', ':80', ':443', ':9000', ':32768']);
  const names = [
    'localhost',
    'minio',
    'MinIO',
    '127.0.0.1',
    '[::1]',
    'minio.storage.svc.cluster.local',
    MINIO_DOMAIN,
  ];
  for (const name of [...names, `${bucket}.example.test`]) await read('path style', `${name}${port()}`);
  await read('a name that begins with another bucket', `${other}.example.test${port()}`);
  await read('a name with an underscore or a final dot', `app_minio_1${port()}`);
  await read('a name with an underscore or a final dot', `example.test.${port()}`);
  await read('virtual-hosted style', `${bucket}.${MINIO_DOMAIN}${port()}`, '/file');
  await read('virtual-hosted style in another domain', `${bucket}.example.test${port()}`, '/file');
  await read('a proxy removes the port', 'minio:9000', path, { headers: { host: 'minio' } });
  await read('a proxy adds the default port', 'minio', path, { headers: { host: 'minio:80' } });
  await read('a proxy replaces the name', 'example.test', path, {
    headers: { host: 'minio', 'x-forwarded-host': 'example.test' },
  });
  await read('a request for a forward proxy', 'minio:9000', path, { target: `http://minio:9000${path}` });
  await read('an endpoint that ends with a slash', 'minio', `/${path}`);
  const probe = (name: string, more: Partial<RawRequest>) => {
    const request = { method: chance.pick(['GET', 'HEAD']), target: '/minio/health/live', ...more };
    return comparison.compare(name, async (store) => `${(await store.transmit(request)).status}`, request);
  };
  await probe('a health check without a name', { httpVersion: '1.0', headers: { host: undefined } });
  await probe('a health check at a name in the domain', { headers: { host: `node1.${MINIO_DOMAIN}` } });
  await probe('a health check of the root', { method: 'GET', target: '/' });
};
