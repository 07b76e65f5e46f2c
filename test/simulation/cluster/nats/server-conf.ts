// Reads the part of the nats.conf syntax that s3d and the tests write.

import type { Address } from '../os/network.ts';
import { notImplemented, requireKnown } from './message.ts';

export type Account = '$G' | '$SYS';

export interface Pings {
  readonly intervalMs: number;
  readonly unansweredMax: number;
}

export interface ClusterConf {
  readonly name: string;
  readonly listen: Address;
  readonly password: string;
  readonly routes: readonly Address[];
  readonly pings: Pings;
}

export interface ServerConf {
  readonly name: string;
  readonly tags: readonly string[];
  readonly listen: Address;
  readonly monitor: Address | undefined;
  readonly payloadBytesMax: number;
  readonly pings: Pings;
  readonly logFile: string | undefined;
  readonly certificateFile: string | undefined;
  readonly store: string;
  readonly storeBytesMax: number;
  readonly syncsAlways: boolean;
  readonly requiresLogin: boolean;
  /** By public NKEY, or by `user:password`. */
  readonly logins: ReadonlyMap<string, Account>;
  readonly cluster: ClusterConf | undefined;
}

type Value = string | Value[] | Block;
interface Block {
  [key: string]: Value | undefined;
}

const SETTINGS = [
  ...['server_name', 'server_tags', 'listen', 'http', 'max_payload', 'ping_interval', 'ping_max', 'log_file'],
  ...['jetstream', 'tls', 'authorization', 'accounts', 'cluster'],
  // These have no effect in the model, whose connections and logs are unlimited.
  ...['max_pending', 'max_control_line', 'max_subscriptions', 'write_deadline'],
  ...['logtime', 'log_size_limit', 'log_max_num'],
];
/** A comment, a quoted string, a bracket or a word. A colon that ends a word separates it from its value. */
const TOKEN = /#.*|"(?:[^"\\]|\\.)*"|[{}[\]]|[^\s,{}[\]":](?:[^\s,{}[\]"]*[^\s,{}[\]":])?/g;

/** Returns undefined if the text is no configuration, as after damage to the file. */
export function parseServerConf(text: string): ServerConf | undefined {
  const tokens = (text.match(TOKEN) ?? []).filter((token) => !token.startsWith('#'));
  const conf = parseBlock(tokens.reverse());
  const jetStream = blockOf(conf['jetstream']);
  const store = textOf(jetStream['store_dir']);
  if (store === undefined || conf['listen'] === undefined) return undefined;
  requireKnown('nats.conf', conf, SETTINGS);
  const system = blockOf(blockOf(conf['accounts'])['$SYS']);
  return {
    name: textOf(conf['server_name']) ?? notImplemented('a server without a name'),
    tags: listOf(conf['server_tags']) as string[],
    listen: addressOf(conf['listen']),
    monitor: conf['http'] === undefined ? undefined : addressOf(conf['http']),
    payloadBytesMax: Number(conf['max_payload'] ?? 1024 * 1024),
    pings: pingsOf(conf),
    logFile: textOf(conf['log_file']),
    certificateFile: textOf(blockOf(conf['tls'])['cert_file']),
    store,
    storeBytesMax: Number(jetStream['max_file_store'] ?? Infinity),
    syncsAlways: jetStream['sync_interval'] === 'always',
    requiresLogin: conf['authorization'] !== undefined,
    logins: new Map([...loginsOf(blockOf(conf['authorization']), '$G'), ...loginsOf(system, '$SYS')]),
    cluster: conf['cluster'] === undefined ? undefined : clusterOf(blockOf(conf['cluster'])),
  };
}

function clusterOf(cluster: Block): ClusterConf {
  return {
    name: textOf(cluster['name']) ?? '',
    listen: addressOf(cluster['listen']),
    password: textOf(blockOf(cluster['authorization'])['password']) ?? '',
    routes: listOf(cluster['routes']).map(addressOf),
    pings: pingsOf(cluster),
  };
}

function loginsOf({ users }: Block, account: Account): [string, Account][] {
  return listOf(users)
    .map(blockOf)
    .map(({ nkey, user, password }) => [textOf(nkey) ?? `${textOf(user)}:${textOf(password)}`, account]);
}

function pingsOf(block: Block): Pings {
  const seconds = /^(\d+)s$/.exec(textOf(block['ping_interval']) ?? '120s')?.[1];
  return {
    intervalMs: 1000 * Number(seconds ?? notImplemented('a ping interval that is not in seconds')),
    unansweredMax: Number(block['ping_max'] ?? 2),
  };
}

function addressOf(value: Value | undefined): Address {
  const [, host, port] = /([^@/]+):(\d+)$/.exec(textOf(value) ?? '') ?? notImplemented('a default address');
  return { host: host!.replace(/^\[|\]$/g, ''), port: Number(port) };
}

const textOf = (value: Value | undefined): string | undefined =>
  typeof value === 'string' ? value : undefined;
const listOf = (value: Value | undefined): Value[] => (Array.isArray(value) ? value : []);
const blockOf = (value: Value | undefined): Block =>
  typeof value === 'object' && !Array.isArray(value) ? value : {};

/** The next token is the last element of `tokens`. */
function parseBlock(tokens: string[]): Block {
  const block: Block = {};
  while (tokens.length > 0 && tokens.at(-1) !== '}') block[unquoted(tokens.pop()!)] = parseValue(tokens);
  tokens.pop();
  return block;
}

function parseValue(tokens: string[]): Value {
  const token = tokens.pop() ?? '';
  if (token === '{') return parseBlock(tokens);
  if (token !== '[') return unquoted(token);
  const list: Value[] = [];
  while (tokens.length > 0 && tokens.at(-1) !== ']') list.push(parseValue(tokens));
  tokens.pop();
  return list;
}

function unquoted(token: string): string {
  return token.startsWith('"') ? (JSON.parse(token) as string) : token;
}
