apiVersion: v2
name: fencedlock
description: Issues fencing tokens for your locks, and proves that PostgreSQL, MySQL, Redis and the API server refuse former owners
type: application
version: 0.2.0
appVersion: 0.2.0
kubeVersion: ">=1.30.0-0"
keywords: [fencing, lease, lock, operator]
annotations:
  artifacthub.io/category: database
  artifacthub.io/license: Apache-2.0
  artifacthub.io/operator: "true"
  artifacthub.io/operatorCapabilities: Seamless Upgrades
  artifacthub.io/crds: |
    - kind: FencedLock
      version: v1alpha1
      name: fencedlocks.fencedlock.dev
      displayName: Fenced lock
      description: A lock, how critical it is, and whether its former owners are refused.
    - kind: WriteBoundary
      version: v1alpha1
      name: writeboundaries.fencedlock.dev
      displayName: Write boundary
      description: A place where the writes of a lock's owner land, such as tables, Redis keys or Kubernetes objects.
