// Gives a metadata mirror (disks/mirror/) an image of the view, and every batch that the node receives.
//
// Invariant: an image includes every message that was delivered before `image` was called. A caller that
// follows first therefore misses nothing.

import { PredastoreError } from '../../base/core/errors.ts';
import type { BatchFollower, ViewFeed } from '../log/view-feed.ts';
import type { ViewImage } from '../view/view-image.ts';
import type { ViewMaintenance } from '../view/view-maintenance.ts';
import type { View } from '../view/view.ts';

interface ViewExportParts {
  readonly view: View;
  readonly feed: ViewFeed;
  readonly maintenance: Pick<ViewMaintenance, 'check'>;
  readonly signal: AbortSignal;
  /** Waits until the view has written every earlier commit. Throws if the node is fenced. */
  readonly catchUp: () => Promise<void>;
}

export interface ExportedView {
  readonly stream: string;
  readonly applied: number;
  /** See `ViewExport.generation`. */
  readonly generation: number;
  readonly image: ViewImage;
}

export class ViewExport {
  readonly #parts: ViewExportParts;

  constructor(parts: ViewExportParts) {
    this.#parts = parts;
  }

  /** Changes when the file of the view is replaced, for example to erase deleted KMS keys. */
  get generation(): number {
    return this.#parts.view.generation;
  }

  /** Returns the function that ends it. */
  follow(follower: BatchFollower): () => void {
    const { followers } = this.#parts.feed;
    followers.add(follower);
    return () => void followers.delete(follower);
  }

  /** The caller closes the image, soon. Throws for a view that is fenced or known to be damaged. */
  async image(): Promise<ExportedView> {
    const { view, feed, catchUp } = this.#parts;
    await feed.reachWritten(feed.position);
    await catchUp();
    if (view.damage !== undefined) throw new PredastoreError('metadata-corrupt', view.damage);
    const { stream, generation } = view;
    return { stream, generation, ...(await view.image()) };
  }

  /**
   * Verifies the file from which an image was read, and throws unless it is intact. Concurrent callers share
   * one verification.
   */
  async verify({ generation }: ExportedView): Promise<void> {
    const { view, maintenance, signal } = this.#parts;
    await maintenance.check(signal);
    signal.throwIfAborted();
    if (view.damage !== undefined) throw new PredastoreError('metadata-corrupt', view.damage);
    if (view.generation !== generation)
      throw new PredastoreError('metadata-unavailable', 'the view was replaced meanwhile');
  }
}
