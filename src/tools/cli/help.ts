// Lays out the help of one command from its declaration, for a terminal of 80 columns.

import type { Command, Options, Subcommand } from './command.ts';

type Subcommands = Readonly<Record<string, Subcommand>>;

const WIDTH = 80;
const COLUMN = 30;

/** Joins the lines of a text, and breaks it again between words. */
function wrap(text: string, width: number): string[] {
  const lines: string[] = [];
  for (const word of text.split(/\s+/)) {
    const longer = `${lines.at(-1) ?? ''} ${word}`;
    if (lines.length > 0 && longer.length <= width) lines[lines.length - 1] = longer;
    else lines.push(word);
  }
  return lines;
}

/** An indented line is an example or a table row, and stays as it is. An empty line separates paragraphs. */
export function paragraphs(text: string): string {
  return text.replace(/^\S.*(?:\n\S.*)*/gm, (prose) => wrap(prose, WIDTH).join('\n'));
}

/** Lays out terms and their descriptions in two columns. A long term gets a line of its own. */
export function columns(rows: Options, column = COLUMN): string {
  const newline = `\n${' '.repeat(column)}`;
  return Object.entries(rows)
    .filter(([, text]) => text !== '')
    .map(([term, text]) => {
      const head = `  ${term}  `.length <= column ? `  ${term}`.padEnd(column) : `  ${term}${newline}`;
      return head + wrap(text, WIDTH - column).join(newline);
    })
    .join('\n');
}

/** Leaves out `[CLUSTER]`, which few users need. The usage line of each command has it. */
export function commandList(commands: Subcommands): string {
  const rows = Object.entries(commands).map(
    ([name, { args = '', summary }]) => [`${name} ${args.replace('[CLUSTER]', '')}`.trim(), summary] as const,
  );
  return columns(Object.fromEntries(rows));
}

/** The text of `CALLED --help`. `nested` are the subcommands that are commands of their own. */
export function commandHelp(called: string, command: Command, nested: Subcommands = {}): string {
  const { summary, args, options = {}, details, shared } = command;
  const subcommands = { ...command.subcommands, ...nested };
  const hasSubcommands = Object.keys(subcommands).length > 0;
  const title = command.subcommands === undefined ? 'Subcommands' : 'Subcommands (the first is the default)';
  return [
    ['Usage:', called, hasSubcommands && '[SUBCOMMAND]', args, '[options]'].filter(Boolean).join(' '),
    paragraphs(summary),
    section(title, commandList(subcommands)),
    section('Options', columns(options)),
    details !== undefined && paragraphs(details),
    hasSubcommands
      ? paragraphs(`\`${called} SUBCOMMAND --help\` lists the options of a subcommand.`)
      : section('Common options', columns(shared?.options ?? {})),
    shared && '`predastore help connect` explains how a command finds the cluster.',
  ]
    .filter(Boolean)
    .join('\n\n');
}

/** The text of `CALLED --help` for one of the subcommands that `command` declares. */
export function subcommandHelp(called: string, command: Command, subcommand: Subcommand): string {
  const { subcommands: _all, ...common } = command;
  return commandHelp(called, {
    ...common,
    summary: subcommand.summary,
    args: [subcommand.args, command.args].filter(Boolean).join(' '),
    options: { ...subcommand.options, ...command.options },
  });
}

function section(title: string, rows: string): string {
  return rows === '' ? '' : `${title}:\n${rows}`;
}
