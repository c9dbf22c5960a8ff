apiVersion: v1
items:
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2026-12-29T03:08:12Z"
    generation: 1
    name: batch
    namespace: team-5c6c9cb
    resourceVersion: "613"
    uid: 898c339b-1901-4641-9cec-598c85dc1dd3
  spec:
    class: CorrectnessCritical
    contract: AfterActivation
    coordinator:
      lease:
        identity: Opaque
        name: batch
    epochFloor: 0
    purpose: One batch writes the prices; two would overwrite each other's.
    replay: Transactional
    rollout: Report
    writeBoundaries:
    - batch-objects
  status:
    boundaries:
    - contract: AfterActivation
      fence: 2
      mode: Enforce
      name: batch-objects
      observedGeneration: 1
      type: Kubernetes
      uid: a5fa2886-ded4-479a-bd63-7794ef64b956
      verdict: RiskAccepted
    boundarySummary: 1/1
    conditions:
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-29T03:08:29Z"
      message: 'write boundary "batch-objects": every probe passed, with limits that
        are accepted until 2099-01-01T00:00:00Z: CreateNotFenced (creating the object
        is not fenced), WritesNotCovered (the worker''s permissions are unknown: no
        owner''s pod is known, and no ServiceAccount may both renew the Lease and
        write a target. Run the…)'
      observedGeneration: 1
      reason: RiskAccepted
      status: "True"
      type: Compliant
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 1 listed; each one exists and refers to this lock
      observedGeneration: 1
      reason: Registered
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2026-12-29T03:08:29Z"
      message: 'write boundary "batch-objects": every probe passed, with limits that
        are accepted until 2099-01-01T00:00:00Z: CreateNotFenced (creating the object
        is not fenced), WritesNotCovered (the worker''s permissions are unknown: no
        owner''s pod is known, and no ServiceAccount may both renew the Lease and
        write a target. Run the…)'
      observedGeneration: 1
      reason: RiskAccepted
      status: "False"
      type: BoundaryEnforced
    - lastTransitionTime: "2026-12-29T03:08:29Z"
      message: 'write boundary "batch-objects": CreateNotFenced: creating the object
        is not fenced (and 1 more)'
      observedGeneration: 1
      reason: PartlyFenced
      status: "False"
      type: Fenced
    - lastTransitionTime: "2026-12-29T03:08:48Z"
      message: epoch 2 is granted to "web-b"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: '"web-b" is declared opaque, so the operator cannot distinguish two
        processes with this identity'
      observedGeneration: 1
      reason: Opaque
      status: Unknown
      type: OwnerUnique
    epoch: 2
    fenced: Partly
    grant:
      epoch: 2
      holder: web-b
      sameHolderSteps: 0
      since: "2026-12-29T03:08:48Z"
      state: Active
      term:
        acquireTime: "2026-12-29T03:08:47.216492Z"
        leaseTransitions: 1
        leaseUid: dd53ba00-64cd-498d-adff-46d1ae8c8a2b
        resourceVersion: "609"
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-b
      since: "2026-12-29T03:08:48Z"
    provenAt: "2026-12-29T03:08:29Z"
    reason: RiskAccepted
    terms:
    - active: "2026-12-29T03:08:48Z"
      began: "2026-12-29T03:08:47Z"
      epoch: 2
      owner: web-b
    - active: "2026-12-29T03:08:28Z"
      began: "2026-12-29T03:08:27Z"
      ended: "2026-12-29T03:08:47Z"
      epoch: 1
      owner: web-a
    verdict: RiskAccepted
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2026-12-29T03:08:12Z"
    generation: 1
    name: import
    namespace: team-5c6c9cb
    resourceVersion: "582"
    uid: e9832ae9-4ddc-4253-8c67-589f512335e9
  spec:
    class: CorrectnessCritical
    contract: AfterActivation
    coordinator:
      lease:
        identity: Auto
        name: import
    epochFloor: 0
    purpose: One worker books statements and charges cards; two would do both twice.
    replay: Ledger
    rollout: Report
    writeBoundaries:
    - import-db
    - provider
  status:
    boundaries:
    - contract: AfterActivation
      fence: 2
      mode: Enforce
      name: import-db
      observedGeneration: 1
      type: Postgres
      uid: f65b55c0-9fd0-4f86-9fa4-5546884ca780
      verdict: Proven
    - name: provider
      observedGeneration: 1
      type: External
      uid: 518eda3a-545f-47ce-811a-41fe9132da4a
      verdict: RiskAccepted
    boundarySummary: 2/2
    conditions:
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-29T03:08:24Z"
      message: 'write boundary "provider": payments.example/charges cannot refuse
        a former owner. payments-oncall accepts that until 2099-01-01T00:00:00Z: the
        provider has no fencing; proven: "import-db"'
      observedGeneration: 1
      reason: RiskAccepted
      status: "True"
      type: Compliant
    - lastTransitionTime: "2026-12-29T03:08:16Z"
      message: 2 listed; each one exists and refers to this lock
      observedGeneration: 1
      reason: Registered
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'write boundary "provider": payments.example/charges cannot refuse
        a former owner. payments-oncall accepts that until 2099-01-01T00:00:00Z: the
        provider has no fencing; proven: "import-db"'
      observedGeneration: 1
      reason: RiskAccepted
      status: "False"
      type: BoundaryEnforced
    - lastTransitionTime: "2026-12-29T03:08:24Z"
      message: 'write boundary "provider": payments.example/charges cannot refuse
        a former owner. payments-oncall accepts that until 2099-01-01T00:00:00Z: the
        provider has no fencing'
      observedGeneration: 1
      reason: PartlyFenced
      status: "False"
      type: Fenced
    - lastTransitionTime: "2026-12-29T03:08:40Z"
      message: epoch 2 is granted to "web-b"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2026-12-29T03:08:16Z"
      message: '"web-b" is one pod, and none of its containers was restarted since'
      observedGeneration: 1
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    epoch: 2
    fenced: Partly
    grant:
      epoch: 2
      holder: web-b
      sameHolderSteps: 0
      since: "2026-12-29T03:08:40Z"
      state: Active
      term:
        acquireTime: "2026-12-29T03:08:39.158978Z"
        leaseTransitions: 1
        leaseUid: 21253bae-e76c-4050-be24-e088fc48fd2c
        podUid: 44cda019-b54f-4d57-a709-6c2d4d522c2c
        resourceVersion: "577"
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-b
      since: "2026-12-29T03:08:40Z"
    provenAt: "2026-12-29T03:08:24Z"
    reason: RiskAccepted
    recentOwners:
    - acquired: "2026-12-29T03:08:13Z"
      epoch: 1
      podUid: 59257db3-c0e0-40b1-b255-5b88d85a6b2f
      until: "2026-12-29T03:08:40Z"
    terms:
    - active: "2026-12-29T03:08:40Z"
      began: "2026-12-29T03:08:40Z"
      epoch: 2
      owner: web-b
    - active: "2026-12-29T03:08:18Z"
      began: "2026-12-29T03:08:16Z"
      ended: "2026-12-29T03:08:40Z"
      epoch: 1
      owner: web-a
    verdict: RiskAccepted
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2026-12-29T03:08:12Z"
    generation: 1
    name: report
    namespace: team-5c6c9cb
    resourceVersion: "593"
    uid: 05657b14-a9a2-4789-982f-d41d6167ea38
  spec:
    class: CorrectnessCritical
    contract: AfterActivation
    coordinator:
      lease:
        identity: Auto
        name: report
    epochFloor: 0
    purpose: One worker publishes the report; two would mix their figures.
    replay: Transactional
    rollout: Report
    writeBoundaries:
    - report-db
  status:
    boundaries:
    - fence: 2
      mode: Observe
      name: report-db
      observedGeneration: 1
      type: Postgres
      uid: adc6ff3a-e7b4-4abe-935c-cd444254be21
      verdict: Unproven
    boundarySummary: 0/1
    conditions:
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-29T03:08:20Z"
      message: 'write boundary "report-db": the guard only counts the writes that
        it would refuse (status.observed): set spec.mode to Enforce once every application
        that writes here has run and no legitimate write was counted'
      observedGeneration: 1
      reason: Observing
      status: "False"
      type: Compliant
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 1 listed; each one exists and refers to this lock
      observedGeneration: 1
      reason: Registered
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2026-12-29T03:08:20Z"
      message: 'write boundary "report-db": the guard only counts the writes that
        it would refuse (status.observed): set spec.mode to Enforce once every application
        that writes here has run and no legitimate write was counted'
      observedGeneration: 1
      reason: Observing
      status: "False"
      type: BoundaryEnforced
    - lastTransitionTime: "2026-12-29T03:08:20Z"
      message: 'write boundary "report-db": the guard only counts the writes that
        it would refuse (status.observed): set spec.mode to Enforce once every application
        that writes here has run and no legitimate write was counted'
      observedGeneration: 1
      reason: Observing
      status: "False"
      type: Fenced
    - lastTransitionTime: "2026-12-29T03:08:19Z"
      message: epoch 2 is granted to "web-b"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2026-12-29T03:08:19Z"
      message: '"web-b" is one pod, and none of its containers was restarted since'
      observedGeneration: 1
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    epoch: 2
    fenced: "No"
    grant:
      epoch: 2
      holder: web-b
      sameHolderSteps: 0
      since: "2026-12-29T03:08:42Z"
      state: Active
      term:
        acquireTime: "2026-12-29T03:08:41.746698Z"
        leaseTransitions: 1
        leaseUid: b5000f83-88dd-4375-8403-6d500da6e63b
        podUid: 44cda019-b54f-4d57-a709-6c2d4d522c2c
        resourceVersion: "587"
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-b
      since: "2026-12-29T03:08:42Z"
    reason: Observing
    recentOwners:
    - acquired: "2026-12-29T03:08:19Z"
      epoch: 1
      podUid: 59257db3-c0e0-40b1-b255-5b88d85a6b2f
      until: "2026-12-29T03:08:42Z"
    terms:
    - active: "2026-12-29T03:08:42Z"
      began: "2026-12-29T03:08:42Z"
      epoch: 2
      owner: web-b
    - active: "2026-12-29T03:08:19Z"
      began: "2026-12-29T03:08:19Z"
      ended: "2026-12-29T03:08:42Z"
      epoch: 1
      owner: web-a
    verdict: Unproven
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2026-12-29T03:08:12Z"
    generation: 1
    name: restored
    namespace: team-5c6c9cb
    resourceVersion: "628"
    uid: 36dba20e-0d82-4771-98c8-e8d9104b57d0
  spec:
    class: CorrectnessCritical
    contract: AfterActivation
    coordinator:
      lease:
        identity: Auto
        name: restored
    epochFloor: 1000002
    rollout: Block
  status:
    boundarySummary: 0/0
    conditions:
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'rollout: Block waits until the lock is compliant: no write boundary
        is registered, so a former owner can still corrupt data: create a WriteBoundary
        for each place where this lock''s writes land, and list it in spec.writeBoundaries'
      observedGeneration: 1
      reason: Proving
      status: "False"
      type: Ready
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'no write boundary is registered, so a former owner can still corrupt
        data: create a WriteBoundary for each place where this lock''s writes land,
        and list it in spec.writeBoundaries'
      observedGeneration: 1
      reason: NoBoundaryRegistered
      status: "False"
      type: Compliant
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'spec.writeBoundaries is empty: list a WriteBoundary for each place
        where the lock''s writes land'
      observedGeneration: 1
      reason: NoBoundaryRegistered
      status: "False"
      type: BoundaryRegistered
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: no write boundary is registered
      observedGeneration: 1
      reason: NoBoundaryRegistered
      status: "False"
      type: BoundaryEnforced
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: no write boundary is registered
      observedGeneration: 1
      reason: NoBoundaryRegistered
      status: "False"
      type: Fenced
    - lastTransitionTime: "2026-12-29T03:08:37Z"
      message: epoch 1000003 is granted to "web-a"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2026-12-29T03:08:37Z"
      message: '"web-a" is one pod, and none of its containers was restarted since'
      observedGeneration: 1
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    - lastTransitionTime: "2026-12-29T03:09:14Z"
      message: 'no write boundary is registered, so a former owner can still corrupt
        data: create a WriteBoundary for each place where this lock''s writes land,
        and list it in spec.writeBoundaries'
      observedGeneration: 1
      reason: NoBoundaryRegistered
      status: "True"
      type: Stalled
    epoch: 1000003
    fenced: "No"
    grant:
      epoch: 1000003
      holder: web-a
      sameHolderSteps: 0
      since: "2026-12-29T03:08:37Z"
      state: Active
      term:
        acquireTime: "2026-12-29T03:08:36.044669Z"
        leaseTransitions: 0
        leaseUid: 53d7befd-792c-44d3-a169-3970143389fa
        podUid: 59257db3-c0e0-40b1-b255-5b88d85a6b2f
        resourceVersion: "550"
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-a
      since: "2026-12-29T03:08:37Z"
    reason: NoBoundaryRegistered
    terms:
    - active: "2026-12-29T03:08:37Z"
      began: "2026-12-29T03:08:37Z"
      epoch: 1000003
      owner: web-a
    verdict: Unenforced
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2026-12-29T03:08:12Z"
    generation: 2
    name: runaway
    namespace: team-5c6c9cb
    resourceVersion: "618"
    uid: c0b00339-55b0-4015-a203-225f6c82b460
  spec:
    class: EfficiencyOnly
    contract: AfterActivation
    coordinator:
      lease:
        identity: Auto
        name: runaway
    epochFloor: 0
    revoke:
      holder: web-a
      reason: it loops on a stale plan
      term:
        acquireTime: "2026-12-29T03:08:29.550090Z"
        leaseTransitions: 0
        leaseUid: 9f465231-c42c-4174-ba38-6ab4ff9451c2
        podUid: 59257db3-c0e0-40b1-b255-5b88d85a6b2f
        resourceVersion: "496"
    rollout: Report
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 2
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'EfficiencyOnly: two owners at once only duplicate work, so no write
        boundary is needed'
      observedGeneration: 2
      reason: NotRequired
      status: "True"
      type: Compliant
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: an EfficiencyOnly lock needs no write boundary
      observedGeneration: 2
      reason: NotRequired
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: an EfficiencyOnly lock needs no write boundary
      observedGeneration: 2
      reason: NotRequired
      status: "True"
      type: BoundaryEnforced
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: no write boundary is registered
      observedGeneration: 2
      reason: NoBoundaryRegistered
      status: "False"
      type: Fenced
    - lastTransitionTime: "2026-12-29T03:08:49Z"
      message: 'the term of "web-a" is revoked (it loops on a stale plan): epoch 2
        admits no writer. Only a new term gets a grant: stop the owner, or let it
        release Lease "runaway" and acquire it again'
      observedGeneration: 2
      reason: Revoked
      status: "False"
      type: EpochActive
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 2
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2026-12-29T03:08:30Z"
      message: '"web-a" is one pod, and none of its containers was restarted since'
      observedGeneration: 2
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    epoch: 2
    fenced: "No"
    observedGeneration: 2
    owner:
      grant: Revoked
      holder: web-a
      since: "2026-12-29T03:08:49Z"
    reason: NotRequired
    recentOwners:
    - acquired: "2026-12-29T03:08:29Z"
      epoch: 1
      podUid: 59257db3-c0e0-40b1-b255-5b88d85a6b2f
      until: "2026-12-29T03:08:49Z"
    revoked:
      epoch: 2
      holder: web-a
      reason: it loops on a stale plan
      sameHolderSteps: 0
      state: Active
      term:
        acquireTime: "2026-12-29T03:08:29.550090Z"
        leaseTransitions: 0
        leaseUid: 9f465231-c42c-4174-ba38-6ab4ff9451c2
        podUid: 59257db3-c0e0-40b1-b255-5b88d85a6b2f
        resourceVersion: "496"
    terms:
    - active: "2026-12-29T03:08:49Z"
      began: "2026-12-29T03:08:49Z"
      epoch: 2
    - active: "2026-12-29T03:08:30Z"
      began: "2026-12-29T03:08:30Z"
      ended: "2026-12-29T03:08:49Z"
      epoch: 1
      owner: web-a
    verdict: NotRequired
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2026-12-29T03:08:12Z"
    generation: 1
    name: stock
    namespace: team-5c6c9cb
    resourceVersion: "597"
    uid: a0f07d33-cb8f-48d4-8f46-f6961ee4021f
  spec:
    class: CorrectnessCritical
    contract: AfterActivation
    coordinator:
      lease:
        identity: Auto
        name: stock
    epochFloor: 0
    purpose: One worker counts the stock; two would count it twice.
    replay: Transactional
    rollout: Report
    writeBoundaries:
    - stock-db
  status:
    boundaries:
    - contract: AfterActivation
      fence: 2
      mode: Enforce
      name: stock-db
      observedGeneration: 1
      type: Postgres
      uid: 0581d543-e54d-46f3-ad58-fa3de702d1ff
      verdict: Proven
    boundarySummary: 1/1
    conditions:
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-29T03:08:25Z"
      message: every write boundary refused a former owner in its last complete proof;
        PROVEN shows the age of the oldest proof
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: Compliant
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 1 listed; each one exists and refers to this lock
      observedGeneration: 1
      reason: Registered
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2026-12-29T03:08:25Z"
      message: every write boundary refused a former owner in its last complete proof
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: BoundaryEnforced
    - lastTransitionTime: "2026-12-29T03:08:25Z"
      message: every write boundary is proven, and no limit admits stale writes in
        ordinary operation
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: Fenced
    - lastTransitionTime: "2026-12-29T03:08:43Z"
      message: epoch 2 is granted to "web-b"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2026-12-29T03:08:22Z"
      message: '"web-b" is one pod, and none of its containers was restarted since'
      observedGeneration: 1
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    epoch: 2
    fenced: "Yes"
    grant:
      epoch: 2
      holder: web-b
      sameHolderSteps: 0
      since: "2026-12-29T03:08:43Z"
      state: Active
      term:
        acquireTime: "2026-12-29T03:08:43.311301Z"
        leaseTransitions: 1
        leaseUid: 68461972-091d-4551-95c9-bd0851ddb5ae
        podUid: 44cda019-b54f-4d57-a709-6c2d4d522c2c
        resourceVersion: "594"
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-b
      since: "2026-12-29T03:08:43Z"
    provenAt: "2026-12-29T03:08:22Z"
    reason: AllBoundariesProven
    recentOwners:
    - acquired: "2026-12-29T03:08:21Z"
      epoch: 1
      podUid: 59257db3-c0e0-40b1-b255-5b88d85a6b2f
      until: "2026-12-29T03:08:43Z"
    terms:
    - active: "2026-12-29T03:08:43Z"
      began: "2026-12-29T03:08:43Z"
      epoch: 2
      owner: web-b
    - active: "2026-12-29T03:08:23Z"
      began: "2026-12-29T03:08:22Z"
      ended: "2026-12-29T03:08:43Z"
      epoch: 1
      owner: web-a
    verdict: Enforced
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2026-12-29T03:08:12Z"
    generation: 1
    name: web
    namespace: team-5c6c9cb
    resourceVersion: "606"
    uid: 4df49a08-b34a-4b47-8d1c-55efdf324825
  spec:
    class: CorrectnessCritical
    contract: AfterActivation
    coordinator:
      lease:
        identity: Auto
        name: web
    epochFloor: 0
    purpose: One controller writes the web ConfigMap; two would mix two releases.
    replay: Transactional
    rollout: Report
    writeBoundaries:
    - web-objects
  status:
    boundaries:
    - contract: AfterActivation
      fence: 2
      mode: Enforce
      name: web-objects
      observedGeneration: 1
      type: Kubernetes
      uid: 497348d8-ddaa-4fe8-b57f-efbd1fffdd7b
      verdict: Proven
    boundarySummary: 1/1
    conditions:
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-29T03:08:38Z"
      message: every write boundary refused a former owner in its last complete proof;
        PROVEN shows the age of the oldest proof
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: Compliant
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 1 listed; each one exists and refers to this lock
      observedGeneration: 1
      reason: Registered
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2026-12-29T03:08:38Z"
      message: every write boundary refused a former owner in its last complete proof
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: BoundaryEnforced
    - lastTransitionTime: "2026-12-29T03:08:38Z"
      message: every write boundary is proven, and no limit admits stale writes in
        ordinary operation
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: Fenced
    - lastTransitionTime: "2026-12-29T03:08:46Z"
      message: epoch 2 is granted to "web-b"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2026-12-29T03:08:25Z"
      message: '"web-b" is one pod, and none of its containers was restarted since'
      observedGeneration: 1
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    epoch: 2
    fenced: "Yes"
    grant:
      epoch: 2
      holder: web-b
      sameHolderSteps: 0
      since: "2026-12-29T03:08:46Z"
      state: Active
      term:
        acquireTime: "2026-12-29T03:08:44.820109Z"
        leaseTransitions: 1
        leaseUid: 6644b17a-8896-4f3d-a778-edb072276a03
        podUid: 44cda019-b54f-4d57-a709-6c2d4d522c2c
        resourceVersion: "600"
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-b
      since: "2026-12-29T03:08:46Z"
    provenAt: "2026-12-29T03:08:38Z"
    reason: AllBoundariesProven
    recentOwners:
    - acquired: "2026-12-29T03:08:24Z"
      epoch: 1
      podUid: 59257db3-c0e0-40b1-b255-5b88d85a6b2f
      until: "2026-12-29T03:08:45Z"
    terms:
    - active: "2026-12-29T03:08:46Z"
      began: "2026-12-29T03:08:45Z"
      epoch: 2
      owner: web-b
    - active: "2026-12-29T03:08:26Z"
      began: "2026-12-29T03:08:25Z"
      ended: "2026-12-29T03:08:45Z"
      epoch: 1
      owner: web-a
    verdict: Enforced
