apiVersion: v1
items:
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2027-01-02T02:03:23Z"
    generation: 1
    name: batch
    namespace: team-92b3672
    resourceVersion: "769"
    uid: f9281728-b947-4e32-a284-eeb21a970bf3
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
      uid: 0a51b2b3-2144-49ca-9f30-32327f1a4efd
      verdict: RiskAccepted
    boundarySummary: 1/1
    conditions:
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-02T02:03:31Z"
      message: 'write boundary "batch-objects": every probe passed, with limits that
        are accepted until 2099-01-01T00:00:00Z: CreateNotFenced (creating the object
        is not fenced), WritesNotCovered (the worker''s permissions are unknown: no
        owner''s pod is known, and no ServiceAccount may both renew the Lease and
        write a target. Run the…)'
      observedGeneration: 1
      reason: RiskAccepted
      status: "True"
      type: Compliant
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 1 listed; each one exists and refers to this lock
      observedGeneration: 1
      reason: Registered
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2027-01-02T02:03:29Z"
      message: see the Compliant condition
      observedGeneration: 1
      reason: RiskAccepted
      status: "False"
      type: BoundaryEnforced
    - lastTransitionTime: "2027-01-02T02:03:29Z"
      message: 'write boundary "batch-objects": CreateNotFenced: creating the object
        is not fenced (and 1 more)'
      observedGeneration: 1
      reason: PartlyFenced
      status: "False"
      type: Fenced
    - lastTransitionTime: "2027-01-02T02:03:41Z"
      message: epoch 2 is granted to "web-b"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: '"web-b" is declared opaque, so the operator cannot distinguish two
        processes with this identity'
      observedGeneration: 1
      reason: Opaque
      status: Unknown
      type: OwnerUnique
    - lastTransitionTime: "2027-01-02T02:04:02Z"
      message: '"web-b" has not renewed its Lease since 2027-01-02T02:03:40.905513Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      observedGeneration: 1
      reason: RenewalsStopped
      status: "False"
      type: LeaseRenewed
    epoch: 2
    fenced: Partly
    grant:
      epoch: 2
      holder: web-b
      sameHolderSteps: 0
      since: "2027-01-02T02:03:41Z"
      state: Active
      term:
        acquireTime: "2027-01-02T02:03:40.905513Z"
        leaseTransitions: 1
        leaseUid: e99b277f-d15a-4a6d-83aa-5f9568e4bcfa
        resourceVersion: "736"
    holderName: web-b
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-b
      since: "2027-01-02T02:03:41Z"
    problems:
    - checkedAt: "2027-01-02T02:04:02Z"
      message: '"web-b" has not renewed its Lease since 2027-01-02T02:03:40.905513Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      reason: RenewalsStopped
    provenAt: "2027-01-02T02:03:29Z"
    reason: RiskAccepted
    terms:
    - active: "2027-01-02T02:03:41Z"
      began: "2027-01-02T02:03:41Z"
      epoch: 2
      owner: web-b
    - active: "2027-01-02T02:03:31Z"
      began: "2027-01-02T02:03:31Z"
      ended: "2027-01-02T02:03:41Z"
      epoch: 1
      owner: web-a
    validUntil: "2027-01-02T02:18:29Z"
    verdict: RiskAccepted
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2027-01-02T02:03:22Z"
    generation: 1
    name: import
    namespace: team-92b3672
    resourceVersion: "760"
    uid: ad6b9ea5-33df-4491-be89-a3fa54835d37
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
      uid: a72cb567-0d59-43f9-aa15-c9cf2a122503
      verdict: Proven
    - name: provider
      observedGeneration: 1
      type: External
      uid: d3b7fc21-3bf9-4a2b-a508-91a9131af7c3
      verdict: RiskAccepted
    boundarySummary: 2/2
    conditions:
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: 'write boundary "provider": payments.example/charges cannot refuse
        a former owner. payments-oncall accepts that until 2099-01-01T00:00:00Z: the
        provider has no fencing; proven: "import-db"'
      observedGeneration: 1
      reason: RiskAccepted
      status: "True"
      type: Compliant
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 2 listed; each one exists and refers to this lock
      observedGeneration: 1
      reason: Registered
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: see the Compliant condition
      observedGeneration: 1
      reason: RiskAccepted
      status: "False"
      type: BoundaryEnforced
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: 'write boundary "provider": payments.example/charges cannot refuse
        a former owner. payments-oncall accepts that until 2099-01-01T00:00:00Z: the
        provider has no fencing'
      observedGeneration: 1
      reason: PartlyFenced
      status: "False"
      type: Fenced
    - lastTransitionTime: "2027-01-02T02:03:37Z"
      message: epoch 2 is granted to "web-b"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2027-01-02T02:03:25Z"
      message: '"web-b" is one pod, and none of its containers was restarted since'
      observedGeneration: 1
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    - lastTransitionTime: "2027-01-02T02:03:24Z"
      message: the store of every write boundary answers the operator
      observedGeneration: 1
      reason: StoreAnswers
      status: "True"
      type: Reachable
    - lastTransitionTime: "2027-01-02T02:03:58Z"
      message: '"web-b" has not renewed its Lease since 2027-01-02T02:03:37.040832Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      observedGeneration: 1
      reason: RenewalsStopped
      status: "False"
      type: LeaseRenewed
    epoch: 2
    fenced: Partly
    grant:
      epoch: 2
      holder: web-b
      sameHolderSteps: 0
      since: "2027-01-02T02:03:37Z"
      state: Active
      term:
        acquireTime: "2027-01-02T02:03:37.040832Z"
        leaseTransitions: 1
        leaseUid: 69ce6c38-dd9d-4038-90f1-d04ead684eb4
        podUid: 473ecb57-7110-49cb-917d-2416818d51b7
        resourceVersion: "704"
    holderName: web-b
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-b
      since: "2027-01-02T02:03:37Z"
    problems:
    - checkedAt: "2027-01-02T02:03:58Z"
      message: '"web-b" has not renewed its Lease since 2027-01-02T02:03:37.040832Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      reason: RenewalsStopped
    provenAt: "2027-01-02T02:03:26Z"
    reason: RiskAccepted
    recentOwners:
    - acquired: "2027-01-02T02:03:23Z"
      epoch: 1
      podUid: 4fcdb1d4-c4d4-4db7-bc1c-2c68e5832173
      until: "2027-01-02T02:03:23Z"
    terms:
    - active: "2027-01-02T02:03:37Z"
      began: "2027-01-02T02:03:37Z"
      epoch: 2
      owner: web-b
    - active: "2027-01-02T02:03:25Z"
      began: "2027-01-02T02:03:25Z"
      ended: "2027-01-02T02:03:37Z"
      epoch: 1
      owner: web-a
    validUntil: "2027-01-02T02:18:26Z"
    verdict: RiskAccepted
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2027-01-02T02:03:23Z"
    generation: 1
    name: report
    namespace: team-92b3672
    resourceVersion: "762"
    uid: 7695e2a5-8dee-44ec-ae76-e40e73518deb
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
      uid: f97f6173-3fff-44ce-916b-845b22129c8a
      verdict: Unproven
    boundarySummary: 0/1
    conditions:
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: 'write boundary "report-db": the guard only counts the writes that
        it would refuse: set spec.mode to Enforce once fencedlock status reports it
        as safe'
      observedGeneration: 1
      reason: Observing
      status: "False"
      type: Compliant
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 1 listed; each one exists and refers to this lock
      observedGeneration: 1
      reason: Registered
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: see the Compliant condition
      observedGeneration: 1
      reason: Observing
      status: "False"
      type: BoundaryEnforced
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: see the Compliant condition
      observedGeneration: 1
      reason: Observing
      status: "False"
      type: Fenced
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: epoch 2 is granted to "web-b"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: '"web-b" is one pod, and none of its containers was restarted since'
      observedGeneration: 1
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    - lastTransitionTime: "2027-01-02T02:03:25Z"
      message: the store of every write boundary answers the operator
      observedGeneration: 1
      reason: StoreAnswers
      status: "True"
      type: Reachable
    - lastTransitionTime: "2027-01-02T02:03:58Z"
      message: '"web-b" has not renewed its Lease since 2027-01-02T02:03:37.940801Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      observedGeneration: 1
      reason: RenewalsStopped
      status: "False"
      type: LeaseRenewed
    epoch: 2
    fenced: "No"
    grant:
      epoch: 2
      holder: web-b
      sameHolderSteps: 0
      since: "2027-01-02T02:03:38Z"
      state: Active
      term:
        acquireTime: "2027-01-02T02:03:37.940801Z"
        leaseTransitions: 1
        leaseUid: 71f1adc3-be86-4ceb-b3d4-c856663e80e7
        podUid: 473ecb57-7110-49cb-917d-2416818d51b7
        resourceVersion: "711"
    holderName: web-b
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-b
      since: "2027-01-02T02:03:38Z"
    problems:
    - boundary: report-db
      checkedAt: "2027-01-02T02:03:30Z"
      message: '"looker_92b3672" may write, and mode Enforce would refuse that. Add
        each to sharedWith, or to the writers if it sends a claim, or revoke its write
        privileges'
      reason: WriterNotListed
    - boundary: report-db
      checkedAt: "2027-01-02T02:03:30Z"
      message: 'mode Observe refuses no writes: set spec.mode to Enforce once fencedlock
        status reports that as safe'
      reason: Observing
    - checkedAt: "2027-01-02T02:03:58Z"
      message: '"web-b" has not renewed its Lease since 2027-01-02T02:03:37.940801Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      reason: RenewalsStopped
    reason: Observing
    recentOwners:
    - acquired: "2027-01-02T02:03:26Z"
      epoch: 1
      podUid: 4fcdb1d4-c4d4-4db7-bc1c-2c68e5832173
      until: "2027-01-02T02:03:26Z"
    terms:
    - active: "2027-01-02T02:03:38Z"
      began: "2027-01-02T02:03:38Z"
      epoch: 2
      owner: web-b
    - active: "2027-01-02T02:03:26Z"
      began: "2027-01-02T02:03:26Z"
      ended: "2027-01-02T02:03:38Z"
      epoch: 1
      owner: web-a
    verdict: Unproven
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2027-01-02T02:03:23Z"
    generation: 1
    name: restored
    namespace: team-92b3672
    resourceVersion: "777"
    uid: e6baea2c-d6d9-4185-ba4d-e508cb65befc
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
    - lastTransitionTime: "2027-01-02T02:03:24Z"
      message: 'rollout: Block waits until the lock is compliant: no write boundary
        is registered, so a former owner can still corrupt data: create a WriteBoundary
        for each place where this lock''s writes land, and list it in spec.writeBoundaries.
        fencedlock init generates both'
      observedGeneration: 1
      reason: Proving
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-02T02:03:24Z"
      message: 'no write boundary is registered, so a former owner can still corrupt
        data: create a WriteBoundary for each place where this lock''s writes land,
        and list it in spec.writeBoundaries. fencedlock init generates both'
      observedGeneration: 1
      reason: NoBoundaryRegistered
      status: "False"
      type: Compliant
    - lastTransitionTime: "2027-01-02T02:03:24Z"
      message: see the Compliant condition
      observedGeneration: 1
      reason: NoBoundaryRegistered
      status: "False"
      type: BoundaryRegistered
    - lastTransitionTime: "2027-01-02T02:03:24Z"
      message: see the Compliant condition
      observedGeneration: 1
      reason: NoBoundaryRegistered
      status: "False"
      type: BoundaryEnforced
    - lastTransitionTime: "2027-01-02T02:03:24Z"
      message: see the Compliant condition
      observedGeneration: 1
      reason: NoBoundaryRegistered
      status: "False"
      type: Fenced
    - lastTransitionTime: "2027-01-02T02:03:36Z"
      message: epoch 1000003 is granted to "web-a"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2027-01-02T02:03:24Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2027-01-02T02:03:36Z"
      message: '"web-a" is one pod, and none of its containers was restarted since'
      observedGeneration: 1
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    - lastTransitionTime: "2027-01-02T02:04:24Z"
      message: 'no write boundary is registered, so a former owner can still corrupt
        data: create a WriteBoundary for each place where this lock''s writes land,
        and list it in spec.writeBoundaries. fencedlock init generates both'
      observedGeneration: 1
      reason: NoBoundaryRegistered
      status: "True"
      type: Stalled
    - lastTransitionTime: "2027-01-02T02:03:56Z"
      message: '"web-a" has not renewed its Lease since 2027-01-02T02:03:35.703936Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      observedGeneration: 1
      reason: RenewalsStopped
      status: "False"
      type: LeaseRenewed
    epoch: 1000003
    fenced: "No"
    grant:
      epoch: 1000003
      holder: web-a
      sameHolderSteps: 0
      since: "2027-01-02T02:03:36Z"
      state: Active
      term:
        acquireTime: "2027-01-02T02:03:35.703936Z"
        leaseTransitions: 0
        leaseUid: b3efee90-fe1d-4673-b328-14d12837f7ff
        podUid: 4fcdb1d4-c4d4-4db7-bc1c-2c68e5832173
        resourceVersion: "688"
    holderName: web-a
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-a
      since: "2027-01-02T02:03:36Z"
    problems:
    - checkedAt: "2027-01-02T02:04:24Z"
      message: 'no write boundary is registered, so a former owner can still corrupt
        data: create a WriteBoundary for each place where this lock''s writes land,
        and list it in spec.writeBoundaries. fencedlock init generates both'
      reason: NoBoundaryRegistered
    - checkedAt: "2027-01-02T02:04:24Z"
      message: '"web-a" has not renewed its Lease since 2027-01-02T02:03:35.703936Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      reason: RenewalsStopped
    reason: NoBoundaryRegistered
    terms:
    - active: "2027-01-02T02:03:36Z"
      began: "2027-01-02T02:03:36Z"
      epoch: 1000003
      owner: web-a
    verdict: Unenforced
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2027-01-02T02:03:23Z"
    generation: 2
    name: runaway
    namespace: team-92b3672
    resourceVersion: "754"
    uid: d5076c6a-d6ff-49dc-af78-0b9d18b58241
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
        acquireTime: "2027-01-02T02:03:32.643109Z"
        leaseTransitions: 0
        leaseUid: 4c01d5d8-6d4c-4e57-8126-be168b8cae20
        podUid: 4fcdb1d4-c4d4-4db7-bc1c-2c68e5832173
        resourceVersion: "599"
    rollout: Report
  status:
    conditions:
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 2
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 'EfficiencyOnly: two owners at once only duplicate work, so no write
        boundary is needed'
      observedGeneration: 2
      reason: NotRequired
      status: "True"
      type: Compliant
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: an EfficiencyOnly lock needs no write boundary
      observedGeneration: 2
      reason: NotRequired
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: an EfficiencyOnly lock needs no write boundary
      observedGeneration: 2
      reason: NotRequired
      status: "True"
      type: BoundaryEnforced
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: no write boundary is registered
      observedGeneration: 2
      reason: NoBoundaryRegistered
      status: "False"
      type: Fenced
    - lastTransitionTime: "2027-01-02T02:03:42Z"
      message: 'the term of "web-a" is revoked (it loops on a stale plan): epoch 2
        admits no writer. Only a new term gets a grant: stop the owner, or let it
        release Lease "runaway" and acquire it again'
      observedGeneration: 2
      reason: Revoked
      status: "False"
      type: EpochActive
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 2
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2027-01-02T02:03:33Z"
      message: '"web-a" is one pod, and none of its containers was restarted since'
      observedGeneration: 2
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    - lastTransitionTime: "2027-01-02T02:03:54Z"
      message: '"web-a" has not renewed its Lease since 2027-01-02T02:03:32.643109Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      observedGeneration: 2
      reason: RenewalsStopped
      status: "False"
      type: LeaseRenewed
    epoch: 2
    fenced: "No"
    holderName: web-a
    observedGeneration: 2
    owner:
      grant: Revoked
      holder: web-a
      since: "2027-01-02T02:03:42Z"
    problems:
    - checkedAt: "2027-01-02T02:03:54Z"
      message: 'the term of "web-a" is revoked (it loops on a stale plan): epoch 2
        admits no writer. Only a new term gets a grant: stop the owner, or let it
        release Lease "runaway" and acquire it again'
      reason: Revoked
    - checkedAt: "2027-01-02T02:03:54Z"
      message: '"web-a" has not renewed its Lease since 2027-01-02T02:03:32.643109Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      reason: RenewalsStopped
    reason: NotRequired
    recentOwners:
    - acquired: "2027-01-02T02:03:32Z"
      epoch: 1
      podUid: 4fcdb1d4-c4d4-4db7-bc1c-2c68e5832173
      until: "2027-01-02T02:03:42Z"
    revoked:
      epoch: 2
      holder: web-a
      reason: it loops on a stale plan
      sameHolderSteps: 0
      state: Active
      term:
        acquireTime: "2027-01-02T02:03:32.643109Z"
        leaseTransitions: 0
        leaseUid: 4c01d5d8-6d4c-4e57-8126-be168b8cae20
        podUid: 4fcdb1d4-c4d4-4db7-bc1c-2c68e5832173
        resourceVersion: "599"
    terms:
    - active: "2027-01-02T02:03:42Z"
      began: "2027-01-02T02:03:42Z"
      epoch: 2
    - active: "2027-01-02T02:03:33Z"
      began: "2027-01-02T02:03:33Z"
      ended: "2027-01-02T02:03:42Z"
      epoch: 1
      owner: web-a
    verdict: NotRequired
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2027-01-02T02:03:23Z"
    generation: 1
    name: stock
    namespace: team-92b3672
    resourceVersion: "764"
    uid: ef8c3af2-fab5-494d-b52d-a7f6d07fff69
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
      uid: 7e074af4-9841-4a4f-8b7f-01a0410c7f7c
      verdict: Proven
    boundarySummary: 1/1
    conditions:
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: every write boundary refused a former owner in its last complete proof
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: Compliant
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 1 listed; each one exists and refers to this lock
      observedGeneration: 1
      reason: Registered
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: every write boundary refused a former owner in its last complete proof
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: BoundaryEnforced
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: every write boundary is proven, and no limit admits stale writes in
        ordinary operation
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: Fenced
    - lastTransitionTime: "2027-01-02T02:03:39Z"
      message: epoch 2 is granted to "web-b"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2027-01-02T02:03:28Z"
      message: '"web-b" is one pod, and none of its containers was restarted since'
      observedGeneration: 1
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    - lastTransitionTime: "2027-01-02T02:03:24Z"
      message: the store of every write boundary answers the operator
      observedGeneration: 1
      reason: StoreAnswers
      status: "True"
      type: Reachable
    - lastTransitionTime: "2027-01-02T02:04:00Z"
      message: '"web-b" has not renewed its Lease since 2027-01-02T02:03:38.928323Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      observedGeneration: 1
      reason: RenewalsStopped
      status: "False"
      type: LeaseRenewed
    epoch: 2
    fenced: "Yes"
    grant:
      epoch: 2
      holder: web-b
      sameHolderSteps: 0
      since: "2027-01-02T02:03:39Z"
      state: Active
      term:
        acquireTime: "2027-01-02T02:03:38.928323Z"
        leaseTransitions: 1
        leaseUid: d50b96a2-920f-4fa3-be85-b9255f372c85
        podUid: 473ecb57-7110-49cb-917d-2416818d51b7
        resourceVersion: "722"
    holderName: web-b
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-b
      since: "2027-01-02T02:03:39Z"
    problems:
    - checkedAt: "2027-01-02T02:04:00Z"
      message: '"web-b" has not renewed its Lease since 2027-01-02T02:03:38.928323Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      reason: RenewalsStopped
    provenAt: "2027-01-02T02:03:25Z"
    reason: AllBoundariesProven
    recentOwners:
    - acquired: "2027-01-02T02:03:27Z"
      epoch: 1
      podUid: 4fcdb1d4-c4d4-4db7-bc1c-2c68e5832173
      until: "2027-01-02T02:03:27Z"
    terms:
    - active: "2027-01-02T02:03:39Z"
      began: "2027-01-02T02:03:39Z"
      epoch: 2
      owner: web-b
    - active: "2027-01-02T02:03:28Z"
      began: "2027-01-02T02:03:28Z"
      ended: "2027-01-02T02:03:39Z"
      epoch: 1
      owner: web-a
    validUntil: "2027-01-02T02:18:25Z"
    verdict: Enforced
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2027-01-02T02:03:23Z"
    generation: 1
    name: web
    namespace: team-92b3672
    resourceVersion: "765"
    uid: a4a7db8b-81d5-450e-a2ad-30f8fe4770ab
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
      uid: 8b12bf38-09b0-4d2f-8cfc-268a6bfb9bbd
      verdict: Proven
    boundarySummary: 1/1
    conditions:
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-02T02:03:35Z"
      message: every write boundary refused a former owner in its last complete proof
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: Compliant
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 1 listed; each one exists and refers to this lock
      observedGeneration: 1
      reason: Registered
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2027-01-02T02:03:35Z"
      message: every write boundary refused a former owner in its last complete proof
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: BoundaryEnforced
    - lastTransitionTime: "2027-01-02T02:03:35Z"
      message: every write boundary is proven, and no limit admits stale writes in
        ordinary operation
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: Fenced
    - lastTransitionTime: "2027-01-02T02:03:40Z"
      message: epoch 2 is granted to "web-b"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2027-01-02T02:03:29Z"
      message: '"web-b" is one pod, and none of its containers was restarted since'
      observedGeneration: 1
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    - lastTransitionTime: "2027-01-02T02:04:00Z"
      message: '"web-b" has not renewed its Lease since 2027-01-02T02:03:39.90083Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      observedGeneration: 1
      reason: RenewalsStopped
      status: "False"
      type: LeaseRenewed
    epoch: 2
    fenced: "Yes"
    grant:
      epoch: 2
      holder: web-b
      sameHolderSteps: 0
      since: "2027-01-02T02:03:40Z"
      state: Active
      term:
        acquireTime: "2027-01-02T02:03:39.900830Z"
        leaseTransitions: 1
        leaseUid: 59fc7fa9-200f-4b74-8b4b-d625e87eecac
        podUid: 473ecb57-7110-49cb-917d-2416818d51b7
        resourceVersion: "728"
    holderName: web-b
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-b
      since: "2027-01-02T02:03:40Z"
    problems:
    - checkedAt: "2027-01-02T02:04:00Z"
      message: '"web-b" has not renewed its Lease since 2027-01-02T02:03:39.90083Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      reason: RenewalsStopped
    provenAt: "2027-01-02T02:03:35Z"
    reason: AllBoundariesProven
    recentOwners:
    - acquired: "2027-01-02T02:03:29Z"
      epoch: 1
      podUid: 4fcdb1d4-c4d4-4db7-bc1c-2c68e5832173
      until: "2027-01-02T02:03:29Z"
    terms:
    - active: "2027-01-02T02:03:40Z"
      began: "2027-01-02T02:03:40Z"
      epoch: 2
      owner: web-b
    - active: "2027-01-02T02:03:30Z"
      began: "2027-01-02T02:03:29Z"
      ended: "2027-01-02T02:03:40Z"
      epoch: 1
      owner: web-a
    validUntil: "2027-01-02T02:18:35Z"
    verdict: Enforced
