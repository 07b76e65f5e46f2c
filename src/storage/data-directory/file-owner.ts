// Explains that a data directory belongs to another user. Root is refused too, because the node could not
// write the files that root would create there.

import { readFile } from 'node:fs/promises';
import { ifExists } from '../../base/platform/if-exists.ts';

/** One line that names the owner of `path` and how to run a command as that user. */
export async function runAsOwnerText(path: string, uid: number): Promise<string> {
  const users = (await ifExists(readFile('/etc/passwd', 'utf8'), ['EACCES'])) ?? '';
  const [name] =
    users
      .split('\n')
      .map((line) => line.split(':'))
      .find(([, , id]) => id === String(uid)) ?? [];
  const remedy = `Run the command as that user, with \`runuser -u ${name ?? 'NAME'} -- COMMAND\``;
  return `${path} belongs to user ${name ?? uid}, and nothing was changed. ${remedy}.`;
}
