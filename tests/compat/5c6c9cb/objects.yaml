apiVersion: v1
items:
- apiVersion: v1
  kind: ServiceAccount
  metadata:
    creationTimestamp: "2026-12-29T03:08:06Z"
    name: worker
    namespace: team-5c6c9cb
    resourceVersion: "269"
    uid: 6c433e31-3c34-47d2-b0eb-4cb79f42d55d
- apiVersion: rbac.authorization.k8s.io/v1
  kind: Role
  metadata:
    creationTimestamp: "2026-12-29T03:08:07Z"
    name: fence
    namespace: team-5c6c9cb
    resourceVersion: "272"
    uid: ca51643c-3cb6-42f5-97c2-277fad805e86
  rules:
  - apiGroups:
    - ""
    resources:
    - configmaps
    verbs:
    - get
    - list
    - watch
    - patch
- apiVersion: rbac.authorization.k8s.io/v1
  kind: Role
  metadata:
    creationTimestamp: "2026-12-29T03:08:06Z"
    name: worker
    namespace: team-5c6c9cb
    resourceVersion: "270"
    uid: 4bf5fa10-19ed-4f86-8424-404e64bc8438
  rules:
  - apiGroups:
    - ""
    resources:
    - configmaps
    verbs:
    - get
    - create
    - update
    - patch
    - delete
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata:
    creationTimestamp: "2026-12-29T03:08:07Z"
    name: fence
    namespace: team-5c6c9cb
    resourceVersion: "273"
    uid: 995ae3ba-2677-4b8e-8d7a-f7e688667461
  roleRef:
    apiGroup: rbac.authorization.k8s.io
    kind: Role
    name: fence
  subjects:
  - kind: ServiceAccount
    name: fencedlock
    namespace: fencedlock
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata:
    creationTimestamp: "2026-12-29T03:08:07Z"
    name: secrets
    namespace: team-5c6c9cb
    resourceVersion: "274"
    uid: e96b4480-f582-43dc-91a4-255d0699198f
  roleRef:
    apiGroup: rbac.authorization.k8s.io
    kind: ClusterRole
    name: fencedlock-secrets
  subjects:
  - kind: ServiceAccount
    name: fencedlock
    namespace: fencedlock
