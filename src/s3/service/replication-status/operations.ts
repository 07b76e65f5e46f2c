// Passes the requests of operators to this node's replicator.

import { type AdminReplication, type ServiceParts, resultHandlers, invalidRequest } from '../handler.ts';

export const replicationStatusOperations = ({ adminReplication }: ServiceParts) => {
  const replication = (): AdminReplication => {
    if (adminReplication === undefined) throw invalidRequest('This service has no replicator.');
    return adminReplication;
  };
  return resultHandlers({
    AdminReplication: (request) => replication().status(request),
    AdminReplicationList: (request) => replication().list(request),
    AdminReplicationRetry: (request) => replication().retry(request),
  });
};
