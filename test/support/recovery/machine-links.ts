// Cuts one machine off from everything else with nftables, although all machines share the loopback device.
//
// A machine's outgoing connections do not carry its address. Its programs therefore run with a group id of
// their own, by which the firewall marks those connections. That needs root, and the network namespace of
// scripts/test/test-recovery.sh.

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';

const FIRST_GROUP = 61_000;

/** Cells run concurrently in one process, and no two of their machines may share a group. */
let groups = 0;

export const canCutLinks = process.getuid?.() === 0;

export class MachineLinks {
  readonly #table = `ip cell${randomBytes(4).toString('hex')}`;
  /** In the order in which the machines were added. */
  readonly #groups: number[] = [];

  constructor() {
    // Packets are dropped on arrival, because the sender would get an error for one that is dropped earlier.
    const chains = ['output', 'input'].map(
      (hook) => `chain on_${hook} { type filter hook ${hook} priority 0; };`,
    );
    nft(`table ${this.#table} { ${chains.join(' ')} }`);
  }

  /** Returns the prefix that runs the programs of one more machine. */
  addMachine(): readonly string[] {
    const group = FIRST_GROUP + (groups += 1);
    this.#groups.push(group);
    nft(`add rule ${this.#table} on_output ct direction original meta skgid ${group} ct mark set ${group}`);
    return ['setpriv', `--regid=${group}`, '--keep-groups'];
  }

  /** The machine still reaches itself. Returns the function that ends the cut. */
  cut({ address }: { readonly address: string }): () => void {
    const group = this.#groups[Number(address.split('.').at(-1)) - 1]!;
    nft(`add rule ${this.#table} on_input ct mark ${group} ct original ip daddr != ${address} drop`);
    nft(`add rule ${this.#table} on_input ct mark != ${group} ct original ip daddr ${address} drop`);
    return () => nft(`flush chain ${this.#table} on_input`);
  }

  close(): void {
    nft(`delete table ${this.#table}`);
  }
}

function nft(command: string): void {
  execFileSync('nft', [command]);
}
