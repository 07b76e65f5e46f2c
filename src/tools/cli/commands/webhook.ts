// `predastore webhook` registers and monitors the HTTP endpoints that receive bucket events.

import type { ReplyOf, RequestOf } from '../../../contracts/operations.ts';
import { WEBHOOK_CA_BYTES_MAX } from '../../../contracts/webhooks.ts';
import { counted } from '../../../cluster/health/phrases.ts';
import { readTextFile } from '../../../base/platform/text-file.ts';
import type { WEBHOOK } from '../declarations/webhook.ts';
import type { Input } from '../input.ts';
import { misuse, notFound } from '../command.ts';
import { accountLabels } from './account-names.ts';
import { changeSetting, fileValue, listValue, NONE, type Comparison, type Values } from './change-setting.ts';
import { printOutcome, type NodeCalls, type Outcome } from './node-calls.ts';
import { secretIn } from './secret-input.ts';
import {
  lossLines,
  publishingLines,
  reportLines,
  settingLines,
  unacknowledgedLines,
} from './webhook-text.ts';

type Flags = Input<typeof WEBHOOK>['flags'];
type Webhook = Omit<ReplyOf<'AdminSetWebhook'>, 'secret'>;
type Settings = Omit<RequestOf<'AdminSetWebhook'>, 'name'>;
type Action = (
  calls: NodeCalls,
  name: string,
  settings: Settings,
  input: Input<typeof WEBHOOK>,
) => Promise<Outcome>;

export async function webhook(input: Input<typeof WEBHOOK>): Promise<number> {
  const { flags, subcommand, args } = input;
  const [name = ''] = args;
  if (subcommand !== 'list' && subcommand !== 'acknowledge' && !/^[A-Za-z0-9][\w-]{0,62}$/.test(name))
    throw misuse('a name has up to 63 letters, digits, - and _, and begins with a letter or digit');
  const settings = { ...plainSettingsIn(flags), ...(await fileSettingsIn(flags)) };
  return printOutcome(input, (calls) => ACTIONS[subcommand](calls, name, settings, input));
}

const ACTIONS: Readonly<Record<Input<typeof WEBHOOK>['subcommand'], Action>> = {
  list: async (calls) => {
    const json = await calls.askAny('AdminListWebhooks', {});
    const label = await accountLabels(calls);
    const lines = json.webhooks.flatMap((one) => reportLines(one, label));
    return { json, lines: [...(lines.length === 0 ? ['no webhooks'] : lines), ...publishingLines(json)] };
  },
  acknowledge: async (calls) => {
    const json = await calls.askAny('AdminAcknowledgeLostEvents', {});
    const lines = lossLines(json.lost_events);
    return {
      json,
      lines: lines.length === 0 ? ['No lost events are counted.'] : ['Acknowledged the loss of:', ...lines],
    };
  },
  add: async (calls, name, { unset: _defaults, url, accounts, ...rest }) => {
    if (url === undefined || accounts === undefined) throw misuse('webhook add needs --url and --account');
    return changed(await calls.askAny('AdminAddWebhook', { name, url, accounts, ...rest }));
  },
  set: async (calls, name, settings, input) => {
    const reply = await changeSetting(input, {
      read: () => findWebhook(calls, name),
      write: () => calls.askAny('AdminSetWebhook', { name, ...settings }),
      compare: (before, after) => comparisonOf(before, after, input.flags),
    });
    return changed(reply);
  },
  show: async (calls, name) => {
    const { webhooks, lost_events: losses } = await calls.askAny('AdminListWebhooks', {});
    const json = webhooks.find((one) => one.name === name);
    if (json === undefined) throw notFound(`there is no webhook ${name}. See predastore webhook list.`);
    return {
      json,
      lines: [...reportLines(json, await accountLabels(calls)), ...unacknowledgedLines(losses)],
    };
  },
  test: async (calls, name) => {
    const json = await calls.askAny('AdminTestWebhook', { name });
    const line = json.delivered
      ? 'The endpoint accepted the test event.'
      : `The test failed: ${json.failure}.`;
    return { json, lines: [line], failed: !json.delivered };
  },
  discard: async (calls, name, { accounts = ['*'] }) => {
    let discarded = 0;
    for (const account of accounts) {
      const request = account === '*' ? { name } : { name, account };
      discarded += (await calls.askAny('AdminDiscardWebhookEvents', request)).discarded;
    }
    return { json: { discarded }, lines: [`Discarded ${counted(discarded, 'event')}.`] };
  },
  remove: async (calls, name) => {
    const { discarded } = await calls.askAny('AdminRemoveWebhook', { name });
    const line = `Removed webhook ${name} and ${counted(discarded, 'waiting event')}. Buckets that name it get no events.`;
    return { json: { removed: name, discarded }, lines: [line] };
  },
};

async function findWebhook(
  calls: NodeCalls,
  name: string,
): Promise<ReplyOf<'AdminListWebhooks'>['webhooks'][number] | undefined> {
  return (await calls.askAny('AdminListWebhooks', {})).webhooks.find((one) => one.name === name);
}

function comparisonOf(before: Webhook, after: Webhook, flags: Flags): Comparison {
  const hasNewSecret = flags['rotate-secret'] === true || flags['secret-file'] !== undefined;
  const dropsSecrets = flags['drop-old-secrets'] === true && (before.secrets > 1 || hasNewSecret);
  const note = 'Only the newest signing secret remains. To add an old one again, give its --secret-file.';
  return {
    subject: `the webhook ${before.name}`,
    before: valuesOf(before),
    after: valuesOf(after, flags),
    command: ['webhook', 'set', before.name],
    merges: true,
    notes: dropsSecrets ? [note] : [],
  };
}

function valuesOf(one: Webhook, given: Flags = {}): Values {
  return {
    '--url': one.url,
    '--account': listValue(one.accounts),
    '--token-file': fileValue(one.has_bearer_token, given['token-file']),
    '--webhook-ca': fileValue(one.has_ca, given['webhook-ca']),
  };
}

function changed(json: ReplyOf<'AdminAddWebhook'>): Outcome {
  const secret = json.secret === undefined ? [] : [`  secret    ${json.secret}  (shown only once)`];
  return { json, lines: [...settingLines(json), ...secret] };
}

function plainSettingsIn(flags: Flags): Settings {
  const accounts = flags.account?.filter((one) => one !== NONE);
  const wrong = accounts?.find((one) => !/^(\d{12}|\*)$/.test(one));
  if (wrong !== undefined)
    throw misuse(`--account takes a name, twelve digits, '*' or "none", not "${wrong}"`);
  const unset: NonNullable<Settings['unset']> = [];
  if (flags['token-file'] === NONE) unset.push('bearer_token');
  if (flags['webhook-ca'] === NONE) unset.push('ca');
  if (flags['drop-old-secrets'] === true) unset.push('old_secrets');
  return {
    ...(flags.url !== undefined && { url: flags.url }),
    ...(accounts && { accounts }),
    ...(flags['rotate-secret'] === true && { rotate_secret: true }),
    unset,
  };
}

async function fileSettingsIn(flags: Flags): Promise<Settings> {
  const { 'secret-file': secret, 'token-file': token = NONE, 'webhook-ca': ca = NONE } = flags;
  if (secret === '-' && token === '-')
    throw misuse('only one of the secret and the token can be read from -');
  return {
    ...(secret !== undefined && { secret: await secretIn(secret) }),
    ...(token !== NONE && { bearer_token: await secretIn(token) }),
    ...(ca !== NONE && { ca: readTextFile(ca, 'CA certificate', WEBHOOK_CA_BYTES_MAX) }),
  };
}
