// `predastore certs` generates the CA and the S3 certificate of a local cluster, and prints how to trust
// them.

import { say, type Command } from './command.ts';
import { namedCluster } from './clusters.ts';

export const certs: Command = {
  parameters: '[CLUSTER]',
  summary: 'generate TLS certificates for a cluster on this machine',
  run: async (args) => {
    const cluster = namedCluster(args);
    await cluster.prepare();
    const { caFile, certFile, keyFile } = cluster.certificates;
    say(`authority    ${caFile}`);
    say(`certificate  ${certFile}`);
    say(`private key  ${keyFile}`);
    say('');
    say('To add the CA certificate to the system trust store:');
    say(
      `  Debian, Ubuntu  sudo cp ${caFile} /usr/local/share/ca-certificates/predastore.crt && sudo update-ca-certificates`,
    );
    say(
      `  RHEL, Fedora    sudo cp ${caFile} /etc/pki/ca-trust/source/anchors/predastore.pem && sudo update-ca-trust`,
    );
    return 0;
  },
};
