// Any host that reaches the port may send anything: a QUIC listener throws it away, and its members notice
// nothing.

import { createSocket } from 'node:dgram';
import { randomBytes } from 'node:crypto';
import { expect, test } from '@jest/globals';
import { echo, transportPair } from '../../../support/transport-pair.ts';
import { readAll } from '../../../support/read-all.ts';

const HERE = '127.0.0.1';
/** Where the kind of a QUIC packet lies: initial, handshake, retry, short, and what there is none of. */
const FIRST_BYTES = [0xc0, 0xe3, 0xf0, 0x40, 0x00, 0xff];

test('packets from unknown peers use no resources of a QUIC listener', async () => {
  const pair = await transportPair('quic', echo);
  const socket = createSocket('udp4');
  try {
    for (let round = 0; round < 1200; round += 1) {
      const packet = randomBytes(1 + ((round * 37) % 1500));
      packet[0] = FIRST_BYTES[round % FIRST_BYTES.length];
      // Version 1, and a connection id of eight bytes: more of it is looked at.
      if (packet.length > 20 && round % 2 === 0) Buffer.from('0000000108', 'hex').copy(packet, 1);
      await new Promise((sent) => socket.send(packet, pair.listener.port, HERE, sent));
    }
    const stream = await pair.connection.openStream();
    await stream.end(Buffer.from('still here'));
    expect((await readAll(stream)).toString()).toBe('still here');
    const address = { host: HERE, port: pair.listener.port };
    const another = await pair.client.connect(address, pair.server.self);
    const next = await another.openStream();
    await next.end(Buffer.from('and for new ones'));
    expect((await readAll(next)).toString()).toBe('and for new ones');
  } finally {
    socket.close();
    await pair.close();
  }
});
