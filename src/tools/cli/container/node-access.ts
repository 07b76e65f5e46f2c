// Lets a command of `s3d` connect to the cluster of the node that its flags select.

import type { NodeSettings } from '../../../contracts/config/node-settings.ts';
import { withoutUndefined } from '../../../contracts/config/schema.ts';
import { ClusterAccess } from '../commands/cluster-access.ts';
import { clusterOfNode } from '../commands/default-node.ts';

export function accessOfSettings(settings: NodeSettings): ClusterAccess {
  const { config, node, basePath, encryptionKeyFile, clusterKeyFile } = settings;
  const installed = { directory: '', configFile: config.file, basePath, id: node.id, variables: {} };
  const keys = { 'encryption-key-file': encryptionKeyFile, 'cluster-key-file': clusterKeyFile };
  return new ClusterAccess(clusterOfNode(installed), withoutUndefined(keys));
}
