// A node calls a credential unknown only by a current view, whatever the format of the key's id.

import { describe, expect } from '@jest/globals';
import { account, cluster, firstKey, lagging, node, revoke, story } from './key-bench.ts';

const imported = () => ({ access_key_id: `imported-${account}`, secret_access_key: 'an imported secret' });

/** Makes the change while the node is frozen, and starts the lookup there before its view can catch up. */
async function afterMissing(change, lookUp) {
  await lagging.metadata.blobs.catchUp();
  lagging.process.freeze();
  const changed = await change();
  const found = (async () => lookUp(changed))().catch((error) => error);
  await cluster.time.sleep(10);
  lagging.process.thaw();
  return found;
}

describe.each([
  ['a generated key', () => firstKey()],
  ['an imported key', () => firstKey(imported())],
])('%s', (_, createKey) => {
  story('is found by a node whose view lacks it', async () => {
    const found = await afterMissing(createKey, (id) => lagging.parts.credentials.find(id));
    expect(found).toMatchObject({ accountId: account });
  });

  story('has sessions that work on that node', async () => {
    const createSession = async () =>
      node.parts.sessions.issueSession({ account, durationSeconds: 900, accessKeyId: await createKey() });
    const identity = await afterMissing(createSession, ({ credential }) =>
      lagging.parts.sessions.identityOf(credential.sessionToken),
    );
    expect(identity).toMatchObject({ caller: { accountId: account } });
  });

  story('is unknown after its revocation', async () => {
    const id = await createKey();
    await revoke(id);
    await lagging.metadata.blobs.catchUp();
    expect(await lagging.parts.credentials.find(id)).toBeUndefined();
  });
});