- apiVersion: fencedlock.dev/v1alpha1
  kind: WriteBoundary
  metadata:
    creationTimestamp: "2026-12-29T03:08:12Z"
    generation: 1
    name: batch-objects
    namespace: team-5c6c9cb
    resourceVersion: "615"
    uid: a5fa2886-ded4-479a-bd63-7794ef64b956
  spec:
    kubernetes:
      claim: Annotation
      reacquire: NewProcess
      targets:
      - group: ""
        resource: configmaps
        selector: app=batch
    lockRef:
      name: batch
    mode: Enforce
    riskAcceptance:
      acceptedBy: pricing
      covers:
      - CreateNotFenced
      - WritesNotCovered
      expires: "2099-01-01T00:00:00Z"
      reason: nobody else may create ConfigMaps
    type: Kubernetes
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-29T03:08:29Z"
      message: 'every probe passed, with limits that are accepted until 2099-01-01T00:00:00Z:
        CreateNotFenced (creating the object is not fenced), WritesNotCovered (the
        worker''s permissions are unknown: no owner''s pod is known, and no ServiceAccount
        may both renew the Lease and write a target. Run the…)'
      observedGeneration: 1
      reason: RiskAccepted
      status: "False"
      type: Proven
    - lastTransitionTime: "2026-12-29T03:08:29Z"
      message: 'the guard is installed and unchanged; 1 object; outside a cluster
        only the configured API server was tested; Group "system:masters": full access
        through the cluster-admin binding'
      observedGeneration: 1
      reason: Installed
      status: "True"
      type: GuardInstalled
    - lastTransitionTime: "2026-12-29T03:08:29Z"
      message: the fence is at epoch 2 of the lock's owner
      observedGeneration: 1
      reason: Active
      status: "True"
      type: Activated
    - lastTransitionTime: "2026-12-29T03:08:29Z"
      message: no bypass of the guard was found, other than accepted ones
      observedGeneration: 1
      reason: NoWayAround
      status: "True"
      type: BypassFree
    - lastTransitionTime: "2026-12-29T03:08:29Z"
      message: an activation counts only once it is on disk
      observedGeneration: 1
      reason: Durable
      status: "True"
      type: FenceDurable
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: pricing accepts the risk until 2099-01-01T00:00:00Z
      observedGeneration: 1
      reason: RiskAccepted
      status: "True"
      type: AcceptanceLasts
    contract: AfterActivation
    coverage:
      guarded:
        count: 1
        names:
        - configmaps with labels app=batch
      notChecked: no owner's pod is known, and no ServiceAccount may both renew the
        Lease and write a target. Run the worker in a pod whose name is its identity,
        or accept WritesNotCovered in spec.riskAcceptance.covers
      scope: Kubernetes API (RBAC, all namespaces)
    fence:
      activatedAt: "2026-12-29T03:08:48Z"
      epoch: 2
      generation: 1
      holder: web-b
    limits:
    - accepted: true
      detail: creating the object is not fenced
      name: CreateNotFenced
    - accepted: true
      detail: 'the worker''s permissions are unknown: no owner''s pod is known, and
        no ServiceAccount may both renew the Lease and write a target. Run the worker
        in a pod whose name is its identity, or accept WritesNotCovered in spec.riskAcceptance.covers'
      name: WritesNotCovered
    observedGeneration: 1
    proof:
      contract: AfterActivation
      generation: 1
      guard: sha256:e3a4906e7ef937f8067deaa94c9041ff5917f4b16e208d07faf39b788154cf9d
      probes:
      - name: CurrentAccepted
        outcome: Passed
      - name: StaleRefused
        outcome: Passed
      - name: RepeatFollowsContract
        outcome: Passed
      - name: NextAccepted
        outcome: Passed
      - name: UntouchedRefused
        outcome: Passed
      - name: AncientRefused
        outcome: Passed
      - name: MissingClaimRefused
        outcome: Passed
      - name: EnormousRefused
        outcome: Passed
      - name: NobodyRefused
        outcome: Passed
      - name: DigitBoundaryOrdered
        outcome: Passed
      - name: ForeignClaimRefused
        outcome: Passed
      - detail: 'limit CreateNotFenced: this type of guard cannot pass the probe'
        name: RecreatedRefused
        outcome: NotApplicable
      - name: RaceRefused
        outcome: Passed
      - name: HeldOpenRefused
        outcome: Passed
      - detail: a claim belongs to one request
        name: CleanConnection
        outcome: NotApplicable
      provenAt: "2026-12-29T03:08:29Z"
      server: policies 043aa00bf4b29472
    reason: RiskAccepted
    verdict: RiskAccepted
