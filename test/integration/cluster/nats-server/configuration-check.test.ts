// A refusal by nats-server stops a change of the members. A check without a verdict stops it only for a single
// server, which would have to restart.

import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from '@jest/globals';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { Participant } from '../../../../src/cluster/members/participant.ts';
import { requireAcceptedFile } from '../../../../src/cluster/nats-server/server-program.ts';
import { natsServerPath } from '../../../support/cluster.ts';

const PASSWORD = 'ab'.repeat(32);
const newMember = createServer((socket) => socket.destroy());
let directory;

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'predastore-configuration-check-'));
  await once(newMember.listen(0, '127.0.0.1'), 'listening');
});
afterAll(async () => {
  newMember.close();
  await rm(directory, { recursive: true });
});

async function script(text) {
  await writeFile(join(directory, 'program'), `#!/bin/sh\n${text}\n`, { mode: 0o700 });
  return join(directory, 'program');
}

/** What a member of a cluster of that size tells the node that asks to become one too. */
async function problemOf(program, members) {
  const file = join(directory, 'nats.conf');
  await writeFile(file, `cluster { routes: ["nats-route://user:${PASSWORD}@[::1:6222"] }`);
  const nodes = Array.from({ length: members }, (_, at) => ({ id: at + 1, natsServer: {} }));
  const participant = new Participant({
    layout: { config: { nodes, nats: { urls: [] } } },
    keeper: { requireRouteAccepted: () => requireAcceptedFile(program, file, undefined) },
    runtime: { logger: silentLogger },
  });
  const { port } = newMember.address();
  const ports = { host: '127.0.0.1', port, clusterPort: port };
  return (await participant.answer({ kind: 'dial', ports })).problem;
}

test.each([1, 3])('a refusal by one of %d members counts, and hides the password', async (members) => {
  const problem = await problemOf(await natsServerPath(), members);
  expect(problem).toContain('refuses the new configuration');
  expect(problem).not.toContain(PASSWORD);
});

test.each([
  ['is missing', async () => join(directory, 'absent')],
  ['has no memory', () => script('echo "fatal error: out of memory" >&2; exit 2')],
  ['is killed', () => script('kill -KILL $$')],
])('a member whose program %s can be replaced', async (_state, program) => {
  expect(await problemOf(await program(), 3)).toBeUndefined();
  expect(await problemOf(await program(), 1)).toContain('could not check the configuration');
});
