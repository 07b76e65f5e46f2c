// The native core with wrong arguments, and behind lines that change what they carry: it refuses or delivers the right bytes, and goes on.
// `make test-sanitized` runs more of it, and watches every access to memory.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { describe, expect, test } from '@jest/globals';
import { nativeCore } from '../../../../src/base/native/addon.ts';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { openTlsFront } from '../../../../src/base/platform/tls-front.ts';
import { PipeNetwork } from '../../../support/pipe-transport.ts';
import { inTemporaryDirectory } from '../../../support/segment-stores.ts';
import { echo, newTransport, sendPooled } from '../../../support/transport-pair.ts';
import { readAll } from '../../../support/read-all.ts';
import fc from '../../../support/fast-check.ts';

const HERE = '127.0.0.1';
const RUNS = {
  numRuns: Number(process.env.FUZZ_RUNS || 30),
  endOnFailure: true,
};
const BODY = randomBytes(700_000);
const lengths = fc.oneof(fc.integer({ min: 1, max: 20_000 }), fc.integer({ min: 1, max: BODY.length }));
/** In the piece of this number, at this place, so many bytes become these. */
const changes = fc.array(
  fc.record({
    piece: fc.nat(5),
    at: fc.oneof(fc.nat(60), fc.nat()),
    cut: fc.nat(4),
    put: fc.uint8Array({ maxLength: 4 }),
  }),
  { maxLength: 3 },
);

function changing(wanted) {
  let pieces = -1;
  return (piece) => {
    pieces += 1;
    const change = (bytes, { at, cut, put }) =>
      Buffer.concat([bytes.subarray(0, at % piece.length), put, bytes.subarray((at % piece.length) + cut)]);
    return wanted.filter((one) => one.piece === pieces).reduce(change, piece);
  };
}

async function echoingFront(directory) {
  const [key, cert] = [join(directory, 'key'), join(directory, 'cert')];
  const kind = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-subj', '/CN=x'];
  execFileSync('openssl', ['req', '-x509', ...kind, '-keyout', key, '-out', cert], { stdio: 'ignore' });
  const shown = { key: readFileSync(key), cert: readFileSync(cert), minVersion: 'TLSv1.2' };
  const front = await openTlsFront({
    onRefused: () => undefined,
    ...shown,
    host: HERE,
    port: 0,
    connectionsMax: 1000,
    refusal: Buffer.from('no'),
    clock: systemClock,
    logger: silentLogger,
  });
  front.onSocket = (socket) => socket.on('error', () => socket.destroy()).pipe(socket);
  return front;
}

/** What comes back before the connection ends, or is silent for `silenceMs`. */
function echoOverTls(port, length, { maxVersion, silenceMs = 0 }) {
  const socket = connectTls({ host: HERE, port, rejectUnauthorized: false, maxVersion });
  const parts = [];
  socket.on('data', (part) => parts.push(part)).on('error', () => socket.destroy());
  socket.setTimeout(silenceMs, () => socket.destroy()).end(BODY.subarray(0, length));
  return new Promise((resolve) => socket.once('close', () => resolve(Buffer.concat(parts))));
}

