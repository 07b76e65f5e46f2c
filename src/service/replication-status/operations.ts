// Passes the requests of operators to this node's replicator.

import { S3Error } from '../../contracts/s3-errors.ts';
import { untyped, type AdminReplication, type ServiceParts } from '../handler.ts';

export const replicationStatusOperations = ({ adminReplication }: ServiceParts) => {
  const replication = (): AdminReplication => {
    if (adminReplication === undefined)
      throw new S3Error('InvalidRequest', 'This service has no replicator.');
    return adminReplication;
  };
  return {
    AdminReplication: untyped<'AdminReplication'>(async (request) => ({
      result: await replication().status(request),
    })),
    AdminReplicationList: untyped<'AdminReplicationList'>(async (request) => ({
      result: await replication().list(request),
    })),
    AdminReplicationRetry: untyped<'AdminReplicationRetry'>(async (request) => ({
      result: await replication().retry(request),
    })),
  };
};
