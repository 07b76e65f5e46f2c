// What this release of Node.js takes for a new cipher and a new HMAC, of which every shard needs many. Run after a build, once with
// each release to compare: `node dist/scripts/bench/node-crypto.js`.

import { createCipheriv, createHmac, randomBytes } from 'node:crypto';

const ROUNDS = 15;
const CALLS = 1_500;
const KEY = randomBytes(32);
const NONCE = randomBytes(12);
const FRAGMENT = randomBytes(8 * 1024);
const MESSAGE = randomBytes(64);

/** The CPU time of a call in the fastest round, which excludes interference from other processes. */
function costUs(call: () => unknown): string {
  let least = Infinity;
  for (let round = 0; round < ROUNDS; round += 1) {
    const before = process.cpuUsage();
    for (let count = 0; count < CALLS; count += 1) call();
    const { user, system } = process.cpuUsage(before);
    least = Math.min(least, (user + system) / CALLS);
  }
  return `${least.toFixed(1)} µs`;
}

const cipher = costUs(() => {
  const sealing = createCipheriv('aes-256-gcm', KEY, NONCE);
  return [sealing.update(FRAGMENT), sealing.final(), sealing.getAuthTag()];
});
const hmac = costUs(() => createHmac('sha256', KEY).update(MESSAGE).digest());
console.log(
  `Node.js ${process.versions.node}: AES-256-GCM of 8 KiB ${cipher}, HMAC-SHA-256 of 64 bytes ${hmac}`,
);
