// Two clusters of one node each, with two tenants and an operator. `home` replicates to `remote`.

import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { connect, nkeyAuthenticator } from '@nats-io/transport-node';
import { deriveNkey } from '../../../src/net/bus/nkey.ts';
import { INBOX_PREFIX } from '../../../src/cluster/nats-server/nats-permissions.ts';
import { loadMasterKey } from '../../../src/base/platform/master-key.ts';
import { TEST_CREDENTIALS, TEST_KEYS, TestCluster } from '../cluster.ts';
import { caFileOf } from './callers.ts';

export const OWNER = TEST_CREDENTIALS;
export const OTHER_TENANT = {
  accessKeyId: 'OTHER_TENANT',
  secretAccessKey: 'secret-of-the-other-tenant',
  accountId: '222222222222',
};
export const OPERATOR = {
  accessKeyId: 'OPERATOR',
  secretAccessKey: 'secret-of-the-operator',
  accountId: '000000000000',
};
export const WEBSITE_PORT = 8081;
export const METRICS_TOKEN = '0123456789abcdef'.repeat(4);

const keyLines = ({ accessKeyId, secretAccessKey }) =>
  `access_key_id = "${accessKeyId}"\nsecret_access_key = "${secretAccessKey}"\n`;
const SHARED_CONFIG = `[nats]
trust = "signed"
[website]
port = ${WEBSITE_PORT}
${[OTHER_TENANT, OPERATOR].map((keys) => `[[auth]]\n${keyLines(keys)}account_id = "${keys.accountId}"\n`).join('')}`;

export class TwoSites {
  home;
  remote;
  #connections = [];

  async start() {
    const layout = { nodes: 1, dataShards: 1, parityShards: 0 };
    this.remote = await TestCluster.start({ ...layout, config: SHARED_CONFIG });
    const site = `[[site]]
name = "remote"
accounts = ["${OWNER.accountId}"]
endpoint = "${this.remote.endpoint(1)}"
ca_file = "${caFileOf(this.remote)}"
${keyLines(OWNER)}`;
    const tokenFile = join(this.remote.directory, 'metrics.token');
    await writeFile(tokenFile, METRICS_TOKEN, { mode: 0o600 });
    const s3 = `metrics_token_file = "${tokenFile}"`;
    this.home = await TestCluster.start({ ...layout, s3, config: SHARED_CONFIG + site });
  }

  /** A connection to `home` with the NATS key of a role. */
  async connect(role) {
    return this.connectWith({
      authenticator: nkeyAuthenticator(Buffer.from(await seedOf(this.home, role))),
      inboxPrefix: INBOX_PREFIX[role],
    });
  }

  async connectWith(options) {
    const connection = await connect({ servers: natsUrlOf(this.home), ...options });
    this.#connections.push(connection);
    return connection;
  }

  async close() {
    for (const connection of this.#connections) await connection.close();
    await Promise.all([this.home?.close(), this.remote?.close()]);
  }
}

/** The variables with which the client library and the CLI reach a cluster as the owner. */
export async function clientEnvironment(cluster) {
  const file = join(cluster.directory, 'client.nk');
  await writeFile(file, await seedOf(cluster, 'client'), { mode: 0o600 });
  return { ...TEST_KEYS, NATS_URL: natsUrlOf(cluster), NATS_NKEY: file, PREDASTORE_SIGN: '1' };
}

const natsUrlOf = (cluster) => `nats://${new URL(cluster.endpoint(1)).hostname}:4222`;

async function seedOf(cluster, role) {
  return deriveNkey(await loadMasterKey(join(cluster.directory, 'encryption.key')), role).seed;
}
