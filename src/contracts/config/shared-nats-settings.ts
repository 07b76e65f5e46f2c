// Decides on which other NATS system a node serves, from `s3d --shared-nats`, `[shared_nats]` and `[iam]`.

import { invalidConfig } from '../../base/core/errors.ts';
import { natsUrls, type Config, type NatsConfig, type NodeConfig } from './config.ts';
import { Section, type ValueOf } from './schema.ts';
import { NATS_URL } from './settings/nats.ts';
import { SHARED_NATS } from './settings/shared-nats.ts';

type Table = ValueOf<typeof SHARED_NATS>;
type Connection = Pick<NatsConfig, 'urls' | 'login'> & { readonly tls?: NatsConfig['tls'] };

export interface SharedNatsSettings extends Connection, Pick<NatsConfig, 'queueGroup'> {
  /** Undefined: `sharedNatsInForce` decides, because the cluster may store another `[nats] trust`. */
  readonly trust: NatsConfig['trust'] | undefined;
  readonly events: boolean | undefined;
  readonly replyPrefixes: readonly string[];
}

export interface SharedNatsInForce extends SharedNatsSettings {
  readonly trust: NatsConfig['trust'];
  readonly events: boolean;
}

/** The value of the flag, and its name or that of its variable. */
interface Given {
  readonly text: string;
  readonly from: string;
}

interface Choice {
  readonly settings?: SharedNatsSettings;
  /** Why the node serves no shared system although one is named. */
  readonly notice?: string;
}

const TABLE = '[shared_nats]';
const OFF = ['off', 'false', '0'];
const OF_IAM = ['iam', 'true', '1'];

/** The flag overrides the `urls` of the table. Throws `invalid-config`. */
export function chooseSharedNats(config: Config, node: NodeConfig, given: Given | undefined): Choice {
  if (given === undefined ? config.sharedNats === undefined : OFF.includes(given.text)) return {};
  const from = given?.from ?? TABLE;
  const table = config.sharedNats ?? defaultTable(config);
  const connection = connectionOf(config, table, given);
  const own = natsUrls(config).map(addressOf);
  if (connection === undefined || connection.urls.some((url) => own.includes(addressOf(url))))
    return {
      notice: `${from} has no effect: it names the cluster's own NATS system, where nodes serve already`,
    };
  if (node.storage === undefined) return { notice: `${from} has no effect on a node without storage` };
  return { settings: settingsOf(connection, table, config.nats) };
}

/** Applies the defaults that depend on `[nats] trust`. `nats` must include the settings of the cluster. */
export function sharedNatsInForce(settings: SharedNatsSettings, nats: NatsConfig): SharedNatsInForce {
  const { trust = nats.trust, events = trust === 'header' } = settings;
  return { ...settings, trust, events };
}

/** Undefined if it is that of `[iam]`, and `[iam]` is read from the cluster's own NATS system. */
function connectionOf({ iam, file }: Config, table: Table, given: Given | undefined): Connection | undefined {
  const urls = given === undefined ? table.urls : urlsOf(given);
  if (urls.length > 0) return { ...table, urls };
  if (table.urls.length === 0 && (table.login.kind !== 'none' || table.tls !== undefined))
    throw invalidConfig(
      '[shared_nats] has a login or TLS settings, but no urls. Add them, or pass --shared-nats URL.',
    );
  if (iam !== undefined) return iam.nats && { ...iam.nats, urls: [iam.nats.url] };
  throw invalidConfig(
    `${given?.from ?? TABLE} needs the NATS server of [iam], which ${file} does not have. Name its URL instead.`,
  );
}

function settingsOf({ urls, login, tls }: Connection, table: Table, nats: NatsConfig): SharedNatsSettings {
  const { trust, events, queueGroup = nats.queueGroup, replyPrefixes } = table;
  return { urls, login, tls, trust, queueGroup, replyPrefixes, events };
}

function defaultTable({ file }: Config): Table {
  return SHARED_NATS.read(new Section({ file, directory: '', overrides: {}, readSecret: () => '' }, {}));
}

/** Empty: those of `[iam]`. */
function urlsOf({ text, from }: Given): readonly string[] {
  if (OF_IAM.includes(text)) return [];
  const urls = text.split(',').map((url) => url.trim());
  if (urls.every((url) => NATS_URL.test(url))) return urls;
  // The value is left out, because it may contain a password.
  throw invalidConfig(
    `${from} must be iam, off, or addresses like nats://10.0.0.1:4222 with commas between them. Credentials belong in [shared_nats].`,
  );
}

function addressOf(url: string): string {
  return url.slice(url.indexOf('//')).toLowerCase();
}
