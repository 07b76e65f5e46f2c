// Keeps two processes from serving as the same storage node, as after a machine was cloned.
//
// A process does not start while another one answers as its node. It asks before it changes anything in the
// cluster, and before its NATS server starts (members/layout-exchange.ts). If the first was silent, both
// run. The first then finds that its member record was registered again, and tells the second, because a
// request for the node's status may reach either.

import { PredastoreError } from '../base/core/errors.ts';
import type { NodeId } from '../base/core/ids.ts';
import type { Runtime } from '../base/platform/runtime.ts';
import { Task } from '../base/platform/task.ts';
import type { MetadataPlane } from '../metadata/metadata-store.ts';
import type { Bus } from '../net/bus/connection.ts';
import { PeerNotice, plainText } from '../net/bus/peer-endpoint.ts';
import { askOverBus } from './health/observe.ts';
import type { StatusFields } from './node-status.ts';

const SUPERSEDED = new PeerNotice('s3.superseded', plainText);
const INTERVAL_MS = 10_000;
const NOTICE_LASTS_MS = 3 * INTERVAL_MS;

/** Call it once the other nodes are reachable, and before this process registers or answers. */
export async function requireOnlyProcess(bus: Bus, self: NodeId): Promise<void> {
  if ((await askOverBus(bus)(self, 'AdminStatus')) !== undefined) throw duplicateProcessError(self);
}

export function duplicateProcessError(self: NodeId): PredastoreError {
  return new PredastoreError(
    'invalid-config',
    `another process already serves as node ${self}. A clone of a machine cannot join; use a new installation instead. To move the node here, stop the other process first.`,
  );
}

interface WatchParts {
  readonly self: NodeId;
  readonly bus: Bus;
  readonly metadata: Pick<MetadataPlane, 'members'>;
}

export function watchForDuplicate(
  { self, bus, metadata: { members } }: WatchParts,
  { clock, logger }: Runtime,
) {
  let noticeMs = -Infinity;
  const subscription = SUPERSEDED.listen(bus.control, (sender) => {
    if (sender === self) noticeMs = clock.monotonicMs();
  });
  const task = new Task({
    name: 'looking for another process of this node',
    clock,
    everyMs: INTERVAL_MS,
    sharedTickMs: INTERVAL_MS,
    step: () => {
      const registered = members.list().find(({ id }) => id === self)?.startedAt ?? '';
      // A recovery may bring back an earlier record.
      if (registered <= (members.ownStartedAt() ?? registered)) return;
      noticeMs = clock.monotonicMs();
      SUPERSEDED.announce(bus.control, self, '');
    },
  }).start(logger);
  return {
    status: (): StatusFields =>
      clock.monotonicMs() - noticeMs < NOTICE_LASTS_MS ? { duplicated: true } : {},
    stop: async (): Promise<void> => {
      subscription.unsubscribe();
      await task.stop();
    },
  };
}
