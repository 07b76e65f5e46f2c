// What storage nodes do with the reports of gateways without storage, and how those look up access keys.

import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { RemoteAccessKeys } from '../../../src/cluster/access-key-records.ts';
import { GatewayRegistry } from '../../../src/cluster/gateways/gateway-registry.ts';
import { ACCESS_KEY_PREFIX } from '../../../src/cluster/key-lineage.ts';
import { overlay } from '../../../src/cluster/layout/machines.ts';
import { startIdentities } from '../../../src/cluster/start-identities.ts';
import { KvReader } from '../../../src/net/bus/jetstream/kv-reader.ts';
import { PredastoreError } from '../../../src/base/core/errors.ts';
import { silentLogger } from '../../../src/base/platform/log.ts';
import { TestClock } from '../../support/test-clock.ts';

describe('the registry', () => {
  const FIRST = { id: 1, host: '192.0.2.1', shardPort: 9991 };
  const machineOf = (id) => ({ id, host: '192.0.2.9', s3Port: 8443 });
  const reportOf = (id, more = {}) => ({
    machine: machineOf(id),
    peerId: 'key',
    version: '1.2.3',
    announces: true,
    ...more,
  });
  let layout;
  let members;
  let clock;
  let registry;

  beforeEach(() => {
    layout = {
      record: { id: 'ours', epoch: 1, changed: 'then', machines: [FIRST], removed: [3] },
      get config() {
        return overlay({ nodes: [] }, this.record);
      },
      change: async (edit) => (layout.record = edit(layout.record)),
    };
    members = { list: () => [] };
    clock = new TestClock({ startMs: 1_000_000 });
    const requireUnreservedId = async (id) => {
      if (id === 4) throw new PredastoreError('invalid-config', 'id 4 is reserved');
    };
    registry = new GatewayRegistry({ layout, members, clock, logger: silentLogger, requireUnreservedId });
  });

  test('registers a gateway, and shows it as connected only while it reports', async () => {
    expect((await registry.answer(reportOf(2))).record.machines).toEqual([FIRST, machineOf(2)]);
    const silent = { node: 2, host: '192.0.2.9', s3_port: 8443, connected: false };
    expect(registry.describe()).toEqual({ gateways: [silent] });
    registry.note(reportOf(2));
    expect(registry.describe()).toEqual({ gateways: [{ ...silent, connected: true, version: '1.2.3' }] });
    clock.skip(10_001);
    expect(registry.describe()).toEqual({ gateways: [silent] });
  });

  test('registers a gateway once if its report reaches several nodes', async () => {
    const logger = { ...silentLogger, info: jest.fn() };
    const parts = { layout, members, clock, logger, requireUnreservedId: async () => undefined };
    await Promise.all([1, 2, 3].map(() => new GatewayRegistry(parts).answer(reportOf(2))));
    expect(layout.record.machines).toEqual([FIRST, machineOf(2)]);
    expect(logger.info).toHaveBeenCalledTimes(1);
  });

  test.each([
    [reportOf(1), /belongs to a storage node/],
    [reportOf(4), /reserved/],
    [reportOf(2, { copy: { id: 'other', epoch: 1, changed: 'then' } }), /belongs to cluster other/],
  ])('refuses a taken id and another cluster: %#', async (report, problem) => {
    expect(await registry.answer(report)).toEqual({ problem: expect.stringMatching(problem) });
    expect(layout.record.machines).toEqual([FIRST]);
  });

  test('tells a removed gateway of its removal, and does not list it again', async () => {
    registry.note(reportOf(3));
    expect((await registry.answer(reportOf(3))).record).toMatchObject({ machines: [FIRST], removed: [3] });
    expect(registry.describe()).toEqual({});
  });
});

describe('a gateway without a view', () => {
  const IDS = [`${ACCESS_KEY_PREFIX}1`, 'imported-key'];
  const silent = () => Promise.reject(new PredastoreError('peer-unreachable', 'silent'));

  /** The stream has no record, as after a truncation. */
  async function credentialsWith(ask) {
    const control = { ask };
    const clock = new TestClock({ startMs: 1_000_000 });
    const plan = { config: { credentials: [] }, bus: { control }, clusterKey: Buffer.alloc(32, 1) };
    jest.spyOn(KvReader.prototype, 'read').mockResolvedValue(undefined);
    const time = { latestMs: () => clock.nowMs() };
    return (await startIdentities({ ...plan, time }, { clock, logger: silentLogger })).credentials;
  }

  afterEach(() => jest.restoreAllMocks());

  test.each([
    ['no node answers', silent],
    ['the node cannot look', async () => Buffer.from('{"problem":"fenced"}')],
    ['the reply is malformed', async () => Buffer.from('{"record":1}')],
  ])('calls no key unknown if %s', async (_, ask) => {
    for (const id of IDS)
      await expect((await credentialsWith(ask)).find(id)).rejects.toMatchObject({
        code: 'metadata-unavailable',
      });
  });

  test('calls a key unknown if a node has confirmed that, or no key can have its id', async () => {
    for (const id of IDS)
      expect(await (await credentialsWith(async () => Buffer.from('{}'))).find(id)).toBeUndefined();
    expect(await (await credentialsWith(silent)).find('not an id')).toBeUndefined();
  });

  test('leaves a key of another format to Spinifex while no node answers', async () => {
    const clock = new TestClock({ startMs: 1_000_000 });
    const keys = new RemoteAccessKeys({ ask: silent }, { read: async () => undefined }, clock);
    expect(await keys.find('AKIAOFSPINIFEX')).toBeUndefined();
  });
});
