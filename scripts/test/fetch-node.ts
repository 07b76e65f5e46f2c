// Fetches the Node.js that the packages include, and makes the link that its argument names point to it.

import { symlinkSync } from 'node:fs';
import { present } from '../../src/base/core/assert.ts';
import { ARCHITECTURES } from '../package/architectures.ts';
import { INPUTS_DIRECTORY, runScript } from '../package/tools.ts';
import { nodeFromNpm, pinnedNode } from '../release/inputs.ts';

await runScript('fetch-node', () => {
  const architecture = ARCHITECTURES.find((name) => name === process.arch);
  if (architecture === undefined) throw new Error(`no Node.js is pinned for ${process.arch}`);
  symlinkSync(pinnedNode(architecture, INPUTS_DIRECTORY, nodeFromNpm), present(process.argv[2], 'the link'));
});
