// The trusted times of several nodes on one test clock, which answer each other in memory.

import { PredastoreError } from '../../src/base/core/errors.ts';
import { DAY_MS } from '../../src/base/platform/clock.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { ClusterTime } from '../../src/cluster/time/cluster-time.ts';
import { TestClock } from './test-clock.ts';

const START_MS = Date.parse('2030-01-01T00:00:00Z');
export const HOUR_MS = DAY_MS / 24;

/**
 * One running node for each host address, whose first letter names the machine. `errorMs` makes the clock of
 * a node wrong.
 */
export async function site(...hosts) {
  const whole = stoppedSite(...hosts);
  for (const node of whole.nodes) await node.start();
  whole.real.skip(HOUR_MS);
  return whole;
}

/** The same machines before their first start. */
export function stoppedSite(...hosts) {
  const real = new TestClock({ startMs: START_MS });
  const nodes = hosts.map((host, at) => ({ id: at + 1, host, errorMs: 0 }));
  const ask = async (subject, request) => {
    const node = nodes[subject.split('.').at(-1) - 1];
    if (node.time === undefined) throw new PredastoreError('peer-unreachable', 'no responders');
    let reply;
    node.onMessage({ data: Buffer.from(request), respond: (text) => (reply = text) });
    return Buffer.from(reply);
  };
  const compare = () => Promise.all(nodes.map(async ({ time }) => time?.refresh()));
  for (const node of nodes) {
    node.start = async () => {
      const bootMs = real.nowMs();
      node.time = await ClusterTime.start({
        connection: {
          ask,
          subscribe: (_subject, { onMessage }) => Object.assign(node, { onMessage, unsubscribe: () => {} }),
        },
        self: node.id,
        bootId: `${node.host[0]}-${node.boots ?? 0}`,
        nodes: () => nodes.filter(({ host }) => host !== 'gateway'),
        file:
          node.host === 'gateway'
            ? undefined
            : { read: async () => node.saved, write: async (saved) => void (node.saved = saved) },
        clock: {
          nowMs: () => real.nowMs() + node.errorMs,
          monotonicMs: () => real.nowMs() - bootMs - (node.suspendedMs ?? 0),
          sleep: (delayMs, signal) => real.sleep(delayMs, signal),
        },
        logger: silentLogger,
      });
      await compare();
    };
    node.stop = async () => {
      await node.time.stop();
      node.time = undefined;
    };
    node.restart = async ({ offMs = 0, errorMs = node.errorMs }) => {
      await node.stop();
      real.skip(offMs);
      node.errorMs = errorMs;
      await node.start();
    };
    /** The errors of the earliest and the latest time. */
    node.days = () =>
      [node.time.earliestMs(), node.time.latestMs()].map((ms) => (ms - real.nowMs()) / DAY_MS);
    node.ageDays = (sinceMs) => (node.time.earliestMs(sinceMs) - sinceMs) / DAY_MS;
  }
  return { real, nodes, node: nodes[0], compare };
}
