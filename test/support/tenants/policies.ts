// Short forms of IAM policy documents.

export const policyOf = (...Statement) => JSON.stringify({ Version: '2012-10-17', Statement });
export const allow = (Action, Resource = '*') => ({ Effect: 'Allow', Action, Resource });
export const trusting = (AWS) => policyOf({ Effect: 'Allow', Action: 'sts:AssumeRole', Principal: { AWS } });
