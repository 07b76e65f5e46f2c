// Erases deleted KMS keys from metadata backups and from every other file that the node does not use.
//
// Such a file may be the only copy of other records. Backups and intact views are therefore rewritten with
// only the deleted keys changed. Every other file is searched, left as it is, and reported. What cannot be
// searched is reported for every key.

import { readdir, readFile, rm } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { errorCodeOf, messageOf, PredastoreError } from '../../../base/core/errors.ts';
import { BackupDirectory } from '../../../objects/recovery/backup-directory.ts';
import { rewriteBackupFile } from '../../../objects/recovery/backup-rewrite.ts';
import { keyFilesDirectory } from '../../../objects/recovery/key-files.ts';
import {
  withoutSecrets,
  type DeletedKeys,
  type KeyErasureSteps,
} from '../../../metadata/space/key-erasure.ts';
import { MIRROR_FILE } from '../../../cluster/disks/mirror/mirror-format.ts';
import { isSystemEntry } from '../../../storage/data-directory/system-entries.ts';
import type { KeyDisk } from '../../../storage/disks/disk-key-files.ts';
import { FORMAT_9_FILE } from '../../../metadata/rows/view-upgrade.ts';
import { kmsKeySubject } from '../../../metadata/subjects.ts';
import { systemFiles } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { PRIVATE_MODE, replaceFile } from '../../../base/platform/atomic-file.ts';
import { spaceAccountsOf } from '../../../base/platform/space-account.ts';
import type { Runtime } from '../../../base/platform/runtime.ts';
import { counted } from '../../../base/core/amounts.ts';
import { isoTimeMs } from '../../../base/core/time-text.ts';
import { filesBelow, KeySearch, versionOfFile } from './key-search.ts';

/** Corrupt pages can make LMDB end the process, which must not happen at every start. */
const INTERRUPTIONS_MAX = 2;
const REMEDY = 'It may be the only copy of other records; move it to protected storage.';
/** These hold no key records. Locks must stay unopened, and reports name keys without their secrets. */
const WITHOUT_RECORDS =
  /(?:[-/]lock|\/lock\.mdb|-erasing|\/space-reserve|\.(?:json|seg|idx|log(?:\.[\d.]+)?))$/;
/** The mark in the name of whatever a node or a procedure of the manual moves aside. */
const ASIDE = '.aside';

export interface ErasedDirectories {
  /** The data directory of the node. */
  readonly path: string;
  /** The directory that holds `nats` and `view`; absent: the data directory. */
  readonly metadata?: string;
  readonly natsStore: string;
  /** The first disk. */
  readonly segments?: string;
  readonly metadataCopies: string;
}

/** A place where secrets may remain. */
export interface Remainder {
  /** Full sentences for the operator. */
  readonly text: string;
  /** The keys that it concerns; absent if it may concern any. */
  readonly ids?: ReadonlySet<string>;
}

export interface FileErasureParts extends Pick<Runtime, 'clock' | 'logger' | 'spaceAccounts'> {
  readonly steps: KeyErasureSteps;
  readonly directories: ErasedDirectories;
  /** The other disks. */
  readonly disks?: () => readonly KeyDisk[];
  readonly signal: AbortSignal;
}

interface Outcome {
  /** The version of the file and the fingerprint of the keys; absent if another try may succeed. */
  readonly stamp?: string;
  readonly remainder?: Remainder;
}

type Rewriter = (deleted: DeletedKeys) => Promise<void>;

export class FileErasure {
  readonly #parts: FileErasureParts;
  readonly #search: KeySearch;
  /** By path. A file is not read again while it and the keys stay the same. */
  #outcomes = new Map<string, Outcome>();

  constructor(parts: FileErasureParts) {
    this.#parts = parts;
    this.#search = new KeySearch('ids', parts.signal);
  }