- apiVersion: rbac.authorization.k8s.io/v1
  kind: RoleBinding
  metadata:
    creationTimestamp: "2026-12-29T03:08:06Z"
    name: worker
    namespace: team-5c6c9cb
    resourceVersion: "271"
    uid: 0a55f552-c655-4e28-b094-c32a1cc4b057
  roleRef:
    apiGroup: rbac.authorization.k8s.io
    kind: Role
    name: worker
  subjects:
  - kind: ServiceAccount
    name: worker
    namespace: team-5c6c9cb
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-12-29T03:08:08Z"
    generation: 1
    name: web-a
    namespace: team-5c6c9cb
    resourceVersion: "279"
    uid: 59257db3-c0e0-40b1-b255-5b88d85a6b2f
  spec:
    containers:
    - image: c
      imagePullPolicy: Always
      name: c
      resources: {}
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    serviceAccount: worker
    serviceAccountName: worker
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
    volumes:
    - name: token
      projected:
        defaultMode: 420
        sources:
        - serviceAccountToken:
            expirationSeconds: 3600
            path: token
  status:
    phase: Pending
    qosClass: BestEffort
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2026-12-29T03:08:09Z"
    generation: 1
    name: web-b
    namespace: team-5c6c9cb
    resourceVersion: "280"
    uid: 44cda019-b54f-4d57-a709-6c2d4d522c2c
  spec:
    containers:
    - image: c
      imagePullPolicy: Always
      name: c
      resources: {}
      terminationMessagePath: /dev/termination-log
      terminationMessagePolicy: File
    dnsPolicy: ClusterFirst
    enableServiceLinks: true
    preemptionPolicy: PreemptLowerPriority
    priority: 0
    restartPolicy: Always
    schedulerName: default-scheduler
    securityContext: {}
    serviceAccount: worker
    serviceAccountName: worker
    terminationGracePeriodSeconds: 30
    tolerations:
    - effect: NoExecute
      key: node.kubernetes.io/not-ready
      operator: Exists
      tolerationSeconds: 300
    - effect: NoExecute
      key: node.kubernetes.io/unreachable
      operator: Exists
      tolerationSeconds: 300
    volumes:
    - name: token
      projected:
        defaultMode: 420
        sources:
        - serviceAccountToken:
            expirationSeconds: 3600
            path: token
  status:
    phase: Pending
    qosClass: BestEffort
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"batch","namespace":"team-5c6c9cb"},"spec":{"acquireTime":"2026-12-29T03:08:47.216492Z","holderIdentity":"web-b","leaseDurationSeconds":15,"leaseTransitions":1,"renewTime":"2026-12-29T03:08:47.216492Z"}}
    creationTimestamp: "2026-12-29T03:08:27Z"
    name: batch
    namespace: team-5c6c9cb
    resourceVersion: "609"
    uid: dd53ba00-64cd-498d-adff-46d1ae8c8a2b
  spec:
    acquireTime: "2026-12-29T03:08:47.216492Z"
    holderIdentity: web-b
    leaseDurationSeconds: 15
    leaseTransitions: 1
    renewTime: "2026-12-29T03:08:47.216492Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"import","namespace":"team-5c6c9cb"},"spec":{"acquireTime":"2026-12-29T03:08:39.158978Z","holderIdentity":"web-b","leaseDurationSeconds":15,"leaseTransitions":1,"renewTime":"2026-12-29T03:08:39.158978Z"}}
    creationTimestamp: "2026-12-29T03:08:13Z"
    name: import
    namespace: team-5c6c9cb
    resourceVersion: "577"
    uid: 21253bae-e76c-4050-be24-e088fc48fd2c
  spec:
    acquireTime: "2026-12-29T03:08:39.158978Z"
    holderIdentity: web-b
    leaseDurationSeconds: 15
    leaseTransitions: 1
    renewTime: "2026-12-29T03:08:39.158978Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"report","namespace":"team-5c6c9cb"},"spec":{"acquireTime":"2026-12-29T03:08:41.746698Z","holderIdentity":"web-b","leaseDurationSeconds":15,"leaseTransitions":1,"renewTime":"2026-12-29T03:08:41.746698Z"}}
    creationTimestamp: "2026-12-29T03:08:19Z"
    name: report
    namespace: team-5c6c9cb
    resourceVersion: "587"
    uid: b5000f83-88dd-4375-8403-6d500da6e63b
  spec:
    acquireTime: "2026-12-29T03:08:41.746698Z"
    holderIdentity: web-b
    leaseDurationSeconds: 15
    leaseTransitions: 1
    renewTime: "2026-12-29T03:08:41.746698Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"restored","namespace":"team-5c6c9cb"},"spec":{"acquireTime":"2026-12-29T03:08:36.044669Z","holderIdentity":"web-a","leaseDurationSeconds":15,"leaseTransitions":0,"renewTime":"2026-12-29T03:08:36.044669Z"}}
    creationTimestamp: "2026-12-29T03:08:37Z"
    name: restored
    namespace: team-5c6c9cb
    resourceVersion: "550"
    uid: 53d7befd-792c-44d3-a169-3970143389fa
  spec:
    acquireTime: "2026-12-29T03:08:36.044669Z"
    holderIdentity: web-a
    leaseDurationSeconds: 15
    leaseTransitions: 0
    renewTime: "2026-12-29T03:08:36.044669Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"runaway","namespace":"team-5c6c9cb"},"spec":{"acquireTime":"2026-12-29T03:08:29.550090Z","holderIdentity":"web-a","leaseDurationSeconds":15,"leaseTransitions":0,"renewTime":"2026-12-29T03:08:29.550090Z"}}
    creationTimestamp: "2026-12-29T03:08:30Z"
    name: runaway
    namespace: team-5c6c9cb
    resourceVersion: "496"
    uid: 9f465231-c42c-4174-ba38-6ab4ff9451c2
  spec:
    acquireTime: "2026-12-29T03:08:29.550090Z"
    holderIdentity: web-a
    leaseDurationSeconds: 15
    leaseTransitions: 0
    renewTime: "2026-12-29T03:08:29.550090Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"stock","namespace":"team-5c6c9cb"},"spec":{"acquireTime":"2026-12-29T03:08:43.311301Z","holderIdentity":"web-b","leaseDurationSeconds":15,"leaseTransitions":1,"renewTime":"2026-12-29T03:08:43.311301Z"}}
    creationTimestamp: "2026-12-29T03:08:22Z"
    name: stock
    namespace: team-5c6c9cb
    resourceVersion: "594"
    uid: 68461972-091d-4551-95c9-bd0851ddb5ae
  spec:
    acquireTime: "2026-12-29T03:08:43.311301Z"
    holderIdentity: web-b
    leaseDurationSeconds: 15
    leaseTransitions: 1
    renewTime: "2026-12-29T03:08:43.311301Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"web","namespace":"team-5c6c9cb"},"spec":{"acquireTime":"2026-12-29T03:08:44.820109Z","holderIdentity":"web-b","leaseDurationSeconds":15,"leaseTransitions":1,"renewTime":"2026-12-29T03:08:44.820109Z"}}
    creationTimestamp: "2026-12-29T03:08:24Z"
    name: web
    namespace: team-5c6c9cb
    resourceVersion: "600"
    uid: 6644b17a-8896-4f3d-a778-edb072276a03
  spec:
    acquireTime: "2026-12-29T03:08:44.820109Z"
    holderIdentity: web-b
    leaseDurationSeconds: 15
    leaseTransitions: 1
    renewTime: "2026-12-29T03:08:44.820109Z"
