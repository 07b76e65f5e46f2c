// `predastore completion` prints a script that completes commands, subcommands and their options, and
// otherwise file names.

import { findCommand, nounsOf, pathsOf, subcommandsAt } from './command-tree.ts';
import { EXIT, namesOf, report, type Commands } from './command.ts';
import type { COMPLETION } from './declarations/program.ts';
import type { Input } from './input.ts';

/** What can follow a command or a subcommand. */
interface Completions {
  readonly path: string;
  readonly words: readonly string[];
  /** Long options, without the dashes. */
  readonly flags: readonly string[];
}

export function completion({ flags, args: [shell] }: Input<typeof COMPLETION>, commands: Commands): number {
  const nouns = nounsOf(commands);
  const rows = [
    ...pathsOf(commands).map((path) => completionsOf(commands, path)),
    { path: 'help', words: [...nouns, 'connect'], flags: ['all', 'help'] },
  ];
  const names = [...nouns, 'help'].join(' ');
  const prelude = shell === 'zsh' ? 'autoload -U +X bashcompinit && bashcompinit\n' : '';
  const script = shell === 'fish' ? fishScript(names, rows) : prelude + bashScript(names, rows);
  report(flags, { shell, script }, script.split('\n'));
  return EXIT.ok;
}

/** A command without a subcommand has the options of its default subcommand. */
function completionsOf(commands: Commands, path: string): Completions {
  const { command, subcommand } = findCommand(commands, path.split(' ')) ?? {};
  const { subcommands = {}, options, shared, choices = [] } = command ?? {};
  const own = subcommand === undefined ? Object.values(subcommands)[0] : subcommands[subcommand];
  const all = Object.entries({ ...own?.options, ...options, ...shared?.options });
  const documented = Object.fromEntries(all.filter(([, text]) => text !== ''));
  const words = [...Object.keys(subcommandsAt(commands, path)), ...choices];
  return { path, words, flags: [...namesOf(documented), 'help'] };
}

function bashScript(names: string, rows: readonly Completions[]): string {
  // The first pattern that matches counts, so a subcommand must come before its command.
  const cases = rows
    .toReversed()
    .map(
      ({ path, words, flags }) =>
        `    '${path} '*) known='${path} ' choices='${words.join(' ')}' flags='--${flags.join(' --')}' ;;`,
    );
  return `_predastore() {
  local word=\${COMP_WORDS[COMP_CWORD]} typed= known= choices= flags= at=1
  while [ "$at" -lt "$COMP_CWORD" ]; do typed="$typed\${COMP_WORDS[at]} " at=$((at + 1)); done
  case $typed in
    '') choices='${names}' flags='--help --version' ;;
${cases.join('\n')}
  esac
  [ "$typed" = "$known" ] || choices=
  case $word in -*) choices=$flags ;; esac
  COMPREPLY=($(compgen -W "$choices" -- "$word"))
}
complete -o default -F _predastore predastore`;
}

function fishScript(names: string, rows: readonly Completions[]): string {
  const lines = rows.flatMap(({ path, words, flags }) => {
    const tests = path.split(' ').map((word, at) => `contains -- ${word} (commandline -opc)[${at + 2}]`);
    const when = tests.join('; and ');
    const isNext = `${when}; and __fish_is_nth_token ${tests.length + 1}`;
    return [
      `complete -c predastore -n '${when}' -l ${flags.join(' -l ')}`,
      ...(words.length === 0 ? [] : [`complete -c predastore -f -n '${isNext}' -a '${words.join(' ')}'`]),
    ];
  });
  return [`complete -c predastore -f -n __fish_use_subcommand -a '${names}'`, ...lines].join('\n');
}
