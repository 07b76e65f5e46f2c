// Deletes the metadata stream and creates an empty one, as an administrator of NATS might by mistake. The
// simulated servers have no permissions, so the operator's login stands for that of the administrator.

import { systemClock } from '../../../../src/base/platform/clock.ts';
import { silentLogger } from '../../../../src/base/platform/log.ts';
import { systemRandom } from '../../../../src/base/platform/random.ts';
import { METADATA_STREAM } from '../../../../src/metadata/subjects.ts';
import { connectBus } from '../../../../src/net/bus/connection.ts';
import { deriveNkey } from '../../../../src/net/bus/nkey.ts';

/** After this time, every node is testing whether its commits work. */
const ABSENT_MS = 22_000;
const WATCH_MS = 5_000;

/** Returns the number of messages that the nodes have then stored in the new stream. */
export async function recreateStream(servers: readonly string[], clusterKey: Uint8Array): Promise<number> {
  const bus = await connectBus({
    ...{ servers, name: 'administrator', tls: { ca: 'not verified' }, connectTimeoutMs: WATCH_MS },
    ...{ clock: systemClock, random: systemRandom, logger: silentLogger },
    auth: { kind: 'nkey', seed: deriveNkey(clusterKey, 'operator').seed },
  });
  const ask = async (action: string, request = '') => {
    const reply = await bus.control.nats.request(`$JS.API.STREAM.${action}.${METADATA_STREAM}`, request, {
      timeout: WATCH_MS,
    });
    const answer = JSON.parse(reply.string());
    if (answer.error !== undefined) throw new Error(`${action} has failed: ${reply.string()}`);
    return answer;
  };
  const { config } = await ask('INFO');
  await ask('DELETE');
  await systemClock.sleep(ABSENT_MS);
  await ask('CREATE', JSON.stringify(config));
  await systemClock.sleep(WATCH_MS);
  const { state } = await ask('INFO');
  await bus.close();
  return state.messages;
}
