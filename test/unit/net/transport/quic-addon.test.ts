import { readFileSync } from 'node:fs';
import { expect, test } from '@jest/globals';
import { loadQuicAddon } from '../../../../src/net/transport/quic/quic-addon.ts';

const manifest = JSON.parse(readFileSync(new URL('../../../../package.json', import.meta.url), 'utf8'));

test.each(['x64', 'arm64'])(
  'a machine without the addon for %s is told what to install, or to use TLS',
  (arch) => {
    const { arch: ours, report } = process;
    const musl = { getReport: () => ({ header: {} }) };
    Object.defineProperty(process, 'arch', { value: arch });
    Object.defineProperty(process, 'report', { value: musl, configurable: true });
    try {
      const name = `@chainsafe/libp2p-quic-linux-${arch}-musl`;
      expect(Object.keys(manifest.optionalDependencies)).toContain(name);
      expect(loadQuicAddon).toThrow(
        `QUIC does not run here: the package ${name} is not installed. Install it, or set transport = "tls" on every node, which works everywhere.`,
      );
    } finally {
      Object.defineProperty(process, 'arch', { value: ours });
      Object.defineProperty(process, 'report', { value: report });
    }
  },
);