- apiVersion: fencedlock.dev/v1alpha1
  kind: WriteBoundary
  metadata:
    creationTimestamp: "2027-01-02T02:03:23Z"
    generation: 1
    name: batch-objects
    namespace: team-92b3672
    resourceVersion: "742"
    uid: 0a51b2b3-2144-49ca-9f30-32327f1a4efd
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
    checkedAt: "2027-01-02T02:03:34Z"
    conditions:
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-02T02:03:29Z"
      message: 'every probe passed, with limits that are accepted until 2099-01-01T00:00:00Z:
        CreateNotFenced (creating the object is not fenced), WritesNotCovered (the
        worker''s permissions are unknown: no owner''s pod is known, and no ServiceAccount
        may both renew the Lease and write a target. Run the…)'
      observedGeneration: 1
      reason: RiskAccepted
      status: "False"
      type: Proven
    - lastTransitionTime: "2027-01-02T02:03:29Z"
      message: 'the guard is installed and unchanged; 1 object; outside a cluster
        only the configured API server was tested; trusted as administrators: Group
        "system:masters"; trusted as components of the cluster: User "system:kube-controller-manager"'
      observedGeneration: 1
      reason: Installed
      status: "True"
      type: GuardInstalled
    - lastTransitionTime: "2027-01-02T02:03:32Z"
      message: the fence is at epoch 2 of the lock's owner
      observedGeneration: 1
      reason: Active
      status: "True"
      type: Activated
    - lastTransitionTime: "2027-01-02T02:03:29Z"
      message: no bypass of the guard was found, other than accepted ones
      observedGeneration: 1
      reason: NoWayAround
      status: "True"
      type: BypassFree
    - lastTransitionTime: "2027-01-02T02:03:29Z"
      message: an activation counts only once it is on disk
      observedGeneration: 1
      reason: Durable
      status: "True"
      type: FenceDurable
    - lastTransitionTime: "2027-01-02T02:03:23Z"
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
      activatedAt: "2027-01-02T02:03:41Z"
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
    mode: Enforce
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
      provenAt: "2027-01-02T02:03:29Z"
      server: policies 36687120dca36e70
    reason: RiskAccepted
    verdict: RiskAccepted
