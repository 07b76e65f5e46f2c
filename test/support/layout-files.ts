// Configuration files and a runtime for tests of a cluster's layout.

import { parseConfig } from '../../src/contracts/config/load-config.ts';
import { systemClock } from '../../src/base/platform/clock.ts';
import { silentLogger } from '../../src/base/platform/log.ts';
import { systemRandom } from '../../src/base/platform/random.ts';

export const RUNTIME = { clock: systemClock, random: systemRandom, logger: silentLogger };

/** A file with storage nodes `ids`, of which node 1 has the NATS server. Nothing listens at its addresses. */
export function fileOf(ids, { rs = [2, 1], head = '', tail = '', lines = {}, hosts = {} } = {}) {
  const hostOf = (id) => hosts[id] ?? `192.0.2.${id}`;
  const entries = ids.map(
    (id) => `[[storage]]\nid = ${id}\nhost = "${hostOf(id)}"\nport = ${9000 + id}\n${lines[id] ?? ''}\n`,
  );
  const code = rs.length === 0 ? '' : `[rs]\ndata = ${rs[0]}\nparity = ${rs[1]}\n`;
  const server = ids.includes(1) ? `[[db]]\nid = 1\nhost = "${hostOf(1)}"\nport = 4222\n` : '';
  const text = `version = 1\nregion = "r"\n${head}\n${code}${server}${entries.join('')}${tail}`;
  return parseConfig(text, { file: 'cluster.toml', directory: '/', overrides: {}, readSecret: () => '' });
}
