// `predastore join` adds this machine to a cluster, with a token from `predastore token add`.

import { collect } from '../../../base/core/body.ts';
import { RING_WEIGHT_MAX, RING_WEIGHT_MIN } from '../../../base/core/limits.ts';
import { requireSameCluster, setUpJoiningNode } from '../../../cluster/enrollment/setup/joining-node.ts';
import { decodeJoinToken } from '../../../cluster/enrollment/tokens/join-token.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { readTextFile } from '../../../base/platform/text-file.ts';
import type { JOIN } from '../declarations/enrollment.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse } from '../command.ts';
import { checkedAddress, runSetup, warn } from '../setup/run-setup.ts';
import { decimalIn, portIn } from '../values/numbers.ts';
import { parityIn } from '../values/parity.ts';

const TOKEN_BYTES_MAX = 4096;
/** The limit of `s3.admin.membership`. */
const DOMAIN_LENGTH_MAX = 255;

export async function join(input: Input<typeof JOIN>): Promise<number> {
  const { flags } = input;
  const wanted = {
    host: checkedAddress(flags.address),
    s3Port: portIn('--port', flags.port),
    shardPort: portIn('--shard-port', flags['shard-port']),
    domain: domainOf(flags.domain),
    weight: weightOf(flags.weight),
    onlyRole: onlyRoleOf(flags),
    ...parityIn(flags),
  };
  const token = decodeJoinToken(await readToken(input.args[0], flags['token-file']));
  await runSetup(input, {
    command: 'join',
    checkWritten: (setup) => requireSameCluster(setup, token),
    write: async (setup) => {
      for (const notice of await setUpJoiningNode(setup, token, wanted, systemClock)) warn(notice);
    },
    describe: () => ({ document: {}, rows: [], advice: ['`predastore status` shows the cluster.'] }),
  });
  return EXIT.ok;
}

function onlyRoleOf(flags: Input<typeof JOIN>['flags']): 'storage' | 'gateway' | undefined {
  if (flags['no-s3'] === true && flags['no-storage'] === true)
    throw misuse('a node with --no-s3 and --no-storage would do nothing. Keep one of them.');
  if (flags['no-s3'] === true) return 'storage';
  return flags['no-storage'] === true ? 'gateway' : undefined;
}

async function readToken(argument: string | undefined, file: string | undefined): Promise<string> {
  if ((argument === undefined) === (file === undefined))
    throw misuse('pass the token once: on standard input with `-`, with --token-file, or as the argument.');
  if ((argument ?? file) !== '-') return file === undefined ? (argument ?? '') : readTokenFile(file);
  if (process.stdin.isTTY) warn('paste the token, then press Enter and Ctrl-D');
  try {
    return (await collect(process.stdin, TOKEN_BYTES_MAX)).toString('utf8');
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw misuse('standard input is too long for a token. Pass only the token.', error);
  }
}

function readTokenFile(file: string): string {
  // The messages about a file would quote its name.
  if (/pdjoin\d+_[\w-]{64}/.test(file))
    throw misuse('--token-file takes the name of a file, not the token itself.');
  return readTextFile(file, 'token file', TOKEN_BYTES_MAX);
}

function weightOf(text: string | undefined): number | undefined {
  if (text === undefined) return undefined;
  return decimalIn('--weight', text, { min: RING_WEIGHT_MIN, max: RING_WEIGHT_MAX });
}

function domainOf(text: string | undefined): string | undefined {
  if (text === undefined || (text.length > 0 && text.length <= DOMAIN_LENGTH_MAX)) return text;
  throw misuse(`--domain must have 1 to ${DOMAIN_LENGTH_MAX} characters.`);
}