- apiVersion: fencedlock.dev/v1alpha1
  kind: WriteBoundary
  metadata:
    creationTimestamp: "2027-01-02T02:03:23Z"
    generation: 1
    name: import-db
    namespace: team-92b3672
    resourceVersion: "708"
    uid: a72cb567-0d59-43f9-aa15-c9cf2a122503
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
      - app_92b3672
    type: Postgres
  status:
    checkedAt: "2027-01-02T02:03:27Z"
    conditions:
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: 'the last proof passed: former owners were refused, and the current
        owner was accepted'
      observedGeneration: 1
      reason: AllProbesPassed
      status: "True"
      type: Proven
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: the guard is installed and unchanged
      observedGeneration: 1
      reason: Installed
      status: "True"
      type: GuardInstalled
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: the fence is at epoch 2 of the lock's owner
      observedGeneration: 1
      reason: Active
      status: "True"
      type: Activated
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: no bypass of the guard was found, other than accepted ones
      observedGeneration: 1
      reason: NoWayAround
      status: "True"
      type: BypassFree
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: an activation counts only once it is on disk
      observedGeneration: 1
      reason: Durable
      status: "True"
      type: FenceDurable
    - lastTransitionTime: "2027-01-02T02:03:24Z"
      message: the store answers the operator
      observedGeneration: 1
      reason: StoreAnswers
      status: "True"
      type: Reachable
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
        - public.stock (lock team-92b3672/stock)
      harmless:
        count: 1
        names:
        - public.reports
      scope: PostgreSQL database "92b3672"
      writers:
      - app_92b3672
    fence:
      activatedAt: "2027-01-02T02:03:37Z"
      epoch: 2
      generation: 1
      holder: web-b
    guardCounter: 0
    mode: Enforce
    observedGeneration: 1
    proof:
      contract: AfterActivation
      generation: 1
      guard: sha256:4b1b5d38df12ba9d5065d91ab97b7b2f837e7c0cb26064cacd3c20555a1455f4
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
      provenAt: "2027-01-02T02:03:26Z"
      server: system 7726025063755560863, timeline 00000001, database 16389, fence
        16559 acee7c1f-c279-418c-81bd-f23a5948981d, tables 90ec8bb8baadf204
    reason: AllProbesPassed
    replication:
      server: system 7726025063755560863, timeline 00000001
    verdict: Proven
