// A cluster that cannot form names the peers and the port that do not answer.

import { once } from 'node:events';
import { createServer } from 'node:net';
import { expect, test } from '@jest/globals';
import { describeBlockedRoutes } from '../../../../src/cluster/nats-server/port-probes.ts';

test('only the peers whose route port is closed are named', async () => {
  const listener = createServer((socket) => socket.destroy()).listen(0, '127.32.250.2');
  await once(listener, 'listening');
  const { port } = listener.address();
  const peer = (id) => ({ id, natsServer: { host: `127.32.250.${id}`, port: 4222, clusterPort: port } });
  try {
    expect(await describeBlockedRoutes([peer(2)])).toBeUndefined();
    expect(await describeBlockedRoutes([peer(2), peer(3)])).toContain(
      `on node 3 at 127.32.250.3:${port}. Start`,
    );
  } finally {
    listener.close();
  }
});