  async erase(deleted: DeletedKeys): Promise<readonly Remainder[]> {
    const outcomes = new Map<string, Outcome>();
    const others: string[] = [];
    const unused = await this.#unusedFiles();
    for (const path of [...(await this.#oldBackups(deleted)), ...unused]) {
      const rewrite = this.#rewriterOf(path);
      if (rewrite === undefined) others.push(path);
      else outcomes.set(path, await this.#rewrite(path, rewrite, deleted));
    }
    this.#outcomes = outcomes;
    const remainders = [...outcomes.values()].flatMap(({ remainder }) => remainder ?? []);
    for (const [path, ids] of await this.#search.search(others, deleted))
      remainders.push({ text: `${path} may hold the key and cannot be rewritten. ${REMEDY}`, ids });
    // A mirror is encrypted, so the search finds nothing in it.
    const mirrors = unused.filter((path) => basename(path).startsWith(MIRROR_FILE));
    for (const path of [...mirrors, ...(await this.#setAsideElsewhere())])
      remainders.push({ text: `${path} may hold the key and cannot be rewritten. ${REMEDY}` });
    return [...remainders, ...(await this.#unfinishedBackups())];
  }

  async #rewrite(path: string, rewrite: Rewriter, deleted: DeletedKeys): Promise<Outcome> {
    const stampOf = async (): Promise<string> => `${await versionOfFile(path)} ${deleted.fingerprint}`;
    const known = this.#outcomes.get(path);
    if (known?.stamp === (await stampOf())) return known;
    try {
      await rewrite(deleted);
      return { stamp: await stampOf() };
    } catch (error) {
      this.#parts.signal.throwIfAborted();
      const reason = messageOf(error);
      if (errorCodeOf(error) !== 'metadata-corrupt')
        return { remainder: { text: `${path} is not rewritten yet: ${reason}.` } };
      return {
        stamp: await stampOf(),
        remainder: { text: `${path} cannot be rewritten (${reason}). ${REMEDY}` },
      };
    }
  }

  #rewriterOf(path: string): Rewriter | undefined {
    const name = basename(path);
    if (name.endsWith('.copy')) return (deleted) => this.#rewriteBackup(path, deleted);
    const isView = ['replaced.lmdb', FORMAT_9_FILE, basename(this.#parts.steps.viewPath)].includes(name);
    return isView ? (deleted) => this.#rewriteView(path, deleted) : undefined;
  }

  #rewriteBackup(path: string, { records }: DeletedKeys): Promise<void> {
    const bySubject = new Map(records.map((key) => [kmsKeySubject(key.id), key]));
    const replace = (subject: string, payload: Buffer): Buffer => {
      const key = bySubject.get(subject);
      return key === undefined ? payload : withoutSecrets(payload, key);
    };
    return rewriteBackupFile(path, replace, this.#parts.signal, spaceAccountsOf(this.#parts));
  }

  async #rewriteView(path: string, deleted: DeletedKeys): Promise<void> {
    const { steps, signal } = this.#parts;
    const identity = await systemFiles.identityOf(path);
    // A view gets its second name a moment before it is replaced, and is written until then.
    if (identity === (await systemFiles.identityOf(steps.viewPath)))
      throw new PredastoreError('metadata-unavailable', 'it is still the current view');
    const marker = `${path}-erasing`;
    const [marked, count = '0'] = ((await ifExists(readFile(marker, 'utf8'))) ?? '').split(' ');
    const interruptions = marked === identity ? Number(count) : 0;
    if (interruptions >= INTERRUPTIONS_MAX)
      throw new PredastoreError(
        'metadata-corrupt',
        `the node ended ${counted(interruptions, 'time')} while reading it`,
      );
    await replaceFile(marker, `${identity} ${interruptions + 1}`, PRIVATE_MODE);
    try {
      await steps.compactKeptView(path, deleted, signal);
    } finally {
      for (const file of [marker, `${path}-lock`]) await rm(file, { force: true });
    }
  }

  /** Backups that were begun after the last deletion are not read. */
  async #oldBackups({ records, revision }: DeletedKeys): Promise<readonly string[]> {
    const backups = await new BackupDirectory(this.#parts.directories.metadataCopies, systemFiles).copies();
    const dueMs = records.reduce((last, { deletes = '' }) => Math.max(last, isoTimeMs(deletes)), 0);
    return backups
      .filter(({ applied, takenMs }) => !(applied >= revision && takenMs >= dueMs))
      .map(({ path }) => path);
  }

  /** One that is being written may have been begun before the deletion. */
  async #unfinishedBackups(): Promise<readonly Remainder[]> {
    const files = await filesBelow(this.#parts.directories.metadataCopies);
    return files
      .filter((path) => path.endsWith('.making'))
      .map((path) => ({ text: `The metadata backup ${path} is not finished; the next backup removes it.` }));
  }

  /** All files of the data and metadata directories, apart from those that the node uses. */
  async #unusedFiles(): Promise<readonly string[]> {
    const { steps, directories, disks } = this.#parts;
    const { path, metadata = path, natsStore, metadataCopies, segments } = directories;
    // Each of these is erased by its own rule. The files of KeyCopies must have only one writer.
    const used = new Set([steps.viewPath, natsStore, metadataCopies, keyFilesDirectory(path), segments]);
    for (const disk of disks?.() ?? []) used.add(disk.path);
    const isSkipped = (entry: string): boolean => used.has(entry) || isSystemEntry(basename(entry));
    const files: string[] = [];
    // The last two may be symbolic links.
    for (const root of new Set([path, metadata, dirname(steps.viewPath), dirname(natsStore)]))
      files.push(...(await filesBelow(root, isSkipped)));
    return [...new Set(files)].filter((file) => !WITHOUT_RECORDS.test(file));
  }

  /** Earlier data directories of the node, and what was moved aside on its disks. */
  async #setAsideElsewhere(): Promise<readonly string[]> {
    const { directories, disks } = this.#parts;
    const { path, segments } = directories;
    const setAsideIn = async (parent: string, listing: Promise<readonly string[]>, prefix = '') =>
      ((await ifExists(listing)) ?? [])
        .filter((name) => name.startsWith(prefix) && name.includes(ASIDE))
        .map((name) => join(parent, name));
    const found = await setAsideIn(dirname(path), readdir(dirname(path)), `${basename(path)}.`);
    const others = disks?.() ?? [];
    if (segments !== undefined && others.every((disk) => disk.path !== segments))
      found.push(...(await setAsideIn(segments, readdir(segments))));
    // The report of the mirrors names a failed disk.
    for (const disk of others.filter(({ store }) => store !== undefined))
      found.push(...(await setAsideIn(disk.path, disk.guard(disk.files.readdir(disk.path)))));
    return found;
  }
}
