// Every value of a command line has a kind, and every option of a kind takes and refuses the same texts.

import { readdirSync, readFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, jest, test } from '@jest/globals';
import { systemClock } from '../../../../src/base/platform/clock.ts';
import { COMMANDS } from '../../../../src/tools/cli/command-table.ts';
import { syntaxOf } from '../../../../src/tools/cli/command.ts';
import { ClusterWatcher } from '../../../../src/tools/cli/commands/cluster-state.ts';
import { NodeCalls } from '../../../../src/tools/cli/commands/node-calls.ts';
import { waitSafeToStop } from '../../../../src/tools/cli/container/safe-to-stop.ts';
import { runCommand } from '../../../../src/tools/cli/run-command.ts';
import { S3D_COMMANDS, S3D_OPTIONS } from '../../../../src/tools/cli/s3d-flags.ts';
import { periodIn, periodText, periodWords } from '../../../../src/tools/cli/values/periods.ts';

const NOW = '2027-01-05T12:00:00.000Z';
const [MINUTE, HOUR, DAY] = [60, 3_600, 86_400];
const [MIB, GIB] = [2 ** 20, 2 ** 30];
const after = (seconds) => new Date(Date.parse(NOW) + seconds * 1_000).toISOString();
const NOT_NUMBERS = ['', 'many', '0x10', '1e1', '1,000', '8 8', 'Infinity'];

/** What each text means, and the texts that are refused. The values fit the range of every option. */
const KINDS = {
  size: {
    takes: {
      2000000: 2e6,
      '2000000B': 2e6,
      '500m': 500 * MIB,
      '10G': 10 * GIB,
      '10 G': 10 * GIB,
      '10Gi': 10 * GIB,
      '10GiB': 10 * GIB,
      '10GB': 1e10,
      '10gb': 1e10,
      '4.1 GB': 4.1e9,
      '1.5T': 1536 * GIB,
    },
    refuses: [...NOT_NUMBERS, 'G', '1,5T', '2000000.5', '100Mb', '100Mbit', '10GG', '9000P'],
  },
  mibRate: {
    takes: { 50: 50, '50M': 50, '50 MiB': 50, '50MiB/s': 50, '1.5G': 1536 },
    refuses: [...NOT_NUMBERS, '100Mbps', '100Mb/s', '50M/h', '9000P'],
  },
  period: {
    takes: {
      '2h': 2 * HOUR,
      '90m': 90 * MINUTE,
      '7200s': 2 * HOUR,
      '90min': 90 * MINUTE,
      '1h30m': 90 * MINUTE,
      '1.5h': 90 * MINUTE,
      '2 hours': 2 * HOUR,
      '1 hour 30 minutes': 90 * MINUTE,
      '0.25d': 6 * HOUR,
    },
    refuses: [...NOT_NUMBERS, '48', '3600', '90M', '6 months', '1y', '1h30', '7200000ms', 'h', '2h ago'],
  },
  time: {
    takes: {
      '30d': after(30 * DAY),
      '12h': after(12 * HOUR),
      '2w': after(14 * DAY),
      '1h30m': after(90 * MINUTE),
      '2027-01-31': '2027-01-31T00:00:00.000Z',
      '2028-02-29': '2028-02-29T00:00:00.000Z',
      '2027-01-31T18:00:00.5Z': '2027-01-31T18:00:00.500Z',
      '2027-01-31T18:00+02:00': '2027-01-31T16:00:00.000Z',
      '2027-01-31 18:00:00 -0330': '2027-01-31T21:30:00.000Z',
      '2027-01-31 18:00:00 UTC': '2027-01-31T18:00:00.000Z',
      '2027-01-31T18:00': new Date(2027, 0, 31, 18).toISOString(),
      'Jan 31, 2027': new Date(2027, 0, 31).toISOString(),
      'Sun, 31 Jan 2027 18:00:00 GMT': '2027-01-31T18:00:00.000Z',
      'Mon Feb  1 18:00:00 UTC 2027': '2027-02-01T18:00:00.000Z',
    },
    refuses: [
      ...NOT_NUMBERS,
      ...['48', '3600', '2028', '2028-01', '6 months', '01/02/2028', 'in 2028', 'Foo 1 2028'],
      ...['2027-02-30', '2027-02-29', '2027-13-01', '2027-01-31T25:00Z', '2027-01-31 18:00 CST'],
    ],
  },
  count: { takes: { 20: 20, 28: 28 }, refuses: [...NOT_NUMBERS, '20.5', '20m', '20d', '9'.repeat(20)] },
  largeCount: {
    takes: { 5000: 5_000, '10k': 10_000, '1M': 1_000_000 },
    refuses: [...NOT_NUMBERS, '2.5', '10GB'],
  },
  decimal: { takes: { 2: 2, 1.5: 1.5 }, refuses: [...NOT_NUMBERS, '0', '1,5', '2x', '99999'] },
  port: { takes: { 9000: 9_000 }, refuses: [...NOT_NUMBERS, '65536', '90.5', '9k'] },
  node: { takes: { 7: 7 }, refuses: [...NOT_NUMBERS, '0', '65536', '1.0', 'node-1'] },
  code: { takes: { '4+2': 4, '5 + 2': 5 }, refuses: [...NOT_NUMBERS, '4', '0+2', '4+', '4:2', '99+99'] },
};