- apiVersion: fencedlock.dev/v1alpha1
  kind: WriteBoundary
  metadata:
    creationTimestamp: "2026-12-29T03:08:12Z"
    generation: 1
    name: import-db
    namespace: team-5c6c9cb
    resourceVersion: "583"
    uid: f65b55c0-9fd0-4f86-9fa4-5546884ca780
  spec:
    harmlessWrites:
    - reason: rebuilt at every run
      target: public.reports
    lockRef:
      name: import
    mode: Enforce
    postgres:
      connection:
        secretKeyRef:
          key: url
          name: db
      tables:
      - name: bookings
        schema: public
      - name: charges
        schema: public
      writerRoles:
      - app_5c6c9cb
    type: Postgres
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-29T03:08:24Z"
      message: 'the last proof passed: former owners were refused, and the current
        owner was accepted'
      observedGeneration: 1
      reason: AllProbesPassed
      status: "True"
      type: Proven
    - lastTransitionTime: "2026-12-29T03:08:24Z"
      message: the guard is installed and unchanged
      observedGeneration: 1
      reason: Installed
      status: "True"
      type: GuardInstalled
    - lastTransitionTime: "2026-12-29T03:08:24Z"
      message: the fence is at epoch 2 of the lock's owner
      observedGeneration: 1
      reason: Active
      status: "True"
      type: Activated
    - lastTransitionTime: "2026-12-29T03:08:24Z"
      message: no bypass of the guard was found, other than accepted ones
      observedGeneration: 1
      reason: NoWayAround
      status: "True"
      type: BypassFree
    - lastTransitionTime: "2026-12-29T03:08:24Z"
      message: an activation counts only once it is on disk
      observedGeneration: 1
      reason: Durable
      status: "True"
      type: FenceDurable
    contract: AfterActivation
    coverage:
      guarded:
        count: 2
        names:
        - public.bookings
        - public.charges
      guardedByOtherLocks:
        count: 1
        names:
        - public.stock (lock team-5c6c9cb/stock)
      harmless:
        count: 1
        names:
        - public.reports
      scope: PostgreSQL database "5c6c9cb"
      writers:
      - app_5c6c9cb
    fence:
      activatedAt: "2026-12-29T03:08:40Z"
      epoch: 2
      generation: 1
      holder: web-b
    guardCounter: 0
    observedGeneration: 1
    proof:
      contract: AfterActivation
      generation: 1
      guard: sha256:add5231b53d92f2a2eea3fe25ff1e9daa429430a131b0a3b8fec247624558eb4
      probes:
      - name: CurrentAccepted
        outcome: Passed
      - name: StaleRefused
        outcome: Passed
      - name: RepeatFollowsContract
        outcome: Passed
      - name: NextAccepted
        outcome: Passed
      - name: UntouchedRefused
        outcome: Passed
      - name: AncientRefused
        outcome: Passed
      - name: MissingClaimRefused
        outcome: Passed
      - name: EnormousRefused
        outcome: Passed
      - name: NobodyRefused
        outcome: Passed
      - name: DigitBoundaryOrdered
        outcome: Passed
      - name: ForeignClaimRefused
        outcome: Passed
      - name: RecreatedRefused
        outcome: Passed
      - name: RaceRefused
        outcome: Passed
      - name: HeldOpenRefused
        outcome: Passed
      - name: CleanConnection
        outcome: Passed
      provenAt: "2026-12-29T03:08:24Z"
      server: system 7724557390902537277, timeline 00000001, database 16389, fence
        16549 fa47eba4-29c5-4955-8949-fef9e8988b98, tables 84b0c445d0b0c0f0
    reason: AllProbesPassed
    verdict: Proven
