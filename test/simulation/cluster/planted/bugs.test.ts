// A planted bug replaces texts of the source, so a change of the source may have to change the bug too.

import { expect, test } from '@jest/globals';
import { transformSync } from '@swc/core';
import { editedSources } from '../os/node/bundle.ts';
import { LIMIT_EDITS } from '../small-limits.ts';
import { PLANTED_BUGS } from './bugs.ts';

test.each(Object.entries({ ...PLANTED_BUGS, 'the small limits': LIMIT_EDITS }))(
  'the edits of %s fit the source, which still parses',
  (_name, edits) => {
    const sources = editedSources(edits);
    expect(sources.size).toBeGreaterThan(0);
    for (const source of sources.values())
      transformSync(source, { jsc: { parser: { syntax: 'typescript' }, target: 'es2022' } });
  },
);
