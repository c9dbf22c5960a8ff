apiVersion: v1
items:
- apiVersion: v1
  kind: ServiceAccount
  metadata:
    creationTimestamp: "2027-01-05T04:53:25Z"
    name: worker
    namespace: team-aee2f75
    resourceVersion: "285"
    uid: a9a18eaf-e15c-435e-b356-40b849739210
- apiVersion: rbac.authorization.k8s.io/v1
  kind: Role
  metadata:
    creationTimestamp: "2027-01-05T04:53:26Z"
    name: fence
    namespace: team-aee2f75
    resourceVersion: "288"
    uid: a26ffc42-c32a-4413-a035-7c3b4beaf499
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
    creationTimestamp: "2027-01-05T04:53:25Z"
    name: worker
    namespace: team-aee2f75
    resourceVersion: "286"
    uid: 4c8fd513-73f3-4917-bc76-0b7d7d8fd661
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
    creationTimestamp: "2027-01-05T04:53:26Z"
    name: fence
    namespace: team-aee2f75
    resourceVersion: "289"
    uid: 58bbe9e3-d4bb-4975-afaf-b702ce5b8d41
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
    creationTimestamp: "2027-01-05T04:53:26Z"
    name: secrets
    namespace: team-aee2f75
    resourceVersion: "290"
    uid: e09befc4-52bc-441d-9737-bd26f25f4f32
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
    creationTimestamp: "2027-01-05T04:53:25Z"
    name: worker
    namespace: team-aee2f75
    resourceVersion: "287"
    uid: ebeae64d-650a-4ff0-a171-0c6498d43e6d
  roleRef:
    apiGroup: rbac.authorization.k8s.io
    kind: Role
    name: worker
  subjects:
  - kind: ServiceAccount
    name: worker
    namespace: team-aee2f75
- apiVersion: v1
  kind: Pod
  metadata:
    creationTimestamp: "2027-01-05T04:53:27Z"
    generation: 1
    name: web-a
    namespace: team-aee2f75
    resourceVersion: "295"
    uid: 9fe06722-5df5-40fa-9dc4-fa7f4c51f4d6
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
    creationTimestamp: "2027-01-05T04:53:28Z"
    generation: 1
    name: web-b
    namespace: team-aee2f75
    resourceVersion: "296"
    uid: 329201e6-ba07-40cd-8b71-42e3c3aee994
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
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"batch","namespace":"team-aee2f75"},"spec":{"acquireTime":"2027-01-05T04:54:01.066858Z","holderIdentity":"web-b","leaseDurationSeconds":15,"leaseTransitions":1,"renewTime":"2027-01-05T04:54:01.066858Z"}}
    creationTimestamp: "2027-01-05T04:53:46Z"
    name: batch
    namespace: team-aee2f75
    resourceVersion: "642"
    uid: fb3c7baf-aadc-4dc1-8ab1-16f7def0071f
  spec:
    acquireTime: "2027-01-05T04:54:01.066858Z"
    holderIdentity: web-b
    leaseDurationSeconds: 15
    leaseTransitions: 1
    renewTime: "2027-01-05T04:54:01.066858Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"import","namespace":"team-aee2f75"},"spec":{"acquireTime":"2027-01-05T04:53:54.945590Z","holderIdentity":"web-b","leaseDurationSeconds":15,"leaseTransitions":1,"renewTime":"2027-01-05T04:53:54.945590Z"}}
    creationTimestamp: "2027-01-05T04:53:34Z"
    name: import
    namespace: team-aee2f75
    resourceVersion: "575"
    uid: b2fc725e-1119-4a39-b6ea-08edeeeb7a8c
  spec:
    acquireTime: "2027-01-05T04:53:54.945590Z"
    holderIdentity: web-b
    leaseDurationSeconds: 15
    leaseTransitions: 1
    renewTime: "2027-01-05T04:53:54.945590Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"report","namespace":"team-aee2f75"},"spec":{"acquireTime":"2027-01-05T04:53:57.006787Z","holderIdentity":"web-b","leaseDurationSeconds":15,"leaseTransitions":1,"renewTime":"2027-01-05T04:53:57.006787Z"}}
    creationTimestamp: "2027-01-05T04:53:40Z"
    name: report
    namespace: team-aee2f75
    resourceVersion: "600"
    uid: 86be4ae6-2ad2-4522-b4b9-881fe1b94200
  spec:
    acquireTime: "2027-01-05T04:53:57.006787Z"
    holderIdentity: web-b
    leaseDurationSeconds: 15
    leaseTransitions: 1
    renewTime: "2027-01-05T04:53:57.006787Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"restored","namespace":"team-aee2f75"},"spec":{"acquireTime":"2027-01-05T04:53:52.946403Z","holderIdentity":"web-a","leaseDurationSeconds":15,"leaseTransitions":0,"renewTime":"2027-01-05T04:53:52.946403Z"}}
    creationTimestamp: "2027-01-05T04:53:53Z"
    name: restored
    namespace: team-aee2f75
    resourceVersion: "537"
    uid: 47d9f663-9838-47a2-9a14-1c33c6a95d7d
  spec:
    acquireTime: "2027-01-05T04:53:52.946403Z"
    holderIdentity: web-a
    leaseDurationSeconds: 15
    leaseTransitions: 0
    renewTime: "2027-01-05T04:53:52.946403Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"runaway","namespace":"team-aee2f75"},"spec":{"acquireTime":"2027-01-05T04:53:47.839305Z","holderIdentity":"web-a","leaseDurationSeconds":15,"leaseTransitions":0,"renewTime":"2027-01-05T04:53:47.839305Z"}}
    creationTimestamp: "2027-01-05T04:53:48Z"
    name: runaway
    namespace: team-aee2f75
    resourceVersion: "487"
    uid: fdc3ac0a-8283-41b8-884b-fcbec9fddd01
  spec:
    acquireTime: "2027-01-05T04:53:47.839305Z"
    holderIdentity: web-a
    leaseDurationSeconds: 15
    leaseTransitions: 0
    renewTime: "2027-01-05T04:53:47.839305Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"stock","namespace":"team-aee2f75"},"spec":{"acquireTime":"2027-01-05T04:53:58.131708Z","holderIdentity":"web-b","leaseDurationSeconds":15,"leaseTransitions":1,"renewTime":"2027-01-05T04:53:58.131708Z"}}
    creationTimestamp: "2027-01-05T04:53:42Z"
    name: stock
    namespace: team-aee2f75
    resourceVersion: "612"
    uid: 023004b5-27b5-421e-ae0c-8df0cf44fb71
  spec:
    acquireTime: "2027-01-05T04:53:58.131708Z"
    holderIdentity: web-b
    leaseDurationSeconds: 15
    leaseTransitions: 1
    renewTime: "2027-01-05T04:53:58.131708Z"
