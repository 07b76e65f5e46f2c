// The requests of the JetStream API that the leader of the meta group answers. Every server receives them.

import { isDeepStrictEqual } from 'node:util';
import type { JetStream } from './jetstream.ts';
import { notImplemented, queryOf, refusal, requireKnown, type Message, type Refusal } from './message.ts';
import type { Assignment, Request } from './meta-group.ts';
import type { Account } from './server-conf.ts';
import { stepDown, STREAM_NOT_FOUND, UNAVAILABLE } from './stream-api.ts';
import type { ConsumerConfig, StreamConfig, StreamContent } from './stream-copy.ts';
import type { StreamReplica } from './stream-replica.ts';
import { matches } from './subjects.ts';

const STREAM_DEFAULTS = {
  ...{ retention: 'limits', storage: 'file', discard: 'old', num_replicas: 1, duplicate_window: 120e9 },
  ...{
    max_consumers: -1,
    max_msgs: -1,
    max_bytes: -1,
    max_age: 0,
    max_msgs_per_subject: -1,
    max_msg_size: -1,
  },
  ...{ allow_direct: false, sealed: false, deny_delete: false, deny_purge: false, allow_rollup_hdrs: false },
};
const STREAM_SETTINGS = [
  ...Object.entries(STREAM_DEFAULTS).flatMap(([name, value]) => (value === false ? [] : name)),
  ...['name', 'subjects', 'first_seq', 'allow_atomic', 'allow_rollup_hdrs', 'placement', 'metadata'],
];
const CONSUMER_SETTINGS = [
  ...['name', 'durable_name', 'filter_subject', 'deliver_policy', 'opt_start_seq', 'ack_policy', 'ack_wait'],
  ...['max_ack_pending', 'inactive_threshold', 'mem_storage', 'num_replicas'],
];

interface Call {
  readonly jetStream: JetStream;
  readonly message: Message;
  /** The tokens of the subject that its wildcards stand for. */
  readonly names: readonly string[];
  readonly request: Request;
}

/** Returns the answer, unless that is sent later or by another server. */
type Handler = (call: Call) => object | undefined;

const HANDLERS: Readonly<Record<Account, Readonly<Record<string, Handler>>>> = {
  $G: {
    INFO: ({ jetStream }) => {
      const storage = onlineServers(jetStream).reduce((sum, { storedBytes }) => sum + storedBytes, 0);
      const limits = { max_memory: -1, max_storage: -1, max_streams: -1, max_consumers: -1 };
      return { memory: 0, storage, streams: jetStream.meta.assignments.size, limits };
    },
    'STREAM.LIST': ({ jetStream }) => {
      const leaders = [...jetStream.meta.assignments.keys()].flatMap(
        (name) => leaderOf(jetStream, name) ?? [],
      );
      return {
        type: 'io.nats.jetstream.api.v1.stream_list_response',
        total: leaders.length,
        offset: 0,
        limit: 256,
        streams: leaders.map((one) => one.describe()),
      };
    },
    'STREAM.CREATE.*': (call) => create(call, configOf(queryOf(call.message))),
    'STREAM.UPDATE.*': ofStream(update),
    'STREAM.DELETE.*': ofStream((call, { config }) => {
      call.jetStream.meta.decide({ kind: 'stream', stream: config.name }, () =>
        answer(call, { success: true }),
      );
      return undefined;
    }),
    'STREAM.RESTORE.*': restore,
    'CONSUMER.CREATE.*.>': ofStream(createConsumer),
    'CONSUMER.DELETE.*.*': ofStream(deleteConsumer),
  },
  $SYS: {
    'META.LEADER.STEPDOWN': ({ jetStream: { meta }, message }) => meta.raft && stepDown(meta.raft, message),
    'SERVER.REMOVE': removeServer,
    'ACCOUNT.STREAM.MOVE.$G.*': ofStream(move),
  },
};

export function serveMetaApi(jetStream: JetStream): void {
  const { server, meta } = jetStream;
  for (const account of ['$G', '$SYS'] as const)
    for (const [pattern, handler] of Object.entries(HANDLERS[account])) {
      const filter = `$JS.API.${pattern}`;
      const take = (message: Message): void => {
        const names = message.subject.split('.').slice(filter.split('.').indexOf('*'));
        const call = {
          jetStream,
          message,
          names,
          request: { account, reply: message.reply, atMs: server.nowMs },
        };
        if (meta.isLeader) answer(call, handler(call));
        else if (meta.isLeaderless && account === '$G') answer(call, UNAVAILABLE);
      };
      jetStream.subscriptions.push(server.brokers[account].subscribe(filter, take));
    }
}

