// `predastore nats-users` prints one user per role, with its permissions, for external NATS servers.
//
// It prints only public NKEYs. `predastore client-key --role ROLE FILE` writes a seed to a file.

import { deriveNkey } from '../../bus/nkey.ts';
import { INBOX_PREFIX, NATS_ROLES, nscCommand, permissionsConf } from '../../nats-server/nats-permissions.ts';
import { ACCESS_HELP, ACCESS_OPTIONS, clusterAccess } from './cluster-access.ts';
import { parseLine, say, type Command } from './command.ts';

export const natsUsers: Command = {
  parameters: '[--nsc] [CLUSTER]',
  summary: 'print NATS users and permissions for external NATS servers',
  details: ACCESS_HELP,
  run: async (args) => {
    const { values, positionals } = parseLine(args, { ...ACCESS_OPTIONS, nsc: { type: 'boolean' } });
    if (values.nsc === true) {
      for (const role of NATS_ROLES) say(`${nscCommand(role)}\n`);
      return 0;
    }
    const publicKeys = await clusterAccess(values, positionals).withClusterKey((key) =>
      NATS_ROLES.map((role) => [role, deriveNkey(key, role).publicKey] as const),
    );
    say(
      '# For nats.conf: inside `authorization { … }`, or inside an account of yours that has JetStream enabled.',
    );
    say('users: [');
    for (const [role, publicKey] of publicKeys) {
      say(
        `  # ${role}: inbox prefix ${INBOX_PREFIX[role]}; its seed: predastore client-key --role ${role} FILE`,
      );
      say(`  { nkey: ${publicKey}, permissions: ${permissionsConf(role, '  ')} }`);
    }
    say(']');
    return 0;
  },
};
