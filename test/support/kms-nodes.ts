// Key services of several nodes over the same metadata, without a cluster.

import { SecretCipher } from '../../src/auth/secret-cipher.ts';
import { KmsKeys } from '../../src/features/kms/kms-keys.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { systemRandom } from '../../src/base/platform/random.ts';
import { TestClock } from './test-clock.ts';
import { openGate, timeOf } from './open-gate.ts';

/**
 * `start` is a node that has just started. `skew` sets its wall clock and its trusted time ahead of `clock`.
 */
export function kmsNodes(vault = undefined, clock = new TestClock()) {
  const rows = new Map();
  const forgotten = new Set();
  const skew = { nodeMs: 0, trustedMs: 0 };
  const trusted = { nowMs: () => clock.nowMs() + skew.trustedMs };
  const gate = openGate(trusted);
  const keys = {
    get: (id) => rows.get(id),
    withAlias: (owner, alias) =>
      [...rows.values()].find(
        (key) => key.account === owner && key.alias === alias && key.state !== 'deleted',
      ),
    list: () => [...rows.values()].sort((a, b) => (a.id < b.id ? -1 : 1)),
    unordered: () => [...rows.values()],
    caughtUp: async () => {},
    add: async (record) => {
      if (rows.has(record.id)) return false;
      rows.set(record.id, record);
      return true;
    },
    change: async (id, changed) => {
      rows.set(id, changed(rows.get(id)));
      return rows.get(id);
    },
    purgeHistory: async (id) => void forgotten.add(id),
    use: async () => ({ objects: 0, bytes: 0, versions: 0, versionBytes: 0, uploads: 0, next: '' }),
  };
  const cipher = new SecretCipher(systemRandom.bytes(32));
  const parts = {
    keys,
    time: timeOf(trusted),
    gate,
    buckets: () => [],
    cipher,
    vault,
    copies: {
      requireDurable: async () => {},
      restore: async () => ({ copies: [], silent: [], isPostponed: false }),
    },
    erasure: { refresh: async () => {}, reportOn: () => ({ pending: [], other_nats_servers: false }) },
    region: 'here',
    clock: {
      nowMs: () => clock.nowMs() + skew.nodeMs,
      monotonicMs: () => clock.monotonicMs(),
      after: (delayMs, action) => clock.after(delayMs, action),
      sleep: (delayMs, signal) => clock.sleep(delayMs, signal),
    },
    random: systemRandom,
    logger: silentLogger,
  };
  return {
    start: (more = {}) => new KmsKeys({ ...parts, ...more }),
    keys,
    cipher,
    clock,
    rows,
    forgotten,
    skew,
    gate,
  };
}
