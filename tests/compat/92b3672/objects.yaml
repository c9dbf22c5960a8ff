apiVersion: v1
items:
- apiVersion: v1
  kind: ServiceAccount
  metadata:
    creationTimestamp: "2027-01-02T02:03:18Z"
    name: worker
    namespace: team-92b3672
    resourceVersion: "284"
    uid: 8456c844-1c85-4c39-97a5-a804313ae8a8
- apiVersion: rbac.authorization.k8s.io/v1
  kind: Role
  metadata:
    creationTimestamp: "2027-01-02T02:03:18Z"
    name: fence
    namespace: team-92b3672
    resourceVersion: "287"
    uid: 825bb621-c941-4b1e-96e8-332a4e5cbe8f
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
    creationTimestamp: "2027-01-02T02:03:18Z"
    name: worker
    namespace: team-92b3672
    resourceVersion: "285"
    uid: e03716dc-2826-4772-8d3c-839faa292449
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
    creationTimestamp: "2027-01-02T02:03:19Z"
    name: fence
    namespace: team-92b3672
    resourceVersion: "288"
    uid: d2547a9a-97f7-4cab-bc65-acfbfc7d54a7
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
    creationTimestamp: "2027-01-02T02:03:19Z"
    name: secrets
    namespace: team-92b3672
    resourceVersion: "289"
    uid: 927e7fd1-e807-454e-be42-f6f0694533f8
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
    creationTimestamp: "2027-01-02T02:03:18Z"
    name: worker
    namespace: team-92b3672
    resourceVersion: "286"
    uid: e1beeb8a-ffe9-4554-9154-21a428056408
  roleRef:
    apiGroup: rbac.authorization.k8s.io
    kind: Role
    name: worker
  subjects:
  - kind: ServiceAccount
    name: worker
    namespace: team-92b3672
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-02T02:03:20Z"
    generation: 1
    name: web-a
    namespace: team-92b3672
    resourceVersion: "293"
    uid: 4fcdb1d4-c4d4-4db7-bc1c-2c68e5832173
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
    creationTimestamp: "2027-01-02T02:03:20Z"
    generation: 1
    name: web-b
    namespace: team-92b3672
    resourceVersion: "294"
    uid: 473ecb57-7110-49cb-917d-2416818d51b7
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
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"batch","namespace":"team-92b3672"},"spec":{"acquireTime":"2027-01-02T02:03:40.905513Z","holderIdentity":"web-b","leaseDurationSeconds":15,"leaseTransitions":1,"renewTime":"2027-01-02T02:03:40.905513Z"}}
    creationTimestamp: "2027-01-02T02:03:31Z"
    name: batch
    namespace: team-92b3672
    resourceVersion: "736"
    uid: e99b277f-d15a-4a6d-83aa-5f9568e4bcfa
  spec:
    acquireTime: "2027-01-02T02:03:40.905513Z"
    holderIdentity: web-b
    leaseDurationSeconds: 15
    leaseTransitions: 1
    renewTime: "2027-01-02T02:03:40.905513Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"import","namespace":"team-92b3672"},"spec":{"acquireTime":"2027-01-02T02:03:37.040832Z","holderIdentity":"web-b","leaseDurationSeconds":15,"leaseTransitions":1,"renewTime":"2027-01-02T02:03:37.040832Z"}}
    creationTimestamp: "2027-01-02T02:03:24Z"
    name: import
    namespace: team-92b3672
    resourceVersion: "704"
    uid: 69ce6c38-dd9d-4038-90f1-d04ead684eb4
  spec:
    acquireTime: "2027-01-02T02:03:37.040832Z"
    holderIdentity: web-b
    leaseDurationSeconds: 15
    leaseTransitions: 1
    renewTime: "2027-01-02T02:03:37.040832Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"report","namespace":"team-92b3672"},"spec":{"acquireTime":"2027-01-02T02:03:37.940801Z","holderIdentity":"web-b","leaseDurationSeconds":15,"leaseTransitions":1,"renewTime":"2027-01-02T02:03:37.940801Z"}}
    creationTimestamp: "2027-01-02T02:03:26Z"
    name: report
    namespace: team-92b3672
    resourceVersion: "711"
    uid: 71f1adc3-be86-4ceb-b3d4-c856663e80e7
  spec:
    acquireTime: "2027-01-02T02:03:37.940801Z"
    holderIdentity: web-b
    leaseDurationSeconds: 15
    leaseTransitions: 1
    renewTime: "2027-01-02T02:03:37.940801Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"restored","namespace":"team-92b3672"},"spec":{"acquireTime":"2027-01-02T02:03:35.703936Z","holderIdentity":"web-a","leaseDurationSeconds":15,"leaseTransitions":0,"renewTime":"2027-01-02T02:03:35.703936Z"}}
    creationTimestamp: "2027-01-02T02:03:36Z"
    name: restored
    namespace: team-92b3672
    resourceVersion: "688"
    uid: b3efee90-fe1d-4673-b328-14d12837f7ff
  spec:
    acquireTime: "2027-01-02T02:03:35.703936Z"
    holderIdentity: web-a
    leaseDurationSeconds: 15
    leaseTransitions: 0
    renewTime: "2027-01-02T02:03:35.703936Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"runaway","namespace":"team-92b3672"},"spec":{"acquireTime":"2027-01-02T02:03:32.643109Z","holderIdentity":"web-a","leaseDurationSeconds":15,"leaseTransitions":0,"renewTime":"2027-01-02T02:03:32.643109Z"}}
    creationTimestamp: "2027-01-02T02:03:33Z"
    name: runaway
    namespace: team-92b3672
    resourceVersion: "599"
    uid: 4c01d5d8-6d4c-4e57-8126-be168b8cae20
  spec:
    acquireTime: "2027-01-02T02:03:32.643109Z"
    holderIdentity: web-a
    leaseDurationSeconds: 15
    leaseTransitions: 0
    renewTime: "2027-01-02T02:03:32.643109Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"stock","namespace":"team-92b3672"},"spec":{"acquireTime":"2027-01-02T02:03:38.928323Z","holderIdentity":"web-b","leaseDurationSeconds":15,"leaseTransitions":1,"renewTime":"2027-01-02T02:03:38.928323Z"}}
    creationTimestamp: "2027-01-02T02:03:28Z"
    name: stock
    namespace: team-92b3672
    resourceVersion: "722"
    uid: d50b96a2-920f-4fa3-be85-b9255f372c85
  spec:
    acquireTime: "2027-01-02T02:03:38.928323Z"
    holderIdentity: web-b
    leaseDurationSeconds: 15
    leaseTransitions: 1
    renewTime: "2027-01-02T02:03:38.928323Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"web","namespace":"team-92b3672"},"spec":{"acquireTime":"2027-01-02T02:03:39.900830Z","holderIdentity":"web-b","leaseDurationSeconds":15,"leaseTransitions":1,"renewTime":"2027-01-02T02:03:39.900830Z"}}
    creationTimestamp: "2027-01-02T02:03:29Z"
    name: web
    namespace: team-92b3672
    resourceVersion: "728"
    uid: 59fc7fa9-200f-4b74-8b4b-d625e87eecac
  spec:
    acquireTime: "2027-01-02T02:03:39.900830Z"
    holderIdentity: web-b
    leaseDurationSeconds: 15
    leaseTransitions: 1
    renewTime: "2027-01-02T02:03:39.900830Z"
