// Local volumes for the claims of the test. Each is a tmpfs, so it is a file system of its own with a size.

import { MACHINE } from './machine.ts';
import { create, get, kubectl, pathOf, shell } from './host.ts';

interface Claim {
  spec: { volumeName: string; resources: { requests: { storage: string } } };
}

/** The classes and sizes that docs/guide/kubernetes.md asks for. A volume is not used twice. */
const POOLS = [
  { storageClassName: 'default', storage: '100Gi', count: 5 },
  { storageClassName: 'default', storage: '200Gi', count: 4 },
  { storageClassName: 'hdd', storage: '1Ti', count: 6 },
];
const HERE = { matchExpressions: [{ key: 'kubernetes.io/hostname', operator: 'In', values: [MACHINE] }] };

const directoryOf = (volume: string) => pathOf(`volumes/${volume}`);
const sizeOption = (storage: string) => `size=${storage.replace('i', '')}`;

export async function createVolumes(): Promise<void> {
  const classes = ['default', 'hdd'].map((name) => ({
    ...{ apiVersion: 'storage.k8s.io/v1', kind: 'StorageClass' },
    metadata: {
      name,
      annotations: { 'storageclass.kubernetes.io/is-default-class': `${name === 'default'}` },
    },
    ...{ provisioner: 'kubernetes.io/no-provisioner', allowVolumeExpansion: true },
  }));
  const volumes = [];
  for (const { storageClassName, storage, count } of POOLS) {
    for (let number = 0; number < count; number += 1) {
      const name = `${storage.toLowerCase()}-${number}`;
      const path = directoryOf(name);
      await shell(`mkdir -p ${path}; mount -t tmpfs -o mode=755,${sizeOption(storage)} tmpfs ${path}`);
      const place = { local: { path }, nodeAffinity: { required: { nodeSelectorTerms: [HERE] } } };
      const spec = { storageClassName, capacity: { storage }, accessModes: ['ReadWriteOnce'], ...place };
      volumes.push({ apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name }, spec });
    }
  }
  await create(...classes, ...volumes);
}

export async function directoryOfClaim(claim: string): Promise<string> {
  return directoryOf((await get<Claim>('pvc', claim)).spec.volumeName);
}

/** Gives the volume the size that its claim asks for, which is otherwise the work of a storage driver. */
export async function growVolume(claim: string): Promise<void> {
  const { volumeName, resources } = (await get<Claim>('pvc', claim)).spec;
  await shell(`mount -o remount,${sizeOption(resources.requests.storage)} ${directoryOf(volumeName)}`);
  await kubectl('patch', 'pv', volumeName, '-p', JSON.stringify({ spec: { capacity: resources.requests } }));
}
