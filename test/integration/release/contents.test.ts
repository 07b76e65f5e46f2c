// What a release says about its contents, and which inputs it accepts.

import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { productionPackages } from '../../../scripts/package/components.ts';
import { fetchDebianPackages } from '../../../scripts/package/debian-packages.ts';
import { imageSettingsOf } from '../../../scripts/package/image-settings.ts';
import { licenceOf } from '../../../scripts/package/licences.ts';
import { write } from '../../../scripts/package/tools.ts';
import { billOfMaterials } from '../../../scripts/release/bill-of-materials.ts';
import { NATS_SERVER, pinnedNatsServer } from '../../../scripts/release/inputs.ts';
import { SUPPLIED_SERVER } from '../../../src/net/bus/server-version.ts';

const inputs = mkdtempSync(join(tmpdir(), 'predastore-inputs-test-'));
afterAll(() => rmSync(inputs, { recursive: true }));

const sha256 = '0'.repeat(64);
const kv = productionPackages().find(({ name }) => name === '@nats-io/kv');
const CONTENTS = {
  npmPackages: [kv, kv],
  crates: [{ name: 'a', version: '1.0.0+b', license: 'MIT/Apache-2.0' }],
  rust: '1.90.0',
  node: { version: '24.1.0', sha256 },
  natsServer: {
    buildInfo: 'file: go1.26.1\n\tmod\ta.example/server\tv2.0.0\th1:x\n\tdep\ta.example/lib\tv1.0.0\th1:y\n',
    sha256,
  },
  debianPackages: [{ name: 'zlib1g', version: '1:1.2', architecture: 'arm64', source: 'zlib', sha256 }],
};

test('the bill of materials names every component once, by its package URL', () => {
  const { components } = billOfMaterials('image.tar', '1.2.3', CONTENTS);
  expect(components.map(({ purl }) => purl)).toEqual([
    'pkg:cargo/a@1.0.0%2Bb',
    'pkg:deb/debian/zlib1g@1%3A1.2?arch=arm64&distro=debian-12&upstream=zlib',
    'pkg:generic/node@24.1.0',
    'pkg:generic/rust-std@1.90.0',
    'pkg:golang/a.example/lib@v1.0.0',
    'pkg:golang/a.example/server@v2.0.0',
    'pkg:golang/stdlib@1.26.1',
    `pkg:npm/%40nats-io/kv@${kv.version}`,
  ]);
  expect(components[0].licenses).toEqual([{ expression: 'MIT OR Apache-2.0' }]);
  expect(components.at(-1).hashes).toEqual([
    { alg: 'SHA-512', content: expect.stringMatching(/^[0-9a-f]{128}$/) },
  ]);
});

test('a component under the MIT licence gets its terms, unless it has a licence file', () => {
  const crate = { name: 'a', version: '1.0.0', license: 'MIT', authors: ['Ann'] };
  const directory = mkdtempSync(join(inputs, 'crate-'));
  expect(licenceOf(crate, directory)).toMatch(/Copyright Ann.*Permission is hereby granted/s);
  write(join(directory, 'LICENSE'), 'Its own text');
  expect(licenceOf(crate, directory)).toBe('a 1.0.0 (MIT)\n\nIts own text');
});

test('the bill of materials refuses a nats-server whose modules are unknown', () => {
  const natsServer = { buildInfo: 'file: go1.26.1\n\tpath\tserver\n', sha256 };
  expect(() => billOfMaterials('image.tar', '1.2.3', { ...CONTENTS, natsServer })).toThrow('Go modules');
});

test('a local input must have its pinned checksum', () => {
  write(join(inputs, `nats-server-${SUPPLIED_SERVER}-linux-arm64`), 'other');
  expect(() => pinnedNatsServer('arm64', inputs)).toThrow('inputs.ts pins');
  const [, first] = /^arm64 .*\/(.*)$/m.exec(readFileSync('scripts/package/image-packages.lock', 'utf8'));
  write(join(inputs, 'debian', first), 'other');
  expect(() => fetchDebianPackages('arm64', inputs)).toThrow('differs from its checksum');
});

test('the Dockerfile builds the nats-server that the packages include', () => {
  const dockerfile = readFileSync('Dockerfile', 'utf8');
  expect(dockerfile).toContain(`nats-server/v2@v${SUPPLIED_SERVER}\n`);
  // That image does not download a newer Go.
  expect(dockerfile).toContain(`FROM golang:${/\d+\.\d+/.exec(NATS_SERVER.compiler)[0]}-`);
});

test('the images get the settings of their Dockerfiles, and no instruction is ignored', () => {
  const main = imageSettingsOf(readFileSync('Dockerfile', 'utf8'));
  expect(main).toMatchObject({
    Env: expect.arrayContaining([
      expect.stringMatching(/^PATH=/),
      'PREDASTORE_BASE_PATH=/var/lib/predastore',
    ]),
    User: '1000:1000',
    ExposedPorts: { '8443/tcp': {}, '9991/udp': {} },
    Healthcheck: { Test: ['CMD', 's3d', 'ready'], Interval: 10e9, StartPeriod: 3600e9 },
    Volumes: { '/var/lib/predastore': {}, '/data': {} },
    Entrypoint: ['s3d'],
  });
  const asRoot = imageSettingsOf(readFileSync('scripts/package/root.Dockerfile', 'utf8'), main);
  expect(asRoot).toEqual({ ...main, User: '0:0' });
  for (const line of ['RUN true', 'ENV A="b c"', 'ENTRYPOINT s3d', 'HEALTHCHECK --retries=1 CMD ["a"]'])
    expect(() => imageSettingsOf(`FROM root\n${line}\n`)).toThrow(line);
});