- apiVersion: fencedlock.dev/v1alpha1
  kind: WriteBoundary
  metadata:
    creationTimestamp: "2027-01-02T02:03:23Z"
    generation: 1
    name: provider
    namespace: team-92b3672
    resourceVersion: "719"
    uid: d3b7fc21-3bf9-4a2b-a508-91a9131af7c3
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
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 'payments.example/charges cannot refuse a former owner. payments-oncall
        accepts that until 2099-01-01T00:00:00Z: the provider has no fencing'
      observedGeneration: 1
      reason: RiskAccepted
      status: "False"
      type: Proven
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: payments-oncall accepts the risk until 2099-01-01T00:00:00Z
      observedGeneration: 1
      reason: RiskAccepted
      status: "True"
      type: AcceptanceLasts
    - lastTransitionTime: "2027-01-02T02:03:39Z"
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
    creationTimestamp: "2027-01-02T02:03:23Z"
    generation: 1
    name: report-db
    namespace: team-92b3672
    resourceVersion: "716"
    uid: f97f6173-3fff-44ce-916b-845b22129c8a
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
      - app_92b3672
    type: Postgres
  status:
    checkedAt: "2027-01-02T02:03:30Z"
    conditions:
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: 'the guard only counts the writes that it would refuse: set spec.mode
        to Enforce once fencedlock status reports it as safe'
      observedGeneration: 1
      reason: Observing
      status: "False"
      type: Proven
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: the guard is installed, and refuses no writes in mode Observe
      observedGeneration: 1
      reason: Installed
      status: "True"
      type: GuardInstalled
    - lastTransitionTime: "2027-01-02T02:03:38Z"
      message: the fence is at epoch 2 of the lock's owner
      observedGeneration: 1
      reason: Active
      status: "True"
      type: Activated
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: no bypass of the guard was found, other than accepted ones
      observedGeneration: 1
      reason: NoWayAround
      status: "True"
      type: BypassFree
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: an activation counts only once it is on disk
      observedGeneration: 1
      reason: Durable
      status: "True"
      type: FenceDurable
    - lastTransitionTime: "2027-01-02T02:03:25Z"
      message: the store answers the operator
      observedGeneration: 1
      reason: StoreAnswers
      status: "True"
      type: Reachable
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: '"looker_92b3672" may write, and mode Enforce would refuse that. Add
        each to sharedWith, or to the writers if it sends a claim, or revoke its write
        privileges'
      observedGeneration: 1
      reason: WriterNotListed
      status: "False"
      type: WritersListed
    coverage:
      guarded:
        count: 1
        names:
        - public.reports
      guardedByOtherLocks:
        count: 3
        names:
        - public.bookings (lock team-92b3672/import)
        - public.charges (lock team-92b3672/import)
        - public.stock (lock team-92b3672/stock)
      scope: PostgreSQL database "92b3672"
      writers:
      - app_92b3672
    fence:
      activatedAt: "2027-01-02T02:03:38Z"
      epoch: 2
      generation: 1
      holder: web-b
    guardCounter: 0
    mode: Observe
    observed:
      countedAt: "2027-01-02T02:03:25Z"
      wouldRefuse: 0
    observedGeneration: 1
    problems:
    - checkedAt: "2027-01-02T02:03:30Z"
      message: '"looker_92b3672" may write, and mode Enforce would refuse that. Add
        each to sharedWith, or to the writers if it sends a claim, or revoke its write
        privileges'
      reason: WriterNotListed
    - checkedAt: "2027-01-02T02:03:30Z"
      message: 'mode Observe refuses no writes: set spec.mode to Enforce once fencedlock
        status reports that as safe'
      reason: Observing
    reason: Observing
    replication:
      server: system 7726025063755560863, timeline 00000001
    unlistedWriters:
      count: 1
      names:
      - looker_92b3672
    verdict: Unproven
