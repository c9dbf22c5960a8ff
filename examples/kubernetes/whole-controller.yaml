# Fences every API write of an unmodified controller. Read docs/controllers.md first, and enrol the account in the chart's values:
#
#   guard:
#     writers:
#     - {serviceAccount: shop/order-controller, lock: shop/order-controller}
apiVersion: fencedlock.dev/v1alpha1
kind: FencedLock
metadata:
  name: order-controller
spec:
  class: CorrectnessCritical
  purpose: Two leaders would start two Jobs for one order.
  coordinator:
    lease: {name: order-controller}
  writeBoundaries: [order-api-writes]
  replay: Transactional
---
apiVersion: fencedlock.dev/v1alpha1
kind: WriteBoundary
metadata:
  name: order-api-writes
spec:
  lockRef: {name: order-controller}
  type: ServiceAccount
  mode: Observe
  deletionPolicy: Open
  serviceAccount:
    name: order-controller
    exceptions:
    - {resource: secrets, namespace: shop, names: [webhook-cert], reason: Every replica renews it before the election.}
