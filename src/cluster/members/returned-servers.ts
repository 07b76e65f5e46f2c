// Removes the NATS servers of former metadata members from JetStream again.
//
// A member that was removed while it was down or unreachable may come back with its server running, and
// JetStream admits every server that connects. The node stops the server as soon as it learns the record,
// but the meta group would count it for its quorum forever, and so tolerate one failure less.
//
// Invariant: only names that no member can get again are removed, so an outdated record does no harm. A new
// server has the number of departures as its incarnation, and that number only grows.

import type { ServerAdmin } from '../../net/bus/jetstream/server-admin.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import { nodeId } from '../../base/core/ids.ts';
import { natsServerName } from '../nats-server/nats-conf.ts';
import type { Logger } from '../../base/platform/log.ts';
import { memberStateOf } from './member-plan.ts';

/** Takes at most one step, because JetStream changes one peer at a time. */
export async function removeReturnedServer(
  record: ClusterRecord,
  servers: Pick<ServerAdmin, 'standings' | 'stepDown' | 'remove'>,
  logger: Logger,
): Promise<void> {
  const names = formerServerNames(record);
  if (names.length === 0) return;
  const standingOf = await servers.standings();
  const server = names.find((name) => standingOf(name) !== 'absent');
  if (server === undefined) return;
  logger.warn('the NATS server of a former metadata member has joined JetStream again: removing it', {
    server,
  });
  await (standingOf(server) === 'leader' ? servers.stepDown() : servers.remove(server));
}

function formerServerNames(record: ClusterRecord): readonly string[] {
  const incarnations = Array.from({ length: memberStateOf(record).departures }, (_, number) => number);
  const namesOf = (id: number, current?: number): readonly string[] =>
    incarnations
      .filter((incarnation) => incarnation !== current)
      .map((incarnation) =>
        natsServerName({ id: nodeId(id), ...(incarnation > 0 && { natsServer: { incarnation } }) }),
      );
  return [
    ...record.machines.flatMap(({ id, nats }) => namesOf(id, nats && (nats.incarnation ?? 0))),
    ...record.removed.flatMap((id) => namesOf(id)),
  ];
}
