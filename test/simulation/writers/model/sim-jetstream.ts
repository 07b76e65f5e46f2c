// What JetStream answers: its requests in their wire form, over the streams of simulated servers.

import type { SeededChance } from '../../../support/seeded-chance.ts';
import { headerOf, type Refusal } from '../../cluster/nats/message.ts';
import type { Operation, Stored, StreamConfig } from '../../cluster/nats/stream-copy.ts';
import { matches } from '../../cluster/nats/subjects.ts';
import { EPOCH_MS, type SimTime } from '../../sim-time.ts';
import { toStored, type ClientMessage } from './client-message.ts';
import { SimConsumers } from './sim-consumers.ts';
import type { SimServer, SimServers } from './sim-servers.ts';

const GROUP = 'S-R3F-sim';
const ACCOUNT = 'SIM';
const UNLIMITED = { max_memory: -1, max_storage: -1, max_streams: -1, max_consumers: -1 };
/** Which stream takes what is published there. */
const STREAMS = { '$KV.s3.>': 'KV_s3', 's3.journal.repair.>': 'S3_REPAIR' };

export interface Request extends ClientMessage {
  readonly reply: string;
  /** The other messages of a batch that this one commits. */
  readonly batch: readonly ClientMessage[];
}

export type Answer = (from: SimServer, to: string, data: string) => void;

interface Call {
  readonly server: SimServer;
  readonly stream: string;
  readonly query: Record<string, never>;
  readonly answer: (data: object) => void;
  /** Has the quorum agree before it answers. */
  readonly agree: (operation: Operation, answered: (result: number) => object) => void;
}

export class SimJetStream {
  readonly consumers: SimConsumers;
  readonly #time: SimTime;
  readonly #servers: SimServers;
  readonly #answer: Answer;
  /** The creation time of each stream. Several nodes may create one at the same time. */
  readonly #created = new Map<string, string>();

  constructor(
    time: SimTime,
    servers: SimServers,
    parts: { answer: Answer; consumers: SimConsumers; chance: SeededChance },
  ) {
    this.#time = time;
    this.#servers = servers;
    this.#answer = parts.answer;
    this.consumers = parts.consumers;
  }

  /** If false, the reply is lost. */
  hear(home: SimServer, request: Request): boolean {
    const { subject, reply, payload } = request;
    if (subject === '$SYS.REQ.USER.INFO') {
      this.#answer(home, reply, JSON.stringify({ data: { account: ACCOUNT } }));
      return true;
    }
    if (subject.startsWith('$SYS.')) return this.#tellTerms(home, request);
    if (subject.startsWith('$JS.API.CONSUMER.MSG.NEXT.')) {
      this.consumers.pull(home, subject.split('.').at(-1)!, { reply, pull: JSON.parse(payload.toString()) });
      return true;
    }
    const leaders = this.#servers.leadersFor(home);
    for (const leader of leaders) {
      if (subject.startsWith('$JS.API.')) this.#serve(leader, request);
      else this.#append(leader, request);
    }
    if (leaders.length > 0) return true;
    if (!subject.startsWith('$JS.API.')) return false;
    // How each of them sees the stream, which may be long ago.
    if (subject.startsWith('$JS.API.STREAM.INFO.'))
      for (const server of this.#servers.all)
        if (this.#servers.reaches(home, server)) this.#serve(server, request);
    return true;
  }

  #tellTerms(home: SimServer, { subject, reply }: Request): boolean {
    const wanted = subject.split('.')[3]!;
    for (const server of this.#servers.all) {
      if (!this.#servers.reaches(home, server) || (wanted !== 'PING' && wanted !== server.id)) continue;
      const { isLeader, term, applied, proposals } = server;
      const state = {
        ...{ state: isLeader ? 'LEADER' : 'FOLLOWER', term, quorum_needed: 2 },
        ...{ pindex: applied + proposals.length, applied },
      };
      const told = { server: { name: server.name, id: server.id }, data: { [ACCOUNT]: { [GROUP]: state } } };
      this.#answer(server, reply, JSON.stringify(told));
    }
    return true;
  }

  #append(leader: SimServer, { reply, batch, ...last }: Request): void {
    const [, stream] = Object.entries(STREAMS).find(([filter]) => matches(filter, last.subject))!;
    const messages = [...batch, last].map(toStored);
    const copy = leader.stream(stream);
    const answer = (data: object): void => {
      if (reply !== '') this.#answer(leader, reply, JSON.stringify({ stream, ...data }));
    };
    const atMs = EPOCH_MS + this.#time.nowMs;
    const id = last.headers?.get('Nats-Msg-Id') ?? '';
    const underway = leader.underway(stream);
    const known = id === '' ? undefined : copy.storedAs(id, atMs);
    if (known !== undefined) return answer({ seq: known, duplicate: true });
    if (id !== '' && underway.some((message) => headerOf(message, 'Nats-Msg-Id') === id))
      return answer({ error: { code: 409, err_code: 10_158, description: 'message id is in process' } });
    const error = copy.refusalOf(messages, underway);
    if (error !== undefined) return answer({ error });
    const done = (seq: number): void =>
      answer({ seq, ...(batch.length > 0 && { batch: 'b', count: messages.length }) });
    this.#servers.propose(leader, { stream, operation: { kind: 'append', messages, atMs }, done });
  }

  #serve(server: SimServer, { subject, payload, reply }: Request): void {
    const [, , noun, verb, ...rest] = subject.split('.');
    const stream = rest[noun === 'STREAM' && verb === 'MSG' ? 1 : 0] ?? '';
    const answer = (data: object): void => this.#answer(server, reply, JSON.stringify(data));
    const call: Call = {
      server,
      stream,
      query: payload.length === 0 ? {} : JSON.parse(payload.toString()),
      answer,
      agree: (operation, answered) =>
        this.#servers.propose(server, { stream, operation, done: (result) => answer(answered(result)) }),
    };
    const serve = this.#verbs[`${noun} ${verb}`];
    if (serve === undefined) throw new Error(`the simulated JetStream knows no ${subject}`);
    const isThere = server.stream(stream).settings !== undefined || noun === 'INFO' || verb === 'CREATE';
    if (isThere) serve(call);
    else
      answer({ error: { code: 404, err_code: 10_059, description: 'stream not found' } satisfies Refusal });
  }

