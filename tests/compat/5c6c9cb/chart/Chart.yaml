apiVersion: v2
name: fencedlock
description: Audits how locks are classified and says which critical ones have no write boundary that refuses former owners
type: application
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.30.0-0"
keywords: [fencing, lease, lock, operator]
