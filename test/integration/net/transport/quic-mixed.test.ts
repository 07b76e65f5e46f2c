// Nodes with the native core and nodes with the borrowed addon are one cluster: both speak QUIC to each other, either way round.

import { randomBytes } from 'node:crypto';
import { expect, test } from '@jest/globals';
import { PredastoreError } from '../../../../src/base/core/errors.ts';
import { nativeCore } from '../../../../src/base/native/addon.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { generateNodeKey } from '../../../../src/net/transport/node-key.ts';
import { createQuicTransport } from '../../../../src/net/transport/quic/quic-transport.ts';
import { echo, sendPooled, sha256 } from '../../../support/transport-pair.ts';
import { readAll } from '../../../support/read-all.ts';

const MIB = 1024 * 1024;

function transport(core, membership = () => true) {
  return createQuicTransport(
    { nodeKey: generateNodeKey(), membership, clock: systemClock, logger: silentLogger },
    core,
  );
}

const ways = [
  ['the addon dials the core', null, nativeCore],
  ['the core dials the addon', nativeCore, null],
];

(nativeCore === null ? test.skip : test).each(ways)('%s', async (_name, dialler, acceptor) => {
  const client = transport(dialler);
  const server = transport(acceptor);
  const strict = transport(acceptor, () => false);
  try {
    const address = {
      host: '127.0.0.1',
      port: (await server.listen({ host: '127.0.0.1', port: 0 }, echo)).port,
    };
    const connection = await client.connect(address, server.self);
    await Promise.all(
      [0, 1, 1200, 70_000, 9 * MIB, 5 * MIB].map(async (length) => {
        const body = randomBytes(length);
        const stream = await connection.openStream();
        const reply = readAll(stream);
        await sendPooled(stream, body, length > 5 * MIB ? MIB : 65_536);
        expect(sha256(await reply)).toBe(sha256(body));
      }),
    );
    const given = await connection.openStream();
    await given.write(Buffer.from('x'));
    await given.read();
    given.abort(new PredastoreError('cancelled', 'enough'));
    const listener = await strict.listen({ host: '127.0.0.1', port: 0 }, echo);
    const refused = client.connect({ host: '127.0.0.1', port: listener.port }, strict.self);
    await expect(refused).rejects.toMatchObject({ code: 'peer-rejected' });
    await expect(client.connect(address, strict.self)).rejects.toMatchObject({ code: 'peer-rejected' });
  } finally {
    await Promise.all([client.close(), server.close(), strict.close()]);
  }
});
