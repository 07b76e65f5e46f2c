// The arguments and options of every command that hold a name, and a command line in which each is unknown.

import { COMMANDS } from '../../src/tools/cli/command-table.ts';
import { findCommand, pathsOf } from '../../src/tools/cli/command-tree.ts';
import { syntaxOf } from '../../src/tools/cli/command.ts';

/** Every other placeholder counts as a name, so a new one must be listed here or get a test. */
const VALUES = new Set(
  `ADDR AUD BUCKET:ITEM CLAIM CLUSTER COUNT DATE DIGITS DIR FILE FORMAT GLOB HOST HOURS K+M KIND MIB N NUMBER PATH
  PATTERN PERIOD PORT POSITION R RATE SCOPE SETTING SHELL SIZE STATE SUB TEXT TIME TOKEN UNTIL URL VALUE WHEN`.split(
    /\s+/,
  ),
);

/** The arguments that make a path valid on the node of the test. `KEY_ID` stands for the id of its key. */
export const VALID: Readonly<Record<string, string>> = {
  'user list': '',
  'user add': 'app --bucket photos --update',
  'user show': 'app',
  'user remove': 'app',
  'bucket remove': 'photos',
  'bucket quota': '--size 1G',
  'bucket rate-limit': '',
  'bucket fast-reads': '',
  'bucket class': 'photos STANDARD',
  'bucket fork': 'photos fork --snapshot monday',
  ls: 'photos',
  stat: 'photos/plan',
  watch: 'photos',
  'snapshot list': '',
  'snapshot add': '--bucket photos',
  'snapshot remove': 'monday',
  'snapshot lock': 'monday 1h',
  'snapshot diff': 'monday photos',
  'snapshot schedule': 'nightly --bucket photos --every 1d --keep 2',
  'snapshot schedules': '',
  'snapshot unschedule': 'nightly',
  du: '',
  restart: '',
  'token remove': '1',
  'node add': '1',
  'node set': '1 --weight 1',
  'node retire': '1',
  'node replace': '1',
  'node drain': '1',
  'node remove': '1',
  'node accept': '1',
  'disk list': '',
  'disk add': '/nonexistent/disk',
  'disk set': '1 --kind ssd',
  'disk drain': '1',
  'disk remove': '1',
  'disk replace': '1',
  'metadata add': '1',
  'metadata move': '1 1',
  'metadata remove': '1',
  'account show': 'acme',
  'account rename': 'acme other',
  'account remove': 'acme',
  'key list': '',
  'key add': '--read-only',
  'key show': 'KEY_ID',
  'key limit': 'KEY_ID --read-only',
  'key remove': 'KEY_ID',
  'role list': '',
  'role add': 'NEW --bucket photos --trust-key KEY_ID',
  'role set': 'reader --description text',
  'role show': 'reader',
  'role revoke-sessions': 'reader',
  'role remove': 'reader',
  'session revoke-subject': 'subject --provider https://issuer.invalid',
  'oidc list': '',
  'oidc add': 'https://NEW.invalid --account acme --audience sts',
  'oidc set': 'https://issuer.invalid --account acme --audience sts',
  'oidc show': 'https://issuer.invalid --account acme',
  'oidc test': 'https://issuer.invalid --account acme',
  'oidc remove': 'https://issuer.invalid --account acme',
  'kms list': '',
  'kms add': '',
  ...Object.fromEntries(
    ['describe', 'show', 'rotate', 'disable', 'enable', 'remove', 'restore'].map((verb) => [
      `kms ${verb}`,
      'alias/main',
    ]),
  ),
  'replication status': '--caught-up',
  'replication list': '',
  'replication retry': '',
  'replication verify': '--refill --site far --yes',
  'replication site add':
    'NEW --endpoint ENDPOINT --access-key-id remote --secret-file SECRET --account acme',
  'replication site set': 'far --rate-mib 1',
  'replication site show': 'far',
  'replication site remove': 'far',
  'webhook add': 'NEW --url https://hooks.invalid --account acme',
  'webhook set': 'hook --rotate-secret',
  'webhook show': 'hook',
  'webhook test': 'hook',
  'webhook discard': 'hook',
  'webhook remove': 'hook',
  'lost list': '',
  'lost discard': '--bucket photos --yes',
};

const NEW = 'the command creates it';
const ELSEWHERE = 'it names something outside the cluster';
const LISTED = 'the names are a fixed list, and another is a usage error';
const OFFLINE = 'it runs without a cluster that could know the name';

