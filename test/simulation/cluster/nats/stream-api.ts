// The requests of the JetStream API that the leader of a stream answers. Every server receives them.

import type { JetStream } from './jetstream.ts';
import { queryOf, refusal, requireKnown, type Message } from './message.ts';
import type { Raft } from './raft.ts';
import type { Purge } from './stream-copy.ts';
import type { StreamReplica } from './stream-replica.ts';

export const UNAVAILABLE = { error: refusal(10_008, 'JetStream system temporarily unavailable', 503) };
export const STREAM_NOT_FOUND = { error: refusal(10_059, 'stream not found', 404) };
const OFFLINE = { error: refusal(10_118, 'stream is offline', 500) };
/** A server that knows of no leader gives one this long to answer STREAM.INFO first. */
const ERROR_DELAY_MS = 500;
const CHUNK_BYTES = 128 * 1024;

type Answer = (body: object) => void;
type Handler = (replica: StreamReplica, request: Message, answer: Answer) => void;

const HANDLERS: Readonly<Record<string, Handler>> = {
  'MSG.GET': ({ copy }, request, answer) => {
    const query = queryOf<{ seq: number; last_by_subj: string; next_by_subj: string }>(request);
    requireKnown('STREAM.MSG.GET', query, ['seq', 'last_by_subj', 'next_by_subj']);
    const { seq = 0, last_by_subj: last, next_by_subj: next } = query;
    const bySequence = next === undefined ? copy.messages.get(seq) : copy.next(next, seq);
    const found = last === undefined ? bySequence : copy.last(last);
    if (found === undefined) return answer({ error: refusal(10_037, 'no message found', 404) });
    const { subject, sequence, headers, payload, storedMs } = found;
    const base64 = (text: string): string | undefined =>
      Buffer.from(text, 'latin1').toString('base64') || undefined;
    const time = new Date(storedMs).toISOString();
    answer({ message: { subject, seq: sequence, hdrs: base64(headers), data: base64(payload), time } });
  },

  'MSG.DELETE': ({ raft, copy }, request, answer) => {
    const { seq: sequence = 0 } = queryOf<{ seq: number }>(request);
    if (sequence > copy.lastSequence) return answer({ error: refusal(10_057, 'stream store EOF', 500) });
    raft.propose([{ kind: 'remove', sequence }], (removed) =>
      answer(removed > 0 ? { success: true } : { error: refusal(10_057, 'no message found', 500) }),
    );
  },

  PURGE: ({ raft }, request, answer) => {
    const query = queryOf<Purge>(request);
    requireKnown('STREAM.PURGE', query, ['filter', 'seq', 'keep']);
    if (raft.failure !== undefined) return answer({ error: refusal(10_051, raft.failure.message, 500) });
    raft.propose([{ ...query, kind: 'purge' }], (purged) => answer({ success: true, purged }));
  },

  'LEADER.STEPDOWN': ({ raft, isReplicated }, request, answer) =>
    answer(isReplicated ? stepDown(raft, request) : { success: true }),

  SNAPSHOT: (replica, request, answer) => {
    const subject = queryOf<{ deliver_subject: string }>(request).deliver_subject!;
    const content = JSON.stringify(replica.copy.save());
    answer(replica.describe());
    // The last chunk is empty.
    for (let at = 0; at < content.length + CHUNK_BYTES; at += CHUNK_BYTES)
      replica.server.brokers.$G.publish({
        subject,
        reply: '',
        headers: '',
        payload: content.slice(at, at + CHUNK_BYTES),
      });
  },
};

export function stepDown(raft: Raft<unknown, unknown>, request: Message): object {
  const preferred = queryOf<{ placement: { preferred?: string } }>(request).placement?.preferred;
  if (preferred !== undefined && (preferred === raft.leader || !raft.log.voters.includes(preferred)))
    return { error: refusal(10_005, `no suitable peers for placement: ${preferred} cannot take over`) };
  raft.stepDown(preferred === undefined ? undefined : [preferred]);
  return { success: true };
}

export function serveStreamApi(jetStream: JetStream): void {
  const broker = jetStream.server.brokers.$G;
  const serve = (verb: string, handle: (stream: string, request: Message, answer: Answer) => void): void => {
    const take = (request: Message): void =>
      handle(request.subject.split('.').at(-1)!, request, (body) => broker.answer(request.reply, body));
    jetStream.subscriptions.push(broker.subscribe(`$JS.API.STREAM.${verb}.*`, take));
  };
  serve('INFO', (stream, request, answer) => answerInfo(jetStream, stream, request, answer));
  for (const [verb, handler] of Object.entries(HANDLERS))
    serve(verb, (stream, request, answer) => {
      const { meta, replicas } = jetStream;
      const replica = replicas.get(stream);
      if (meta.isLeaderless || replica?.raft.isLeaderless === true) answer(UNAVAILABLE);
      else if (replica?.isServing === true) handler(replica, request, answer);
      else if (meta.isLeader && meta.assignmentOf(stream) === undefined) answer(STREAM_NOT_FOUND);
    });
}

/** A leader answers even while the meta group has none, and without a leader every replica does. */
function answerInfo(jetStream: JetStream, stream: string, request: Message, answer: Answer): void {
  const { meta, replicas, server } = jetStream;
  const replica = replicas.get(stream);
  const assignment = meta.assignmentOf(stream);
  const answerLate = (body: object): void => void server.process.after(ERROR_DELAY_MS, () => answer(body));
  if (replica !== undefined && (replica.isServing || replica.raft.isLeaderless))
    answer(replica.describe(queryOf<{ subjects_filter: string }>(request).subjects_filter));
  else if (meta.isLeaderless) answerLate(UNAVAILABLE);
  else if (!meta.isLeader) return;
  else if (assignment === undefined) answer(STREAM_NOT_FOUND);
  else if (!assignment.hosts.some((name) => meta.isOnline(name))) answerLate(OFFLINE);
}
