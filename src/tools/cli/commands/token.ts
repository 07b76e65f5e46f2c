// `predastore token` creates, lists and revokes join tokens.

import { isLoopback } from '../../../base/core/ip-range.ts';
import { JOIN_TOKEN_TTL_MS_MAX, OPEN_JOIN_TOKENS_MAX } from '../../../contracts/join-tokens.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { decodeJoinToken } from '../../../cluster/enrollment/tokens/join-token.ts';
import { timeText } from '../../../cluster/enrollment/tokens/token-rules.ts';
import { counted } from '../../../base/core/amounts.ts';
import type { TOKEN } from '../declarations/enrollment.ts';
import type { Input } from '../input.ts';
import { EXIT, misuse, notFound, report } from '../command.ts';
import { printMessage } from '../terminal.ts';
import { clusterAccess } from './cluster-access.ts';
import { draftFor, issueToken } from './issue-token.ts';
import { withCalls } from './node-calls.ts';
import { retryDuringOutage } from './wait-until.ts';
import { wholeNumberIn } from '../values/numbers.ts';
import { periodIn, periodWords } from '../values/periods.ts';

/** The cluster is unavailable for some seconds while its metadata members change. */
const OUTAGE = { limitMs: 20_000, pauseMs: 1_000, notice: 'predastore: waiting for the cluster to answer' };

type TokenReport = ReplyOf<'AdminJoinTokens'>['tokens'][number];

export function token(input: Input<typeof TOKEN>): Promise<number> {
  if (input.subcommand === 'add') return create(input);
  if (input.subcommand === 'remove') return revoke(input);
  return withCalls(input, async (calls) => {
    const { tokens } = await calls.askAny('AdminJoinTokens', {});
    report(input.flags, { tokens }, tokens.length === 0 ? ['no tokens'] : tokens.map(lineOf));
    return EXIT.ok;
  });
}

async function create(input: Input<typeof TOKEN>): Promise<number> {
  const ttlSeconds = periodIn('--ttl', input.flags.ttl ?? '1h', {
    min: 1,
    max: JOIN_TOKEN_TTL_MS_MAX / 1_000,
  });
  const uses = wholeNumberIn('--uses', input.flags.uses ?? '1', { min: 1, max: OPEN_JOIN_TOKENS_MAX });
  const draft = await draftFor(clusterAccess(input), ttlSeconds * 1_000, uses);
  const register = (): Promise<number> =>
    withCalls(input, async (calls) => {
      const { id, text, command, endpoints } = await issueToken(calls, draft);
      const expires = timeText(draft.token.expiresMs);
      report(input.flags, { id, token: text, command, expires, uses }, [command]);
      if (input.flags.json === true) return EXIT.ok;
      const where = endpoints.every(({ host }) => isLoopback(host))
        ? 'The cluster has loopback addresses, so only a node on this machine can use this line.'
        : `Run this line as root on ${uses === 1 ? 'the' : 'each'} new machine.`;
      const times = uses === 1 ? 'once' : counted(uses, 'time');
      printMessage(
        `${where} Token ${id} works ${times}, until ${expires} (for ${periodWords(ttlSeconds)}). Keep it secret.`,
      );
      return EXIT.ok;
    });
  return retryDuringOutage(register, OUTAGE);
}

function revoke(input: Input<typeof TOKEN>): Promise<number> {
  const [named = ''] = input.args;
  const id = named.startsWith('pdjoin') ? decodeJoinToken(named).id : named;
  if (!/^[0-9a-f]{16}$/.test(id))
    throw misuse('a token ID has 16 hex digits. `predastore token list` shows them.');
  return withCalls(input, async (calls) => {
    const { token: revoked } = await calls.askAny('AdminRevokeJoinToken', { id });
    if (revoked === undefined)
      throw notFound(`there is no token ${id}. \`predastore token list\` shows them.`);
    const { node, nodes = node === undefined ? [] : [node] } = revoked;
    const kept = nodes.map((user) => `Node ${user} has already received the keys, and is not removed.`);
    report(input.flags, revoked, [lineOf(revoked), ...kept]);
    return EXIT.ok;
  });
}

function usersOf({ node, address, uses, nodes = [] }: TokenReport): readonly string[] {
  if (uses !== undefined) return [`${nodes.length} of ${uses} uses`, ...nodes.map((id) => `node ${id}`)];
  return node === undefined ? [] : [`node ${node} at ${address ?? ''}`];
}

function lineOf(listed: TokenReport): string {
  const { id, state, created, expires } = listed;
  const user = usersOf(listed);
  return [id, state.padEnd('expired'.length), `created ${created}`, `expires ${expires}`, ...user].join('  ');
}
