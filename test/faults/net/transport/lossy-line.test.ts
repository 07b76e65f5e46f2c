// How much the QUIC of the native core has under way on a long line that loses packets.

import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { describe, expect, test } from '@jest/globals';
import { nativeCore } from '../../../../src/base/native/addon.ts';
import { systemClock as clock } from '../../../../src/base/platform/clock.ts';
import { silentLogger as logger } from '../../../../src/base/platform/log.ts';
import { systemRandom as random } from '../../../../src/base/platform/random.ts';
import { ensureCertificates } from '../../../../src/net/pki/certificates.ts';
import { openS3Authority, s3AuthorityPem } from '../../../../src/net/pki/s3-authority.ts';
import { HttpQuicClient, HttpQuicServer } from '../../../../src/net/transport/quic/http-over-quic.ts';
import { PipeNetwork } from '../../../support/pipe-transport.ts';
import { newTransport } from '../../../support/transport-pair.ts';
import { readAll } from '../../../support/read-all.ts';

const HERE = '127.0.0.1';
const ETHERNET_BYTES = 1_452;
const DELAY_MS = 150;
const LOST_ONE_IN = 40;
// The rule is in the core: the borrowed addon brings its own congestion control.
const withCore = nativeCore === null ? test.skip : test;

async function twoNodes() {
  const ends = [0, 1].map(() => newTransport('quic', () => true, new PipeNetwork()));
  const swallow = (stream) => void readAll(stream).then(() => stream.end());
  const { port } = await ends[1].listen({ host: HERE, port: 0 }, swallow);
  const send = async (linePort, body) => {
    const connection = await ends[0].connect({ host: HERE, port: linePort }, ends[1].self);
    const stream = await connection.openStream();
    await Promise.all([stream.end(body), readAll(stream)]);
  };
  return { ends, port, send };
}

async function twoSites() {
  const clusterKey = Buffer.alloc(32, 7);
  const directory = await mkdtemp(join(tmpdir(), 'lossy-line-'));
  const authority = await openS3Authority(clusterKey);
  const files = await ensureCertificates({ directory, hosts: [], authority, clock, random });
  const [cert, key] = [await readFile(files.certFile), await readFile(files.keyFile)];
  await rm(directory, { recursive: true });
  const onSocket = (socket) => socket.resume().once('end', () => socket.end());
  const server = await HttpQuicServer.open(nativeCore, {
    host: HERE,
    port: 0,
    cert,
    key,
    clock,
    logger,
    onSocket,
  });
  const ends = [server];
  const send = async (port, body) => {
    const authorities = await s3AuthorityPem(clusterKey);
    const client = await HttpQuicClient.open(nativeCore, { host: HERE, port, authorities, clock });
    ends.push(client);
    await client.connect(30_000);
    const socket = await client.openSocket();
    await once(socket.resume().end(body), 'close');
  };
  return { ends, port: server.port, send };
}

/** The most packets that were on the line at once in the second half of a body. It takes one each `packetMs`, and the others wait. */
async function mostUnderWay(openEnds, packets, packetMs) {
  const { ends, port, send } = await openEnds();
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
    await send(line.address().port, Buffer.alloc(packets * 1_200));
    return most;
  } finally {
    clearInterval(delivering);
    await Promise.all(ends.map((end) => end.close()));
    line.close();
  }
}

describe.each([
  ['nodes', twoNodes],
  ['sites', twoSites],
])('between %s', (_name, openEnds) => {
  withCore('losses do not empty a line that has room', async () => {
    expect(await mostUnderWay(openEnds, 1_600, 0)).toBeGreaterThan(50);
  });

  withCore('they keep the queue short before a line that has none', async () => {
    expect(await mostUnderWay(openEnds, 800, 5)).toBeLessThan(150);
  });
});
