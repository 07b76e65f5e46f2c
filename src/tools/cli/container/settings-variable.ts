// Writes PREDASTORE_SETTINGS into the extra file of a container's node, at every start. The node and the
// commands beside it read it there, and machines that join do not copy it.
//
// Invariant: an extra file that an operator has written is neither replaced nor deleted.

import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { PRIVATE_MODE, replaceFile } from '../../../base/platform/atomic-file.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { NODE_FILES } from '../../../cluster/enrollment/installed-node.ts';
import { extraFileOf } from '../../../contracts/config/extra-file.ts';
import { misuse } from '../command.ts';

/** It comes last, so that the line numbers in messages are those of the variable. */
const MARK = '# Every start writes this file from PREDASTORE_SETTINGS.\n';

/** Loading the configuration validates the text. A start with another text replaces an invalid one. */
export async function applySettings(configDirectory: string, settings: string | undefined): Promise<void> {
  const file = extraFileOf(join(configDirectory, NODE_FILES.config));
  const stored = await ifExists(readFile(file, 'utf8'));
  const wanted = settings === undefined ? undefined : `${settings}\n${MARK}`;
  if (stored === wanted) return;
  if (stored !== undefined && !stored.includes(MARK)) {
    if (wanted === undefined) return;
    throw misuse(
      `PREDASTORE_SETTINGS would replace ${file}. Move its settings into the variable, and delete it.`,
    );
  }
  await (wanted === undefined ? rm(file) : replaceFile(file, wanted, PRIVATE_MODE));
}