- apiVersion: v1
  data:
    batch: 1000 898c339b-1901-4641-9cec-598c85dc1dd3
    gone: 1000 c61ceb0d-6bf9-4bdf-9c66-572a3a3d48e3
    import: 1000 e9832ae9-4ddc-4253-8c67-589f512335e9
    report: 1000 05657b14-a9a2-4789-982f-d41d6167ea38
    restored: 1001002 36dba20e-0d82-4771-98c8-e8d9104b57d0
    runaway: 1000 c0b00339-55b0-4015-a203-225f6c82b460
    stock: 1000 a0f07d33-cb8f-48d4-8f46-f6961ee4021f
    web: 1000 4df49a08-b34a-4b47-8d1c-55efdf324825
  kind: ConfigMap
  metadata:
    creationTimestamp: "2026-12-29T03:08:17Z"
    name: fencedlock-epochs
    namespace: team-5c6c9cb
    resourceVersion: "555"
    uid: 706a5083-27e6-41a5-ae62-3606a0cf9bc4
- apiVersion: v1
  data:
    web-objects: |-
      Enforce
      PodIdentity
      2
      web-b
      44cda019-b54f-4d57-a709-6c2d4d522c2c
    web-objects_exempt: ""
    web-objects_status: ""
    web-objects_targets: |-
      configmaps/web
      configmaps/later
      configmaps/web-objects.fencedlock-fences
  kind: ConfigMap
  metadata:
    annotations:
      fencedlock.dev/epoch: "2"
      fencedlock.dev/exempt: ""
      fencedlock.dev/holder: ""
      fencedlock.dev/holder-uid: ""
      fencedlock.dev/status-writers: ""
    creationTimestamp: "2026-12-29T03:08:26Z"
    labels:
      fencedlock.dev/boundary: fencedlock-fences
      fencedlock.dev/claim-kind: PodIdentity
      fencedlock.dev/mode: Enforce
    name: fencedlock-fences
    namespace: team-5c6c9cb
    resourceVersion: "604"
    uid: a625415f-b4fc-4bb7-9243-a93cc470f3a0
- apiVersion: v1
  kind: ConfigMap
  metadata:
    annotations:
      fencedlock.dev/epoch: "2"
      fencedlock.dev/exempt: ""
      fencedlock.dev/holder: web-b
      fencedlock.dev/holder-uid: ""
      fencedlock.dev/status-writers: ""
    creationTimestamp: "2026-12-29T03:08:07Z"
    labels:
      app: batch
      fencedlock.dev/boundary: batch-objects
      fencedlock.dev/claim-kind: Annotation
      fencedlock.dev/mode: Enforce
    name: prices
    namespace: team-5c6c9cb
    resourceVersion: "612"
    uid: b9d9a3f2-3104-4c09-ab29-8660c7642bee
- apiVersion: v1
  kind: ConfigMap
  metadata:
    annotations:
      fencedlock.dev/epoch: "2"
      fencedlock.dev/exempt: ""
      fencedlock.dev/holder: web-b
      fencedlock.dev/holder-uid: 44cda019-b54f-4d57-a709-6c2d4d522c2c
      fencedlock.dev/status-writers: ""
    creationTimestamp: "2026-12-29T03:08:07Z"
    labels:
      fencedlock.dev/boundary: web-objects
      fencedlock.dev/claim-kind: PodIdentity
      fencedlock.dev/mode: Enforce
    name: web
    namespace: team-5c6c9cb
    resourceVersion: "605"
    uid: 4334c429-05c7-4d90-8f40-01cfd510cb76
kind: List
metadata:
  resourceVersion: ""
