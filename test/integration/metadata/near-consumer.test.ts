// NATS places the consumer that feeds a view by chance; a node has it on its own server soon.

import { expect, test } from '@jest/globals';
import { StreamAdmin } from '../../../src/net/bus/jetstream/stream-admin.ts';
import { METADATA_STREAM } from '../../../src/metadata/subjects.ts';
import { keysOf, MetadataPlanes } from '../../support/metadata-planes.ts';
import { someObject } from '../../support/sample-records.ts';
import { startNats } from '../../support/nats-server.ts';
import { until } from '../../support/until.ts';

test('every view ends up consuming from the NATS server of its own node, and misses no message', async () => {
  const nats = await startNats({ servers: 3 });
  const planes = new MetadataPlanes();
  try {
    const nodes = [];
    for (const [at, { url }] of [...nats.servers, ...nats.servers].entries())
      nodes.push(await planes.open([url], at + 1, undefined, { servers: 3 }));
    const wanted = nodes.map(({ bus }, at) => `view-${at + 1} ${bus.control.nats.info.server_name}`);
    const { manager } = await StreamAdmin.open(nodes[0].bus.control);
    let [written, isNear] = [0, false];
    const write = async () => {
      for (; !isNear; written += 1)
        await nodes[0].plane.objects.put({ bucketId: 'near', key: `${written}` }, someObject(), 'any');
    };
    const look = async () => {
      const consumers = await manager.consumers.list(METADATA_STREAM).next();
      const found = consumers.map(({ name, cluster }) => `${name.slice(0, 6)} ${cluster.leader}`);
      return (isNear = found.sort().join() === wanted.join());
    };
    await Promise.all([write(), until(look)]);
    for (const { plane } of nodes)
      expect(await keysOf(plane, 'near', { limit: 100_000 })).toHaveLength(written);
  } finally {
    await planes.closeAll();
    await nats.stop();
  }
}, 120_000);
