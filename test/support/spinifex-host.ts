// Gives a container what Spinifex 1.29 installs on a machine, as far as the store meets it: the user, the files
// with their owners and modes, the NATS server, the firewall, and the units with their restrictions.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { connect } from '@nats-io/transport-node';
import { spinifexFile } from './spinifex-files.ts';
import { CAPTURED, SpinifexIam } from './spinifex-iam.ts';
import type { SystemdContainer } from './systemd-container.ts';
import { untilValue } from './until.ts';

export const HOST_ADDRESS = '10.0.0.1';
const TOKEN = 'token-of-the-cluster';
const SETTINGS = '/etc/spinifex';
const DATA = '/var/lib/spinifex/predastore';
/** It stands for the data of the Go version. */
export const GO_DATA_FILE = `${DATA}/cluster/node-3/raft.db`;
/** The stand-in for Viperblock creates it at the end of its slow stop. */
export const FLUSHED_FILE = '/run/viperblock-flushed';

const SANDBOX_SWITCHES = `LockPersonality MemoryDenyWriteExecute NoNewPrivileges PrivateDevices PrivateTmp
  ProtectClock ProtectControlGroups ProtectHome ProtectHostname ProtectKernelLogs ProtectKernelModules
  ProtectKernelTunables RemoveIPC RestrictNamespaces RestrictRealtime RestrictSUIDSGID`.split(/\s+/);

const STORE_VARIABLES = {
  BASE_PATH: `${DATA}/`,
  CONFIG_PATH: `${SETTINGS}/predastore/predastore.toml`,
  ENCRYPTION_KEY_FILE: `${SETTINGS}/predastore/encryption.key`,
  TLS_CERT: `${SETTINGS}/server.pem`,
  TLS_KEY: `${SETTINGS}/server.key`,
};

const service = (after: string, lines: readonly string[]): string =>
  ['[Unit]', 'PartOf=spinifex.target', `After=${after}`, '[Service]', ...lines, ''].join('\n');

const UNITS = {
  'spinifex.target':
    '[Unit]\nWants=spinifex-nats.service spinifex-predastore.service spinifex-viperblock.service\n',
  'spinifex-nats.service': service('network.target', [
    `ExecStart=/packages/nats-server --jetstream --store_dir /var/lib/spinifex/nats --auth ${TOKEN} --tls` +
      ` --tlscert ${SETTINGS}/server.pem --tlskey ${SETTINGS}/server.key`,
  ]),
  'spinifex-viperblock.service': service('spinifex-predastore.service', [
    `ExecStartPre=rm -f ${FLUSHED_FILE}`,
    'ExecStart=sleep infinity',
    `ExecStop=sh -c 'sleep 2; touch ${FLUSHED_FILE}'`,
  ]),
  'spinifex-predastore.service': service('spinifex-nats.service', [
    // It stands for the Go version.
    'ExecStart=sleep infinity',
    'User=spinifex-storage',
    'Group=spinifex',
    'Restart=on-failure',
    'RestartSec=5',
    'TimeoutStopSec=120',
    'MemoryHigh=40%',
    'MemoryMax=55%',
    ...Object.entries(STORE_VARIABLES).map(
      ([name, path]) => `Environment=SPINIFEX_PREDASTORE_${name}=${path}`,
    ),
    ...SANDBOX_SWITCHES.map((name) => `${name}=yes`),
    'CapabilityBoundingSet=',
    'KeyringMode=private',
    'LimitNOFILE=65536',
    'LimitNPROC=4096',
    'ProtectProc=invisible',
    'ProtectSystem=strict',
    `ReadWritePaths=${DATA}`,
    'RestrictAddressFamilies=AF_INET AF_INET6 AF_NETLINK AF_UNIX',
    'SystemCallArchitectures=native',
  ]),
};

const FIREWALL = `include "${SETTINGS}/firewall/peers.nft"
table inet spinifex_filter
delete table inet spinifex_filter
table inet spinifex_filter {
  chain input {
    type filter hook input priority filter; policy drop;
    iif lo accept
    ip saddr $spinifex_peers tcp dport { 4222, 4248, 8474, 8660 } accept
    ip saddr $spinifex_peers udp dport { 6660, 7660 } accept
  }
}
`;

const INSTALLATION = `groupadd --system spinifex
useradd --system --gid spinifex --home-dir ${DATA} spinifex-storage
chgrp -R spinifex ${SETTINGS} /var/lib/spinifex
chown -R spinifex-storage ${SETTINGS}/predastore ${DATA}
chmod 750 ${SETTINGS} ${SETTINGS}/predastore /var/lib/spinifex
chmod 700 ${DATA}
cp ${SETTINGS}/ca.pem /usr/local/share/ca-certificates/spinifex.crt
update-ca-certificates
nft -f ${SETTINGS}/firewall/spinifex.nft
systemctl daemon-reload
systemctl start spinifex.target`;

export interface Certificate {
  readonly key: string;
  readonly cert: string;
}

/** It is its own CA. */
export function hostCertificate(): Certificate {
  const key = ['-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:prime256v1', '-nodes', '-keyout', '-'];
  const names = ['-subj', '/CN=spinifex', '-addext', `subjectAltName=IP:${HOST_ADDRESS},DNS:localhost`];
  const both = execFileSync('openssl', ['req', '-x509', '-days', '2', ...key, ...names], { stdio: 'pipe' });
  const start = both.indexOf('-----BEGIN CERTIFICATE');
  return { key: both.toString('utf8', 0, start), cert: both.toString('utf8', start) };
}

/** Installs and starts Spinifex. The container must have a nats-server in /packages. */
export async function installSpinifex(
  container: SystemdContainer,
  { key, cert }: Certificate,
): Promise<void> {
  const file = spinifexFile({ machines: [HOST_ADDRESS], data: 1, parity: 0 });
  container.write(STORE_VARIABLES.CONFIG_PATH, file, 0o600);
  container.write(STORE_VARIABLES.ENCRYPTION_KEY_FILE, randomBytes(32), 0o600);
  container.write(`${SETTINGS}/master.key`, Buffer.from(CAPTURED.masterKeyHex, 'hex'), 0o640);
  container.write(`${SETTINGS}/server.key`, key, 0o640);
  for (const name of ['server.pem', 'ca.pem']) container.write(`${SETTINGS}/${name}`, cert);
  container.write(`${SETTINGS}/firewall/spinifex.nft`, FIREWALL);
  container.write(`${SETTINGS}/firewall/peers.nft`, `define spinifex_peers = { ${HOST_ADDRESS} }\n`);
  container.write(GO_DATA_FILE, 'of the Go version');
  for (const [name, text] of Object.entries(UNITS)) container.write(`/etc/systemd/system/${name}`, text);
  await container.run(INSTALLATION);
}

/** Changes the records in Spinifex's NATS server. It creates their KV buckets if they are missing. */
export async function withIam(
  { cert }: Certificate,
  change: (iam: SpinifexIam) => Promise<void>,
): Promise<void> {
  const connection = await untilValue(() =>
    connect({ servers: 'localhost:4222', token: TOKEN, tls: { ca: cert } }),
  );
  try {
    await change(await SpinifexIam.create(connection));
  } finally {
    await connection.close();
  }
}
