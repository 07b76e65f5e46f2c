// Declares `predastore replication` and `replication site`.

import { JSON_OPTION, OPERATOR } from '../shared-options.ts';

const SELECTION = { '--bucket NAME': 'only this bucket', '--site NAME': 'only this site' } as const;

const SITE_SETTINGS = {
  '--endpoint URL': 'the S3 endpoint, such as https://10.9.0.1:8443',
  '--access-key-id ID': 'an access key at that site',
  '--secret-file FILE': 'its secret: a file with mode 0600, or - for standard input',
  '--account ACCOUNT...': `accounts that may use the site (replaces the list); '*' for all, or "none"`,
  '--bucket PATTERN...': "source buckets that may use the site (replaces the list); default '*'",
  '--site-ca FILE': 'the CA certificate of that site; default: the CAs that the system trusts',
  '--region NAME': 'default: the region of this cluster',
  '--quic-port PORT': 'default: the port of the endpoint; 0 uses HTTPS only',
  '--rate-mib N': 'the most MiB per second to send',
  '--full-speed HOURS': 'when that limit does not apply, such as 22:00-06:00',
} as const;

export const REPLICATION = {
  ...OPERATOR,
  summary: 'set up, monitor and control replication to other sites',
  subcommands: {
    status: {
      summary: 'count pending, failed and excluded versions',
      options: {
        '--caught-up': 'exit with 1 unless there are none and some rule is enabled',
        '--site NAME': 'only this site',
      },
      rules: { needs: { site: ['caught-up'] } },
    },
    list: {
      summary: 'list these versions with the reason',
      options: {
        ...SELECTION,
        '--state STATE': 'pending, failed or excluded',
        '--limit N': 'versions per page; default 1000',
        '--after TOKEN': 'continue after an earlier page',
      },
      rules: { once: ['state'], mayBeEmpty: ['after'] },
    },
    retry: { summary: 'send failed versions again', options: SELECTION },
    pause: { summary: 'pause the whole cluster, also across restarts; new writes stay pending' },
    resume: { summary: 'undo pause, and run the rules that a recovery has restored' },
    verify: {
      summary: 'check that the destinations have every replicated version, and resend missing ones',
      options: {
        '--refill': 'refill a site that was restored from a backup; needs --site',
        ...SELECTION,
        '--lost FILE':
          'refill only the versions in this output of "lost list --json" at that site; - for standard input',
        '--dry-run': 'only list the current objects that a refill would change',
        '-y, --yes': 'refill without asking for confirmation',
        '--no-preview': 'refill at once, without that list and the confirmation',
      },
      rules: {
        needs: {
          refill: ['site'],
          site: ['refill'],
          bucket: ['refill'],
          lost: ['refill'],
          'dry-run': ['refill'],
          yes: ['refill'],
          'no-preview': ['refill'],
        },
        excludes: { lost: ['bucket', 'dry-run', 'no-preview'], 'dry-run': ['no-preview'] },
        once: ['lost'],
      },
    },
  },
  options: JSON_OPTION,
  rules: { once: ['bucket', 'site'] },
  details: `--refill also sends back the replicas that came from that site, even those deleted there on purpose.
It first lists the current objects that this changes, and asks for confirmation at a terminal.
With --lost it changes no other object, and exits with 1 if it cannot send a listed version.`,
} as const;

export const REPLICATION_SITE = {
  ...OPERATOR,
  summary: 'manage replication destinations and the accounts that may use them',
  subcommands: {
    list: { summary: 'list the sites' },
    add: { args: 'NAME', summary: 'add a site; needs the first four options', options: SITE_SETTINGS },
    set: { args: 'NAME', summary: 'change the named settings; "none" clears one', options: SITE_SETTINGS },
    show: { args: 'NAME', summary: 'show a site' },
    remove: { args: 'NAME', summary: 'remove a site; the replicas there are kept' },
  },
  options: JSON_OPTION,
  rules: { emptiedByNone: ['account'] },
  details: `Every account of a site can write whatever its key can. Add one site for each tenant, with a key of its own.
For a [[site]] of the configuration file, set changes only accounts and buckets that the file does not name.`,
} as const;