- apiVersion: fencedlock.dev/v1alpha1
  kind: WriteBoundary
  metadata:
    creationTimestamp: "2026-12-29T03:08:12Z"
    generation: 1
    name: provider
    namespace: team-5c6c9cb
    resourceVersion: "506"
    uid: 518eda3a-545f-47ce-811a-41fe9132da4a
  spec:
    external:
      idempotencyKey:
        template: charge-{workItem}
        ttl: 24h
      ledger:
        connection:
          secretKeyRef:
            key: url
            name: db
        schema: public
        table: charges
      receiver: payments.example/charges
    lockRef:
      name: import
    riskAcceptance:
      acceptedBy: payments-oncall
      compensation: a charge that was made twice is refunded
      covers:
      - CannotEnforce
      expires: "2099-01-01T00:00:00Z"
      reason: the provider has no fencing
    type: External
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'payments.example/charges cannot refuse a former owner. payments-oncall
        accepts that until 2099-01-01T00:00:00Z: the provider has no fencing'
      observedGeneration: 1
      reason: RiskAccepted
      status: "False"
      type: Proven
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: payments-oncall accepts the risk until 2099-01-01T00:00:00Z
      observedGeneration: 1
      reason: RiskAccepted
      status: "True"
      type: AcceptanceLasts
    - lastTransitionTime: "2026-12-29T03:08:31Z"
      message: no operation in ledger public.charges has had an unknown outcome for
        longer than 15m
      observedGeneration: 1
      reason: Reconciled
      status: "True"
      type: Reconciled
    observedGeneration: 1
    reason: RiskAccepted
    verdict: RiskAccepted
