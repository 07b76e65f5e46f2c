// The header of a GET's reply that has the number of shards which had to be rebuilt when the read began.

export const DEGRADED_READ_HEADER = 'X-Spx-Degraded';
