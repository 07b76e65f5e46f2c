// Passes the requests of operators to this node's replicator.

import { S3Error } from '../../contracts/s3-errors.ts';
import { type AdminReplication, type ServiceParts, resultHandlers } from '../handler.ts';

export const replicationStatusOperations = ({ adminReplication }: ServiceParts) => {
  const replication = (): AdminReplication => {
    if (adminReplication === undefined)
      throw new S3Error('InvalidRequest', 'This service has no replicator.');
    return adminReplication;
  };
  return resultHandlers({
    AdminReplication: (request) => replication().status(request),
    AdminReplicationList: (request) => replication().list(request),
    AdminReplicationRetry: (request) => replication().retry(request),
  });
};
