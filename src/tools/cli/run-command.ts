// Runs a `predastore` command line: prints help, or checks the line against the declaration of its command
// and only then imports the handler.

import { present } from '../../base/core/assert.ts';
import { withAccountIds } from './account-options.ts';
import { namesCluster, refuseUnclearSelection, type Selection } from './cluster-selectors.ts';
import { COMMANDS } from './command-table.ts';
import { CommandError, EXIT, say, type Command } from './command.ts';
import type { Context } from './input.ts';
import { checkOptions } from './option-rules.ts';
import { helpAbout } from './overview.ts';
import { parseCommand } from './parse-command.ts';
import { ACCESS, STORE } from './shared-options.ts';
import { printMessage } from './terminal.ts';

const HELP_FLAGS = ['--help', '-h'];
const NAME_OPTIONS = ['account', 'trust-account', 'bucket'];

/** Resolves with the exit code, and rejects with `invalid-config` for a usage error. */
export async function runCommand(line: readonly string[], context: Context): Promise<number> {
  const [first] = line;
  if (first === '--version') return runCommand(['version'], context);
  if (first === undefined || first === 'help' || line.some((arg) => HELP_FLAGS.includes(arg))) {
    say(...helpAbout(COMMANDS, line).split('\n'));
    return first === undefined ? EXIT.misused : EXIT.ok;
  }
  const parsed = parseCommand(COMMANDS, line);
  const command = present(COMMANDS[parsed.name], 'the parser finds only commands of the table');
  const called = `predastore ${parsed.name} ${parsed.subcommand}`.trimEnd();
  for (const warning of checkOptions(called, command, parsed))
    printMessage(`predastore: warning: ${warning}`);
  refuseUnclearSelection(parsed);
  if (usesDefaultCluster(command, parsed, context))
    (await import('./commands/cluster-notices.ts')).printClusterNotices(parsed, context.environment);
  const input = { ...context, ...parsed, flags: await withAccountIds(command, parsed, context) };
  // `input` was parsed with the declaration that the handler's parameter type is derived from.
  const run = async (): Promise<number> => (await command.load())(input as never);
  if (command.shared !== ACCESS || NAME_OPTIONS.every((option) => input.flags[option] === undefined))
    return run();
  const { warnOfUnknownNames } = await import('./commands/unknown-names.ts');
  const code = await run().catch(async (error: unknown) => {
    // To a node, an unknown account is one without permissions.
    if (error instanceof CommandError && error.exitCode === EXIT.denied) await warnOfUnknownNames(input);
    throw error;
  });
  if (code === EXIT.ok) await warnOfUnknownNames(input);
  return code;
}

/** Whether the command connects to a cluster that neither its line nor a client's own settings name. */
function usesDefaultCluster({ shared }: Command, selection: Selection, { environment }: Context): boolean {
  if (namesCluster(selection) || selection.flags['own'] === true) return false;
  return shared === ACCESS || (shared === STORE && (environment['NATS_URL'] ?? '') === '');
}
