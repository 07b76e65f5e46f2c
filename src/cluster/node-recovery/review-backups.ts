// Chooses the metadata backup that a rebuild would use, and refuses one of another cluster.

import { stat } from 'node:fs/promises';
import { selfDescription } from '../layout/config-conflicts.ts';
import { latestFirst, type HistoryState } from '../../metadata/recovery/history-order.ts';
import { messageOf, systemCodeOf } from '../../base/core/errors.ts';
import { systemFiles } from '../../base/platform/files.ts';
import { ifExists } from '../../base/platform/if-exists.ts';
import { BackupDirectory } from '../../objects/recovery/backup-directory.ts';
import { verifyBackup, type VerifiedBackup } from '../../objects/recovery/backup-loader.ts';
import { counted } from '../../base/core/amounts.ts';
import { recoveryFile } from './recovery-request.ts';
import { copiesOf, diskStatesOf, type StoppedNode } from './shard-metadata.ts';
import { refusal, type Review } from './review.ts';

/** The newest whole backup of each place that the operator names. `clusterId` is that of this node. */
export async function namedBackups(
  review: Review,
  clusterId: string | undefined,
  node: StoppedNode,
): Promise<readonly VerifiedBackup[]> {
  const backups: VerifiedBackup[] = [];
  for (const place of review.options.backups) {
    const files = await filesAt(review, place, await diskStatesOf([node])).catch((error: unknown) => {
      if (systemCodeOf(error) !== 'EACCES') throw error;
      throw refusal(
        `the user of the node cannot read ${place}`,
        'Copy the backup to a directory that this user can read, and name that with --backup',
      );
    });
    const problems: string[] = [];
    const backup = await firstWhole(files, problems);
    if (backup === undefined)
      throw refusal(
        `${place} holds no usable metadata backup${problems.length === 0 ? '' : ` (${problems.join('; ')})`}`,
        'Name a file metadata-*.copy that the user of the node can read, or its directory',
      );
    requireOwn(review, backup, clusterId);
    review.found.push(...problems);
    backups.push(backup);
  }
  return backups;
}

async function filesAt(
  { runtime }: Review,
  place: string,
  disks: readonly HistoryState[],
): Promise<readonly { readonly path: string }[]> {
  const found = await ifExists(stat(place));
  if (found === undefined) throw refusal(`${place} does not exist`, 'Check --backup');
  if (!found.isDirectory()) return [{ path: place }];
  const copies = await new BackupDirectory(place, systemFiles).copies();
  return latestFirst(copies, (copy) => copy, runtime.clock.nowMs(), disks);
}

/** With --rebuild, a named backup is the operator's choice. Otherwise the newest one is used. */
export async function bestBackup(
  review: Review,
  named: readonly VerifiedBackup[],
  node: StoppedNode,
): Promise<VerifiedBackup | undefined> {
  const { directory, options, found } = review;
  const candidates: (VerifiedBackup | undefined)[] = [...named];
  if (!options.rebuilds || named.length === 0) {
    const earlier = recoveryFile(directory, 'backup');
    candidates.push(await firstWhole(await copiesOf([node]), found));
    if ((await ifExists(stat(earlier))) !== undefined)
      candidates.push(await firstWhole([{ path: earlier }], found));
  }
  const usable = candidates.filter((one) => one !== undefined);
  const disks = await diskStatesOf([node]);
  const [best] = latestFirst(usable, ({ summary }) => summary, review.runtime.clock.nowMs(), disks);
  if (best === undefined) return undefined;
  const { takenMs, records, applied } = best.summary;
  found.push(
    `a backup of ${new Date(takenMs).toISOString()} with ${counted(records, 'record')} up to change ${applied}: ${best.path}`,
  );
  found.push(
    ...datedLater(
      best,
      usable.map(({ path, summary }) => ({ ...summary, path })),
    ),
  );
  return best;
}

/** Such a backup had a wrong clock, unless the stream went back and nothing shows that. */
function datedLater(
  chosen: VerifiedBackup,
  others: readonly { readonly path: string; readonly takenMs?: number }[],
): readonly string[] {
  const later = others.find(({ takenMs = 0 }) => takenMs > chosen.summary.takenMs);
  if (later === undefined) return [];
  return [
    `a backup with a later date that is earlier in the metadata: ${later.path}. If you went back to an archive before that date, choose it with --rebuild --backup`,
  ];
}

async function firstWhole(
  files: readonly { readonly path: string; readonly takenMs?: number }[],
  problems: string[],
): Promise<VerifiedBackup | undefined> {
  for (const [at, { path }] of files.entries()) {
    try {
      const backup = await verifyBackup(path);
      problems.push(...datedLater(backup, files.slice(at + 1)));
      return backup;
    } catch (error) {
      problems.push(`an unusable backup ${path}: ${messageOf(error)}`);
    }
  }
  return undefined;
}

/**
 * A cluster without a record is recognized by the digests of its settings, which depend on the cluster key.
 */
function requireOwn(
  { settings, keys, directory }: Review,
  backup: VerifiedBackup,
  clusterId: string | undefined,
): void {
  const { path, layout, members } = backup;
  if (layout !== undefined && clusterId !== undefined) {
    if (layout.id === clusterId) return;
    throw refusal(
      `${path} is a backup of cluster ${layout.id}, but this is cluster ${clusterId}`,
      'Name a backup of this cluster',
    );
  }
  const ours = selfDescription({ file: settings.config, node: settings.node }, keys.clusterKey).settings;
  const theirs = [...members.values()]
    .map((member) => member.settings)
    .filter((digests) => digests !== undefined);
  const matches = (name: string): boolean => theirs.some((digests) => digests[name] === ours?.[name]);
  if (theirs.length === 0 || matches('[[auth]]') || matches('[[bucket]]')) return;
  throw refusal(
    `${path} is a backup of another cluster, or ${keys.clusterKeyFile} is not the key of its cluster`,
    `Name a backup of this cluster. If the key or the settings have changed since, copy the file into ${directory.metadataCopies}`,
  );
}
