// Makes a durability checker for each kind of test cluster with real processes. Its times are those of
// `performance.now()`.

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { NODE_FILES } from '../../../src/cluster/enrollment/installed-node.ts';
import { storageNodes } from '../../../src/contracts/config/config.ts';
import type { LocalCluster } from '../../../src/tools/cli/local/local-cluster.ts';
import type { Machines } from '../machines.ts';
import { DurabilityChecker } from './checker.ts';
import { realFiles as files } from './real-files.ts';

const nowMs = (): number => performance.now();

/** Each node stands for a machine. */
export function checkerOfProcesses({
  config,
  directory,
  encryptionKeyFile: keyFile,
}: Pick<LocalCluster, 'config' | 'directory' | 'encryptionKeyFile'>): DurabilityChecker {
  const nodes = storageNodes(config).map(({ id }) => ({
    ...{ id, files, liveFiles: files, keyFile },
    machine: String(id),
    directory: join(directory, `node-${id}`),
  }));
  return new DurabilityChecker({ nodes: () => nodes, nowMs, configured: config });
}

export function checkerOfMachines(machines: Machines): DurabilityChecker {
  const nodes = () =>
    machines.all
      .filter(({ configDir }) => existsSync(join(configDir, NODE_FILES.environment)))
      .map(({ id, address, nodeDir, configDir }) => ({
        ...{ id, files, liveFiles: files, machine: address, directory: nodeDir },
        keyFile: join(configDir, NODE_FILES.encryptionKey),
      }));
  return new DurabilityChecker({ nodes, nowMs });
}
