// Reads the flags of the `s3d` that a container runs, for its health check: the engine starts the check with
// the variables of the container, but without its arguments.

import { readFile } from 'node:fs/promises';
import { ifExists } from '../../../base/platform/if-exists.ts';

/** Node.js runs `s3d.cjs`; an init process such as that of `docker run --init` has `s3d` as an argument. */
const S3D = /(^|\/)s3d(\.cjs)?$/;

/** Empty if the first process is not an `s3d` with flags. */
export async function flagsOfFirstProcess(): Promise<readonly string[]> {
  const words =
    (await ifExists(readFile('/proc/1/cmdline', 'utf8'), ['EACCES']))?.split('\0').slice(0, -1) ?? [];
  const at = words.findIndex((word) => S3D.test(word));
  const args = at < 0 ? [] : words.slice(at + 1);
  return args[0]?.startsWith('-') === true ? args : [];
}