// Without cargo, or with PREDASTORE_NATIVE=off, there is no core to fuzz.
(nativeCore === null ? describe.skip : describe)('the native core', () => {
  test('handles any arguments or reports what is wrong with them', async () => {
    const key = nativeCore.sealKey(randomBytes(32));
    const buffers = [0, 4, 8, 16, 32, 84, 8239, 8240, 20_000].map((length) => Buffer.alloc(length, 1));
    const handles = [key, nativeCore.md5New(), nativeCore.newCrc64nvme(), nativeCore.newDigests(buffers[1])];
    const lists = [[], [buffers[8]], [buffers[0], buffers[2]], [buffers[8], buffers[8]], [buffers[4], 1]];
    const anything = fc.constantFrom(
      undefined,
      null,
      {},
      'x',
      -1,
      0,
      1,
      2,
      3,
      0.5,
      2 ** 32 - 1,
      2 ** 53,
      ...buffers,
      ...handles,
      ...lists,
    );
    const right = {
      sealKey: [buffers[4], buffers[1]],
      fragments: [1, key, buffers[5], 0, 2, buffers[8]],
      crc64nvme: [handles[2], buffers[8], buffers[2]],
      md5Finish: [handles[1], buffers[3]],
      frontWrite: [key, 0, buffers[0], [buffers[8]]],
      frontLend: [key, 0, buffers[8]],
      encodeRun: [
        [buffers[5]],
        [Buffer.alloc(96), Buffer.alloc(96)],
        2,
        16,
        buffers[1],
        buffers[4],
        3,
        handles[3],
      ],
      multiplyRun: [[buffers[5], buffers[2]], Buffer.alloc(92), 2, buffers[1]],
      newDigests: [buffers[1]],
      finishDigest: [handles[3], 0, buffers[5]],
      quicTake: [key, buffers[8]],
      quicPublish: [key, buffers[8], buffers[8]],
      toNextPage: [buffers[8]],
    };
    const wrong = fc.dictionary(fc.constantFrom('0', '1', '2', '3', '4', '5', '6', '7'), anything, {
      maxKeys: 3,
    });
    const isClean = async (name, others) => {
      try {
        return (await nativeCore[name](...Object.assign([], right[name], others))) !== null;
      } catch (error) {
        // A panic has the code GenericFailure.
        return /^(InvalidArg|\w+Expected)$/.test(error.code);
      }
    };
    const property = fc.asyncProperty(fc.constantFrom(...Object.keys(right)), wrong, async (name, others) => {
      expect(await isClean(name, others)).toBe(true);
    });
    await fc.assert(property, { ...RUNS, numRuns: 100 * RUNS.numRuns });
  });

  test('passes on no TLS byte that was modified in transit', () =>
    inTemporaryDirectory(async (directory) => {
      const front = await echoingFront(directory);
      let wanted;
      const line = createServer({ allowHalfOpen: true }, (client) => {
        const [server, change] = [connect(front.port, HERE), changing(wanted)];
        client.on('data', (piece) => server.write(change(piece))).on('end', () => server.end());
        client.on('error', () => server.destroy());
        server.on('error', () => client.destroy()).pipe(client);
      });
      await once(line.listen(0, HERE), 'listening');
      const versions = fc.constantFrom('TLSv1.2', 'TLSv1.3');
      const property = fc.asyncProperty(changes, lengths, versions, async (these, length, maxVersion) => {
        wanted = these;
        const part = await echoOverTls(line.address().port, length, { maxVersion, silenceMs: 200 });
        expect(part.equals(BODY.subarray(0, part.length))).toBe(true);
        expect((await echoOverTls(front.port, length, {})).equals(BODY.subarray(0, length))).toBe(true);
      });
      await fc.assert(property, RUNS).finally(() => {
        line.close();
        front.end('now');
      });
      await front.closed;
    }));

  test('delivers QUIC streams intact among modified packets', async () => {
    const [server, client] = [1, 2].map(() => newTransport('quic', () => true, new PipeNetwork()));
    const { port } = await server.listen({ host: HERE, port: 0 }, echo);
    let [change, clientPort] = [changing([]), 0];
    const line = createSocket({ type: 'udp4', recvBufferSize: 4 << 20 }, (packet, from) => {
      if (from.port !== port) clientPort = from.port;
      line.send(change(packet), from.port === port ? clientPort : port, HERE);
    });
    await once(line.bind(0, HERE), 'listening');
    const connection = await client.connect({ host: HERE, port: line.address().port }, server.self);
    const property = fc.asyncProperty(changes, lengths, async (these, length) => {
      change = changing(these);
      const stream = await connection.openStream();
      const [reply] = await Promise.all([
        readAll(stream),
        sendPooled(stream, BODY.subarray(0, length), 400_000),
      ]);
      expect(reply.equals(BODY.subarray(0, length))).toBe(true);
    });
    await fc.assert(property, RUNS).finally(async () => {
      await Promise.all([client.close(), server.close()]);
      line.close();
    });
  });
});
