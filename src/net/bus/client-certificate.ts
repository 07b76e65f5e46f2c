// Provides the client certificate for a NATS server. Its files are read for every connection, because they
// are renewed. While they are unusable, the process keeps the last usable pair, and health reports it.

import {
  readCertificatePair,
  type CertificatePair,
  type PairFiles,
  requireAsSound,
} from '../../base/platform/certificate-pair.ts';

/** By the paths of the files. */
const lastUsable = new Map<string, CertificatePair>();

/** Throws `invalid-config` if the files have never been usable. */
export async function clientCertificate(files: PairFiles): Promise<CertificatePair> {
  const paths = JSON.stringify([files.certFile, files.keyFile]);
  const pair = await readCertificatePair(files)
    .then((next) => requireAsSound(next, lastUsable.get(paths)))
    .catch((error: unknown) => {
      const earlier = lastUsable.get(paths);
      if (earlier === undefined) throw error;
      return earlier;
    });
  lastUsable.set(paths, pair);
  return pair;
}