- apiVersion: v1
  data:
    batch: 1000 f9281728-b947-4e32-a284-eeb21a970bf3
    gone: 1000 055cb7d3-1eab-4961-ae5e-044c3bc6c6c4
    import: 1000 ad6b9ea5-33df-4491-be89-a3fa54835d37
    report: 1000 7695e2a5-8dee-44ec-ae76-e40e73518deb
    restored: 1001002 e6baea2c-d6d9-4185-ba4d-e508cb65befc
    runaway: 1000 d5076c6a-d6ff-49dc-af78-0b9d18b58241
    stock: 1000 ef8c3af2-fab5-494d-b52d-a7f6d07fff69
    web: 1000 a4a7db8b-81d5-450e-a2ad-30f8fe4770ab
  kind: ConfigMap
  metadata:
    creationTimestamp: "2027-01-02T02:03:25Z"
    name: fencedlock-epochs
    namespace: team-92b3672
    resourceVersion: "689"
    uid: ef585f4d-2abd-4f02-88fe-b84002c0aa92
- apiVersion: v1
  data:
    web-objects: |-
      Enforce
      PodIdentity
      2
      web-b
      473ecb57-7110-49cb-917d-2416818d51b7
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
    creationTimestamp: "2027-01-02T02:03:30Z"
    labels:
      fencedlock.dev/boundary: fencedlock-fences
      fencedlock.dev/claim-kind: PodIdentity
      fencedlock.dev/mode: Enforce
    name: fencedlock-fences
    namespace: team-92b3672
    resourceVersion: "731"
    uid: 94181dd7-9f5e-471b-978f-8bdf8dd56ee6
- apiVersion: v1
  kind: ConfigMap
  metadata:
    annotations:
      fencedlock.dev/epoch: "2"
      fencedlock.dev/exempt: ""
      fencedlock.dev/holder: web-b
      fencedlock.dev/holder-uid: ""
      fencedlock.dev/status-writers: ""
    creationTimestamp: "2027-01-02T02:03:19Z"
    labels:
      app: batch
      fencedlock.dev/boundary: batch-objects
      fencedlock.dev/claim-kind: Annotation
      fencedlock.dev/mode: Enforce
    name: prices
    namespace: team-92b3672
    resourceVersion: "739"
    uid: 9a69b9eb-1eed-44cb-aeb5-5eaf05abc857
- apiVersion: v1
  kind: ConfigMap
  metadata:
    annotations:
      fencedlock.dev/epoch: "2"
      fencedlock.dev/exempt: ""
      fencedlock.dev/holder: web-b
      fencedlock.dev/holder-uid: 473ecb57-7110-49cb-917d-2416818d51b7
      fencedlock.dev/status-writers: ""
    creationTimestamp: "2027-01-02T02:03:19Z"
    labels:
      fencedlock.dev/boundary: web-objects
      fencedlock.dev/claim-kind: PodIdentity
      fencedlock.dev/mode: Enforce
    name: web
    namespace: team-92b3672
    resourceVersion: "732"
    uid: fbfaf858-47eb-4c48-8444-22a35d8ddd60
kind: List
metadata:
  resourceVersion: ""
