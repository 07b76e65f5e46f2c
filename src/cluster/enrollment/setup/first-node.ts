// Sets up the first node of a new cluster: generates its keys, its admin credentials and its cluster record.

import { findAddressProblem, type ListenerAddress } from '../../free-addresses.ts';
import { newClusterRecord } from '../../layout/machines.ts';
import { nodeConfigText, type OwnNode } from '../../../contracts/config/node-config-file.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { withoutUndefined } from '../../../contracts/config/schema.ts';
import { defaultS3Host } from '../../../contracts/config/settings/topology.ts';
import { invalidConfig } from '../../../base/core/errors.ts';
import { nodeId } from '../../../base/core/ids.ts';
import { s3AuthorityPem } from '../../../net/pki/s3-authority.ts';
import { MASTER_KEY_BYTES } from '../../../base/platform/master-key.ts';
import { NODE_FILES } from '../installed-node.ts';
import type { NewNode, NodeSetup } from './node-setup.ts';

/** 40 characters, like a secret key of AWS. */
export const ADMIN_SECRET_BYTES = 20;
/** The `[[auth]]` entry of a new cluster. The keys of this account may use the console and the admin API. */
export const FIRST_KEY = {
  access_key_id: 'admin',
  secret_access_key_file: 'admin.secret',
  account_id: '000000000000',
} as const;
export const DEFAULT_NODE = {
  region: 'us-east-1',
  s3Port: 8443,
  shardPort: 9991,
  natsPort: 4222,
  clusterPort: 6222,
} as const;
const SINGLE_COPY = { dataShards: 1, parityShards: 0, writeFloor: 1, degradedWrites: true } as const;

export interface FirstNode extends Pick<OwnNode, 'host' | 'followAddress'> {
  readonly region: string;
  /** Undefined: the node serves no S3. */
  readonly s3Port: number | undefined;
  readonly shardPort: number;
  readonly natsPort: number;
  readonly clusterPort: number;
  /** The encryption key. Absent: one is generated. */
  readonly key?: Buffer | undefined;
  /** As in the cluster record. */
  readonly abortsUploads?: boolean;
}

export async function setUpFirstNode(
  setup: NodeSetup,
  {
    host,
    followAddress,
    region,
    s3Port,
    shardPort,
    natsPort,
    clusterPort,
    key: given,
    abortsUploads,
  }: FirstNode,
  runtime: Pick<Runtime, 'clock' | 'random'>,
): Promise<void> {
  await requireFreeListeners([
    ...(s3Port === undefined
      ? []
      : [
          {
            host: defaultS3Host({ host, followAddress }),
            port: s3Port,
            protocol: 'tcp',
            what: 'S3',
          } as const,
        ]),
    { host, port: shardPort, protocol: 'udp', what: 'shards' },
    { host, port: natsPort, protocol: 'tcp', what: 'NATS' },
    // Unused until the cluster grows, when it is too late to choose another one.
    { host, port: clusterPort, protocol: 'tcp', what: 'NATS routes' },
  ]);
  const id = nodeId(1);
  const machines = [withoutUndefined({ id, host, shardPort, s3Port, nats: { port: natsPort, clusterPort } })];
  const cluster = {
    ...newClusterRecord({ machines, erasure: SINGLE_COPY }, runtime),
    capacityWeights: true,
    ...(abortsUploads === true && { abortsUploads }),
  };
  const key = given ?? runtime.random.bytes(MASTER_KEY_BYTES);
  const node = { clusterId: cluster.id, id, host, followAddress, shardPort, s3Port };
  const files = await configFilesOf(node, region, key, runtime.random);
  await setup.begin();
  await setup.write({ id, files, cluster });
}

/** The configuration directory of a node with the default settings and a new secret for the first key. */
export async function configFilesOf(
  node: OwnNode,
  region: string,
  key: Buffer,
  random: Runtime['random'],
): Promise<NewNode['files']> {
  const settings = {
    version: 1,
    region,
    nats: { tls: true },
    // The manual adds settings below this heading.
    s3: {},
    auth: [FIRST_KEY],
  };
  return new Map<string, string | Buffer>([
    [NODE_FILES.encryptionKey, key],
    [FIRST_KEY.secret_access_key_file, `${random.bytes(ADMIN_SECRET_BYTES).toString('hex')}\n`],
    [NODE_FILES.ca, await s3AuthorityPem(key)],
    [NODE_FILES.config, nodeConfigText(settings, node)],
  ]);
}

/** Throws `invalid-config` if this machine cannot listen on one of the addresses. */
export async function requireFreeListeners(listeners: readonly ListenerAddress[]): Promise<void> {
  const found = await findAddressProblem(listeners);
  if (found === undefined) return;
  const isAddress = found.problem.endsWith('is not an address of this machine');
  const remedy = isAddress ? 'Pass one that is with --address.' : found.remedy;
  throw invalidConfig(`${found.problem}. ${remedy}`);
}
