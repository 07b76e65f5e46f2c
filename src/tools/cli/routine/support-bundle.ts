// `predastore support-bundle` writes one archive with what a support engineer needs to diagnose the cluster.
//
// Invariants:
//   1. It works when the cluster does not. What cannot be collected is listed, and the rest is written.
//   2. No key file or configuration file is copied. Reports and settings have only what is declared safe.
//   3. Every text is also searched for secrets, because logs and messages have no declared form.

import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { arch, release, type } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { messageOf } from '../../../base/core/errors.ts';
import type { NodeId } from '../../../base/core/ids.ts';
import { createFile, PRIVATE_MODE } from '../../../base/platform/atomic-file.ts';
import { systemClock } from '../../../base/platform/clock.ts';
import { ifExists } from '../../../base/platform/if-exists.ts';
import { RUNNING_RELEASE } from '../../../base/platform/version.ts';
import { SYSTEM_DIRECTORIES, type InstalledNode } from '../../../cluster/enrollment/installed-node.ts';
import { LOG_FILE } from '../../../cluster/enrollment/setup/node-setup.ts';
import { findSystemService, thisSystem } from '../../../cluster/enrollment/setup/system-service.ts';
import { tailOf } from '../../../cluster/nats-server/log-tail.ts';
import type { ReplyOf } from '../../../contracts/operations.ts';
import { redactedSettings, secretsIn, withoutSecrets } from '../../../features/diagnostics/redact.ts';
import { DOCTOR, METADATA, STATUS, TASKS, VERSIONS } from '../../../features/diagnostics/safe-fields.ts';
import type { SUPPORT_BUNDLE } from '../declarations/routine.ts';
import type { Input } from '../input.ts';
import { CommandError, EXIT, misuse, namesOf, report } from '../command.ts';
import { clusterAccess, variable } from '../commands/cluster-access.ts';
import { defaultNode } from '../commands/default-node.ts';
import { doctorLines, type Row } from '../commands/doctor.ts';
import { withCalls } from '../commands/node-calls.ts';
import { statusDocument, statusFacts } from '../commands/status.ts';
import { statusLines, type StatusFacts } from '../commands/status-text.ts';
import { ACCESS } from '../shared-options.ts';
import { printMessage, textFor } from '../terminal.ts';
import { tarArchive } from './tar-archive.ts';

/** The commands whose JSON the bundle has, and its safe fields, by the name of their file. */
const REPORTS = {
  'tasks.json': { words: ['tasks'], filter: TASKS },
  'versions.json': { words: ['upgrade', 'status'], filter: VERSIONS },
  'metadata.json': { words: ['metadata', 'list'], filter: METADATA },
};
const NODE_PARTS = { log: 'log.jsonl', metrics: 'metrics.txt', settings: 'settings.json' } as const;
const REPORT_LIMITS = { timeout: 120_000, maxBuffer: 64 * 1024 * 1024 };
const SECRET_FILE_KEY = /(secret|password|token).*_file$/;
const LOG_BYTES_MAX = 1024 * 1024;
const JOURNAL_LINES_MAX = 1000;

type BundleInput = Input<typeof SUPPORT_BUNDLE>;

class Bundle {
  readonly files = new Map<string, string>();
  readonly missing: string[] = [];
  readonly secrets = [...secretsIn(process.env)];

  addJson(path: string, document: unknown): void {
    this.files.set(path, `${JSON.stringify(document, undefined, 2)}\n`);
  }

  /** People print these files, so they are escaped as for a terminal. */
  addLines(path: string, lines: readonly string[]): void {
    this.files.set(path, textFor({ isTTY: true }, lines));
  }

  async attempt(what: string, collect: () => Promise<unknown>): Promise<void> {
    try {
      await collect();
    } catch (error) {
      this.missing.push(`${what}: ${messageOf(error)}`);
    }
  }
}

export async function supportBundle(input: BundleInput): Promise<number> {
  const nowMs = systemClock.nowMs();
  const created = new Date(nowMs).toISOString();
  const name = `predastore-support-${created.replace(/[-:]|\.\d+/g, '')}`;
  const file = resolve(input.flags.output ?? `${name}.tar.gz`);
  if (existsSync(file)) throw misuse(`${file} exists. Name another file with --output.`);
  const bundle = new Bundle();
  printMessage('Collecting the state of the cluster.');
  await bundle.attempt('the node of this machine', () => addInstalledNode(bundle, input));
  await bundle.attempt('the configuration', () => addConfiguration(bundle, input));
  await bundle.attempt('the logs, metrics and settings of the nodes', () => addNodes(bundle, input));
  await bundle.attempt('status.txt and status.json', () => addStatus(bundle, input));
  await bundle.attempt('doctor.txt', () => addDoctor(bundle, input));
  for (const [path, { words, filter }] of Object.entries(REPORTS))
    await bundle.attempt(path, async () => bundle.addJson(path, filter(await documentOf(words, input))));
  const missing = bundle.missing.map((line) => withoutSecrets(line, bundle.secrets));
  const system = `${type()} ${release()} ${arch()}`;
  const summary = { created, ...RUNNING_RELEASE, node_js: process.versions.node, system, missing };
  bundle.addJson('summary.json', summary);
  const texts = [...bundle.files].map(
    ([path, text]) => [`${name}/${path}`, withoutSecrets(text, bundle.secrets)] as const,
  );
  await createFile(file, tarArchive(new Map(texts), nowMs), PRIVATE_MODE).catch((error: unknown) => {
    const remedy = 'Name another place with --output';
    throw new CommandError(EXIT.failed, `${file} cannot be written: ${messageOf(error)}. ${remedy}.`, error);
  });
  report(input.flags, { file, files: [...bundle.files.keys()], missing }, [
    ...missing.map((line) => `Not collected: ${line}`),
    `Wrote ${file}. It has no keys or secrets, but names addresses, paths, buckets and some objects.`,
  ]);
  return EXIT.ok;
}

