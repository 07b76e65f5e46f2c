// Sends one kind of question to the views of all members, and answers it for this node's view.
//
// Every question names a stream and a position in it. A view answers only if it is intact, follows that
// stream and has that position on disk; otherwise it abstains. Nodes of earlier versions do not listen, which
// counts as abstaining.

import type { BusConnection } from '../../net/bus/connection.ts';
import { json, PeerEndpoint, type Subscription } from '../../net/bus/peer-endpoint.ts';
import { count, fields, text, type Check, type TypeOf } from '../../contracts/stored-fields.ts';
import { messageOf } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import { METADATA_REQUEST_TIMEOUT_MS } from '../../base/core/limits.ts';
import { lagFree, type Timer } from '../../base/platform/clock.ts';
import type { Runtime } from '../../base/platform/runtime.ts';
import type { ViewFeed } from '../log/view-feed.ts';
import type { View } from '../view/view.ts';

/** How long a view may take to reach the position: two transactions on a slow disk (view/view-writer.ts). */
const REACH_TIMEOUT_MS = 5_000;
/** Gives the other nodes of a slow cluster time to wait for their views and still answer. */
const POLL_TIMEOUT_MS = REACH_TIMEOUT_MS + METADATA_REQUEST_TIMEOUT_MS;
/** How long the remaining nodes are waited for once the answers suffice. */
const STRAGGLER_MS = 200;

const place = fields({ stream: text, position: count }, {});
type Place = TypeOf<typeof place>;

export interface PollParts extends Pick<Runtime, 'clock' | 'logger'> {
  readonly connection: Pick<BusConnection, 'ask' | 'subscribe'>;
  readonly self: NodeId;
  readonly view: View;
  readonly feed: Pick<ViewFeed, 'isWrittenWithin'>;
}

export interface PollKind<Question, Answer> {
  /** Questions go to `<subject>.<node id>`. */
  readonly subject: string;
  readonly question: Check<Question>;
  readonly answer: Check<Answer>;
  /** Called when the view has reached the position. Undefined abstains. */
  readonly answerOf: (
    question: Question,
    position: number,
  ) => Answer | undefined | Promise<Answer | undefined>;
}

export interface PollResult<Answer> {
  /** This node's answer, also if it is not a member yet. */
  readonly own: Answer | undefined;
  /** The answers of the members, including this node. */
  readonly answers: readonly Answer[];
  readonly members: number;
  /** The smallest majority of the members. */
  readonly quorum: number;
}

export class ViewPoll<Question extends object, Answer> {
  readonly #parts: PollParts;
  readonly #kind: PollKind<Question, Answer>;
  readonly #endpoint: PeerEndpoint<Place & Question, { readonly answer?: Answer }>;
  readonly #subscription: Subscription;

  constructor(parts: PollParts, kind: PollKind<Question, Answer>) {
    this.#parts = parts;
    this.#kind = kind;
    this.#endpoint = new PeerEndpoint({
      subject: kind.subject,
      request: json<Place & Question>((value) => place(value) ?? kind.question(value)),
      reply: json(fields({}, { answer: kind.answer })),
      timeoutMs: POLL_TIMEOUT_MS,
    });
    this.#subscription = this.#endpoint.at(parts.self).serve(parts.connection, async (request) => {
      const answer = await this.#answer(request.stream, request.position, request);
      return answer === undefined ? {} : { answer };
    });
  }

  /**
   * Resolves when every member has answered or timed out, or shortly after `suffice` says that the answers
   * are enough.
   */
  async ask(
    position: number,
    question: Question,
    suffice: (answers: readonly Answer[], quorum: number) => boolean,
  ): Promise<PollResult<Answer>> {
    const { self, view, clock } = this.#parts;
    const { stream } = view;
    const known = view.decoded.nodes().map(({ id }) => id);
    // A new cluster has no members until its first node has registered.
    const members = known.length === 0 ? [self] : known;
    const quorum = Math.floor(members.length / 2) + 1;
    const request = { stream, position, ...question };
    const own = this.#answer(stream, position, question);
    const answers: Answer[] = [];
    let timer: Timer | undefined;
    const answered = new Promise<void>((resolve, reject) => {
      const asked = members.map(async (node) => {
        const answer = await (node === self ? own : this.#askNode(node, request));
        if (answer !== undefined) answers.push(answer);
        if (suffice(answers, quorum)) timer ??= lagFree(clock).after(STRAGGLER_MS, resolve);
      });
      Promise.all(asked).then(() => resolve(), reject);
    });
    const [ownAnswer] = await Promise.all([own, answered]).finally(() => timer?.cancel());
    return { own: ownAnswer, answers: [...answers], members: members.length, quorum };
  }

  close(): void {
    this.#subscription.unsubscribe();
  }

  async #askNode(node: NodeId, request: Place & Question): Promise<Answer | undefined> {
    const { connection, logger } = this.#parts;
    try {
      return (await this.#endpoint.at(node).ask(connection, request)).answer;
    } catch (error) {
      logger.debug('A node did not answer a question about its view', {
        member: node,
        reason: messageOf(error),
      });
      return undefined;
    }
  }

  async #answer(stream: string, position: number, question: Question): Promise<Answer | undefined> {
    const { view, feed } = this.#parts;
    const canVote = (): boolean =>
      view.stream === stream && view.fence === '' && view.damage === undefined && view.isDurable;
    if (!canVote() || !(await feed.isWrittenWithin(position, REACH_TIMEOUT_MS)) || !canVote())
      return undefined;
    const answer = await this.#kind.answerOf(question, position);
    // Computing the answer may have found corruption.
    return canVote() ? answer : undefined;
  }
}
