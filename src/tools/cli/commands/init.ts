// `predastore init` creates a cluster of one node on this machine, and prints its credentials.

import { isIP } from 'node:net';
import { join } from 'node:path';
import { isLoopback } from '../../../base/core/ip-range.ts';
import { PORT } from '../../../contracts/config/address.ts';
import type { Config } from '../../../contracts/config/config.ts';
import { present } from '../../../base/core/assert.ts';
import { NODE_FILES } from '../../../cluster/enrollment/installed-node.ts';
import {
  DEFAULT_NODE,
  setUpFirstNode,
  type FirstNode,
} from '../../../cluster/enrollment/setup/first-node.ts';
import { chooseAddress } from '../../../cluster/layout/machine-address.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { systemRandom } from '../../../base/platform/random.ts';
import { CLUSTER_PORT_OFFSET } from '../../../contracts/config/settings/topology.ts';
import type { INIT } from '../declarations/enrollment.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse } from '../command.ts';
import { checkedAddress, runSetup, warn, type Description } from '../setup/run-setup.ts';
import { portIn } from '../values/numbers.ts';

export async function init(input: Input<typeof INIT>): Promise<number> {
  const { flags } = input;
  const { region = DEFAULT_NODE.region } = flags;
  if (!/^[a-z0-9-]{1,64}$/.test(region))
    throw misuse(`--region must be lower-case letters, digits and hyphens, got "${region}".`);
  const ports = portsOf(flags);
  const addresses = addressesOf(checkedAddress(flags.address));
  const { host } = addresses;
  await runSetup(input, {
    command: 'init',
    write: async (setup) => {
      await setUpFirstNode(
        setup,
        { ...addresses, region, ...ports },
        { clock: systemClock, random: systemRandom },
      );
      if (flags.address === undefined && isLoopback(host))
        warn(`this machine has no network address, so the node uses ${host} and no other machine can join`);
    },
    describe,
  });
  return EXIT.ok;
}

/** An address that the operator names is the only one on which the node ever listens. */
function addressesOf(named: string | undefined): Pick<FirstNode, 'host' | 'followAddress'> {
  if (named === undefined) return { host: chooseAddress(), followAddress: 'any' };
  const canChange = isIP(named) !== 0 && !isLoopback(named);
  return { host: named, followAddress: canChange ? 'never' : undefined };
}

function portsOf(flags: Input<typeof INIT>['flags']): Omit<FirstNode, 'host' | 'region'> {
  const natsPort = portIn('--nats-port', flags['nats-port']) ?? DEFAULT_NODE.natsPort;
  const clusterPort = portIn('--cluster-port', flags['cluster-port']) ?? natsPort + CLUSTER_PORT_OFFSET;
  if (clusterPort > PORT.max)
    throw misuse(`--nats-port ${natsPort} leaves no default for --cluster-port. Pass one.`);
  return {
    s3Port: flags['no-s3'] === true ? undefined : (portIn('--port', flags.port) ?? DEFAULT_NODE.s3Port),
    shardPort: portIn('--shard-port', flags['shard-port']) ?? DEFAULT_NODE.shardPort,
    natsPort,
    clusterPort,
  };
}

function describe({ credentials, nodes }: Config, directory: string): Description {
  const { accessKeyId, secretAccessKey } = present(credentials[0], 'the admin key');
  return {
    document: { access_key_id: accessKeyId, secret_access_key: secretAccessKey },
    rows: [
      ['Access key', accessKeyId],
      ['Secret key', secretAccessKey],
    ],
    advice: [
      "This is the administrator's key, for the console. To give an application a key: predastore user add NAME --bucket BUCKET",
      `Keep a copy of ${directory} off this machine: the data cannot be read without ${join(directory, NODE_FILES.encryptionKey)}.`,
      nodes.some(({ gateway }) => gateway !== undefined)
        ? 'To add a machine: predastore token add'
        : `To add a machine, first set s3 = true in ${join(directory, NODE_FILES.config)} and restart: machines join through the S3 port.`,
    ],
  };
}