/** The placeholders whose values a handler parses. Each use needs a row in `USES` or `NOT_RUN`. */
const PARSED = 'SIZE MIB PERIOD TIME WHEN UNTIL N NUMBER PORT P K+M FROM TO ID[,ID]'.split(' ');
/** The placeholders of names, paths and other texts. `ID` is parsed where it names a node. */
const TEXTS = `ACCESS_KEY_ID ACCOUNT ADDR AUD BUCKET BUCKET/KEY BUCKET:ITEM BUCKET[/KEY] BUCKET[/PREFIX] CLAIM
CLUSTER DIGITS DIR DISK FILE FORMAT GLOB GROUP=ROLE HOST[:PORT] HOURS ID ID,ID ID=ADDRESS,... ISSUER KEY KIND
LEVEL NAME NAME[:ID] NEW_BUCKET PATH PATTERN POSITION PREFIX R ROLE SCOPE SETTING SHELL SNAPSHOT SOURCE STATE SUB
SUBJECT TEXT TOKEN TYPE URL URL[,URL] VALUE iam|URLS`.split(/\s+/);
const NAMES_NODE = /^(node \S+|metadata \S+) ID$| --(node|without)$/;

const SCHEDULE = 'snapshot schedule daily --all';
const SITE = '--endpoint https://site.invalid --access-key-id A --account *';
/**
 * The use, its kind, a line in which `?` stands for the value, and the member of the request that receives it.
 * Without a member, the line has to get past its parser, to a connection or to another mistake that it has.
 */
