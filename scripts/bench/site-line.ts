// Measures the throughput between two sites over HTTPS and over QUIC, with replication's own sending code.
//
// Usage: node dist/scripts/bench/site-line.js receive IP PORT                       at one end, and at the other
//        node dist/scripts/bench/site-line.js send IP PORT quic|https COUNT MIB     copies so many objects

import { mkdtemp, readFile, writeFile } from 'node:fs/promises';
import { createServer, type RequestListener } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { bodyOf } from '../../src/base/core/body.ts';
import { ensureCertificates } from '../../src/net/pki/certificates.ts';
import { openS3Authority, s3AuthorityPem } from '../../src/net/pki/s3-authority.ts';
import { RemoteSite } from '../../src/features/replication/remote-site.ts';
import { TransferGate } from '../../src/features/replication/transfer-gate.ts';
import { nativeCore } from '../../src/base/native/addon.ts';
import { systemClock as clock } from '../../src/base/platform/clock.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { systemRandom as random } from '../../src/base/platform/random.ts';
import { HttpQuicServer } from '../../src/net/transport/quic/http-over-quic.ts';
import { joinHostPort } from '../../src/base/core/host-port.ts';

const MIB = 1024 * 1024;
/** The part size and the number of workers that replication uses. */
const PART_MIB = 8;
const WORKERS = 8;
/** The same timeouts as in the gateway. */
const PATIENCE = { keepAliveTimeout: 75_000, requestTimeout: 0 };
const CLUSTER_KEY = Buffer.alloc(32, 1);

const folder = await mkdtemp(join(tmpdir(), 'site-line-'));
const [mode, ip = '127.0.0.1', port = '8443', way = 'quic', count = '1', size = '100'] =
  process.argv.slice(2);
if (mode === 'receive') await receive();
else await send();

async function receive(): Promise<void> {
  const authority = await openS3Authority(CLUSTER_KEY);
  const files = await ensureCertificates({ directory: folder, hosts: [ip], authority, clock, random });
  const certificate = { cert: await readFile(files.certFile), key: await readFile(files.keyFile) };
  const handler: RequestListener = (message, response) => {
    // Replication does not accept the reply to a PUT without an ETag.
    message.resume().once('end', () => response.setHeader('etag', '"0"').end());
  };
  createTlsServer({ ...certificate, ...PATIENCE }, handler).listen(Number(port), ip);
  const plain = createServer(PATIENCE, handler);
  const onSocket = (socket: unknown): boolean => plain.emit('connection', socket);
  if (nativeCore === null) throw new Error('QUIC needs the native core: npm run build:native');
  const common = { ...certificate, clock, logger: silentLogger, onSocket };
  await HttpQuicServer.open(nativeCore, { ...common, host: ip, port: Number(port) });
  console.log('ready');
}

async function send(): Promise<void> {
  const caFile = join(folder, 'ca.pem');
  await writeFile(caFile, await s3AuthorityPem(CLUSTER_KEY));
  const keys = { region: 'here', accessKeyId: 'AKIA', secretAccessKey: 'secret' };
  const endpoint = `https://${joinHostPort({ host: ip, port })}`;
  const config = { name: 'there', endpoint, caFile, ...keys, ...(way === 'https' && { quicPort: 0 }) };
  const site = new RemoteSite(config, clock, silentLogger);
  const gate = new TransferGate(clock);
  const bytes = Number(size) * MIB;
  const bodies = Array.from({ length: Number(count) }, () => partsOf(bytes)).flat();
  const left = bodies.values();
  const begunMs = clock.monotonicMs();
  const work = async (): Promise<void> => {
    for (const body of left) {
      const put = async (): Promise<unknown> =>
        site.bucket('b').send({ method: 'PUT', key: 'k', body: bodyOf(body) });
      await (body.length < MIB ? put() : gate.pass(put));
    }
  };
  await Promise.all(Array.from({ length: WORKERS }, work));
  const seconds = (clock.monotonicMs() - begunMs) / 1000;
  const speed = (Number(count) * Number(size)) / seconds;
  console.log(
    `${site.transport}: ${count} of ${size} MiB in ${seconds.toFixed(1)} s, ${speed.toFixed(3)} MiB/s`,
  );
  process.exit(0);
}

function partsOf(bytes: number): readonly Buffer[] {
  const whole = Buffer.alloc(bytes, 1);
  const parts = Math.max(1, Math.ceil(bytes / (PART_MIB * MIB)));
  return Array.from({ length: parts }, (_, at) =>
    whole.subarray(at * PART_MIB * MIB, (at + 1) * PART_MIB * MIB),
  );
}