- apiVersion: fencedlock.dev/v1alpha1
  kind: WriteBoundary
  metadata:
    creationTimestamp: "2026-12-29T03:08:12Z"
    generation: 1
    name: report-db
    namespace: team-5c6c9cb
    resourceVersion: "592"
    uid: adc6ff3a-e7b4-4abe-935c-cd444254be21
  spec:
    lockRef:
      name: report
    mode: Observe
    postgres:
      connection:
        secretKeyRef:
          key: url
          name: db
      tables:
      - name: reports
        schema: public
      writerRoles:
      - app_5c6c9cb
    type: Postgres
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-29T03:08:20Z"
      message: 'the guard only counts the writes that it would refuse (status.observed):
        set spec.mode to Enforce once every application that writes here has run and
        no legitimate write was counted'
      observedGeneration: 1
      reason: Observing
      status: "False"
      type: Proven
    - lastTransitionTime: "2026-12-29T03:08:20Z"
      message: the guard is installed, and only counts the writes that it would refuse
      observedGeneration: 1
      reason: Installed
      status: "True"
      type: GuardInstalled
    - lastTransitionTime: "2026-12-29T03:08:42Z"
      message: the fence is at epoch 2 of the lock's owner
      observedGeneration: 1
      reason: Active
      status: "True"
      type: Activated
    - lastTransitionTime: "2026-12-29T03:08:20Z"
      message: no bypass of the guard was found, other than accepted ones
      observedGeneration: 1
      reason: NoWayAround
      status: "True"
      type: BypassFree
    - lastTransitionTime: "2026-12-29T03:08:20Z"
      message: an activation counts only once it is on disk
      observedGeneration: 1
      reason: Durable
      status: "True"
      type: FenceDurable
    coverage:
      guarded:
        count: 1
        names:
        - public.reports
      guardedByOtherLocks:
        count: 3
        names:
        - public.bookings (lock team-5c6c9cb/import)
        - public.charges (lock team-5c6c9cb/import)
        - public.stock (lock team-5c6c9cb/stock)
      scope: PostgreSQL database "5c6c9cb"
      writers:
      - app_5c6c9cb
    fence:
      activatedAt: "2026-12-29T03:08:42Z"
      epoch: 2
      generation: 1
      holder: web-b
    guardCounter: 0
    observed:
      countedAt: "2026-12-29T03:08:14Z"
      wouldRefuse: 0
    observedGeneration: 1
    reason: Observing
    verdict: Unproven