const USES = [
  ['bucket quota --size', 'size', 'bucket quota --bucket photos --size ?', 'quota_bytes'],
  ['bucket quota --objects', 'largeCount', 'bucket quota --bucket photos --objects ?', 'quota_objects'],
  ['bucket rate-limit --bytes', 'size', 'bucket rate-limit --bucket photos --bytes ?', 'bytes_per_second'],
  [
    'bucket rate-limit --requests',
    'largeCount',
    'bucket rate-limit --bucket photos --requests ?',
    'requests_per_second',
  ],
  ['bucket fast-reads --lease-ms', 'count', 'bucket fast-reads --cluster --leases --lease-ms ?', 'lease_ms'],
  ['snapshot add --lock', 'period', 'snapshot add --all --lock ?', 'LockedUntil', after],
  ['snapshot lock UNTIL', 'time', 'snapshot lock 1 ?', 'LockedUntil'],
  ['snapshot schedule --every', 'period', `${SCHEDULE} --keep 1 --every ?`, 'IntervalSeconds'],
  ['snapshot schedule --keep', 'count', `${SCHEDULE} --every 1h --keep ?`, 'KeepCount'],
  ['snapshot schedule --keep-for', 'period', `${SCHEDULE} --every 1h --keep-for ?`, 'KeepSeconds'],
  ['snapshot schedule --lock', 'period', `${SCHEDULE} --every 1h --keep 1 --lock ?`, 'LockSeconds'],
  ['key add --expires', 'time', 'key add --account 000000000001 --expires ?', 'expires'],
  ['key limit --expires', 'time', 'key limit AKIA --expires ?', 'expires'],
  ...['add', 'set'].flatMap((verb) => {
    const role = `role ${verb} job --account 000000000001 --bucket photos --trust-key AKIA`;
    const site = `replication site ${verb} far ${SITE}`;
    const member = (name) => (verb === 'set' ? name : undefined);
    return [
      [`role ${verb} --max-session`, 'period', `${role} --max-session ?`, member('max_session_seconds')],
      [`role ${verb} --max-key-age`, 'period', `${role} --max-key-age ?`, member('max_key_seconds')],
      [`replication site ${verb} --rate-mib`, 'mibRate', `${site} --rate-mib ?`, member('rate_mib')],
      [`replication site ${verb} --quic-port`, 'port', `${site} --quic-port ?`, member('quic_port')],
      [`node ${verb} --weight`, 'decimal', `node ${verb} 2 --weight ?`],
      [`node ${verb} ID`, 'node', `node ${verb} ? --weight 1`],
    ];
  }),
  ...['retire', 'replace', 'drain', 'remove', 'accept'].map((verb) => [
    `node ${verb} ID`,
    'node',
    `node ${verb} ?`,
  ]),
  ['metadata add ID[,ID]', 'node', 'metadata add ?', 'node'],
  ['metadata remove ID', 'node', 'metadata remove ?', 'node'],
  ['metadata move FROM', 'node', 'metadata move ? 1', 'node'],
  ['metadata move TO', 'node', 'metadata move 1 ?', 'to'],
  ['disk --node', 'node', 'disk list --node ?'],
  ['restart --node', 'node', 'restart --node ?'],
  ['restart --timeout', 'period', 'restart --timeout ?'],
  ['status --timeout', 'period', 'status --wait --timeout ?'],
  ['check --timeout', 'period', 'check --timeout ?'],
  ['top --seconds', 'decimal', 'top --seconds ?'],
  ['token add --ttl', 'period', 'token add --ttl ?'],
  ['token add --uses', 'count', 'token add --uses ?'],
  ['rs set K+M', 'code', 'rs set ?', 'data_shards'],
  ['rs set --write-floor', 'count', 'rs set 4+2 --write-floor ?', 'write_floor'],
  ['rs set --limit', 'mibRate', 'rs set 4+2 --limit ?', 'limit_mib_per_second'],
  ['rs limit MIB', 'mibRate', 'rs limit ?', 'limit_mib_per_second'],
  ['class set --code', 'code', 'class set STANDARD_IA --kind hdd --code ?', 'data_shards'],
  [
    'class set --copies',
    'count',
    'class set STANDARD_IA --kind hdd --copies ?',
    'parity_shards',
    (n) => n - 1,
  ],
  ['kms remove --days', 'count', 'kms remove alias/old --days ?', 'days'],
  ['replication list --limit', 'count', 'replication list --limit ?'],
  ['import --parallel', 'count', 'import --from https://site.invalid --parallel ? --config /missing/s3.toml'],
  ...['port', 'shard-port', 'nats-port', 'cluster-port'].map((name) => [
    `init --${name}`,
    'port',
    `init --${name} ? --no-start --address not/an/address`,
  ]),
  ['join --port', 'port', 'join not-a-token --port ?'],
  ['join --shard-port', 'port', 'join not-a-token --shard-port ?'],
  ['join --weight', 'decimal', 'join not-a-token --weight ?'],
  ['recover --without', 'node', 'recover --without ? --config-dir /missing'],
  ['s3d wait-safe-to-stop --timeout', 'period', 's3d ?'],
];
const LOOKED_UP = 'The text is looked up among the nodes of this machine.';
const NOT_RUN = {
  's3d --node': 's3d-settings.test.ts has its values.',
  's3d --port': 's3d-settings.test.ts has its values.',
  'node set-addresses --node': LOOKED_UP,
  'node start-alone --node': LOOKED_UP,
  'recover --node': LOOKED_UP,
};

/** Every option and argument that takes a value, with its placeholder. */
function declaredValues() {
  const s3d = { options: S3D_OPTIONS, subcommands: S3D_COMMANDS };
  return Object.entries({ ...COMMANDS, s3d }).flatMap(([name, command]) => {
    const subcommands = Object.entries(command.subcommands ?? {}).map(([word, one]) => [
      `${name} ${word}`,
      one,
    ]);
    return [[name, command], [name, command.shared ?? {}], ...subcommands].flatMap(
      ([path, { options = {}, args }]) => [
        ...Object.keys(options)
          .map(syntaxOf)
          .filter(({ value }) => value !== undefined)
          .map((option) => [`${path} --${option.name}`, option.value.replace(/\.\.\.$/, '')]),
        ...(args?.split(' ') ?? [])
          .map((arg) => arg.replace(/^\[(.*)\]$/, '$1'))
          .map((arg) => [`${path} ${arg}`, arg]),
      ],
    );
  });
}

