// A package gets the pinned nats-server, or one that is at least as new, and never that of `make dev`.

import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, expect, test } from '@jest/globals';
import { write } from '../../../scripts/package/tools.ts';
import { NATS_SERVER } from '../../../scripts/release/inputs.ts';
import { SUPPLIED_SERVER } from '../../../src/net/bus/server-version.ts';

const directory = mkdtempSync(join(tmpdir(), 'predastore-packaged-server-'));
afterAll(() => rmSync(directory, { recursive: true }));

/** What the build prints once it has accepted a server, and goes on to a Node.js that does not exist. */
const ACCEPTED = 'no-node was not found';
const server = (version) => `echo nats-server: v${version}`;

/** Runs the build in an empty directory, with these shell scripts first on PATH. Returns its error. */
function build(programs: Record<string, string>, variables = {}) {
  const cwd = mkdtempSync(join(directory, 'clone-'));
  for (const [name, script] of Object.entries(programs))
    write(join(cwd, name), `#!/bin/sh\n${script}\n`, 0o755);
  const env = { PATH: `${cwd}:/usr/bin:/bin`, ...variables };
  const args = [resolve('dist/scripts/package/package.js'), '--node', 'no-node'];
  return spawnSync(process.execPath, args, { cwd, env, encoding: 'utf8' }).stderr;
}

test('the build stops if it cannot compile the pinned server, although the machine has another', () => {
  const error = build({ 'nats-server': server('2.15.1'), go: 'echo no network >&2; exit 1' });
  expect(error).toContain('no network');
  expect(error).toContain(`put nats-server-${SUPPLIED_SERVER}-linux-${process.arch} into .cache/inputs`);
});

test.each([
  ['2.15.3', `A package needs ${SUPPLIED_SERVER} or newer`],
  [SUPPLIED_SERVER, ACCEPTED],
  ['2.100.0', ACCEPTED],
])('with %s in NATS_SERVER_BIN, the build prints: %s', (version, text) => {
  expect(build({ named: server(version) }, { NATS_SERVER_BIN: './named' })).toContain(text);
});

test('a Go that ignores GOTOOLCHAIN only downloads the pinned one, which then compiles', () => {
  const go = `case $1 in
    env) echo go1.19.8 ;;
    mod) mkdir -p "$GOMODCACHE/$4/bin" "$GOMODCACHE/$4/pkg/tool"
      printf '#!/bin/sh\\necho "%s ran $1" >&2; exit 1' "$4" >"$GOMODCACHE/$4/bin/go" ;;
  esac`;
  expect(build({ go })).toMatch(
    new RegExp(`toolchain@v0.0.1-${NATS_SERVER.compiler}.linux-\\w+ ran install`),
  );
});
