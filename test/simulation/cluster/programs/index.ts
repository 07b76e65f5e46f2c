// The entry point of the bundle: everything that runs inside a simulated process. A process evaluates only the
// modules of the program that it starts.

export const s3d = () => import('../../../../src/bin/s3d.ts');
export const predastore = () => import('../../../../src/bin/predastore.ts');
export const monitor = () => import('./monitor.ts');
export const workload = () => import('../workload/workload.ts');
export const httpsClient = () => import('../workload/https-request.ts');
export const administrator = () => import('./recreate-stream.ts');
