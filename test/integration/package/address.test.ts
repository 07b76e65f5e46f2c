// The project's address is one setting, and every file that repeats it follows that setting.

import { execFileSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import {
  FILES_WITH_MODULE_PATHS,
  projectAddress,
  renderAddressFiles,
} from '../../../scripts/release/address.ts';
import { goModuleTag, writeGoModule } from '../../../scripts/release/go-module.ts';
import { commitAll, copyOfCheckout } from '../../support/checkout-copy.ts';

const GO_MOD = 'src/net/client/go/go.mod';
const VALUES = 'config/helm/predastore/values.yaml';
const PAGE = 'docs/reference/nats-api.md';
const MOVED = {
  url: 'git+https://git.example.org/Storage/predastore.git',
  image: 'example.org:5000/s3/store',
};
const MOVED_MODULE = 'git.example.org/Storage/predastore/src/net/client/go';

const work = mkdtempSync(join(tmpdir(), 'predastore-address-'));
afterAll(() => rmSync(work, { recursive: true }));

function checkoutAt(repository) {
  const checkout = copyOfCheckout(mkdtempSync(join(work, 'checkout-')), [
    ...FILES_WITH_MODULE_PATHS,
    VALUES,
    'LICENSE',
  ]);
  writeFileSync(join(checkout, 'package.json'), JSON.stringify({ repository }));
  return checkout;
}

test('a new address reaches go.mod, the chart and every mention in the manual', () => {
  const files = renderAddressFiles(checkoutAt(MOVED));

  expect(files.get(GO_MOD).split('\n')[0]).toBe(`module ${MOVED_MODULE}`);
  expect(files.get(VALUES)).toContain(`\n  repository: '${MOVED.image}'\n`);
  expect(files.get(PAGE)).toBe(
    readFileSync(PAGE, 'utf8').replaceAll(projectAddress().goModule, MOVED_MODULE),
  );
  expect(files.get(PAGE)).toContain(`go get ${MOVED_MODULE}@latest`);
});

test('a new address reaches every program and page that names a Go module', () => {
  const modules = `${projectAddress().repository.replace('https://', '')}/src/net/client/`;
  const naming = execFileSync('grep', ['-rlF', modules, 'docs', 'src', 'README.md'], { encoding: 'utf8' });

  const files = renderAddressFiles(checkoutAt(MOVED));

  for (const file of naming.trim().split('\n'))
    expect([file, files.get(file)]).toEqual([
      file,
      readFileSync(file, 'utf8').replaceAll(modules, MOVED_MODULE.replace(/go$/, '')),
    ]);
});

test('the chart has no default image under .example, from where no pod could pull it', () => {
  const checkout = checkoutAt({ ...MOVED, image: 'predastore.example/predastore' });

  expect(renderAddressFiles(checkout).get(VALUES)).toContain("\n  repository: ''\n");
});

test.each([
  ['url', undefined],
  ['url', 'https://predastore/predastore'],
  ['url', 'https://example.org:8443/predastore'],
  ['url', 'git@example.org:predastore.git'],
  ['image', 'predastore'],
  ['image', 'example.org/Predastore'],
  ['image', 'example.org/predastore:0.5.0'],
])('repository.%s cannot be %s', (name, value) => {
  const checkout = checkoutAt({ ...MOVED, [name]: value });

  expect(() => projectAddress(checkout)).toThrow(`repository.${name} of package.json`);
});

test('the Go module is written only after go.mod has followed the address', () => {
  const [checkout, out] = [checkoutAt(MOVED), join(work, 'proxy')];
  commitAll(checkout);
  expect(() => writeGoModule(out, '0.5.0', checkout)).toThrow('npm run generate');

  writeFileSync(join(checkout, GO_MOD), renderAddressFiles(checkout).get(GO_MOD));
  commitAll(checkout);

  expect(writeGoModule(out, '0.5.0', checkout)).toEqual(
    ['list', 'v0.5.0.info', 'v0.5.0.mod', 'v0.5.0.zip'].map(
      (name) => `git.example.org/!storage/predastore/src/net/client/go/@v/${name}`,
    ),
  );
});

test.each(['v0.5.0', '0.5', '0.05.0', '2.0.0'])('Go would not accept the version %s', (version) => {
  expect(() => goModuleTag(version)).toThrow('cannot have the version');
});