function answer({ jetStream, request }: Call, body: object | undefined): void {
  if (body !== undefined) jetStream.server.brokers[request.account].answer(request.reply, body);
}

function ofStream(handle: (call: Call, assignment: Assignment) => object | undefined): Handler {
  return (call) => {
    const assignment = call.jetStream.meta.assignmentOf(call.names[0]!);
    return assignment === undefined ? STREAM_NOT_FOUND : handle(call, assignment);
  };
}

/** The real leader has their state from periodic reports. */
function onlineServers({ server }: JetStream): JetStream[] {
  return [server, ...server.routes.servers].flatMap(({ jetStream }) => jetStream ?? []);
}

function leaderOf(jetStream: JetStream, stream: string): StreamReplica | undefined {
  const replicas = onlineServers(jetStream).map(({ replicas }) => replicas.get(stream));
  return replicas.find((replica) => replica?.isServing);
}

function configOf(given: Partial<StreamConfig>): StreamConfig {
  requireKnown('the settings of a stream', given, STREAM_SETTINGS);
  const { placement, ...others } = given;
  const set = Object.entries(others).filter(([, value]) => Boolean(value));
  const config = { ...STREAM_DEFAULTS, ...Object.fromEntries(set) } as typeof STREAM_DEFAULTS & StreamConfig;
  if (config.storage !== 'file' || config.retention === 'interest') notImplemented('this kind of stream');
  return (placement?.tags ?? []).length === 0 ? config : { ...config, placement };
}

function problemOf({ meta }: JetStream, config: StreamConfig): Refusal | undefined {
  if (meta.raft === undefined && config.num_replicas > 1)
    return refusal(10_074, 'replicas > 1 not supported in non-clustered mode', 500);
  if (config.max_age > 0 && config.duplicate_window > config.max_age)
    return refusal(10_052, 'duplicates window can not be larger then max age', 500);
  const taken = [...meta.assignments.values()].flatMap((other) =>
    other.config.name === config.name ? [] : other.config.subjects,
  );
  const overlaps = taken.some((one) => config.subjects.some((own) => matches(one, own) || matches(own, one)));
  return overlaps ? refusal(10_065, 'subjects overlap with an existing stream') : undefined;
}

function create({ jetStream, request }: Call, config: StreamConfig): object | undefined {
  const { meta, server } = jetStream;
  const existing = meta.assignmentOf(config.name);
  if (existing !== undefined) {
    if (request.content !== undefined || !isDeepStrictEqual(existing.config, config))
      return { error: refusal(10_058, 'stream name already in use with a different configuration') };
    meta.reassign(existing, {}, request);
    return undefined;
  }
  const hosts = problemOf(jetStream, config) ?? meta.place(config, config.num_replicas);
  if (!Array.isArray(hosts)) return { error: hosts };
  const created = new Date(server.process.nowMs()).toISOString();
  const group = meta.newGroupName(config.num_replicas);
  const assignment = { config, created, revision: 1, group, hosts, wanted: hosts };
  meta.decide({ kind: 'stream', stream: config.name, assignment, request, isNew: true });
  return undefined;
}

function update({ jetStream, message, request }: Call, before: Assignment): object | undefined {
  const config = configOf(queryOf(message));
  if (config.subjects.join() !== before.config.subjects.join()) notImplemented('a change of the subjects');
  const wanted = problemOf(jetStream, config) ?? hostsAfterUpdate(jetStream, before, config);
  if (!Array.isArray(wanted)) return { error: wanted };
  jetStream.meta.reassign(before, { config, wanted }, request);
  return undefined;
}

