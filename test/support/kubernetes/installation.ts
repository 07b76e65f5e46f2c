// The release `predastore` of docs/guide/kubernetes.md: its values, its pods, and a client that stores objects.

import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { documentedCommands, pageText } from '../documented-commands.ts';
import { until } from '../until.ts';
import { NAMESPACE } from './control-plane.ts';
import { create, get, kubectl, pathOf, run, shell, WAIT_MS, writeFile } from './host.ts';
import { MACHINE } from './machine.ts';

export const SERVICE = `predastore.${NAMESPACE}.svc`;

export interface Pod {
  metadata: { uid: string };
  status: {
    podIP: string;
    conditions: { type: string; status: string }[];
    containerStatuses: [{ restartCount: number; state: { running?: object } }];
  };
}

const objects = new Map<string, Buffer>();

export const commands = (heading: string, count: number) =>
  documentedCommands('kubernetes.md', heading, count);
export const podOf = (ordinal: number) => get<Pod>('pod', `predastore-${ordinal}`);
export const logOf = (ordinal: number) => kubectl('logs', `predastore-${ordinal}`);
export const upgrade = () => shell(commands('Upgrade or restart', 1)[0]!);

export function predastore(ordinal: number, ...args: string[]): Promise<string> {
  return kubectl('exec', `predastore-${ordinal}`, '--', 'predastore', ...args);
}

export const untilCaughtUp = (ordinal: number) => predastore(ordinal, 'status', '--wait', '--timeout', '5m');

/** Repeats `check` until it neither rejects nor resolves with false. */
export function eventually(check: () => Promise<unknown>): Promise<void> {
  return until(async () => (await check()) !== false, WAIT_MS);
}

export async function untilReady(...ordinals: number[]): Promise<void> {
  for (const ordinal of ordinals) {
    await eventually(() => kubectl('wait', '--for=condition=Ready', `pod/predastore-${ordinal}`));
  }
}

/** Adds top-level keys to my-values.yaml, or replaces them. */
export function setValues(yaml: string): void {
  const entriesOf = (text: string) =>
    text.split(/^(?=\w)/m).map((entry) => [entry.split(':')[0], `${entry.trimEnd()}\n`] as const);
  const entries = new Map([...entriesOf(readFileSync(pathOf('my-values.yaml'), 'utf8')), ...entriesOf(yaml)]);
  writeFile('my-values.yaml', [...entries.values()].join(''));
}

/** Sets the values that the page prints under a heading. */
export function setDocumentedValues(heading: string): void {
  const sections = pageText('kubernetes.md').split(/^## /m);
  const section = sections.find((text) => text.startsWith(`${heading}\n`)) ?? '';
  const [, yaml] = /```yaml\n(.*?)```/s.exec(section) ?? [];
  if (yaml === undefined) throw new Error(`"${heading}" in docs/guide/kubernetes.md has no values`);
  setValues(yaml);
}

/** Ends these pods within seconds. Their successors stay pending until `startPods` or `startAllPods`. */
export async function stopPods(...ordinals: number[]): Promise<void> {
  await kubectl('cordon', MACHINE);
  const uidsOf = () => Promise.all(ordinals.map(async (ordinal) => (await podOf(ordinal)).metadata.uid));
  const before = await uidsOf();
  // kubectl's own wait can go on for minutes after successors have taken the names.
  const names = ordinals.map((ordinal) => `predastore-${ordinal}`);
  await kubectl('delete', 'pod', '--grace-period=1', '--wait=false', ...names);
  await eventually(async () => (await uidsOf()).every((uid) => !before.includes(uid)));
}

export async function startPods(...ordinals: number[]): Promise<void> {
  for (const ordinal of ordinals) {
    const metadata = { name: `predastore-${ordinal}` };
    await eventually(() =>
      create({ apiVersion: 'v1', kind: 'Binding', metadata, target: { name: MACHINE } }),
    );
  }
}

export const startAllPods = () => kubectl('uncordon', MACHINE);

export async function secretOf(name: string, key: string): Promise<string> {
  const { data } = await get<{ data: Record<string, string> }>('secret', name);
  return Buffer.from(data[key]!, 'base64').toString();
}

export async function addressOfService(name: string): Promise<string> {
  return (await get<{ spec: { clusterIP: string } }>('service', name)).spec.clusterIP;
}

/** Requests `url` from `address`, and verifies the certificate with ca.pem or a later `--cacert`. */
export function curl(url: string, address: string, ...args: string[]): Promise<string> {
  const { hostname, port } = new URL(url);
  const place = ['--resolve', `${hostname}:${port || 443}:${address}`];
  return run('curl', ['-sS', '--fail-with-body', '-m', '60', '--cacert', 'ca.pem', ...place, ...args, url]);
}

/** The flags of curl that sign as the administrator, with the secret in this Secret. */
export async function signedWith(secretName: string): Promise<string[]> {
  const login = writeFile(
    `${secretName}.curl`,
    `user = "admin:${await secretOf(secretName, 'secret-access-key')}"\n`,
  );
  return [
    '--config',
    login,
    '--aws-sigv4',
    'aws:amz:us-east-1:s3',
    '-H',
    'x-amz-content-sha256: UNSIGNED-PAYLOAD',
  ];
}

async function throughService(key: string, ...args: string[]): Promise<void> {
  const admin = /adminSecret: ([\w-]+)/.exec(readFileSync(pathOf('my-values.yaml'), 'utf8'))?.[1];
  const flags = [...(await signedWith(admin ?? 'predastore-keys')), ...args];
  const address = await addressOfService('predastore');
  await eventually(() => curl(`https://${SERVICE}:8443/photos/${key}`, address, ...flags));
}

export async function store(bytes: number): Promise<void> {
  const [key, body] = [`object-${objects.size}`, randomBytes(bytes)];
  await throughService(key, '-T', writeFile('body', body));
  objects.set(key, body);
}

/** Reads every stored object through the Service. Resolves with the keys of those that differ. */
export async function changedObjects(): Promise<string[]> {
  if (objects.size === 0) throw new Error('no object was stored');
  const changed = [];
  for (const [key, body] of objects) {
    await throughService(key, '-o', 'body');
    if (!readFileSync(pathOf('body')).equals(body)) changed.push(key);
  }
  return changed;
}
