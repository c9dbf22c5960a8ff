name: cert-manager
# The defaults. The names of the Leases are in cmd/controller/app/controller.go and cmd/cainjector/app/controller.go of the source.
page: https://github.com/cert-manager/cert-manager/blob/251f9fa49c44354419aaa59141c294111e1458c7/internal/apis/config/shared/v1alpha1/defaults.go
version: "1"
locks:
- when: [{image: cert-manager-controller, flag: --namespace}]
  lock: Lease
  name: cert-manager-controller
  namespace: kube-system
  times: {lease: 60s, renew: 40s, retry: 15s}
- when: [{image: cert-manager-controller}]
  unless: [{flag: --namespace}]
  lock: Lease
  name: cert-manager-controller
  namespace: kube-system
  cluster: true
  times: {lease: 60s, renew: 40s, retry: 15s}
- when: [{image: cert-manager-cainjector}]
  lock: Lease
  name: cert-manager-cainjector-leader-election
  namespace: kube-system
  times: {lease: 60s, renew: 40s, retry: 15s}
controllers:
- name: cert-manager
  images: [cert-manager-controller]
  lease: cert-manager-controller
  effects: places ACME orders, changes DNS records and requests certificates from external issuers
  notes:
  - Its Lease is in `kube-system` by default, so the lock needs `podNamespace`.
  - A permission to create another account's tokens, as used for Vault, adds the limit `OtherIdentitiesNotFenced`.
  - A new leader retries refused writes with backoff, so after a full drain its first write can take a minute.
  read: https://github.com/cert-manager/cert-manager/tree/2d0d7f7f74241a9cbf79f0e2a7bb247238ee09fd/pkg/controller
  run: "1.21.1, stalled leader with a self-signed issuer: 206 stale writes without the guard, 0 with it"
- name: cert-manager cainjector
  images: [cert-manager-cainjector]
  lease: cert-manager-cainjector-leader-election
  notes: [It has its own account and Lease and needs a separate lock.]
  read: https://github.com/cert-manager/cert-manager/tree/2d0d7f7f74241a9cbf79f0e2a7bb247238ee09fd/pkg/controller/cainjector
charts:
  cert-manager:
  - {image: cert-manager-controller}
  - {image: cert-manager-cainjector, values: cainjector}
examples:
- finds:
  - "Deployment cert-manager: Lease kube-system/cert-manager-controller"
  - "Deployment cert-manager-cainjector: Lease certs/cert-manager-cainjector-leader-election"
  manifest: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: cert-manager, namespace: certs}
    spec:
      template:
        spec:
          containers:
          - {name: controller, image: "quay.io/jetstack/cert-manager-controller:v1.17.1"}
    ---
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: cert-manager-cainjector, namespace: certs}
    spec:
      template:
        spec:
          containers:
          - {name: cainjector, image: "quay.io/jetstack/cert-manager-cainjector:v1.17.1", args: [--leader-election-namespace=certs]}
- finds: []
  manifest: |
    apiVersion: apps/v1
    kind: Deployment
    metadata: {name: cert-manager, namespace: certs}
    spec:
      template:
        spec:
          containers:
          - {name: controller, image: "quay.io/jetstack/cert-manager-controller:v1.17.1", args: [--leader-elect=false]}
