// The spellings of commands that work although the help, the completions and the manual do not show them.
// A released spelling never leaves this table.

/** The words that a released version took, and the words that replace them before the line is parsed. */
export const EARLIER_SPELLINGS: ReadonlyMap<string, string> = new Map(
  Object.entries({
    up: 'dev up',
    down: 'dev down',
    clean: 'dev clean',
    certs: 'dev certs',
    mb: 'bucket add',
    rb: 'bucket remove',
    quota: 'bucket quota',
    'rate-limit': 'bucket rate-limit',
    'fast-reads': 'bucket fast-reads',
    'class default': 'bucket class',
    site: 'replication site',
    ...taskSpellings('repair'),
    ...taskSpellings('scrub'),
    ...taskSpellings('orphans'),
    ...taskSpellings('lifecycle'),
    ...taskSpellings('backups'),
    ...taskSpellings('copies', 'backups'),
    ...verbSpellings('token', 'revoke'),
    ...verbSpellings('key', 'revoke'),
    ...verbSpellings('account', 'delete'),
    ...verbSpellings('role', 'delete'),
    ...verbSpellings('kms', 'delete'),
    ...verbSpellings('snapshot', 'delete'),
  }),
);

/** Every command that has the subcommand `add` or `remove` also takes the other common word for it. */
export const VERB_SYNONYMS: ReadonlyMap<string, string> = new Map([
  ['create', 'add'],
  ['delete', 'remove'],
]);

function taskSpellings(word: string, task = word): Record<string, string> {
  return {
    [word]: `tasks status ${task}`,
    [`${word} status`]: `tasks status ${task}`,
    [`${word} start`]: `tasks start ${task}`,
  };
}

function verbSpellings(noun: string, removal: string): Record<string, string> {
  return { [`${noun} create`]: `${noun} add`, [`${noun} ${removal}`]: `${noun} remove` };
}
