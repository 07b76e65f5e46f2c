// The simulated `nats-server` program. It speaks the wire protocol to the real client library, keeps its
// streams in files of its machine, and replicates them with Raft. drift.test.ts compares it with the real one.
//
// It promises what the real server does: an acknowledged write is on the disks of a quorum, in one order, and
// every elected leader has it. It also shares its weaknesses:
//   - A leader that is cut off answers from what it knows for 10 to 20 s, and takes writes that never commit.
//   - A write that is in flight when the leader changes may or may not commit, and gets no answer.
//   - Followers lag, and without a leader every replica describes its own copy.
//   - A single server that loses power may keep only the first messages of an atomic batch.
//   - A full disk disables JetStream, and another write error stops the stream, until the next start.
//
// It has no permissions, auth callout, monitoring port or slow consumers.

import type { Program } from '../os/machine.ts';
import type { Network } from '../os/network.ts';
import { SERVER_VERSION } from './client-connection.ts';
import { notImplemented } from './message.ts';
import type { CallsInTransit } from './routes.ts';
import { NatsServer } from './server.ts';

/** Call it once for each simulated world. */
export function natsServerProgram(network: Network): Program {
  const inTransit: CallsInTransit = new WeakMap();
  return (process) => {
    const [, option, file] = process.argv;
    if (option === '--version') {
      process.write(`nats-server: v${SERVER_VERSION}\n`, 'stdout');
      process.exit(0);
    } else if (option === '-t') process.exit(0);
    else if (option === '-c' && file !== undefined) NatsServer.start({ process, network, inTransit }, file);
    else notImplemented(`the command line ${process.argv.join(' ')}`);
  };
}
