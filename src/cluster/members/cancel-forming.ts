// Takes the first node back to being the only metadata member when the step to three members cannot finish.
//
// Invariants:
//   1. The step is cancelled only while the metadata has not moved, so the old store has every record.
//   2. The record is written last. Until then, a start repeats the step.
//   3. The record keeps `carriedFrom`, because one without it never replaces one with it (cluster-layout.ts).

import { rename, rm } from 'node:fs/promises';
import { withoutUndefined } from '../../contracts/config/schema.ts';
import { pathExists } from '../../base/platform/if-exists.ts';
import type { ClusterRecord } from '../../contracts/cluster-record.ts';
import { invalidConfig } from '../../base/core/errors.ts';
import type { NodeId } from '../../base/core/ids.ts';
import type { DataDirectory } from '../../storage/data-directory/data-directory.ts';
import { moveAside } from '../../storage/data-directory/move-aside.ts';
import { discardCarriedStreams } from '../nats-server/carried-streams.ts';
import { natsStoreOf } from '../nats-server/nats-conf.ts';
import { isSingleServerStore, storesMovedAside } from '../nats-server/single-server-store.ts';
import type { Clock } from '../../base/platform/clock.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { writeLayoutCopy } from '../layout/layout-copy.ts';
import { memberStateOf } from './member-plan.ts';
import { nextChangeTime } from '../layout/machines.ts';

/** Whether this is the first node of a step to three members, and has not carried the metadata over yet. */
export function canCancelForming(record: ClusterRecord, id: NodeId, directory: DataDirectory): boolean {
  const { change, carriedFrom } = memberStateOf(record);
  if (change?.forming !== true || carriedFrom?.node !== id) return false;
  return pathExists(directory.restoreMarker) || isSingleServerStore(natsStoreOf(directory.nats));
}

/** The node and its NATS server must be stopped. Returns the nodes that do not become members. */
export async function cancelForming(
  record: ClusterRecord,
  directory: DataDirectory,
  clock: Clock,
): Promise<readonly number[]> {
  await putSingleStoreBack(directory, clock);
  await discardCarriedStreams(directory.nats);
  await rm(directory.restoreMarker, { force: true });
  const { change, ...state } = memberStateOf(record);
  const adding = change?.adding ?? [];
  await writeLayoutCopy(directory, {
    ...record,
    epoch: record.epoch + 1,
    changed: nextChangeTime(record, clock.nowMs()),
    machines: record.machines.map((machine) =>
      adding.includes(machine.id) ? withoutUndefined({ ...machine, nats: undefined }) : machine,
    ),
    // The step would otherwise begin again by itself, and may fail in the same way.
    metadata: { ...state, excluded: [...state.excluded, ...adding] },
  });
  return adding;
}

async function putSingleStoreBack({ nats }: DataDirectory, clock: Clock): Promise<void> {
  const store = natsStoreOf(nats);
  if (isSingleServerStore(store)) return;
  const single = (await storesMovedAside(nats)).findLast(isSingleServerStore);
  if (single === undefined) {
    throw invalidConfig(
      `the step to three metadata members cannot be cancelled, because ${store}.aside-* is gone. Start one of the new members.`,
    );
  }
  if (pathExists(store)) await moveAside(store, clock);
  await rename(single, store);
  await systemFiles.syncDirectory(nats);
}
