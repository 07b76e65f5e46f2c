// A new member of a contract can give a generated Go type the name of a handwritten one. The Go client then
// does not compile, which otherwise only the long tests show.

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from '@jest/globals';

const MODULE = 'src/net/client/go';

test('the Go client declares no name twice', () => {
  const names = readdirSync(MODULE)
    .filter((file) => file.endsWith('.go'))
    .flatMap((file) => [...readFileSync(join(MODULE, file), 'utf8').matchAll(/^(?:type|func) ([A-Z]\w*)/gm)])
    .map(([, name]) => name);
  expect(names).toContain('Error');
  expect(names.filter((name, index) => names.indexOf(name) !== index)).toEqual([]);
});
