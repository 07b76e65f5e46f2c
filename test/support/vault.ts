// A real HashiCorp Vault in its development mode, with TLS, for tests. `VAULT_BIN` names the program, else it is looked for in PATH.

import { spawn } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { request } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { hostOfUrl } from '../../src/contracts/config/address.ts';
import { freezeProcess } from './freeze-process.ts';
import { isInstalled } from './outside-client.ts';
import { reserveNetwork } from './reservations.ts';
import { until } from './until.ts';

const PROGRAM = process.env['VAULT_BIN'] ?? 'vault';
const ROOT_TOKEN = 'root';

export const hasVault = isInstalled(PROGRAM, 'version');

export class TestVault {
  readonly address;
  readonly directory;
  readonly #server;
  #printed = '';
  #ca;

  constructor(address, directory) {
    this.address = address;
    this.directory = directory;
    const { host } = new URL(address);
    const flags = {
      'dev-root-token-id': ROOT_TOKEN,
      'dev-listen-address': host,
      'dev-tls-san': hostOfUrl(address),
      'dev-tls-cert-dir': directory,
    };
    const named = Object.entries(flags).map(([name, value]) => `-${name}=${value}`);
    const args = ['server', '-dev', '-dev-tls', '-dev-no-store-token', ...named];
    this.#server = spawn(PROGRAM, args, { env: { ...process.env, HOME: directory } });
    this.#server.stdout.on('data', (text) => (this.#printed += text));
  }

  static async start(address = `https://${reserveNetwork()}.1:8200`) {
    const directory = await mkdtemp(join(tmpdir(), 'predastore-vault-'));
    const vault = new TestVault(address, directory);
    await until(() => vault.#printed.includes('Root Token'));
    vault.#ca = await readFile(vault.caFile);
    return vault;
  }

  get caFile() {
    return join(this.directory, 'vault-ca.pem');
  }

  /** As an operator with all rights. */
  ask(path, body = {}) {
    return new Promise((resolve, reject) => {
      const url = new URL(`/v1/${path}`, this.address);
      const headers = { 'x-vault-token': ROOT_TOKEN };
      const sent = request(
        url,
        { method: body === null ? 'GET' : 'POST', ca: this.#ca, headers },
        (answer) => {
          if (answer.statusCode === 204) resolve({});
          else if (answer.statusCode === 200) json(answer).then(resolve, reject);
          else reject(new Error(`${path}: ${answer.statusCode}`));
        },
      );
      sent.once('error', reject);
      sent.end(body === null ? undefined : JSON.stringify(body));
    });
  }

  async unseal() {
    const [, key] = /Unseal Key: (\S+)/.exec(this.#printed);
    await this.ask('sys/unseal', { key });
  }

  async file(name, text) {
    const path = join(this.directory, name);
    await writeFile(path, `${text}\n`, { mode: 0o640 });
    return path;
  }

  signal(name) {
    if (name === 'SIGSTOP') freezeProcess(this.#server.pid);
    else this.#server.kill(name);
  }

  async close() {
    this.#server.kill('SIGKILL');
    await rm(this.directory, { recursive: true, force: true });
  }
}
