// Decides whether a node has room for the first copy of the full-copy blobs that it receives.
//
// Those copies ignore the weights of the ring, so a node with busy clients would fill up before the others.
// The survey asks the nodes for their free space in the background, and only while such blobs are written.

import { sumOf } from '../../base/core/amounts.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { AskNode } from '../../cluster/health/observe.ts';
import type { Clock } from '../../base/platform/clock.ts';
import type { Logger } from '../../base/platform/log.ts';
import { supervise } from '../../base/platform/task.ts';

const SURVEY_INTERVAL_MS = 30_000;
/** A node is much fuller than the others if its free fraction is below this share of their average. */
const FREE_SHARE_MIN = 0.5;

export interface SurveyParts {
  /** The nodes that take new shards. */
  readonly nodes: () => readonly NodeId[];
  /** The free fraction below which a node refuses shards. */
  readonly fullFraction: number;
  readonly ask: AskNode;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly logger: Logger;
}

export class FreeSpaceSurvey {
  readonly #parts: SurveyParts;
  #crowded: ReadonlySet<NodeId> = new Set();
  #surveyedMs = -Infinity;

  constructor(parts: SurveyParts) {
    this.#parts = parts;
  }

  /** Answers from the last survey, without waiting. A node that has not reported is assumed to have room. */
  hasRoom(node: NodeId): boolean {
    const nowMs = this.#parts.clock.monotonicMs();
    if (nowMs - this.#surveyedMs >= SURVEY_INTERVAL_MS) {
      this.#surveyedMs = nowMs;
      supervise(this.#survey(), this.#parts.logger, 'asking the nodes for their free space');
    }
    return !this.#crowded.has(node);
  }

  async #survey(): Promise<void> {
    const { nodes, ask, fullFraction } = this.#parts;
    const answers = await Promise.all(
      nodes().map(async (id) => ({ id, free: (await ask(id, 'AdminStatus'))?.free_fraction })),
    );
    const reports = answers.flatMap(({ id, free }) => (free === undefined ? [] : { id, free }));
    const total = sumOf(reports, ({ free }) => free);
    const others = Math.max(1, reports.length - 1);
    const crowded = reports.filter(
      ({ free }) => free < Math.max(fullFraction, (FREE_SHARE_MIN * (total - free)) / others),
    );
    this.#crowded = new Set(crowded.map(({ id }) => id));
  }
}