- apiVersion: fencedlock.dev/v1alpha1
  kind: WriteBoundary
  metadata:
    creationTimestamp: "2027-01-02T02:03:23Z"
    generation: 1
    name: stock-db
    namespace: team-92b3672
    resourceVersion: "727"
    uid: 7e074af4-9841-4a4f-8b7f-01a0410c7f7c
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
        role: operator_92b3672
      tables:
      - name: stock
        schema: public
      writerRoles:
      - app_92b3672
    type: Postgres
  status:
    checkedAt: "2027-01-02T02:03:28Z"
    conditions:
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-02T02:03:26Z"
      message: 'the last proof passed: former owners were refused, and the current
        owner was accepted'
      observedGeneration: 1
      reason: AllProbesPassed
      status: "True"
      type: Proven
    - lastTransitionTime: "2027-01-02T02:03:25Z"
      message: the guard is installed and unchanged
      observedGeneration: 1
      reason: Installed
      status: "True"
      type: GuardInstalled
    - lastTransitionTime: "2027-01-02T02:03:28Z"
      message: the fence is at epoch 2 of the lock's owner
      observedGeneration: 1
      reason: Active
      status: "True"
      type: Activated
    - lastTransitionTime: "2027-01-02T02:03:25Z"
      message: no bypass of the guard was found, other than accepted ones
      observedGeneration: 1
      reason: NoWayAround
      status: "True"
      type: BypassFree
    - lastTransitionTime: "2027-01-02T02:03:25Z"
      message: an activation counts only once it is on disk
      observedGeneration: 1
      reason: Durable
      status: "True"
      type: FenceDurable
    - lastTransitionTime: "2027-01-02T02:03:24Z"
      message: the store answers the operator
      observedGeneration: 1
      reason: StoreAnswers
      status: "True"
      type: Reachable
    contract: AfterActivation
    coverage:
      exempt:
        count: 1
        names:
        - operator_92b3672
      guarded:
        count: 1
        names:
        - public.stock
      guardedByOtherLocks:
        count: 2
        names:
        - public.bookings (lock team-92b3672/import)
        - public.charges (lock team-92b3672/import)
      harmless:
        count: 1
        names:
        - public.reports
      scope: PostgreSQL database "92b3672"
      writers:
      - app_92b3672
    fence:
      activatedAt: "2027-01-02T02:03:39Z"
      epoch: 2
      generation: 1
      holder: web-b
    guardCounter: 0
    mode: Enforce
    observedGeneration: 1
    proof:
      contract: AfterActivation
      generation: 1
      guard: sha256:df0b4ec7d9acbdee5c85e6118ebd2b0e378799553534353fdc6de86736c92939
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
      provenAt: "2027-01-02T02:03:25Z"
      server: system 7726025063755560863, timeline 00000001, database 16389, fence
        16471 899e73cd-fafe-4e97-b013-a0fff0fa664c, tables d831942244beae82
    reason: AllProbesPassed
    replication:
      server: system 7726025063755560863, timeline 00000001
    verdict: Proven
