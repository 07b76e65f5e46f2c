// Creates the cluster that a benchmark measures: one node without parity, or several with one parity shard.

import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { LocalCluster } from '../../../src/tools/cli/local/local-cluster.ts';
import { loadConfig } from '../../../src/contracts/config/load-config.ts';
import { ensureNatsServer } from '../../../src/cluster/nats-server/nats-binary.ts';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { systemRandom } from '../../../src/base/platform/random.ts';
import { PROJECT_DIRECTORY } from '../../../src/base/platform/version.ts';

export const IDENTITY = {
  accessKeyId: 'AKIABENCHBENCHBENCH0',
  secretAccessKey: 'bench',
  region: 'ap-southeast-2',
};
export const ACCOUNT = '111111111111';

/** Creates `directory` with the configuration. `settings` continues its table `[s3]`. Starts no node. */
export async function clusterIn(
  directory: string,
  hosts: readonly string[],
  settings = '',
  checkout = PROJECT_DIRECTORY,
): Promise<LocalCluster> {
  const file = join(directory, 'cluster.toml');
  const nodes = hosts.map((host, index) => {
    const place = `id = ${index + 1}\nhost = "${host}"`;
    return `[[db]]\n${place}\nport = 4222\ncluster_port = 6222\n[[storage]]\n${place}\nport = 9991\n`;
  });
  const parity = Math.min(1, hosts.length - 1);
  await mkdir(directory);
  await writeFile(
    file,
    `version = 1\nregion = "${IDENTITY.region}"\n[rs]\ndata = ${hosts.length - parity}\nparity = ${parity}
[s3]\nport = 8443\n${settings}
[[auth]]\naccess_key_id = "${IDENTITY.accessKeyId}"\nsecret_access_key = "${IDENTITY.secretAccessKey}"
account_id = "${ACCOUNT}"\n${nodes.join('')}`,
  );
  const cacheDirectory = join(PROJECT_DIRECTORY, '.cache');
  const natsServer = await ensureNatsServer({ cacheDirectory, logger: silentLogger });
  return new LocalCluster({
    config: loadConfig(file),
    directory,
    entry: join(checkout, 'dist/src/bin/s3d.js'),
    environment: { ...process.env, NATS_SERVER_BIN: natsServer },
    clock: systemClock,
    random: systemRandom,
  });
}
