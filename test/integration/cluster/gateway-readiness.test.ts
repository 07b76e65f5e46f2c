// A gateway without storage is ready only while a storage node can serve what it forwards.

import { expect, test } from '@jest/globals';
import { systemClock } from '../../../src/base/platform/clock.ts';
import { askOverBus } from '../../../src/cluster/health/observe.ts';
import { StatusCache } from '../../../src/cluster/health/status-cache.ts';
import { gatewayReadiness } from '../../../src/cluster/node-status.ts';
import { BusFixture, serve } from '../../support/bus-fixture.ts';
import { startNats } from '../../support/nats-server.ts';

test('a gateway follows the readiness of the storage nodes', async () => {
  const nats = await startNats();
  const fixture = new BusFixture(nats.urls);
  const config = { nodes: [1, 2, 3].map((id) => ({ id, storage: {} })) };
  const startNode = (id, ready) =>
    fixture.node(id, { operations: [serve('AdminStatus', () => Promise.resolve({ result: { ready } }))] });
  try {
    const bus = await fixture.bus('gateway');
    await startNode(1, false);
    const statuses = new StatusCache(askOverBus(bus), systemClock);
    expect(await gatewayReadiness(config, bus, statuses)).toEqual({
      ready: false,
      reason: 'no storage node is ready',
    });
    await startNode(2, true);
    expect(await gatewayReadiness(config, bus, statuses)).toEqual({ ready: true });
    const listed = { result: { nodes: [{ node: 2 }] } };
    await fixture.node(9, { operations: [serve('AdminMembership', () => Promise.resolve(listed))] });
    const outdated = { nodes: [{ id: 1, storage: {} }] };
    expect(await gatewayReadiness(outdated, bus, statuses)).toEqual({ ready: true });
  } finally {
    await fixture.close();
    await nats.stop();
  }
});