function hostsAfterUpdate(
  jetStream: JetStream,
  before: Assignment,
  config: StreamConfig,
): string[] | Refusal {
  const { meta, server } = jetStream;
  const count = config.num_replicas;
  const tags = config.placement?.tags;
  if (tags !== undefined && !isDeepStrictEqual(tags, before.config.placement?.tags)) {
    const hasTags = (name: string): boolean =>
      tags.every((tag) => server.routes.known.get(name)?.conf.tags.includes(tag));
    return meta.place(config, count, before.wanted.filter(hasTags));
  }
  if (count > before.config.num_replicas) return meta.place(config, count, before.wanted);
  const leader = leaderOf(jetStream, config.name)?.server.name;
  const rankOf = (name: string): number => Number(name === leader) + Number(meta.isOnline(name));
  if (count >= before.wanted.length) return [...before.wanted];
  return server.process.chance
    .shuffled(before.wanted)
    .sort((a, b) => rankOf(b) - rankOf(a))
    .slice(0, count);
}

function move({ jetStream: { meta }, message, request }: Call, before: Assignment): object | undefined {
  const { server = '' } = queryOf<{ server: string }>(message);
  if (!before.wanted.includes(server)) return { error: refusal(10_040, 'peer not a member') };
  const placed = meta.place(before.config, before.config.num_replicas + 1, before.wanted);
  if (!Array.isArray(placed)) return { error: placed };
  meta.reassign(before, { wanted: placed.filter((name) => name !== server) }, request);
  return undefined;
}

function restore(call: Call): object {
  const { jetStream, message, names } = call;
  const { server, meta } = jetStream;
  if (meta.assignmentOf(names[0]!) !== undefined)
    return { error: refusal(10_130, 'stream name already in use, cannot restore') };
  const config = configOf(queryOf<{ config: StreamConfig }>(message).config ?? {});
  const subject = `$JS.SNAPSHOT.RESTORE.${config.name}.${server.process.chance.bytes(6).toString('hex')}`;
  let received = '';
  const end = server.brokers.$G.subscribe(subject, ({ payload, reply }) => {
    received += payload;
    if (payload !== '')
      return void server.brokers.$G.publish({ subject: reply, reply: '', headers: '', payload: '' });
    end();
    const request = {
      ...call.request,
      reply,
      atMs: server.nowMs,
      content: JSON.parse(received) as StreamContent,
    };
    const last = { ...call, request };
    answer(last, meta.isLeader ? create(last, config) : UNAVAILABLE);
  });
  jetStream.subscriptions.push(end);
  return { deliver_subject: subject };
}

/** An ephemeral consumer runs on any replica that is not known to be offline, preferably a current one. */
function createConsumer(
  { jetStream, message, names, request }: Call,
  { wanted }: Assignment,
): object | undefined {
  const { meta, server } = jetStream;
  const [stream = '', name = ''] = names;
  const { config = {} } = queryOf<{ config: ConsumerConfig }>(message);
  requireKnown('the settings of a consumer', config, CONSUMER_SETTINGS);
  const isDurable = config.durable_name !== undefined;
  const startsAsModelled = ['all', 'by_start_sequence'].includes(config.deliver_policy ?? 'all');
  if (config.ack_policy !== (isDurable ? 'explicit' : 'none') || !startsAsModelled)
    notImplemented('this kind of consumer');
  const online = wanted.filter((host) => meta.isOnline(host));
  if (online.length === 0) return { error: refusal(10_005, 'no suitable peers for placement, peer offline') };
  const current = online.filter((host) => host === server.name || meta.raft?.isCaughtUp(host));
  const host = isDurable ? undefined : server.process.chance.pick(current.length > 0 ? current : online);
  meta.decide({ kind: 'consumer', stream, name, config, host, request });
  return undefined;
}

function deleteConsumer({ jetStream, names: [stream = '', name = ''], request }: Call): object | undefined {
  const host = onlineServers(jetStream).find(({ replicas }) => replicas.get(stream)?.consumers.has(name));
  if (host === undefined) return { error: refusal(10_014, 'consumer not found', 404) };
  jetStream.meta.decide({ kind: 'consumer', stream, name, host: host.server.name, request });
  return undefined;
}

function removeServer(call: Call): object | undefined {
  const { raft } = call.jetStream.meta;
  if (raft === undefined) return undefined;
  if (raft.isChangingVoters) return { error: refusal(10_202, 'cluster member change is in progress') };
  const { peer, peer_id: id } = queryOf<{ peer: string; peer_id: string }>(call.message);
  const name = raft.log.voters.find((voter) =>
    id === undefined ? voter === peer : call.jetStream.server.peerId(voter) === id,
  );
  if (name === undefined) return { error: refusal(10_044, 'server is not a member of the cluster') };
  raft.removeVoter(name, () => answer(call, { success: true }));
  return undefined;
}
