// Declares `predastore webhook`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

const SETTINGS = {
  '--url URL': 'where events are posted, such as https://hooks.example.com/s3',
  '--account ACCOUNT...': `accounts that may use the webhook (replaces the list); '*' for all, or "none"`,
  '--secret-file FILE': 'a signing secret (whsec_...): a file with mode 0600, or - for standard input',
  '--token-file FILE': 'a bearer token, likewise; "none" removes it',
  '--webhook-ca FILE': 'the CA certificate of the endpoint; default, or "none": the CAs of the system',
} as const;

export const WEBHOOK = {
  ...OPERATOR,
  summary: 'manage the HTTP endpoints that receive bucket events',
  subcommands: {
    list: { summary: 'list the webhooks with their backlogs and failures, and lost events' },
    add: {
      args: 'NAME',
      summary: 'register a webhook; needs --url and --account, and prints its secret once',
      options: SETTINGS,
    },
    set: {
      args: 'NAME',
      summary: 'change the named settings, and retry waiting events at once',
      options: {
        ...SETTINGS,
        '--rotate-secret': 'generate a new signing secret; the old ones also sign',
        '--drop-old-secrets': 'sign only with the newest secret',
      },
    },
    show: { args: 'NAME', summary: 'show a webhook with its backlog and failures' },
    test: { args: 'NAME', summary: 'post a signed test event; exits with 1 if it fails' },
    discard: {
      args: 'NAME',
      summary: 'drop the waiting events',
      options: { '--account ACCOUNT...': 'only those of these accounts' },
    },
    acknowledge: { summary: 'clear the count of lost events, which ends their finding' },
    remove: { args: 'NAME', summary: 'remove a webhook and its waiting events' },
  },
  options: JSON_OPTION,
  rules: { emptiedByNone: ['account'] },
  details: `A bucket selects a webhook with the queue or topic ARN arn:predastore:webhook:::NAME in its notification
configuration. An account that is taken off the list loses its waiting events.`,
} as const;
