// `predastore up` starts every node of a local cluster in the background.

import { say, type Command } from './command.ts';
import { namedCluster, servingNodes } from './clusters.ts';
import { ensureNats } from './ensure-nats.ts';
import { awsLines } from './shell-lines.ts';

export const up: Command = {
  parameters: '[-w] [CLUSTER]',
  summary: 'start a cluster on this machine; -w waits until it is ready',
  run: async (args) => {
    const cluster = namedCluster(args, ['-w']);
    await cluster.requireSpaceAndAddresses();
    await cluster.prepare();
    await ensureNats(cluster);
    const started = [];
    for (const { id } of cluster.nodes) if (await cluster.start(id)) started.push(id);
    const others = cluster.nodes.length - started.length;
    say(
      `started ${started.length} nodes${others === 0 ? '' : `, ${others} ran already`}; logs in ${cluster.directory}/logs`,
    );
    if (!args.includes('-w')) return 0;
    await cluster.untilReadyWhileProgressing(servingNodes(cluster));
    say('ready');
    for (const line of awsLines(cluster)) say(line);
    return 0;
  },
};
