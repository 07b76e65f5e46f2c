// Generates help text and shell completions from the declarations of commands.

import { misuse, namesOf, optionsOf, type Command, type Options } from './command.ts';

type Commands = Readonly<Record<string, Command>>;

const COLUMN = 32;

/** Lays out terms and their descriptions in two columns. A long term gets a line of its own. */
export function columns(rows: Options): string {
  const newline = `\n${' '.repeat(COLUMN)}`;
  return Object.entries(rows)
    .filter(([, text]) => text !== '')
    .map(([term, text]) => {
      const head = `  ${term}  `.length <= COLUMN ? `  ${term}`.padEnd(COLUMN) : `  ${term}${newline}`;
      return head + text.replaceAll('\n', newline);
    })
    .join('\n');
}

function synopsis(name: string, { subcommands, args }: Command): string {
  const choices = subcommands && `[${Object.keys(subcommands).join('|')}]`;
  return [name, choices, args].filter(Boolean).join(' ');
}

export function commandList(commands: Commands): string {
  const rows = Object.entries(commands).map(([name, one]) => [synopsis(name, one), one.summary] as const);
  return columns(Object.fromEntries(rows));
}

/** The text of `PROGRAM COMMAND --help`. */
export function commandHelp(name: string, command: Command): string {
  const { summary, subcommands = {}, details, shared } = command;
  const own = Object.entries(optionsOf({ summary, subcommands, options: command.options ?? {} }));
  const options = own.map(([syntax, text]) => {
    const owners = Object.keys(subcommands).filter((word) => syntax in (subcommands[word]?.options ?? {}));
    return [syntax, owners.length === 0 ? text : `${owners.join(', ')}: ${text}`] as const;
  });
  return [
    `Usage: ${synopsis(name, command)} [options]`,
    summary,
    command.subcommands && `Subcommands (the first is the default):\n${commandList(subcommands)}`,
    options.length > 0 && `Options:\n${columns(Object.fromEntries(options))}`,
    details,
    shared && `Common options:\n${columns(shared.options)}\n\n${shared.details}`,
  ]
    .filter(Boolean)
    .join('\n\n');
}

/** What can follow a command, or a command and one of its subcommands. */
interface Completions {
  readonly name: string;
  readonly subcommand?: string;
  readonly words: readonly string[];
  /** Long options, without the dashes. */
  readonly flags: readonly string[];
}

const SHELLS = ['bash', 'zsh', 'fish'];

/** A script that completes commands, subcommands and their options, and otherwise file names. */
export function completionScript(shell: string | undefined, commands: Commands): string {
  if (!SHELLS.includes(shell ?? '')) throw misuse(`the shell must be bash, zsh or fish, not "${shell}"`);
  const names = Object.keys(commands);
  const rows = [
    ...Object.entries(commands).flatMap(([name, command]) => completionsOf(name, command)),
    { name: 'help', words: names, flags: ['help'] },
  ];
  const all = [...names, 'help'].join(' ');
  if (shell === 'fish') return fishScript(all, rows);
  return (shell === 'zsh' ? 'autoload -U +X bashcompinit && bashcompinit\n' : '') + bashScript(all, rows);
}

/** The row without a subcommand comes last, and has the options of the default subcommand. */
function completionsOf(name: string, { subcommands = {}, options, shared, args }: Command): Completions[] {
  const flagsOf = (own?: Options): string[] => [
    ...namesOf({ ...own, ...options, ...shared?.options }),
    'help',
  ];
  const entries = Object.entries(subcommands);
  const words = args === 'SHELL' ? SHELLS : Object.keys(subcommands);
  return [
    ...entries.map(([subcommand, one]) => ({ name, subcommand, words: [], flags: flagsOf(one.options) })),
    { name, words, flags: flagsOf(entries[0]?.[1].options) },
  ];
}

function bashScript(names: string, rows: readonly Completions[]): string {
  const cases = rows.map(
    ({ name, subcommand = '*', words, flags }) =>
      `    ${name}:${subcommand}) choices='${words.join(' ')}' flags='--${flags.join(' --')}' ;;`,
  );
  return `_predastore() {
  local word=\${COMP_WORDS[COMP_CWORD]} choices= flags= subcommand=
  [ "$COMP_CWORD" -le 2 ] || subcommand=\${COMP_WORDS[2]}
  case \${COMP_WORDS[1]}:$subcommand in
${cases.join('\n')}
  esac
  case $COMP_CWORD:$word in
    1:*) choices='${names} --help --version' ;;
    *:-*) choices=$flags ;;
    2:*) ;;
    *) choices= ;;
  esac
  COMPREPLY=($(compgen -W "$choices" -- "$word"))
}
complete -o default -F _predastore predastore`;
}

function fishScript(names: string, rows: readonly Completions[]): string {
  const lines = rows.flatMap(({ name, subcommand, words, flags }) => {
    const isCommand = `contains -- ${name} (commandline -opc)[2]`;
    const when =
      subcommand === undefined
        ? isCommand
        : `${isCommand}; and contains -- ${subcommand} (commandline -opc)[3]`;
    return [
      `complete -c predastore -n '${when}' -l ${flags.join(' -l ')}`,
      ...(words.length === 0
        ? []
        : [`complete -c predastore -f -n '${isCommand}; and __fish_is_nth_token 2' -a '${words.join(' ')}'`]),
    ];
  });
  return [`complete -c predastore -f -n __fish_use_subcommand -a '${names}'`, ...lines].join('\n');
}
