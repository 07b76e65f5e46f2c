// What `require` returns in a simulated process. A module that is not listed here is refused, so the programs
// reach no real file, socket, clock or thread.

import { EventEmitter } from 'node:events';
import { createRequire } from 'node:module';
import { Transform } from 'node:stream';
import zlib from 'node:zlib';
import * as nist from '@noble/curves/nist.js';
import { fileHolesOf } from '../files/file-holes.ts';
import { areInFreePages } from '../files/lmdb-pages.ts';
import { lmdbOf } from '../files/lmdb.ts';
import { nodeFsOf } from '../files/node-fs.ts';
import type { OsProcess } from '../os-process.ts';
import { crypto } from './crypto.ts';
import { monotonicMs, sleep } from './globals.ts';
import { http, https } from './http.ts';
import { net, tls } from './net.ts';
import { childProcessOf, osOf } from './processes.ts';

const real = createRequire(import.meta.url);
const MIB = 2 ** 20;

/** These do no I/O, and keep no state that a program could observe. All processes share one copy. */
const PURE = [
  ...['assert', 'async_hooks', 'buffer', 'events', 'path', 'querystring', 'string_decoder', 'url', 'util'],
  ...['diagnostics_channel', 'readline', 'stream', 'stream/consumers', 'stream/promises'],
];
const PURE_PACKAGES = [
  'express',
  'reflect-metadata',
  '@peculiar/x509',
  '@node-rs/crc32',
  'hash-wasm',
  'lru-cache',
];

/** zlib's own streams work in the thread pool. */
function atEnd(convert: (bytes: Buffer) => Buffer): Transform {
  const chunks: Buffer[] = [];
  return new Transform({
    transform: (chunk, _encoding, done) => done(void chunks.push(Buffer.from(chunk))),
    flush(done) {
      let converted: Buffer;
      try {
        converted = convert(Buffer.concat(chunks));
      } catch (error) {
        return done(error as Error);
      }
      done(null, converted);
    },
  });
}

/** Compiling a schema takes 5 ms, so each is compiled once for all processes. */
function sharedAjv(): object {
  const validators = new Map<string, unknown>();
  const { Ajv2020 } = real('ajv/dist/2020.js');
  return {
    Ajv2020: class extends Ajv2020 {
      compile(schema: object): unknown {
        const text = JSON.stringify(schema);
        if (!validators.has(text)) validators.set(text, super.compile(JSON.parse(text)));
        return validators.get(text);
      }
    },
  };
}

function addressOf(host: string, options?: { all?: boolean }): object {
  const found = { address: host === 'localhost' ? '127.0.0.1' : host, family: 4 };
  if (net.isIPv4(found.address)) return options?.all ? [found] : found;
  throw Object.assign(new Error(`getaddrinfo ENOTFOUND ${host}`), { code: 'ENOTFOUND' });
}

/** `init` checks that it can bind the UDP port, before the simulation switches the transport to TLS. */
function createUdpSocket(): EventEmitter {
  return Object.assign(new EventEmitter(), {
    bind: (_address, done) => process.nextTick(done),
    close: (done) => process.nextTick(done),
  });
}

const lookup = async (host: string, options?) => addressOf(host, options);

const PACKAGES: Record<string, unknown> = {
  ...Object.fromEntries(PURE_PACKAGES.map((name) => [name, real(name)])),
  '@noble/curves/nist.js': nist,
  'ajv/dist/2020.js': sharedAjv(),
  'prom-client': { ...real('prom-client'), collectDefaultMetrics: () => undefined },
  pino: { pino: real('pino').pino, stdSerializers: real('pino').stdSerializers },
};

const SHARED: Record<string, unknown> = {
  ...Object.fromEntries(PURE.map((name) => [name, real(`node:${name}`)])),
  ...PACKAGES,
  ...{ net, tls, http, https, crypto },
  // Importing these is harmless, and calling them fails.
  ...{ module: {}, 'readline/promises': {}, worker_threads: {} },
  dgram: { createSocket: createUdpSocket },
  dns: { lookup: real('node:util').callbackify(lookup) },
  'dns/promises': { lookup },
  'timers/promises': { setTimeout: sleep },
  vm: { measureMemory: async () => undefined },
  v8: {
    setFlagsFromString: () => undefined,
    getHeapStatistics: () => ({
      ...{ total_physical_size: 100 * MIB, external_memory: 10 * MIB },
      ...{ used_heap_size: 80 * MIB, heap_size_limit: 4096 * MIB },
    }),
  },
  perf_hooks: {
    performance: { now: monotonicMs, eventLoopUtilization: () => ({ utilization: 0 }) },
    createHistogram: () => ({ count: 0, record: () => undefined, reset: () => undefined }),
  },
  zlib: {
    ...zlib,
    createGzip: (options) => atEnd((bytes) => zlib.gzipSync(bytes, options)),
    createGunzip: (options) => atEnd((bytes) => zlib.gunzipSync(bytes, options)),
  },
};

/** The packages that the bundle of the programs must leave out. */
export const EXTERNAL_PACKAGES = [...Object.keys(PACKAGES), 'lmdb'];

export function requireOf(own: OsProcess, processObject: object): (name: string) => unknown {
  const fs = nodeFsOf(own);
  const modules = {
    ...SHARED,
    ...{ fs, 'fs/promises': fs.promises, lmdb: lmdbOf(own), 'file-holes': fileHolesOf(fs) },
    'lmdb-pages': { areInFreePages },
    ...{ process: processObject, child_process: childProcessOf(own), os: osOf(own) },
  };
  return (name) => {
    const found = modules[name.replace(/^node:/, '')];
    if (found === undefined) throw new Error(`the simulation does not implement the module ${name}`);
    return found;
  };
}
