// Asks the other members to confirm that no record uses a shard before this node deletes it.
//
// Deleting a shard cannot be undone, so it must not depend on one view. Each member looks the shard up in its
// own view.
//
// Invariant: a shard is confirmed only if a majority of the members answered, and no view that answered uses
// it.

import { count, fields, list, text, type TypeOf } from '../../contracts/stored-fields.ts';
import { PredastoreError } from '../../base/core/errors.ts';
import { nodeId, parseWriteId } from '../../base/core/ids.ts';
import { METADATA_RETRY_TIMEOUT_MS } from '../../base/core/limits.ts';
import type { ShardKey } from '../../base/core/shard-key.ts';
import type { MetadataLog } from '../log/metadata-log.ts';
import { ViewPoll, type PollParts } from './view-poll.ts';

/** A node has to look up this many before the question times out. */
const SHARDS_PER_QUESTION = 500;

const question = fields({ node: count, shards: list(fields({ writeId: text, index: count }, {})) }, {});
type Question = TypeOf<typeof question>;

export interface DeletionQuorumParts extends PollParts {
  readonly log: Pick<MetadataLog, 'extent'>;
}

export class DeletionQuorum {
  readonly #parts: DeletionQuorumParts;
  /** An answer lists the positions, within the question, of the shards that are in use. */
  readonly #poll: ViewPoll<Question, readonly number[]>;

  constructor(parts: DeletionQuorumParts) {
    const { blobs } = parts.view;
    this.#parts = parts;
    this.#poll = new ViewPoll(parts, {
      subject: 's3.unused',
      question,
      answer: list(count),
      answerOf: async ({ node, shards }) => {
        const keys = shards.map(({ writeId, index }) => ({ writeId: parseWriteId(writeId), index }));
        const uses = await blobs.usesOf(keys, nodeId(node));
        if (blobs.hasUnreadable || uses.includes('changing')) return undefined;
        return uses.flatMap((use, at) => (use === 'used' ? at : []));
      },
    });
  }

  /**
   * Returns those of this node's shards that may be deleted. Rejects with `metadata-unavailable` without a
   * quorum.
   */
  async confirmUnused(keys: readonly ShardKey[]): Promise<readonly ShardKey[]> {
    const confirmed: ShardKey[] = [];
    for (let at = 0; at < keys.length; at += SHARDS_PER_QUESTION)
      confirmed.push(...(await this.#confirm(keys.slice(at, at + SHARDS_PER_QUESTION))));
    return confirmed;
  }

  close(): void {
    this.#poll.close();
  }

  async #confirm(shards: readonly ShardKey[]): Promise<readonly ShardKey[]> {
    const { self, log, logger } = this.#parts;
    const { own, answers, members, quorum } = await this.#poll.ask(
      await log.extent(),
      { node: self, shards },
      (received, needed) => received.length >= needed,
    );
    if (own === undefined || answers.length < quorum) {
      throw new PredastoreError(
        'metadata-unavailable',
        `shards are deleted only when this node and ${quorum} of the ${members} members confirm it; ${answers.length} answered`,
      );
    }
    const objections = new Map<number, number>();
    for (const at of answers.flat()) objections.set(at, (objections.get(at) ?? 0) + 1);
    const kept = shards.filter((_shard, at) => objections.has(at) && !own.includes(at));
    if (kept.length > 0)
      logger.warn('Kept shards that the views of other nodes still use', { shards: kept.length });
    await this.#judgeOwnView(
      shards.filter((_shard, at) => (objections.get(at) ?? 0) >= quorum && !own.includes(at)),
    );
    return shards.filter((_shard, at) => !objections.has(at) && !own.includes(at));
  }

  /**
   * The majority uses these shards. Either a record named them while the nodes answered, or this view is
   * wrong.
   */
  async #judgeOwnView(disputed: readonly ShardKey[]): Promise<void> {
    const { self, log, feed, view } = this.#parts;
    if (disputed.length === 0 || !(await feed.isWrittenWithin(await log.extent(), METADATA_RETRY_TIMEOUT_MS)))
      return;
    if ((await view.blobs.usesOf(disputed, self)).some((use) => use === 'unused' || use === 'queued'))
      view.corruption ??= 'It lacks references to shards that the majority of the nodes have';
  }
}
