// The events of the recovery matrix in which a machine stops answering without closing its sockets, under
// callers of every kind. They need a shape that tolerates a failure.
//
// No call may fail, and what the verdict says afterwards must hold when other nodes stop.

import { join } from 'node:path';
import { expect } from '@jest/globals';
import { PORTS } from '../cluster.ts';
import { Callers, callThroughSilence, WEBHOOK } from '../faults/callers/callers.ts';
import type { Machine } from '../machines.ts';
import { startNats } from '../nats-server.ts';
import { until } from '../until.ts';
import { WebhookReceiver } from '../webhook-receiver.ts';
import type { Deployment } from './deployment.ts';

const SILENCE_MS = 15_000;
const ACCOUNT = '222222222222';

/** Resolves with the function that ends the silence. */
type Silence = (site: Deployment, machine: Machine) => Promise<() => unknown>;
type Cleanups = (() => unknown)[];

function eventsOf(what: string, silence: Silence) {
  return Object.fromEntries(
    ['the leader', 'a follower'].map((role) => {
      const plan = { title: `${role} ${what}`, silence, isLeader: role === 'the leader' };
      return [plan.title, (site: Deployment, verdict) => machineFallsSilent(site, verdict, plan)];
    }),
  );
}

export const FREEZES = eventsOf('freezes', async (_site, machine) => {
  await machine.signal('SIGSTOP');
  return () => machine.signal('SIGCONT');
});
/** They need a Deployment with links. */
export const CUT_LINKS = eventsOf('loses its link', async (site, machine) => site.links!.cut(machine));

async function machineFallsSilent(site: Deployment, verdict, { title, silence, isLeader }): Promise<void> {
  const cleanups: Cleanups = [];
  try {
    const entrances = await openEntrances(site, cleanups);
    const { nodes } = await site.first.json<{ nodes: { status }[] }>('status');
    const ids = nodes
      .filter(({ status }) => status?.is_leader === isLeader)
      .map(({ status }) => status.node_id);
    const victim = site.members.find(({ id }) => ids.includes(String(id)))!;
    const others = site.members.filter((machine) => machine !== victim);
    const callers = new Callers({
      ...entrances,
      storageNode: others.at(-1)!.s3(1, entrances.accessKey),
      natsUrls: [victim, ...others].map(({ address }) => `nats://${address}:${PORTS.nats}`),
    });
    cleanups.push(() => callers.close());

    const plan = { title: `${site.members.length} machines, ${title}`, lastsMs: SILENCE_MS };
    await callThroughSilence(callers, plan, () => silence(site, victim));

    const after = await site.health((health) => health.state === 'healthy' && health.caught_up);
    expect(after.failures_tolerated).toBe(verdict.failures_tolerated);
    const stopped = others.slice(0, after.failures_tolerated);
    await site.expectServingWithout(stopped, victim, after);
    const ofTenant = victim.s3(3, entrances.accessKey);
    await until(() => callers.expectStoredOnce(ofTenant).then(() => true));
    await site.start(stopped);
    await site.expectRecovered(verdict);
  } finally {
    for (const cleanup of cleanups.reverse()) await cleanup();
  }
}

/** Adds a shared NATS system, a webhook, a tenant and a gateway without storage. */
async function openEntrances(site: Deployment, cleanups: Cleanups) {
  const { first } = site;
  const [shared, receiver] = [await startNats(), await new WebhookReceiver().start()];
  cleanups.push(() => Promise.all([shared.stop(), receiver.stop()]));
  const table = `[shared_nats]\\nurls = ["${shared.server.url}"]`;
  for (const machine of site.members) {
    await site.run(
      machine,
      `printf '\\n${table}\\n' >> /etc/predastore/cluster.toml\nsystemctl restart predastore`,
    );
    await site.health();
  }
  await site.run(first, `predastore webhook add ${WEBHOOK} --url ${receiver.url} --account ${ACCOUNT}`);
  const key = await first.json<Record<string, string>>('key', 'add', '--account', ACCOUNT);
  const accessKey = { accessKeyId: key['access_key_id']!, secretAccessKey: key['secret_access_key']! };
  return {
    ...{ accessKey, receiver, accountId: ACCOUNT, sharedUrl: shared.server.url },
    gateway: (await site.addGateway()).s3(1, accessKey),
    clientKey: await site.run(first, `predastore client-key ${join(first.directory, 'client.nk')}`),
  };
}
