// The reports about a server that the system account can ask for: RAFTZ, JSZ and HEALTHZ.

import { NANOS_PER_MS, notImplemented, queryOf, type Message } from './message.ts';
import type { Raft } from './raft.ts';
import type { NatsServer } from './server.ts';
import { META_GROUP } from './store-layout.ts';

interface Query {
  readonly server_name: string;
  readonly account: string;
  readonly group: string;
  readonly leader_only: boolean;
}

/** Returns undefined if this server does not answer. */
type Report = (server: NatsServer, query: Partial<Query>) => object | undefined;

const REPORTS: Readonly<Record<string, Report>> = {
  RAFTZ: (server, { account = '$SYS', group = notImplemented('RAFTZ of all groups') }) => {
    const raft = server.conf.cluster && server.jetStream?.raftOf(group);
    if (raft === undefined || (group === META_GROUP) !== (account === '$SYS')) return {};
    const { role: state, applied, quorum, log } = raft;
    const others = log.voters.filter((name) => name !== server.name);
    const report = {
      ...{ id: server.peerId(server.name), state, term: log.ballot.term, quorum_needed: quorum },
      ...{ pindex: log.lastIndex, committed: log.commit, applied },
      peers: Object.fromEntries(others.map((name) => [server.peerId(name), { name, known: true }])),
    };
    return { [account]: { [group]: report } };
  },

  JSZ: (server, query) => {
    if (query.leader_only !== true) notImplemented('JSZ without leader_only');
    const raft = server.jetStream?.meta.raft;
    if (raft?.isLeader !== true) return undefined;
    const { voters } = raft.log;
    const replicas = describeReplicas(
      server,
      raft,
      voters.filter((name) => name !== server.name),
    );
    return { meta_cluster: { leader: server.name, cluster_size: voters.length, replicas } };
  },

  HEALTHZ: (server) => {
    const errors = complaintsOf(server).map((error) => ({ error }));
    return errors.length === 0 ? { status: 'ok' } : { status: 'error', errors };
  },
};

export function serveSystemReports(server: NatsServer): void {
  const broker = server.brokers.$SYS;
  const answer = (request: Message): void => {
    const report = REPORTS[request.subject.split('.').at(-1)!] ?? notImplemented(request.subject);
    const query = queryOf<Query>(request);
    const data = (query.server_name ?? server.name) === server.name ? report(server, query) : undefined;
    if (data !== undefined)
      broker.answer(request.reply, { server: { name: server.name, id: server.id }, data });
  };
  // RAFTZ needs the lock of its group, which the server holds during a sync.
  const take = (request: Message): void => {
    const { group } = queryOf<Query>(request);
    const raft = group === undefined ? undefined : server.jetStream?.raftOf(group);
    if (raft === undefined) answer(request);
    else raft.log.journal.afterRunningSync(() => answer(request));
  };
  for (const address of ['PING', server.id]) broker.subscribe(`$SYS.REQ.SERVER.${address}.*`, take);
}

/** Other members of a Raft group as `server` sees them. It knows only the names of servers that it has met. */
export function describeReplicas(
  server: NatsServer,
  raft: Raft<unknown, unknown>,
  names: readonly string[],
): object[] {
  return names.toSorted().map((name) => {
    const peer = server.peerId(name);
    const { match = 0, heardMs } = (raft.role === 'LEADER' ? raft.followers.get(name) : undefined) ?? {};
    const isKnown = server.routes.known.has(name);
    const lag = isKnown ? raft.log.commit - match : 0;
    return {
      name: isKnown ? name : `Server name unknown at this time (peerID: ${peer})`,
      peer,
      current: raft.role === 'LEADER' && raft.isCaughtUp(name) && raft.log.voters.includes(name),
      active: heardMs === undefined ? 0 : 1 + Math.round((server.nowMs - heardMs) * NANOS_PER_MS),
      // A server that has disabled JetStream still counts as online.
      ...(name !== server.name && !server.routes.has(name) && { offline: true }),
      ...(lag > 0 && { lag }),
    };
  });
}

function complaintsOf({ jetStream }: NatsServer): string[] {
  if (jetStream === undefined) return ['JetStream not enabled (10076)'];
  const { raft } = jetStream.meta;
  if (raft?.failure !== undefined) return [`JetStream meta layer write error: ${raft.failure.message}`];
  if (raft !== undefined && raft.leader === undefined)
    return ['JetStream has not established contact with a meta leader'];
  const unrecovered = [...jetStream.unrecovered.keys()].map((name) => [name, 'could not be recovered']);
  const unsound = [...jetStream.replicas].flatMap(([name, { raft: own }]) => {
    if (own.failure !== undefined) return [[name, `write error: ${own.failure.message}`]];
    return own.leader === undefined ? [[name, 'is not current: group node unhealthy']] : [];
  });
  return [...unrecovered, ...unsound].map(([name, problem]) => `JetStream stream '$G > ${name}' ${problem}`);
}
