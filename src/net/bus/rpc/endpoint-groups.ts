// Groups the endpoints of a node for its summary service. The `nats` CLI prints 13 lines for each endpoint,
// and a node has over 150 of them.

export interface EndpointGroup {
  readonly name: string;
  /** The subject of its only operation, or a wildcard. */
  readonly subject: string;
  /** Matches the names of its operations. */
  readonly operations: RegExp;
}

const OTHER: EndpointGroup = { name: 'Other', subject: 's3.*', operations: /^/ };

export const ENDPOINT_GROUPS: readonly EndpointGroup[] = [
  { name: 'GetObject', subject: 's3.getobject', operations: /^GetObject$/ },
  { name: 'HeadObject', subject: 's3.headobject', operations: /^HeadObject$/ },
  { name: 'PutObject', subject: 's3.putobject', operations: /^PutObject$/ },
  { name: 'Deletions', subject: 's3.*', operations: /^DeleteObjects?$/ },
  { name: 'Listings', subject: 's3.*', operations: /^List(Object|Buckets$)/ },
  { name: 'Multipart', subject: 's3.*', operations: /Multipart|^UploadPart|^ListParts$/ },
  // Its long polls would dominate the times of any other group.
  { name: 'Watch', subject: 's3.watch', operations: /^Watch$/ },
  { name: 'Admin', subject: 's3.admin.*', operations: /^Admin/ },
  OTHER,
];

export function groupOf(operation: string): EndpointGroup {
  return ENDPOINT_GROUPS.find(({ operations }) => operations.test(operation)) ?? OTHER;
}