/** The log on this machine also shows why a node has stopped or does not start. */
async function addInstalledNode(bundle: Bundle, { flags, cluster }: BundleInput): Promise<void> {
  const choice = { configDir: flags['config-dir'], cluster: cluster ?? variable('config') };
  const node = defaultNode({ ...choice, environment: process.env });
  if (node === undefined) return;
  bundle.secrets.push(...secretsIn(node.variables), ...(await secretsInFile(node.configFile)));
  await addLog(bundle, 'local/s3d.log', join(node.basePath, LOG_FILE));
  const journal = await journalOf(node);
  if (journal !== undefined) bundle.files.set('local/journal.log', journal);
}

/** Reads the assignments line by line, because a file that does not parse may be quoted in an error. */
async function secretsInFile(file: string): Promise<readonly string[]> {
  const lines = (await readFile(file, 'utf8')).matchAll(/([\w-]+)\s*[=:]?\s*["']([^"'\n]+)/g);
  const assignments = [...lines].map(async ([, name = '', value = '']) => {
    if (!SECRET_FILE_KEY.test(name)) return { [name]: value };
    const content = await ifExists(readFile(resolve(dirname(file), value), 'utf8'), ['EACCES', 'EISDIR']);
    return { secret: content?.trim() };
  });
  return secretsIn(await Promise.all(assignments));
}

async function journalOf({ directory, basePath }: InstalledNode): Promise<string | undefined> {
  if (directory !== SYSTEM_DIRECTORIES.config) return undefined;
  const { unit } = await findSystemService(thisSystem, basePath);
  // Lines of text have no time of their own.
  return unit?.logTail(JOURNAL_LINES_MAX, 'short-iso-precise');
}

async function addConfiguration(bundle: Bundle, input: BundleInput): Promise<void> {
  const { local } = clusterAccess(input);
  if (local === undefined) return;
  bundle.secrets.push(...secretsIn(local.config));
  bundle.files.set('local/settings.json', redactedSettings(local.config));
  // The nodes of `predastore dev`.
  for (const { id } of local.nodes) await addLog(bundle, `local/node-${id}.log`, local.logFile(id));
}

async function addLog(bundle: Bundle, path: string, file: string): Promise<void> {
  const text = await tailOf(file, LOG_BYTES_MAX);
  if (text !== '') bundle.files.set(path, text);
}

function addNodes(bundle: Bundle, input: BundleInput): Promise<number> {
  return withCalls(input, async (calls) => {
    const addNode = async (id: NodeId): Promise<void> => {
      for (const [part, name] of Object.entries(NODE_PARTS)) {
        const answer = await calls.ask<ReplyOf<'AdminDiagnostics'>>(id, 'AdminDiagnostics', { part });
        if (answer.kind === 'silent') {
          bundle.missing.push(`node ${id}: ${answer.reason}. Run this command on its machine, too.`);
          return;
        }
        bundle.files.set(`node-${id}/${name}`, answer.result.text);
        if (answer.result.truncated) bundle.missing.push(`the end of node-${id}/${name}: it is too long`);
      }
    };
    await Promise.all((await calls.storageNodes()).map(addNode));
    return EXIT.ok;
  });
}

async function addStatus(bundle: Bundle, input: BundleInput): Promise<void> {
  const facts = STATUS(await statusFacts(clusterAccess(input))) as StatusFacts;
  bundle.addLines('status.txt', statusLines(facts, true));
  bundle.addJson('status.json', statusDocument(facts));
}

async function addDoctor(bundle: Bundle, input: BundleInput): Promise<void> {
  const { checks } = DOCTOR(await documentOf(['doctor'], input)) as { readonly checks: readonly Row[] };
  bundle.addLines('doctor.txt', doctorLines(checks));
}

async function documentOf(words: readonly string[], input: BundleInput): Promise<unknown> {
  return JSON.parse(await outputOf([...words, '--json'], input));
}

/** Runs another command of this program. Its exit code is no failure, because an unhealthy cluster has 1. */
function outputOf(words: readonly string[], { flags, cluster }: BundleInput): Promise<string> {
  const access = Object.entries(flags).filter(([name]) => namesOf(ACCESS.options).includes(name));
  const args = [
    ...[...process.argv.slice(1, 2), ...words],
    ...access.map(([name, value]) => `--${name}=${String(value)}`),
    ...(cluster === undefined ? [] : ['--', cluster]),
  ];
  // The safe fields are declared by their default names.
  const env = { ...process.env, PREDASTORE_JSON: undefined };
  return new Promise((resolve, reject) => {
    execFile(process.execPath, args, { ...REPORT_LIMITS, env }, (error, stdout, stderr) => {
      if (stdout !== '') resolve(stdout);
      else reject(new CommandError(EXIT.failed, stderr.trim() || 'the command did not finish', error));
    });
  });
}
