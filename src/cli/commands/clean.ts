// `predastore clean` stops a local cluster and deletes its directory, including its data and encryption key.

import { say, type Command } from './command.ts';
import { namedCluster } from './clusters.ts';

export const clean: Command = {
  parameters: '[CLUSTER]',
  summary: 'stop a cluster on this machine and remove all of its data',
  run: async (args) => {
    const cluster = namedCluster(args);
    await cluster.remove();
    say(`removed ${cluster.directory}`);
    return 0;
  },
};
