// Creates the cluster of one node that a benchmark measures.

import { mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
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

/** Creates `directory` with the configuration. The caller starts the node. */
export async function clusterIn(directory: string, host: string, s3Settings = ''): Promise<LocalCluster> {
  const file = join(directory, 'cluster.toml');
  const place = `id = 1\nhost = "${host}"`;
  await mkdir(directory);
  await writeFile(
    file,
    `version = 1\nregion = "${IDENTITY.region}"\n[rs]\ndata = 1\nparity = 0\n[s3]\nport = 8443\n${s3Settings}
[[auth]]\naccess_key_id = "${IDENTITY.accessKeyId}"\nsecret_access_key = "${IDENTITY.secretAccessKey}"
account_id = "${ACCOUNT}"\n[[db]]\n${place}\nport = 4222\ncluster_port = 6222\n[[storage]]\n${place}\nport = 9991\n`,
  );
  const cacheDirectory = join(PROJECT_DIRECTORY, '.cache');
  const natsServer = await ensureNatsServer({ cacheDirectory, logger: silentLogger });
  return new LocalCluster({
    config: loadConfig(file),
    directory,
    entry: fileURLToPath(new URL('../../../src/bin/s3d.js', import.meta.url)),
    environment: { ...process.env, NATS_SERVER_BIN: natsServer },
    clock: systemClock,
    random: systemRandom,
  });
}
