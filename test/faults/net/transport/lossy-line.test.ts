// How much the QUIC of the native core has under way on a long line that loses packets.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { expect, test } from '@jest/globals';
import { nativeCore } from '../../../../src/base/native/addon.ts';
import { PipeNetwork } from '../../../support/pipe-transport.ts';
import { newTransport } from '../../../support/transport-pair.ts';
import { readAll } from '../../../support/read-all.ts';

const HERE = '127.0.0.1';
const ETHERNET_BYTES = 1_452;
const DELAY_MS = 150;
const LOST_ONE_IN = 40;
// The rule is in the core: the borrowed addon brings its own congestion control.
const withCore = nativeCore === null ? test.skip : test;

/** The most packets that were on the line at once in the second half of a body. It takes one each `packetMs`, and the others wait. */
async function mostUnderWay(packets, packetMs) {
  const ends = [0, 1].map(() => newTransport('quic', () => true, new PipeNetwork()));
  const swallow = (stream) => void readAll(stream).then(() => stream.end());
  const { port } = await ends[1].listen({ host: HERE, port: 0 }, swallow);
  const underWay = [];
  let [dialler, sent, most, freeMs] = [0, 0, 0, 0];
  const line = createSocket({ type: 'udp4', recvBufferSize: 4 << 20 }, (packet, from) => {
    if (packet.length > ETHERNET_BYTES) return;
    if (from.port === port) return void line.send(packet, dialler, HERE);
    dialler = from.port;
    sent += 1;
    freeMs = Math.max(freeMs, performance.now()) + packetMs;
    if (sent % LOST_ONE_IN !== 0) underWay.push({ packet, dueMs: freeMs + DELAY_MS });
    if (sent > packets / 2) most = Math.max(most, underWay.length);
  });
  const delivering = setInterval(() => {
    while (underWay[0]?.dueMs <= performance.now()) line.send(underWay.shift().packet, port, HERE);
  }, 2);
  try {
    await once(line.bind(0, HERE), 'listening');
    const connection = await ends[0].connect({ host: HERE, port: line.address().port }, ends[1].self);
    const stream = await connection.openStream();
    await Promise.all([stream.end(Buffer.alloc(packets * 1_200)), readAll(stream)]);
    return most;
  } finally {
    clearInterval(delivering);
    await Promise.all(ends.map((end) => end.close()));
    line.close();
  }
}

withCore('losses do not empty a line that has room', async () => {
  expect(await mostUnderWay(1_600, 0)).toBeGreaterThan(50);
});

withCore('they keep the queue short before a line that has none', async () => {
  expect(await mostUnderWay(800, 5)).toBeLessThan(150);
});
