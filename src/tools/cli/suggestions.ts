// Guesses which command was meant by a word that is none: a typing error, the word of another tool, or a verb
// without its noun.

import type { PredastoreError } from '../../base/core/errors.ts';
import { nearestWord } from '../../base/core/nearest-word.ts';
import { nounsOf, pathsOf, subcommandsAt } from './command-tree.ts';
import { misuse, type Commands } from './command.ts';

/** The words of mc, the AWS CLI, s3cmd, rclone, Garage and the shell, by the command that does the same. */
const OTHER_COMMANDS = byWord({
  put: 'upload mirror sync pipe',
  get: 'download cat',
  cp: 'copy mv',
  ls: 'dir find tree',
  'bucket add': 'mkdir mb',
  'bucket remove': 'rmdir rb',
  status: 'info health ping stats ready',
  doctor: 'diagnose',
  du: 'usage size',
  tasks: 'repair scrub orphans lifecycle backups copies',
  'tasks start repair': 'heal',
  'tasks status lifecycle': 'ilm',
  replication: 'replicate',
  node: 'layout decommission',
  disk: 'drive',
  key: 'accesskey svcacct',
  config: 'settings',
  env: 'alias login configure',
  init: 'setup install server',
  import: 'migrate',
  upgrade: 'update',
  'support-bundle': 'support logs',
  'dev down': 'stop',
});

const OTHER_VERBS = byWord({
  add: 'create new make mb',
  remove: 'delete del rm rb revoke',
  list: 'ls',
  show: 'info describe get',
  set: 'edit update',
  limit: 'set',
  up: 'start',
  down: 'stop',
});

/** Other tools put these before a command: `mc admin user`, `aws s3 ls`. */
const PREFIXES = ['admin', 's3', 's3api', 'cluster', 'object'];

/** The words of commands that delete something or take it out of service. */
const DESTRUCTIVE = new Set(
  'remove delete revoke rm rb rmdir clean reset retire decommission drain replace'.split(' '),
);

/** Lists more than this many commands only in the help. */
const SUGGESTIONS_MAX = 4;

function byWord(words: Readonly<Record<string, string>>): ReadonlyMap<string, string> {
  return new Map(
    Object.entries(words).flatMap(([meant, others]) =>
      others.split(' ').map((word) => [word, meant] as const),
    ),
  );
}

/** `a, b or c` */
export function alternatives(words: readonly string[]): string {
  return [words.slice(0, -1).join(', '), words.at(-1)].filter(Boolean).join(' or ');
}

export function unknownCommand(commands: Commands, line: readonly string[]): PredastoreError {
  const [first = ''] = line;
  if (first.startsWith('-'))
    return misuse(`there is no command "${first}". Options follow the command. See predastore --help.`);
  const words = line.filter((word) => !word.startsWith('-')).map((word) => word.toLowerCase());
  const hint = question(commandsMeant(commands, words));
  return misuse(`there is no command "${first}".${hint} See predastore help --all.`);
}

/** A sentence that names the command that `typed`, a command, and the unknown `word` may mean, or nothing. */
export function suggestSubcommand(commands: Commands, typed: string, word: string, next?: string): string {
  const meant = subcommandMeant(commands, typed, word, next);
  return question(meant === undefined ? [] : [meant]);
}

function question(meant: readonly string[]): string {
  if (meant.length === 0) return '';
  const shown = meant.slice(0, SUGGESTIONS_MAX).map((words) => `\`predastore ${words}\``);
  return ` Did you mean ${alternatives(meant.length > SUGGESTIONS_MAX ? [...shown, 'the like'] : shown)}?`;
}

function commandsMeant(commands: Commands, [first = '', ...rest]: readonly string[]): readonly string[] {
  if (PREFIXES.includes(first) && rest.length > 0) return commandsMeant(commands, rest);
  const withSubcommand = (noun: string): string[] => [subcommandMeant(commands, noun, rest[0] ?? '') ?? noun];
  const nouns = nounsOf(commands);
  if (nouns.includes(first)) return withSubcommand(first);
  const swapped = withVerbFirst(commands, nouns, [...first.split('-'), ...rest]);
  if (swapped !== undefined) return [swapped];
  const other = OTHER_COMMANDS.get(first);
  if (other !== undefined) return withSubcommand(other);
  const verbs = [first, OTHER_VERBS.get(first)];
  const withVerb = pathsOf(commands).filter((path) => verbs.includes(path.split(' ').at(-1)));
  if (withVerb.length > 0) return withVerb;
  const nearest = mistypedWord(first, [...nouns, 'help', ...OTHER_COMMANDS.keys()]);
  return nearest === undefined ? [] : withSubcommand(OTHER_COMMANDS.get(nearest) ?? nearest);
}

/** The verb comes first in `add user` and in `create-bucket`. */
function withVerbFirst(
  commands: Commands,
  nouns: readonly string[],
  words: readonly string[],
): string | undefined {
  const [verb = '', object = ''] = words;
  const noun = nearestWord(object, nouns);
  return noun === undefined ? undefined : subcommandMeant(commands, noun, verb);
}

function subcommandMeant(commands: Commands, typed: string, word: string, next = ''): string | undefined {
  const subcommands = subcommandsAt(commands, typed);
  const known = Object.keys(subcommands);
  const verb =
    [word, OTHER_VERBS.get(word) ?? ''].find((one) => known.includes(one)) ?? mistypedWord(word, known);
  if (verb !== undefined) return `${typed} ${verb}`;
  // The argument comes before the verb in `tasks scrub start`.
  const takers = Object.keys(subcommands).filter((one) => subcommands[one]?.choices?.includes(word));
  return takers.length === 0
    ? undefined
    : `${typed} ${takers.includes(next) ? next : (takers[0] ?? '')} ${word}`;
}

/**
 * Many words are close to a destructive one and mean the opposite: `recover` and `remove`, `restore` and
 * `retire`. Such a word is therefore guessed only if its own letters were swapped, repeated or left out.
 */
function mistypedWord(typed: string, known: readonly string[]): string | undefined {
  const hasLettersOf = (word: string): boolean => typed.split('').every((letter) => word.includes(letter));
  return nearestWord(
    typed,
    known.filter((word) => !DESTRUCTIVE.has(word) || hasLettersOf(word)),
  );
}
