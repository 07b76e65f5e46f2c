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

/** A script that completes commands, subcommands and options, and otherwise file names. */
export function completionScript(shell: string | undefined, commands: Commands): string {
  const names = [...Object.keys(commands), 'help'].join(' ');
  const rows = Object.entries(commands).map(([name, command]) => ({
    name,
    words: Object.keys(command.subcommands ?? {}).join(' '),
    flags: [...namesOf(optionsOf(command)), 'help'],
  }));
  if (shell === 'fish') {
    const lines = rows.map(({ name, words, flags }) => {
      const when = `test (commandline -opc)[2] = ${name}`;
      return `complete -c predastore -n 'not __fish_use_subcommand; and ${when}' -a '${words}' -l ${flags.join(' -l ')}`;
    });
    return [`complete -c predastore -f -n __fish_use_subcommand -a '${names}'`, ...lines].join('\n');
  }
  if (shell !== 'bash' && shell !== 'zsh')
    throw misuse(`the shell must be bash, zsh or fish, not "${shell}"`);
  const prelude = shell === 'zsh' ? 'autoload -U +X bashcompinit && bashcompinit\n' : '';
  return `${prelude}_predastore() {
  local word=\${COMP_WORDS[COMP_CWORD]} choices= flags=
  case \${COMP_WORDS[1]} in
    help) choices='${names}' ;;
${rows.map(({ name, words, flags }) => `    ${name}) choices='${words}' flags='--${flags.join(' --')}' ;;`).join('\n')}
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
