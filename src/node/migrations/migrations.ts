// Brings the metadata of an earlier release up to date, before the node serves. The rest of the program can
// therefore assume the cluster version `MINIMUM_VERSION`.
//
// Invariants:
//   1. Nothing changes until the other nodes have shown that they support that version.
//   2. Every step can be interrupted and repeated, and several nodes may take it at once.
//   3. The steps run at every start, and do nothing if they are done. A node may return long after the others
//      have taken them, and an old backup brings its version back.

import type { Runtime } from '../../base/platform/runtime.ts';
import { withStartupRetry } from '../../base/platform/startup-retry.ts';
import { requireSupportedPeers, type Peer, type PeerParts } from './peer-releases.ts';
import { storeRecoveryMark, type MarkParts } from './recovery-mark.ts';

type MigrationParts = PeerParts & MarkParts;

interface Migration {
  /** Names the step in the log. */
  readonly what: string;
  /** `peers` is empty if the cluster had the version already. */
  readonly run: (parts: MigrationParts, peers: readonly Peer[]) => Promise<void>;
}

/** In the order in which they run. */
const MIGRATIONS: readonly Migration[] = [
  // It comes first, because no node looks for the marks of the others once the version is raised.
  { what: 'storing the mark of a provisional recovery', run: storeRecoveryMark },
  { what: 'raising the cluster version', run: ({ metadata }) => metadata.version.raise() },
];

/** The view must have caught up, and must not be fenced. */
export async function migrate(
  parts: MigrationParts,
  runtime: Pick<Runtime, 'clock' | 'logger' | 'random'>,
): Promise<void> {
  const peers = await withStartupRetry(runtime, 'asking for the releases of the other nodes', () =>
    requireSupportedPeers(parts, runtime),
  );
  for (const { what, run } of MIGRATIONS) await withStartupRetry(runtime, what, () => run(parts, peers));
}
