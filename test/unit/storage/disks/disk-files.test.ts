import { expect, test } from '@jest/globals';
import { nextTurn } from '../../../../src/base/platform/clock.ts';
import { DiskFiles } from '../../../../src/storage/disks/disk-files.ts';

/** A disk whose jobs run until the test ends them. */
async function diskWith(threadsMax) {
  const [running, errors] = [[], []];
  const file = {
    runJob: () => new Promise((resolve, reject) => running.push({ resolve, reject })),
    datasync: async () => 'synced',
  };
  const disk = new DiskFiles({
    files: { open: async () => file },
    path: '/disk',
    threadsMax: () => threadsMax,
    countsDirectWrites: () => false,
    onError: (error, path, isRead) => errors.push([error.message, path, isRead]),
  });
  return { disk, file: await disk.open('/disk/file', 'read'), running, errors };
}

test.each([
  [8, 6],
  [4, 3],
  [2, 1],
])('of %d threads, jobs take %d, and a sync passes those that wait', async (threadsMax, jobsMax) => {
  const { disk, file, running } = await diskWith(threadsMax);
  const jobs = Array.from({ length: 20 }, () => file.runJob('write'));
  expect(await file.datasync()).toBe('synced');
  expect([running.length, disk.hasQueue]).toEqual([jobsMax, true]);
  for (const [at, job] of jobs.entries()) {
    running[at].resolve(at);
    expect(await job).toBe(at);
    await nextTurn();
    expect(running.length).toBe(Math.min(jobs.length, at + 1 + jobsMax));
  }
  expect([disk.isBusy, disk.hasQueue]).toEqual([false, false]);
});

test('a job counts towards a hang, and its error is reported', async () => {
  const { disk, file, running, errors } = await diskWith(1);
  const job = file.runJob('read');
  disk.tick();
  expect(disk.stalledTicks).toBe(1);
  running[0].reject(new Error('EIO'));
  await expect(job).rejects.toThrow('EIO');
  expect(errors).toEqual([['EIO', '/disk/file', true]]);
  expect(await file.datasync()).toBe('synced');
});
