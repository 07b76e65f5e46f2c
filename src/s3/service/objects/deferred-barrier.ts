// Authorizes a small PUT that has not passed its barrier yet (`defersBarrier` in access/current-view.ts).
//
// A dedicated metadata barrier would be a large part of the cost of a small PUT. A small PUT is therefore
// authorized twice: first against the local view as it is, and again after its barrier, before the commit. By
// then another request's commit has usually served as that barrier. While this node is the only writer, the
// PUT's own commit serves, because it is conditional on the stream ending where the view does.
//
// Invariant: a refusal is final only on a view that is known to be current.

import { settled } from '../../../base/platform/task.ts';
import type { DeferredAccess } from '../../../objects/object-store.ts';
import { isRefusal } from '../access/current-view.ts';
import type { LocalView } from '../handler.ts';

type Barrier = ReturnType<LocalView['barrier']>;

export class DeferredBarrier {
  readonly #barrier: Barrier;

  /** `isLone`: the node runs no other PUT. */
  constructor(barrier: Barrier, isLone: boolean) {
    this.#barrier = isLone && !barrier.isSoleWriter() ? started(barrier) : barrier;
  }

  /** Runs `authorize` on the view as it is, and after a refusal again on a current one. */
  async authorizeEarly<Admission>(authorize: () => Promise<Admission>): Promise<Admission> {
    try {
      return await authorize();
    } catch (error) {
      if (!isRefusal(error)) throw error;
      await this.#barrier.pass();
      return authorize();
    }
  }

  /** The second authorization, which the object store asks for once the body is stored. */
  authorizeAtCommit(authorize: () => Promise<void>): DeferredAccess {
    const barrier = this.#barrier;
    const confirm = async (): Promise<void> => {
      await barrier.pass();
      await authorize();
    };
    const confirmWithCommit = async (): Promise<number | undefined> => {
      const asOf = barrier.probableEnd();
      try {
        if (asOf !== undefined) {
          await authorize();
          return asOf;
        }
      } catch (error) {
        if (!isRefusal(error)) throw error;
      }
      await confirm();
      return undefined;
    };
    return { confirm, confirmWithCommit };
  }
}

/** A lone PUT cannot use another commit as its barrier, so it starts one during the shard writes. */
function started(barrier: Barrier): Barrier {
  const passing = (async (): Promise<void> => barrier.pass())();
  settled(passing, 'a PUT that fails earlier does not wait for its barrier');
  return { pass: () => passing, isSoleWriter: () => false, probableEnd: () => undefined };
}
