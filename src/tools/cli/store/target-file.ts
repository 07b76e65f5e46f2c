// Writes a download to a regular file. The file changes only after the last byte has arrived, and keeps its
// permissions and its owner.
//
// A complete temporary file is renamed over the old one, so that a reader sees either of them. Where a new
// file cannot take the place of the old one, the bytes are copied into the old one instead.

import { randomUUID } from 'node:crypto';
import { constants, lstatSync, renameSync, type Stats } from 'node:fs';
import { access, lstat, mkdir, open, realpath, rm, stat, type FileHandle } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { assert } from '../../../base/core/assert.ts';
import { systemCodeOf } from '../../../base/core/errors.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';

export interface TargetFile {
  /** Absolute, and without symbolic links. */
  readonly path: string;
  readonly existing: Stats | undefined;
}

/** Omits set-user-ID and set-group-ID, which were granted to the old contents. */
const PERMISSION_BITS = 0o777;
/** A folder that this user cannot change, an owner that it cannot give, or a file that is a mount point. */
const CANNOT_REPLACE: ReadonlySet<string> = new Set([
  'EACCES',
  'EPERM',
  'EROFS',
  'EINVAL',
  'EBUSY',
  'ENOTSUP',
]);
const COPY_BYTES = 1024 * 1024;

/** Follows symbolic links. Resolves with undefined if one of them leads nowhere. */
export async function findTarget(file: string): Promise<TargetFile | undefined> {
  // Unlike `realpath`, `stat` obeys the kernel's rules for other users' links in folders such as /tmp.
  const existing = await ifExists(stat(file));
  const path = await withoutLinks(file);
  return path === undefined ? undefined : { path, existing };
}

async function withoutLinks(path: string): Promise<string | undefined> {
  if (dirname(path) === path) return realpath(path);
  const real = await ifExists(realpath(path));
  if (real !== undefined) return real;
  if ((await ifExists(lstat(path)))?.isSymbolicLink() === true) return undefined;
  const folder = await withoutLinks(dirname(path));
  return folder === undefined ? undefined : join(folder, basename(path));
}

/** Recognizes files by their inode, because only the file system knows whether `A` and `a` are one name. */
export class WrittenFiles {
  readonly #ids = new Set<bigint | undefined>();

  has(path: string): boolean {
    const id = idOf(path);
    return id !== undefined && this.#ids.has(id);
  }

  add(path: string): void {
    this.#ids.add(idOf(path));
  }
}

function idOf(path: string): bigint | undefined {
  const found = lstatSync(path, { bigint: true, throwIfNoEntry: false });
  return found && (found.dev << 64n) | found.ino;
}

/**
 * `fetch` is called once there is a place for its bytes. `written` has the other files of a recursive
 * download. There each object needs a file of its own, so the other hard links of a file keep the old
 * contents. Resolves with false, and changes nothing, if the target is one of those files.
 */
export async function writeTarget(
  { path, existing }: TargetFile,
  fetch: () => Promise<AsyncIterable<Uint8Array>>,
  written?: WrittenFiles,
): Promise<boolean> {
  const hasHardLinks = existing !== undefined && existing.nlink > 1;
  const placement = new Placement(path, existing !== undefined && !(hasHardLinks && written !== undefined));
  if (hasHardLinks) placement.preferOverwriting();
  const temporary = join(await placement.temporaryFolder(), `${randomUUID()}.part`);
  const part = await open(temporary, 'wx', existing === undefined ? 0o666 : 0o600);
  try {
    if (existing !== undefined) await placement.prepare(part, existing);
    for await (const piece of await fetch()) await part.writeFile(piece);
    // A network file system may report a failed write only here.
    await part.close();
    // Nothing is awaited between this check and `add`, so no other transfer comes between them.
    if (written?.has(path) === true) return false;
    const isRenamed = placement.rename(temporary);
    written?.add(path);
    if (!isRenamed) await overwrite(path, temporary);
    return true;
  } finally {
    await rm(temporary, { force: true }).finally(() => part.close());
  }
}

/** Replaces a file if every step of that succeeds, and otherwise decides to overwrite it. */
class Placement {
  readonly #path: string;
  readonly #mayOverwrite: boolean;
  #overwrites = false;

  constructor(path: string, mayOverwrite: boolean) {
    this.#path = path;
    this.#mayOverwrite = mayOverwrite;
  }

  preferOverwriting(): void {
    this.#overwrites = this.#mayOverwrite;
  }

  async temporaryFolder(): Promise<string> {
    const folder = dirname(this.#path);
    await mkdir(folder, { recursive: true });
    try {
      await access(folder, constants.W_OK);
      return folder;
    } catch (error) {
      this.#overwriteBecauseOf(error);
      return tmpdir();
    }
  }

  /** Rejects if the file can be neither replaced nor overwritten. */
  async prepare(part: FileHandle, existing: Stats): Promise<void> {
    if (!this.#overwrites)
      await copyOwnership(existing, part).catch((error: unknown) => this.#overwriteBecauseOf(error));
    if (this.#overwrites) await access(this.#path, constants.W_OK);
  }

  /** False if the file has to be overwritten. */
  rename(temporary: string): boolean {
    try {
      if (!this.#overwrites) renameSync(temporary, this.#path);
    } catch (error) {
      this.#overwriteBecauseOf(error);
    }
    return !this.#overwrites;
  }

  #overwriteBecauseOf(error: unknown): void {
    if (!CANNOT_REPLACE.has(systemCodeOf(error) ?? '')) throw error;
    // The error of a file handle has no path, without which it would stop the other transfers too.
    if (!this.#mayOverwrite) throw Object.assign(error as Error, { path: this.#path });
    this.#overwrites = true;
  }
}

async function copyOwnership({ uid, gid, mode }: Stats, part: FileHandle): Promise<void> {
  const created = await part.stat();
  if (created.uid !== uid || created.gid !== gid) await part.chown(uid, gid);
  if ((created.mode & PERMISSION_BITS) !== (mode & PERMISSION_BITS)) await part.chmod(mode & PERMISSION_BITS);
}

/** The file grows first, so that a full disk is noticed before an old byte is overwritten. */
async function overwrite(path: string, temporary: string): Promise<void> {
  const file = await open(path, constants.O_WRONLY | constants.O_NOFOLLOW);
  try {
    const [{ size: oldBytes }, { size: newBytes }] = [await file.stat(), await stat(temporary)];
    await copyRange(temporary, file, oldBytes, newBytes).catch(async (error: unknown) => {
      await file.truncate(oldBytes);
      throw error;
    });
    await copyRange(temporary, file, 0, Math.min(oldBytes, newBytes));
    await file.truncate(newBytes);
  } finally {
    await file.close();
  }
}

async function copyRange(source: string, target: FileHandle, start: number, end: number): Promise<void> {
  const from = await open(source);
  try {
    const buffer = Buffer.allocUnsafe(COPY_BYTES);
    for (let at = start; at < end;) {
      const { bytesRead } = await from.read(buffer, 0, Math.min(COPY_BYTES, end - at), at);
      assert(bytesRead > 0, 'only this command writes its temporary file');
      at += (await target.write(buffer, 0, bytesRead, at)).bytesWritten;
    }
  } finally {
    await from.close();
  }
}