  readonly #verbs: Readonly<Record<string, (call: Call) => void>> = {
    'INFO undefined': ({ answer }) => answer({ storage: 0, limits: UNLIMITED }),
    'STREAM INFO': ({ server, stream, query, answer }) =>
      answer(this.#info(server, stream, query['subjects_filter'])),
    'STREAM CREATE': (call) => this.#configure(call, call.server.stream(call.stream).settings?.config),
    'STREAM UPDATE': (call) => this.#configure(call),
    'STREAM PURGE': ({ query, agree }) =>
      agree({ ...(query as object), kind: 'purge' }, (purged) => ({ success: true, purged })),
    'STREAM MSG': ({ server, stream, query, answer }) => {
      const copy = server.stream(stream);
      const { last_by_subj: last, next_by_subj: next, seq } = query;
      const found = last === undefined ? copy.next(next!, seq!) : copy.last(last);
      if (found !== undefined) answer({ message: wireOf(found) });
      else answer({ error: { code: 404, err_code: 10_037, description: 'no message found' } });
    },
    'CONSUMER CREATE': ({ stream, query, answer }) => {
      const { name, opt_start_seq: start } = query['config'] as never as {
        name: string;
        opt_start_seq: number;
      };
      const leader = this.consumers.add(name, stream, start);
      answer({ name, stream_name: stream, config: query['config'], cluster: { leader } });
    },
    'CONSUMER DELETE': ({ answer }) => answer({ success: true }),
  };

  /** A stream that exists keeps its configuration if it is created again. */
  #configure({ server, stream, query, agree }: Call, config: StreamConfig = query as never): void {
    const created = this.#created.get(stream) ?? new Date(EPOCH_MS + this.#time.nowMs).toISOString();
    this.#created.set(stream, created);
    const settings = { config, created, revision: 0 };
    agree({ kind: 'configure', settings }, () => this.#info(server, stream));
  }

  #info(server: SimServer, stream: string, filter?: string): object {
    const copy = server.stream(stream);
    const others = this.#servers.all.filter((other) => other !== server);
    return {
      config: copy.config,
      created: copy.settings!.created,
      state: {
        messages: copy.messages.size,
        bytes: copy.messages.size,
        first_seq: copy.firstSequence,
        last_seq: copy.lastSequence,
        ...(filter !== undefined && {
          subjects: Object.fromEntries(copy.subjects(filter)),
        }),
      },
      cluster: {
        raft_group: GROUP,
        ...(server.isLeader && { leader: server.name }),
        replicas: others.map(({ name }) => ({ name, current: true, active: 0 })),
      },
    };
  }
}

function wireOf({ sequence, payload, headers, storedMs }: Stored): object {
  return {
    seq: sequence,
    data: base64Of(payload),
    time: new Date(storedMs).toISOString(),
    ...(headers !== '' && { hdrs: base64Of(headers) }),
  };
}

function base64Of(bytes: string): string {
  return Buffer.from(bytes, 'latin1').toString('base64');
}
