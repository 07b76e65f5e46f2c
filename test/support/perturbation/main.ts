// Selects the cases of the perturbation benchmark, gives each a cluster, and prints their figures.
// scripts/bench/perturbation.sh starts it in new namespaces, with a temporary directory of its own.

import { execFileSync } from 'node:child_process';
import { mkdtempSync } from 'node:fs';
import { cpus, tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { buildGoProgram } from '../../../scripts/test/go-program.ts';
import { createNetwork } from '../growth/hosts.ts';
import { Machines } from '../machines.ts';
import { REQUESTS, clientsCompared } from './client-cases.ts';
import { TABLE_HEAD, areMet, share, tableLine, type Figure } from './figures.ts';
import { fullLink, oneSlowLink, rangesBesideUploads, rebuild } from './link-cases.ts';
import { CLIENTS } from './load.ts';
import { Site } from './site.ts';
import { allSlowDisks, oneSlowDisk } from './sync-cases.ts';

const USAGE = `Usage: scripts/bench/perturbation.sh [OPTION...] [SELECTOR...]

A selector is a list of words, such as row1,quic,100mbit,x32. It selects the cases that have all of them.
"put+get" stands for either word. Without a selector, all cases run. Each has the word quic or tls, and:

  row1  20mbit|100mbit  x128|x32|x4  put|get  https|go   transfers on full links
  row2  x128|x32|x4  https|go                            ranges beside uploads
  row3  follower|leader  20ms|100ms|500ms                one slow disk
  row4                                                   three slow disks
  row5  https|go                                         one slow link
  row6                                                   a rebuild
  row7  follower|leader                                  the Go client against HTTPS
        range|small-put|large-get|large-put

  --seconds N       the time in which measured requests begin; default 10
  --jobs N          runs that many clusters at once; default 1
  --counts-only     row 3 sends fewer reads, waits until a node with 500 ms is not ready, and stops no node
  --checkout DIR    measures the nodes and the Go client of another built checkout
  --env NAME=VALUE  sets a variable of the nodes, such as PREDASTORE_NATIVE=off
  --logs DIR        keeps the logs of each cluster, and every call
  --show COMMAND    prints "predastore COMMAND", such as status, before the slowdown ends
  --json            prints a line of JSON for each case, instead of a Markdown table

It exits with 1 if a requirement is missed.`;

const TRANSFERS = [128, 32, 4];
/** The other rows stop a node, or leave a judgement of it that would affect the next case. */
const SHARING_ROWS = [1, 2, 7];
const ROWS = [
  [fullLink, { mbit: [20, 100], transfers: TRANSFERS, operation: ['put', 'get'], client: CLIENTS }],
  [rangesBesideUploads, { transfers: TRANSFERS, client: CLIENTS }],
  [oneSlowDisk, { role: ['follower', 'leader'], delayMs: [20, 100, 500] }],
  [allSlowDisks, {}],
  [oneSlowLink, { client: CLIENTS }],
  [rebuild, {}],
  [clientsCompared, { role: ['follower', 'leader'], request: Object.keys(REQUESTS) }],
];
const WORD_FORMS = { row: 'row#', mbit: '#mbit', transfers: 'x#', delayMs: '#ms' };

const { values: flags, positionals: selectors } = parseArgs({
  allowPositionals: true,
  options: {
    seconds: { type: 'string', default: '10' },
    jobs: { type: 'string', default: '1' },
    'counts-only': { type: 'boolean' },
    checkout: { type: 'string' },
    env: { type: 'string', multiple: true, default: [] },
    logs: { type: 'string' },
    show: { type: 'string', multiple: true, default: [] },
    json: { type: 'boolean' },
    help: { type: 'boolean' },
  },
});

function refuse(problem: string): never {
  console.error(`${problem}\n\n${USAGE}`);
  process.exit(2);
}

function combinations(choices: Record<string, unknown[]>): object[] {
  return Object.entries(choices).reduce(
    (partial, [name, values]) =>
      partial.flatMap((chosen) => values.map((value) => ({ ...chosen, [name]: value }))),
    [{}],
  );
}

function selectCases() {
  const all = ['quic', 'tls'].flatMap((transport) =>
    ROWS.flatMap(([measure, choices], index) =>
      combinations({ row: [index + 1], transport: [transport], ...choices }).map((plan) => {
        const words = Object.entries(plan).map(
          ([name, value]) => WORD_FORMS[name]?.replace('#', value) ?? value,
        );
        return { ...plan, words, measure };
      }),
    ),
  );
  const selects = (selector: string, { words }) =>
    selector.split(',').every((choice) => choice.split('+').some((word) => words.includes(word)));
  const unused = selectors.find((selector) => !all.some((plan) => selects(selector, plan)));
  if (unused !== undefined) refuse(`No case has the words ${unused}.`);
  return all.filter(
    (plan) => selectors.length === 0 || selectors.some((selector) => selects(selector, plan)),
  );
}

async function buildPrograms() {
  const directory = mkdtempSync(join(tmpdir(), 'programs-'));
  const checkout = flags.checkout && resolve(flags.checkout);
  const [delayProgram, lineProgram] = ['delay-syncs', 'delay-packets'].map((name) => {
    const [program, source] = [join(directory, name), fileURLToPath(new URL(`${name}.c`, import.meta.url))];
    execFileSync('cc', ['-pthread', '-o', program, source]);
    return program;
  });
  const loadProgram = await buildGoProgram(new URL('load.go', import.meta.url), directory, checkout);
  return { checkout, delayProgram, lineProgram, loadProgram };
}

const idleMs = () => cpus().reduce((sum, { times }, _, all) => sum + times.idle / all.length, 0);

async function measureCase(site: Site, plan): Promise<Figure[]> {
  const inspect = async () => {
    for (const command of flags.show) {
      const { stdout, stderr } = await site.nodes[0].machine.predastore(...command.split(' '));
      console.error(stdout + stderr);
    }
  };
  site.record('cases.log', `${new Date().toISOString()} ${plan.words.join(' ')}\n`);
  const windowMs = 1000 * Number(flags.seconds);
  const [startMs, idleBeforeMs] = [Date.now(), idleMs()];
  const figures = await plan.measure(site, { ...plan, windowMs, countsOnly: flags['counts-only'], inspect });
  return [...figures, share('idle CPU', (idleMs() - idleBeforeMs) / (Date.now() - startMs))];
}

function report(name: string, figures: readonly Figure[]): void {
  console.log(flags.json ? JSON.stringify({ name, figures }) : tableLine(name, figures));
  for (const { errors = {} } of figures)
    for (const [text, count] of Object.entries(errors)) console.error(`  ${count} × ${text}`);
  if (!areMet(figures)) process.exitCode = 1;
}

/** Takes cases from the queue until it is empty. */
async function runCases(queue, programs): Promise<void> {
  let site: Site | undefined;
  while (queue.length > 0) {
    const plan = queue.shift();
    const { row, transport, words } = plan;
    let isReusable = SHARING_ROWS.includes(row);
    try {
      if (isReusable && site?.options.transport === transport) await site.settle();
      else {
        await site?.close();
        const logs = flags.logs && resolve(flags.logs, words.join('-'));
        site = new Site(await Machines.create(), { ...programs, transport, logs, variables: flags.env });
        await site.start();
      }
      report(words.join(' '), await measureCase(site, plan));
    } catch (error) {
      isReusable = false;
      report(words.join(' '), [{ name: 'aborted', value: 1, isMissed: true, errors: { [error.stack]: 1 } }]);
    }
    if (isReusable) continue;
    await site?.close();
    site = undefined;
  }
  await site?.close();
}

if (flags.help) console.log(USAGE);
else {
  for (const name of ['seconds', 'jobs'])
    if (!/^[1-9]\d*$/.test(flags[name])) refuse(`--${name} must be a positive integer.`);
  const queue = selectCases();
  createNetwork();
  const programs = await buildPrograms();
  if (!flags.json) console.log(TABLE_HEAD);
  await Promise.all(Array.from({ length: Number(flags.jobs) }, () => runCases(queue, programs)));
}
