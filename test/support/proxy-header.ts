// Encodes the PROXY headers that Spinifex's relay sends, and the endpoint policies in them.

export const GUEST = '10.99.0.5';
export const ENDPOINT = {
  id: 'vpce-0a1b2c3d4e5f60718',
  vpcId: 'vpc-0123456789abcdef0',
  accountId: '111111111111',
};

export type Tlv = readonly [type: number, value: string | readonly number[]];

export interface HeaderPlan {
  readonly guest?: string;
  readonly id?: string;
  /** Absent: contract version 1. */
  readonly policy?: string | undefined;
}

export function tlvsOf({ id = ENDPOINT.id, policy }: HeaderPlan = {}): Tlv[] {
  const common: Tlv[] = [
    [0xe0, [policy === undefined ? 1 : 2]],
    [0xea, `\x01${id}`],
    [0xe1, ENDPOINT.vpcId],
    [0xe2, ENDPOINT.accountId],
  ];
  return policy === undefined ? common : [...common, [0xe3, [0, 0, 0, 0, 0, 0, 0, 7]], [0xe4, policy]];
}

export function proxyHeader(plan: HeaderPlan = {}, tlvs: readonly Tlv[] = tlvsOf(plan)): Buffer {
  const two = (value: number): number[] => [value >> 8, value & 0xff];
  const guest = (plan.guest ?? GUEST).split('.').map(Number);
  const payload = [...guest, 192, 0, 2, 1, ...two(41_288), ...two(443)].concat(
    tlvs.flatMap(([type, value]) => {
      const bytes = typeof value === 'string' ? [...Buffer.from(value)] : value;
      return [type, ...two(bytes.length), ...bytes];
    }),
  );
  const prefix = Buffer.from('0d0a0d0a000d0a515549540a2111', 'hex');
  return Buffer.concat([prefix, Buffer.from(two(payload.length)), Buffer.from(payload)]);
}

/** Each statement allows everything to everyone, except for what it says itself. */
export function policyOf(...statements: readonly object[]): string {
  const all = { Effect: 'Allow', Principal: '*', Action: '*', Resource: '*' };
  return JSON.stringify({ Version: '2012-10-17', Statement: statements.map((one) => ({ ...all, ...one })) });
}