- apiVersion: coordination.k8s.io/v1
  kind: Lease
  metadata:
    annotations:
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"coordination.k8s.io/v1","kind":"Lease","metadata":{"annotations":{},"name":"web","namespace":"team-aee2f75"},"spec":{"acquireTime":"2027-01-05T04:53:59.723159Z","holderIdentity":"web-b","leaseDurationSeconds":15,"leaseTransitions":1,"renewTime":"2027-01-05T04:53:59.723159Z"}}
    creationTimestamp: "2027-01-05T04:53:45Z"
    name: web
    namespace: team-aee2f75
    resourceVersion: "634"
    uid: ca24d660-6598-42d5-887b-cf6662efe58b
  spec:
    acquireTime: "2027-01-05T04:53:59.723159Z"
    holderIdentity: web-b
    leaseDurationSeconds: 15
    leaseTransitions: 1
    renewTime: "2027-01-05T04:53:59.723159Z"
- apiVersion: v1
  data:
    batch: 1000 809b3569-4df1-40b8-9495-f243a8070098
    gone: 1000 f09c9f6d-9361-479c-b41c-9edd8c67daf0
    import: 1000 69056951-a6bc-41fa-b95c-697ff7fb4313
    report: 1000 ee8bb489-0a6d-437f-93b0-3f56f530a5db
    restored: 1001002 d1861726-ef3b-4d59-95a2-a69d7ab10a94
    runaway: 1000 afa7ba84-d18b-466b-824c-ecf1d75f51aa
    stock: 1000 f5e01bee-5936-45b9-92df-d775c9e7d998
    web: 1000 fe1a3cda-3ec2-4fb1-bf0f-894a6bd194fa
  kind: ConfigMap
  metadata:
    creationTimestamp: "2027-01-05T04:53:36Z"
    name: fencedlock-epochs
    namespace: team-aee2f75
    resourceVersion: "542"
    uid: d3b50cd0-2df9-4fd8-bc63-50af6c8a0171
- apiVersion: v1
  data:
    web-objects: |-
      Enforce
      PodIdentity
      2
      web-b
      329201e6-ba07-40cd-8b71-42e3c3aee994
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
    creationTimestamp: "2027-01-05T04:53:46Z"
    labels:
      fencedlock.dev/boundary: fencedlock-fences
      fencedlock.dev/claim-kind: PodIdentity
      fencedlock.dev/mode: Enforce
    name: fencedlock-fences
    namespace: team-aee2f75
    resourceVersion: "637"
    uid: 054d57d5-07a6-4358-8f2b-b77bda890d29
- apiVersion: v1
  kind: ConfigMap
  metadata:
    annotations:
      fencedlock.dev/epoch: "2"
      fencedlock.dev/exempt: ""
      fencedlock.dev/holder: web-b
      fencedlock.dev/holder-uid: ""
      fencedlock.dev/status-writers: ""
    creationTimestamp: "2027-01-05T04:53:26Z"
    labels:
      app: batch
      fencedlock.dev/boundary: batch-objects
      fencedlock.dev/claim-kind: Annotation
      fencedlock.dev/mode: Enforce
    name: prices
    namespace: team-aee2f75
    resourceVersion: "645"
    uid: 186b5666-faf9-47b7-8ecf-4ca3e2f74a25
- apiVersion: v1
  kind: ConfigMap
  metadata:
    annotations:
      fencedlock.dev/epoch: "2"
      fencedlock.dev/exempt: ""
      fencedlock.dev/holder: web-b
      fencedlock.dev/holder-uid: 329201e6-ba07-40cd-8b71-42e3c3aee994
      fencedlock.dev/status-writers: ""
    creationTimestamp: "2027-01-05T04:53:26Z"
    labels:
      fencedlock.dev/boundary: web-objects
      fencedlock.dev/claim-kind: PodIdentity
      fencedlock.dev/mode: Enforce
    name: web
    namespace: team-aee2f75
    resourceVersion: "638"
    uid: bb307c9b-d15e-4737-9dbd-752cd995d8a9
kind: List
metadata:
  resourceVersion: ""