- apiVersion: fencedlock.dev/v1alpha1
  kind: WriteBoundary
  metadata:
    creationTimestamp: "2027-01-02T02:03:23Z"
    generation: 1
    name: web-objects
    namespace: team-92b3672
    resourceVersion: "735"
    uid: 8b12bf38-09b0-4d2f-8cfc-268a6bfb9bbd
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
    checkedAt: "2027-01-02T02:03:33Z"
    conditions:
    - lastTransitionTime: "2027-01-02T02:03:23Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-02T02:03:35Z"
      message: 'the last proof passed: former owners were refused, and the current
        owner was accepted'
      observedGeneration: 1
      reason: AllProbesPassed
      status: "True"
      type: Proven
    - lastTransitionTime: "2027-01-02T02:03:28Z"
      message: 'the guard is installed and unchanged; 1 object; missing, and fenced
        when it is created: configmaps "later"; outside a cluster only the configured
        API server was tested; trusted as administrators: Group "system:masters";
        trusted as components of the cluster: User "system:kube-controller-manager"'
      observedGeneration: 1
      reason: Installed
      status: "True"
      type: GuardInstalled
    - lastTransitionTime: "2027-01-02T02:03:30Z"
      message: the fence is at epoch 2 of the lock's owner
      observedGeneration: 1
      reason: Active
      status: "True"
      type: Activated
    - lastTransitionTime: "2027-01-02T02:03:28Z"
      message: no bypass of the guard was found, other than accepted ones
      observedGeneration: 1
      reason: NoWayAround
      status: "True"
      type: BypassFree
    - lastTransitionTime: "2027-01-02T02:03:28Z"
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
      - team-92b3672/worker
    fence:
      activatedAt: "2027-01-02T02:03:40Z"
      epoch: 2
      generation: 1
      holder: web-b
    limits:
    - accepted: false
      detail: 'the policy fencedlock-carry is missing, so the guard refuses owners
        that PUT objects built from scratch, and kubectl rollout undo: from Kubernetes
        1.36 on, install the chart with guard.carry=true'
      name: WholeObjectWritersRefused
    mode: Enforce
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
      provenAt: "2027-01-02T02:03:35Z"
      server: policies 36687120dca36e70
    reason: AllProbesPassed
    verdict: Proven
kind: List
metadata:
  resourceVersion: ""