/** Slots, as `path slot`, in which no name can be unknown, or which have a test of their own. */
export const EXEMPT: readonly (readonly [slot: RegExp, reason: string])[] = [
  [/^(get|put|cp|rm|snapshot restore) /, 'the tests of the object commands cover a selection of nothing'],
  [/^(init|join|recover|node (set-addresses|start-alone)) (--|ID=)/, OFFLINE],
  [/^recover(y)? (complete|abort) --upload/, 'it needs a provisional recovery'],
  [/^key (limit|remove) --account$/, 'an account other than the owner of the key is a usage error'],
  [/^metadata move TO$/, 'it needs four machines'],
  [/^lost \w+ --key$/, 'it selects among the unreadable objects, and the command says if there are none'],
  [/^import /, ELSEWHERE],
  [/ --(access-key-id|region|client-id|group|vault-key|guard)$/, ELSEWHERE],
  [/^(session revoke ACCESS_KEY_ID|session revoke-subject SUBJECT)$/, 'sessions are not stored'],
  [
    /^(tasks \w+ NAME|class \w+ (NAME|--overflow)|bucket class NAME|config \w+ KEY|client-key --role)$/,
    LISTED,
  ],
  [/^(bucket|account|role|oidc|replication site|webhook) add [A-Z]+$/, NEW],
  [/^(account rename NAME|bucket fork NEW_BUCKET|snapshot schedule NAME|key add --id)$/, NEW],
  [/^(user add --bucket|(user|key|role) add --account)$/, NEW],
  [/ --(name|alias|display-name|domain)$/, 'it is a label'],
];

export interface Slot {
  readonly path: string;
  /** The placeholder of an argument, or the option with its dashes. */
  readonly slot: string;
  /** Undefined for an option. */
  readonly position: number | undefined;
}

function slotsOf(path: string): Slot[] {
  const { command, subcommand } = findCommand(COMMANDS, path.split(' '))!;
  if (subcommand === undefined && command.subcommands !== undefined) return [];
  const own = subcommand === undefined ? undefined : command.subcommands?.[subcommand];
  const wordOf = (text: string): string => /[A-Z][\w+:=]*/.exec(text)?.[0] ?? text;
  const args = [own?.args, command.args].flatMap((text) => text?.split(' ') ?? []).map(wordOf);
  const options = Object.keys({ ...command.options, ...own?.options }).map(syntaxOf);
  return [
    ...args.flatMap((slot, position) => (VALUES.has(slot) ? [] : { path, slot, position })),
    ...options.flatMap(({ name, value }) =>
      value === undefined || (VALUES.has(wordOf(value)) && name !== 'bucket')
        ? []
        : { path, slot: `--${name}`, position: undefined },
    ),
  ];
}

export const ALL_SLOTS = pathsOf(COMMANDS).flatMap(slotsOf);
export const SLOTS = ALL_SLOTS.filter(
  ({ path, slot }) => !EXEMPT.some(([pattern]) => pattern.test(`${path} ${slot}`)),
);

const UNKNOWN: readonly (readonly [slot: RegExp, name: string])[] = [
  [/account$/i, '123456789013'],
  [/ (ISSUER|--provider)$/, 'https://typo.invalid'],
  [/ --group-role$/, 'staff=typo'],
  [/ --version-id$/, '0123456789abcdef0123456789abcdef'],
  [/ --trust-key$|^key .* ID$/, 'AKIATYPOTYPOTYPOTYPO'],
  // This line creates the user, which must stay unknown to the others.
  [/^user add /, 'misspelled'],
  [/^token remove /, '0123456789abcdef'],
  [/^kms .* KEY$/, 'alias/typo'],
  [/^(node|metadata|disk|restart) /, '77'],
];

/** A well-formed name that the node of the test does not know. */
export function unknownFor({ path, slot }: Slot): string {
  return UNKNOWN.find(([pattern]) => pattern.test(`${path} ${slot}`))?.[1] ?? 'typo';
}

/** Options without which the option of a slot is a usage error. */
const COMPANIONS: Readonly<Record<string, string>> = {
  'role add --provider': '--subject subject',
  'role set --provider': '--subject subject',
  'oidc add --group-role': '--display-name NEW --client-id id',
  'oidc set --group-role': '--display-name NEW --client-id id',
  'role set --trust-account': '--bucket photos',
};

/** The valid command line of the path, with the unknown name in the slot. */
export function lineWithUnknown(one: Slot): string[] {
  const { path, slot, position } = one;
  const words = `${VALID[path]} ${COMPANIONS[`${path} ${slot}`] ?? ''}`.split(' ').filter(Boolean);
  const name = unknownFor(one);
  if (position !== undefined) words.splice(position, words[position]?.startsWith('--') ? 0 : 1, name);
  else if (words.includes(slot)) words[words.indexOf(slot) + 1] = name;
  else words.push(slot, name);
  return [...path.split(' '), ...words];
}
