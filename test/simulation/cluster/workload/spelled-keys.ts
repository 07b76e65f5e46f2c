// One client of `s3.minio_dialect`. It spells a key in several ways, and sends each request to another node.
//
// Invariant: a request acts on the key that the earlier replies imply, however far its node's view lags.

import { CaseBucket } from './case-bucket.ts';
import { httpsRequest } from './https-request.ts';
import { ACCOUNTS, type World } from './world.ts';

const REQUESTS = 80;
const PLAIN_KEYS: Readonly<Record<string, string>> = { a: 'a', '/a': 'a', '/a//b': 'a/b' };
const FORCE = { 'x-minio-force-delete': 'true' };

export async function spellKeys(world: World, addresses: readonly string[]): Promise<void> {
  const { chance } = world;
  const bucket = new CaseBucket(world, 'spelled keys');
  await bucket.create({});
  const created = await bucket.send('AdminCreateKey', { account: ACCOUNTS[0], name: bucket.name });
  const { access_key_id: accessKeyId, secret_access_key: secretAccessKey } = created;
  const identity = { region: 'us-east-1', accessKeyId, secretAccessKey };
  const stored = new Map<string, Buffer>();
  for (let at = 0; at < REQUESTS; at += 1) {
    const [sent, plain] = chance.pick(Object.entries(PLAIN_KEYS));
    // Over NATS, a key is literal.
    if (chance.chance(0.2)) stored.set(sent, (await bucket.put({ Key: sent })).body);
    const key = stored.has(sent) ? sent : plain;
    const send = async (method: string, expected: string, body?: Buffer, more = {}) => {
      const path = `/${bucket.name}/${sent}`;
      const { failure = 'ok', bytes } = await httpsRequest(identity, chance.pick(addresses), path, {
        body,
        method,
        more,
      });
      if (!failure.startsWith(expected)) bucket.report(`${method} ${sent} gets ${failure}, not ${expected}`);
      return bytes;
    };
    const method = chance.pick(['GET', 'PUT', 'DELETE']);
    if (method === 'PUT') {
      stored.set(key, world.contents.create(100));
      await send(method, 'ok', stored.get(key));
    } else if (method === 'GET') {
      const bytes = await send(method, stored.has(key) ? 'ok' : 'NoSuchKey');
      if (bytes && stored.get(key)?.equals(bytes) === false) bucket.report(`${sent} does not read ${key}`);
    } else {
      const isFolder = [...stored.keys()].some((other) => other.startsWith(`${key}/`));
      await send(method, isFolder ? 'NotImplemented' : 'ok', undefined, FORCE);
      if (!isFolder) stored.delete(key);
    }
  }
}