/** The calls are replaced, so nothing connects to this address. */
const NATS = 'nats://127.0.0.1:1';
const STOP = new Error('the test has seen enough');
const KEY = { access_key_id: 'AKIA', account: '000000000001', name: '', expires: '' };
/** Answers whatever a command reads before its change. */
const LISTS = {
  ...{ accounts: [], classes: [], limits: [], names: [], roles: [], sites: [] },
  buckets: [{ bucket: 'photos' }],
  keys: [KEY],
  next: '',
  ListSnapshotSchedules: { Schedules: [] },
};

beforeEach(() => jest.spyOn(systemClock, 'nowMs').mockReturnValue(Date.parse(NOW)));
afterEach(() => jest.restoreAllMocks());

/** Runs a line against a cluster that answers with `replyTo`. */
async function run(words, replyTo) {
  const printed = [];
  const call = async (name, request) => replyTo(name, request);
  const calls = {
    askAny: call,
    ask: async (node, name, request) => ({ node, kind: 'answer', result: await call(name, request) }),
    storageNodes: async () => [1],
    members: () => Promise.reject(STOP),
    close: async () => {},
  };
  const spies = [
    jest.spyOn(NodeCalls, 'connect').mockResolvedValue(calls),
    ...['assess', 'look', 'lookBack'].map((name) =>
      jest.spyOn(ClusterWatcher.prototype, name).mockRejectedValue(STOP),
    ),
    jest.spyOn(process, 'once').mockReturnValue(process),
    ...[process.stdout, process.stderr].map((stream) =>
      jest.spyOn(stream, 'write').mockImplementation((text) => printed.push(text) > 0),
    ),
  ];
  const options = COMMANDS[words[0]]?.shared?.options ?? {};
  const access =
    '--nats URL[,URL]' in options && words[0] !== 'import' ? ['--nats', NATS, '--nkey', 'unused'] : [];
  const context = { environment: {}, output: () => ({ log: (line) => printed.push(`${line}\n`) }) };
  const running =
    words[0] === 's3d'
      ? waitSafeToStop({}, { timeout: words[1] })
      : runCommand([...words, ...access], context);
  const error = await running.then(
    () => undefined,
    (thrown) => thrown,
  );
  for (const spy of spies) spy.mockRestore();
  return { error, printed: printed.join('') };
}

/** Runs a line until it sends `member`. */
async function outcomeOf(line, text, member) {
  let sent;
  const words = line.split(' ').map((word) => (word === '?' ? text : word));
  const { error, printed } = await run(words, (name, request) => {
    sent ??= [request, ...Object.values(request)]
      .map((part) => part?.[member])
      .find((one) => one !== undefined);
    if (sent !== undefined || member === undefined) throw STOP;
    return LISTS;
  });
  const isRefused =
    error?.code === 'invalid-config' &&
    [`"${text}"`, ` ${text || 'empty'} `].some((quoted) => error.message.includes(quoted));
  return { sent, isRefused, message: error?.message ?? printed };
}

test('every value has a known placeholder, and every parsed one is in the table', () => {
  const values = declaredValues();
  expect(values.filter(([, placeholder]) => ![...PARSED, ...TEXTS].includes(placeholder))).toEqual([]);
  const parsed = values.filter(([use, placeholder]) => PARSED.includes(placeholder) || NAMES_NODE.test(use));
  const listed = [...USES.map(([use]) => use), ...Object.keys(NOT_RUN)];
  expect([...new Set(parsed.map(([use]) => use))].sort()).toEqual(listed.sort());
});

const rows = USES.map(([use, kind, line, member, convert = (value) => value]) => ({
  use,
  kind,
  line,
  member,
  convert,
}));
describe.each(rows)('$use', ({ kind, line, member, convert }) => {
  test(`takes every ${kind}`, async () => {
    for (const [text, value] of Object.entries(KINDS[kind].takes))
      expect({ text, ...(await outcomeOf(line, text, member)) }).toEqual({
        text,
        sent: member && convert(value),
        isRefused: false,
        message: member === undefined ? expect.anything() : STOP.message,
      });
  });

  test('refuses the rest as a usage error that quotes it', async () => {
    for (const text of KINDS[kind].refuses.filter(
      (one) => !(line.startsWith('metadata add') && one.includes(',')),
    )) {
      const { sent, isRefused, message } = await outcomeOf(line, text, member);
      expect({ text, sent, isRefused, message }).toEqual({ text, sent: undefined, isRefused: true, message });
    }
  });
});

