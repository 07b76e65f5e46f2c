// Makes a file unreadable for real nodes, as bad sectors do. A test cannot make a disk fail, so the processes
// preload a script that fails their asynchronous reads of that file with EIO.

import { stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

export interface UnreadableFile {
  /** For the environment of the processes. */
  readonly NODE_OPTIONS: string;
  /** Affects the processes that start afterwards. A file that replaces this one is readable. */
  choose(path: string): Promise<void>;
  heal(): Promise<void>;
}

const scriptFor = (device: number, inode: number): string => `
  const fs = require('node:fs');
  const { read } = fs;
  fs.read = (descriptor, ...rest) => {
    const { dev, ino } = fs.fstatSync(descriptor);
    if (dev !== ${device} || ino !== ${inode}) return read(descriptor, ...rest);
    setImmediate(rest.at(-1), Object.assign(new Error('EIO: i/o error, read'), { code: 'EIO' }), 0);
  };
  require('node:module').syncBuiltinESMExports();
`;

/** Keeps its script in `directory`. No file is unreadable at first. */
export async function unreadableFile(directory: string): Promise<UnreadableFile> {
  const script = join(directory, 'unreadable-file.cjs');
  const heal = (): Promise<void> => writeFile(script, '');
  const choose = async (path: string): Promise<void> => {
    const { dev, ino } = await stat(path);
    await writeFile(script, scriptFor(dev, ino));
  };
  await heal();
  return { NODE_OPTIONS: `--require ${script}`, choose, heal };
}