- apiVersion: fencedlock.dev/v1alpha1
  kind: WriteBoundary
  metadata:
    creationTimestamp: "2026-12-29T03:08:12Z"
    generation: 1
    name: stock-db
    namespace: team-5c6c9cb
    resourceVersion: "599"
    uid: 0581d543-e54d-46f3-ad58-fa3de702d1ff
  spec:
    harmlessWrites:
    - reason: rebuilt at every run
      target: public.reports
    lockRef:
      name: stock
    mode: Enforce
    postgres:
      connection:
        secretKeyRef:
          key: url
          name: stock
      exemptRoles:
      - reason: installs the guards of the other tables
        role: operator_5c6c9cb
      tables:
      - name: stock
        schema: public
      writerRoles:
      - app_5c6c9cb
    type: Postgres
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-29T03:08:24Z"
      message: 'the last proof passed: former owners were refused, and the current
        owner was accepted'
      observedGeneration: 1
      reason: AllProbesPassed
      status: "True"
      type: Proven
    - lastTransitionTime: "2026-12-29T03:08:22Z"
      message: the guard is installed and unchanged
      observedGeneration: 1
      reason: Installed
      status: "True"
      type: GuardInstalled
    - lastTransitionTime: "2026-12-29T03:08:23Z"
      message: the fence is at epoch 2 of the lock's owner
      observedGeneration: 1
      reason: Active
      status: "True"
      type: Activated
    - lastTransitionTime: "2026-12-29T03:08:22Z"
      message: no bypass of the guard was found, other than accepted ones
      observedGeneration: 1
      reason: NoWayAround
      status: "True"
      type: BypassFree
    - lastTransitionTime: "2026-12-29T03:08:22Z"
      message: an activation counts only once it is on disk
      observedGeneration: 1
      reason: Durable
      status: "True"
      type: FenceDurable
    contract: AfterActivation
    coverage:
      exempt:
        count: 1
        names:
        - operator_5c6c9cb
      guarded:
        count: 1
        names:
        - public.stock
      guardedByOtherLocks:
        count: 2
        names:
        - public.bookings (lock team-5c6c9cb/import)
        - public.charges (lock team-5c6c9cb/import)
      harmless:
        count: 1
        names:
        - public.reports
      scope: PostgreSQL database "5c6c9cb"
      writers:
      - app_5c6c9cb
    fence:
      activatedAt: "2026-12-29T03:08:43Z"
      epoch: 2
      generation: 1
      holder: web-b
    guardCounter: 0
    observedGeneration: 1
    proof:
      contract: AfterActivation
      generation: 1
      guard: sha256:0905b1b3e4a3d8797555500b0580b518ea5a7abe180f7b90d67e53e323e240a6
      probes:
      - name: CurrentAccepted
        outcome: Passed
      - name: StaleRefused
        outcome: Passed
      - name: RepeatFollowsContract
        outcome: Passed
      - name: NextAccepted
        outcome: Passed
      - name: UntouchedRefused
        outcome: Passed
      - name: AncientRefused
        outcome: Passed
      - name: MissingClaimRefused
        outcome: Passed
      - name: EnormousRefused
        outcome: Passed
      - name: NobodyRefused
        outcome: Passed
      - name: DigitBoundaryOrdered
        outcome: Passed
      - name: ForeignClaimRefused
        outcome: Passed
      - name: RecreatedRefused
        outcome: Passed
      - name: RaceRefused
        outcome: Passed
      - name: HeldOpenRefused
        outcome: Passed
      - name: CleanConnection
        outcome: Passed
      provenAt: "2026-12-29T03:08:22Z"
      server: system 7724557390902537277, timeline 00000001, database 16389, fence
        16471 360226ac-89bc-4760-87be-8890168ed9ed, tables 9ce5704b1c39e29e
    reason: AllProbesPassed
    verdict: Proven