describe('the output says what a value means', () => {
  const ROLE = { arn: 'arn', description: '', warnings: [], max_session_seconds: HOUR };
  const SNAPSHOT = { Number: 1, Buckets: [], BucketCount: 0 };
  const echo = (_name, request) => ({
    ...LISTS,
    ...ROLE,
    ...KEY,
    ...request,
    ListSnapshotSchedules: LISTS.ListSnapshotSchedules,
    CreateSnapshot: { ...SNAPSHOT, ...request.CreateSnapshot },
    LockSnapshot: { ...SNAPSHOT, ...request.LockSnapshot },
  });

  test.each([
    [
      `${SCHEDULE} --every 1d --keep-for 6m`,
      /every 1 day, keep for 6 minutes\n.*--keep-for is 6 minutes, less than/,
    ],
    [
      `${SCHEDULE} --every 1d --keep 3 --lock 1m`,
      /lock for 1 minute\n.*--lock is 1 minute, less than the interval/,
    ],
    [`${SCHEDULE} --every 1d --keep-for 2w --lock 1d`, /^[^\n]*keep for 14 days, lock for 1 day\n$/],
    [`${SCHEDULE} --every 1d --keep-for 6months`, /6months is about 180d/],
    ['snapshot add --all --lock 6m', /The lock ends on 2027-01-05 12:06:00 UTC, in 6 minutes/],
    ['snapshot lock 1 2027-01-31', /locked until 2027-01-31 00:00:00 UTC, in 26 days/],
    ['key limit AKIA --expires 6m', /It expires on 2027-01-05 12:06:00 UTC, in 6 minutes/],
    ['key limit AKIA --expires 48', /48 has no unit\. Add s, m, h or d/],
    ['role set job --account 000000000001 --max-session 90m', /sessions of up to 1 hour 30 minutes/],
    ['role set job --account 000000000001 --max-session 1d', /from 1 hour to 12 hours, but "1d" is 1 day/],
    ['bucket quota --bucket photos --size 10G', /^[^\n]*at most 10\.0 GiB[^\n]*\n$/],
    ['bucket quota --bucket photos --size 10GB', /10GB means 9\.3 GiB, because GB is a power of 1000/],
    ['bucket quota --bucket photos --size 500', /500 has no unit, so it means bytes.*500G/],
    ['bucket rate-limit --bucket photos --bytes 500', /at least 64\.0 KiB.*"500" is 500 B/],
  ])('%s', async (line, expected) => {
    const { error, printed } = await run(line.split(' '), echo);
    expect(error?.message ?? printed).toMatch(expected);
  });
});

test.each([1, 59, 90 * MINUTE, DAY + 1, 365 * DAY])(
  'a printed period of %d s can be typed again',
  (seconds) => {
    const printed = [periodText(seconds), periodWords(seconds)];
    expect(printed.map((text) => periodIn('--every', text))).toEqual([seconds, seconds]);
  },
);

/** The files that read numbers and dates which programs have written. */
const READS_PROGRAMS =
  /^(values\/|store\/import\/(?!import-options)|json-output\.ts|store\/ls\.ts|commands\/policy-file\.ts)/;
const OWN_PARSER =
  /Date\.parse\(|parse(Int|Float)\(|map\(Number\)|new Date\((text|flags|args|input)\b|Number\(((?!is|has)\w+|(input\.)?(flags|args)\b[^)=!]*)( \?\? [^)]*)?\)/;

test('no handler has a parser of its own', () => {
  const folder = new URL('../../../../src/tools/cli/', import.meta.url);
  const found = readdirSync(folder, { recursive: true })
    .filter((file) => file.endsWith('.ts') && !READS_PROGRAMS.test(file))
    .flatMap((file) =>
      readFileSync(new URL(file, folder), 'utf8')
        .split('\n')
        .filter((line) => OWN_PARSER.test(line))
        .map((line) => `${file}: ${line.trim()}`),
    );
  expect(found).toEqual([]);
});
