// `predastore recover config` restores the configuration directory from the sealed copy on a surviving disk.
//
// Invariants:
//   1. No file is replaced, because a key that is overwritten cannot be had again.
//   2. `cluster.toml` is written last, so no node starts with a part of the files.

import { readFile, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { makeDirectory, PRIVATE_MODE, PUBLIC_MODE, replaceFile } from '../../../base/platform/atomic-file.ts';
import { systemFiles } from '../../../base/platform/files.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import {
  ConfigSeal,
  readSealed,
  SEALED_FILE,
  type ConfigFile,
} from '../../../cluster/disks/sealed-config/sealed-format.ts';
import {
  defaultDirectories,
  namedConfigDirectory,
  NODE_FILES,
} from '../../../cluster/enrollment/installed-node.ts';
import { refusal } from '../../../cluster/node-recovery/review.ts';
import { EXIT, report } from '../command.ts';
import { secretIn } from '../commands/secret-input.ts';
import type { RECOVER_CONFIG } from '../declarations/recover.ts';
import type { Input } from '../input.ts';
import { printMessage } from '../terminal.ts';

const DIRECTORY_MODE = 0o755;

export async function recoverConfig({
  args,
  flags,
  environment,
}: Input<typeof RECOVER_CONFIG>): Promise<number> {
  const disk = resolve(args[0] ?? '');
  const { 'secret-file': secretFile = '-' } = flags;
  const directory =
    namedConfigDirectory(flags['config-dir'], environment) ?? defaultDirectories(environment).config;
  const sealed = await readSealed(systemFiles, disk);
  if (sealed === undefined)
    throw refusal(
      `${disk} has no file ${SEALED_FILE}`,
      `Name the directory of a surviving disk, which for disk 1 is node-ID/segments in the data directory, or restore your own copy of ${directory}`,
    );
  if (secretFile === '-' && process.stdin.isTTY)
    printMessage("Paste the administrator's secret, then press Enter and Ctrl-D.");
  const files = await new ConfigSeal(await secretIn(secretFile)).open(sealed);
  if (typeof files === 'string')
    throw refusal(
      `${join(disk, SEALED_FILE)} cannot be opened: ${files}`,
      'Use the secret that the administrator had when the disk was last in use, or name another disk',
    );
  const conflict = await firstConflict(directory, files);
  if (conflict !== undefined)
    throw refusal(
      `${conflict} exists, and differs from the sealed copy`,
      'Move it away, and repeat this command',
    );
  await writeFiles(directory, files, disk);
  const names = files.map(({ name }) => name);
  report(flags, { directory, files: names }, [
    `Restored ${names.join(', ')} in ${directory}.`,
    'If the data directory is lost too, continue with "predastore recover" (docs/guide/recovery.md).',
  ]);
  return EXIT.ok;
}

async function writeFiles(directory: string, files: readonly ConfigFile[], disk: string): Promise<void> {
  // The node has written the copy, so the owner of the copy is the user of the node.
  const owner = process.getuid?.() === 0 ? await stat(join(disk, SEALED_FILE)) : undefined;
  await makeDirectory(directory, DIRECTORY_MODE);
  const isLast = ({ name }: ConfigFile): number => Number(name === NODE_FILES.config);
  for (const { name, content, isPublic } of [...files].sort((one, other) => isLast(one) - isLast(other)))
    await replaceFile(
      join(directory, name),
      content,
      isPublic ? PUBLIC_MODE : PRIVATE_MODE,
      isPublic ? undefined : owner,
    );
}

/** The path of a file in the directory that has other content than the sealed one of its name. */
export async function firstConflict(
  directory: string,
  files: readonly ConfigFile[],
): Promise<string | undefined> {
  for (const { name, content } of files) {
    const path = join(directory, name);
    if ((await ifExists(readFile(path)))?.equals(content) === false) return path;
  }
  return undefined;
}