- apiVersion: fencedlock.dev/v1alpha1
  kind: WriteBoundary
  metadata:
    creationTimestamp: "2026-12-29T03:08:12Z"
    generation: 1
    name: web-objects
    namespace: team-5c6c9cb
    resourceVersion: "608"
    uid: 497348d8-ddaa-4fe8-b57f-efbd1fffdd7b
  spec:
    harmlessWrites:
    - reason: rebuilt at every run
      target: configmaps:*
    kubernetes:
      claim: PodIdentity
      reacquire: NewProcess
      targets:
      - group: ""
        names:
        - web
        - later
        resource: configmaps
    lockRef:
      name: web
    mode: Enforce
    type: Kubernetes
  status:
    conditions:
    - lastTransitionTime: "2026-12-29T03:08:14Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2026-12-29T03:08:38Z"
      message: 'the last proof passed: former owners were refused, and the current
        owner was accepted'
      observedGeneration: 1
      reason: AllProbesPassed
      status: "True"
      type: Proven
    - lastTransitionTime: "2026-12-29T03:08:26Z"
      message: 'the guard is installed and unchanged; 1 object; missing, and fenced
        when it is created: configmaps "later"; outside a cluster only the configured
        API server was tested; Group "system:masters": full access through the cluster-admin
        binding'
      observedGeneration: 1
      reason: Installed
      status: "True"
      type: GuardInstalled
    - lastTransitionTime: "2026-12-29T03:08:26Z"
      message: the fence is at epoch 2 of the lock's owner
      observedGeneration: 1
      reason: Active
      status: "True"
      type: Activated
    - lastTransitionTime: "2026-12-29T03:08:26Z"
      message: no bypass of the guard was found, other than accepted ones
      observedGeneration: 1
      reason: NoWayAround
      status: "True"
      type: BypassFree
    - lastTransitionTime: "2026-12-29T03:08:26Z"
      message: an activation counts only once it is on disk
      observedGeneration: 1
      reason: Durable
      status: "True"
      type: FenceDurable
    contract: AfterActivation
    coverage:
      guarded:
        count: 2
        names:
        - configmaps:web
        - configmaps:later
      harmless:
        count: 1
        names:
        - configmaps:*
      scope: Kubernetes API (RBAC, all namespaces)
      writers:
      - team-5c6c9cb/worker
    fence:
      activatedAt: "2026-12-29T03:08:46Z"
      epoch: 2
      generation: 1
      holder: web-b
    limits:
    - accepted: false
      detail: 'the policy fencedlock-carry is missing, so the guard refuses owners
        that PUT objects built from scratch, and kubectl rollout undo: from Kubernetes
        1.36 on, install the chart with guard.carry=true'
      name: WholeObjectWritersRefused
    observedGeneration: 1
    proof:
      contract: AfterActivation
      generation: 1
      guard: sha256:e3a4906e7ef937f8067deaa94c9041ff5917f4b16e208d07faf39b788154cf9d
      probes:
      - name: CurrentAccepted
        outcome: Passed
      - name: StaleRefused
        outcome: Passed
      - name: RepeatFollowsContract
        outcome: Passed
      - name: NextAccepted
        outcome: Passed
      - name: UntouchedRefused
        outcome: Passed
      - name: AncientRefused
        outcome: Passed
      - name: MissingClaimRefused
        outcome: Passed
      - detail: a request carries no epoch that could be wrong
        name: EnormousRefused
        outcome: NotApplicable
      - name: NobodyRefused
        outcome: Passed
      - detail: a request carries no epoch that could be wrong
        name: DigitBoundaryOrdered
        outcome: NotApplicable
      - name: ForeignClaimRefused
        outcome: Passed
      - name: RecreatedRefused
        outcome: Passed
      - name: RaceRefused
        outcome: Passed
      - name: HeldOpenRefused
        outcome: Passed
      - detail: a claim belongs to one request
        name: CleanConnection
        outcome: NotApplicable
      provenAt: "2026-12-29T03:08:38Z"
      server: policies 043aa00bf4b29472
    reason: AllProbesPassed
    verdict: Proven
kind: List
metadata:
  resourceVersion: ""
