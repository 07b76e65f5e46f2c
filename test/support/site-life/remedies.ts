// The messages on which the operator acts, each with the steps that it or the manual's procedure gives.

import { DeleteObjectsCommand, ListObjectsV2Command } from '@aws-sdk/client-s3';
import { acceptsConnections } from '../../../src/cluster/nats-server/port-probes.ts';
import { until } from '../until.ts';
import type { Machine } from './machine.ts';
import type { Site } from './site.ts';

/** Its objects are the ones that the operator can spare. */
export const SCRATCH_BUCKET = 'scratch';

interface Remedy {
  readonly asks: RegExp;
  /** Returns what was done, or undefined if the operator finds that the remedy does not apply. */
  follow(site: Site, match: RegExpExecArray, reporting: Machine): Promise<string | undefined>;
}

export const REMEDIES: readonly Remedy[] = [
  {
    asks: /delete objects/i,
    async follow({ gateways }) {
      const { Contents = [] } = await gateways.send(new ListObjectsV2Command({ Bucket: SCRATCH_BUCKET }));
      if (Contents.length === 0) return undefined;
      const Objects = Contents.map(({ Key }) => ({ Key }));
      await gateways.send(new DeleteObjectsCommand({ Bucket: SCRATCH_BUCKET, Delete: { Objects } }));
      return `deleted ${Objects.length} objects`;
    },
  },
  {
    asks: /If the clock is wrong, correct it|has the wrong time|Check the time on node/,
    async follow({ machines }) {
      const wrong = machines.find(({ clock }) => clock.wrongByDays !== 0);
      wrong?.clock.correct();
      return wrong && `corrected the clock of machine ${wrong.plan.number}`;
    },
  },
  {
    asks: /predastore node set-addresses ID=ADDRESS/,
    async follow({ machines }) {
      const addresses = machines.map(({ plan, address }) => `${plan.number}=${address}`).join(',');
      const line = `predastore node set-addresses ${addresses}; systemctl restart predastore`;
      await Promise.all(machines.map((machine) => machine.run(line)));
      return 'set the new addresses on each machine';
    },
  },
  {
    // The steps are those of docs/guide/recovery.md for the disk with the data directory.
    asks: /node-(\d+)\/[^"\n]*mount a new one in its place, and run `predastore recover`/,
    async follow({ machines, volume }, [, node]) {
      const machine = machines[Number(node) - 1];
      const peer = machines.find((other) => other !== machine);
      const disks = machine.disks.slice(1).map((disk) => `--disk /mnt/disk${disk}/predastore`);
      const options = [...disks, ...(peer === undefined ? [] : [`--peer ${peer.address}`])].join(' ');
      const recover = async () => {
        await machine.run('systemctl stop predastore');
        machine.exchangeDisk(1);
        await machine.run(`install -d -o predastore -m 700 /mnt/disk1/predastore
          predastore recover ${options} --apply; systemctl start predastore`);
        // The node then holds the requests that it cannot serve yet.
        await until(() => acceptsConnections(machine.address, 8443));
      };
      await (machine === machines[0] ? volume.duringOutage(recover) : recover());
      return `recovered node ${machine.plan.number} on a new disk`;
    },
  },
  {
    asks: /predastore disk replace (\d+) --node (\d+)/,
    async follow({ machines }, [command, disk, node]) {
      const machine = machines[Number(node) - 1];
      machine.exchangeDisk(Number(disk));
      await machine.run(`install -d -o predastore /mnt/disk${disk}/predastore; ${command}`);
      return `replaced disk ${disk} of node ${node}`;
    },
  },
  {
    asks: /predastore recovery accept/,
    async follow(_, __, machine) {
      await machine.run('predastore recovery status; predastore recovery accept --yes');
      return 'accepted the recovery';
    },
  },
];
