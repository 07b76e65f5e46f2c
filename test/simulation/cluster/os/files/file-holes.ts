// Takes the place of src/base/platform/file-holes.ts in a simulated process, which has no native core.

import { isFileError } from './errors.ts';

/** `fs` is the result of `nodeFsOf`. Both functions return a negative errno if they fail. */
export function fileHolesOf(fs: object) {
  const systemCall =
    (name: string) =>
    (...args: number[]): Promise<number> =>
      new Promise((resolve, reject) =>
        fs[name](...args, (error: unknown, result = false) => {
          if (error === null) resolve(Number(result));
          else if (isFileError(error)) resolve(error.errno);
          else reject(error);
        }),
      );
  // These disks report freed space at once.
  const syncFileSystem = (): Promise<void> => Promise.resolve();
  return { punchHole: systemCall('punchHole'), isInHole: systemCall('isInHole'), syncFileSystem };
}
