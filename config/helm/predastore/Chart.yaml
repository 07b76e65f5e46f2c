apiVersion: v2
name: predastore
description: A distributed, S3-compatible object store
type: application
version: 0.10.0
appVersion: '0.10.0'
kubeVersion: '>=1.25.0-0'
