import { describe, expect, test } from '@jest/globals';
import { generateNodeKey } from '../../../../src/net/transport/node-key.ts';
import { certifyForQuic, peerIdFromCertificate } from '../../../../src/net/transport/quic/quic-identity.ts';

const rejected = expect.objectContaining({ code: 'peer-rejected' });

describe('a QUIC certificate', () => {
  test('names the node that signed its key, and no other', async () => {
    const nodeKey = generateNodeKey();
    const { certificate } = await certifyForQuic(nodeKey);
    expect(peerIdFromCertificate(certificate)).toBe(nodeKey.peerId);
    const identityAt = certificate.lastIndexOf(Buffer.from(nodeKey.peerId, 'hex'));
    const forged = Buffer.from(certificate);
    Buffer.from(generateNodeKey().peerId, 'hex').copy(forged, identityAt);
    expect(() => peerIdFromCertificate(forged)).toThrow(rejected);
  });

  test('is refused with a key other than the signed one', async () => {
    const nodeKey = generateNodeKey();
    const [one, other] = [await certifyForQuic(nodeKey), await certifyForQuic(nodeKey)];
    const point = (certificate) => certificate.indexOf(Buffer.from('03420004', 'hex')) + 4;
    other.certificate.copy(
      one.certificate,
      point(one.certificate),
      point(other.certificate),
      point(other.certificate) + 64,
    );
    expect(() => peerIdFromCertificate(one.certificate)).toThrow(rejected);
  });

  test.each([0, 1, 100])('of %i bytes is invalid', (length) => {
    expect(() => peerIdFromCertificate(Buffer.alloc(length, 0x30))).toThrow(rejected);
  });
});
