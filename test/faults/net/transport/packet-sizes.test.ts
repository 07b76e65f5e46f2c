// What the QUIC of the native core puts on a link that misbehaves for a while.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { afterEach, beforeEach, describe, expect, test } from '@jest/globals';
import { nativeCore } from '../../../../src/base/native/addon.ts';
import { PipeNetwork } from '../../../support/pipe-transport.ts';
import { underLoad } from '../../../support/load.ts';
import { newTransport } from '../../../support/transport-pair.ts';
import { readAll } from '../../../support/read-all.ts';

const HERE = '127.0.0.1';
const BODY = Buffer.alloc(512 * 1024);
const ETHERNET_BYTES = 1_452;

// The borrowed addon has packets of one size.
(nativeCore === null ? describe.skip : describe)('over a link that takes large packets', () => {
  let ends;
  let link;
  let connection;
  let narrowBytes;
  let sizes;

  beforeEach(async () => {
    narrowBytes = Infinity;
    sizes = [];
    ends = [0, 1].map(() => newTransport('quic', () => true, new PipeNetwork()));
    const swallow = (stream) => void readAll(stream).then(() => stream.end());
    const { port } = await ends[1].listen({ host: HERE, port: 0 }, swallow);
    let dialler;
    link = createSocket({ type: 'udp4', recvBufferSize: 4 << 20 }, (packet, from) => {
      if (packet.length > narrowBytes) return;
      if (from.port !== port) dialler = from.port;
      sizes.push(packet.length);
      link.send(packet, from.port === port ? dialler : port, HERE);
    });
    await once(link.bind(0, HERE), 'listening');
    connection = await ends[0].connect({ host: HERE, port: link.address().port }, ends[1].self);
  });

  afterEach(async () => {
    await Promise.all(ends.map((end) => end.close()));
    link.close();
  });

  /** Whether a body comes to travel in packets of such a size, most of it, sooner than quinn would try by itself. */
  async function comesToUse(leastBytes) {
    const untilMs = performance.now() + Math.min(50_000, underLoad(20_000));
    while (performance.now() < untilMs) {
      sizes = [];
      const stream = await connection.openStream();
      await Promise.all([stream.end(BODY), readAll(stream)]);
      const carried = sizes.reduce((sum, size) => sum + (size >= leastBytes ? size : 0), 0);
      if (carried > BODY.length / 2) return true;
    }
    return false;
  }

  test('packets shrink to the path MTU, and grow again soon after it recovers', async () => {
    expect(await comesToUse(9_000)).toBe(true);
    narrowBytes = ETHERNET_BYTES;
    expect(await comesToUse(1_400)).toBe(true);
    narrowBytes = Infinity;
    expect(await comesToUse(9_000)).toBe(true);
  }, 160_000);
});
