// A gateway without storage is ready only while a storage node can serve what it forwards.

import { expect, test } from '@jest/globals';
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
    expect(await gatewayReadiness(config, bus)).toEqual({ ready: false, reason: 'no storage node is ready' });
    await startNode(2, true);
    expect(await gatewayReadiness(config, bus)).toEqual({ ready: true });
    const listed = { result: { nodes: [{ node: 2 }] } };
    await fixture.node(9, { operations: [serve('AdminMembership', () => Promise.resolve(listed))] });
    const outdated = { nodes: [{ id: 1, storage: {} }] };
    expect(await gatewayReadiness(outdated, bus)).toEqual({ ready: true });
  } finally {
    await fixture.close();
    await nats.stop();
  }
});
