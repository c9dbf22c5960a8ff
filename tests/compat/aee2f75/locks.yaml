apiVersion: v1
items:
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2027-01-05T04:53:33Z"
    generation: 1
    name: batch
    namespace: team-aee2f75
    resourceVersion: "675"
    uid: 809b3569-4df1-40b8-9495-f243a8070098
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
      uid: 1c2fa16b-a899-4552-aba6-10f9b8921c56
      verdict: RiskAccepted
    boundarySummary: 1/1
    conditions:
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-05T04:53:51Z"
      message: 'write boundary "batch-objects": every probe passed, with limits that
        are accepted until 2099-01-01T00:00:00Z: CreateNotFenced (creating the object
        is not fenced), WritesNotCovered (the worker''s permissions are unknown: no
        owner''s pod is known, and no ServiceAccount may both renew the Lease and
        write a target. Run the…)'
      observedGeneration: 1
      reason: RiskAccepted
      status: "True"
      type: Compliant
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 1 listed; each one exists and refers to this lock
      observedGeneration: 1
      reason: Registered
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2027-01-05T04:53:51Z"
      message: see the Compliant condition
      observedGeneration: 1
      reason: RiskAccepted
      status: "False"
      type: BoundaryEnforced
    - lastTransitionTime: "2027-01-05T04:53:51Z"
      message: 'write boundary "batch-objects": CreateNotFenced: creating the object
        is not fenced (and 1 more)'
      observedGeneration: 1
      reason: PartlyFenced
      status: "False"
      type: Fenced
    - lastTransitionTime: "2027-01-05T04:54:01Z"
      message: epoch 2 is granted to "web-b"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: '"web-b" is declared opaque, so the operator cannot distinguish two
        processes with this identity'
      observedGeneration: 1
      reason: Opaque
      status: Unknown
      type: OwnerUnique
    - lastTransitionTime: "2027-01-05T04:54:22Z"
      message: '"web-b" has not renewed its Lease since 2027-01-05T04:54:01.066858Z,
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
      since: "2027-01-05T04:54:01Z"
      state: Active
      term:
        acquireTime: "2027-01-05T04:54:01.066858Z"
        leaseTransitions: 1
        leaseUid: fb3c7baf-aadc-4dc1-8ab1-16f7def0071f
        resourceVersion: "642"
    holderName: web-b
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-b
      since: "2027-01-05T04:54:01Z"
    problems:
    - checkedAt: "2027-01-05T04:54:22Z"
      message: '"web-b" has not renewed its Lease since 2027-01-05T04:54:01.066858Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      reason: RenewalsStopped
    provenAt: "2027-01-05T04:53:50Z"
    reason: RiskAccepted
    terms:
    - active: "2027-01-05T04:54:01Z"
      began: "2027-01-05T04:54:01Z"
      epoch: 2
      owner: web-b
    - active: "2027-01-05T04:53:47Z"
      began: "2027-01-05T04:53:46Z"
      ended: "2027-01-05T04:54:01Z"
      epoch: 1
      owner: web-a
    validUntil: "2027-01-05T05:08:50Z"
    verdict: RiskAccepted
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2027-01-05T04:53:31Z"
    generation: 1
    name: import
    namespace: team-aee2f75
    resourceVersion: "665"
    uid: 69056951-a6bc-41fa-b95c-697ff7fb4313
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
      uid: cfcbf5d1-5d20-446d-993a-ac3232269e8e
      verdict: Proven
    - name: provider
      observedGeneration: 1
      type: External
      uid: 4d32c21b-b292-4875-960e-463b4473d7e6
      verdict: RiskAccepted
    boundarySummary: 2/2
    conditions:
    - lastTransitionTime: "2027-01-05T04:53:36Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-05T04:53:49Z"
      message: 'write boundary "provider": payments.example/charges cannot refuse
        a former owner. payments-oncall accepts that until 2099-01-01T00:00:00Z: the
        provider has no fencing; proven: "import-db"'
      observedGeneration: 1
      reason: RiskAccepted
      status: "True"
      type: Compliant
    - lastTransitionTime: "2027-01-05T04:53:36Z"
      message: 2 listed; each one exists and refers to this lock
      observedGeneration: 1
      reason: Registered
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2027-01-05T04:53:36Z"
      message: see the Compliant condition
      observedGeneration: 1
      reason: RiskAccepted
      status: "False"
      type: BoundaryEnforced
    - lastTransitionTime: "2027-01-05T04:53:46Z"
      message: 'write boundary "provider": payments.example/charges cannot refuse
        a former owner. payments-oncall accepts that until 2099-01-01T00:00:00Z: the
        provider has no fencing'
      observedGeneration: 1
      reason: PartlyFenced
      status: "False"
      type: Fenced
    - lastTransitionTime: "2027-01-05T04:53:56Z"
      message: epoch 2 is granted to "web-b"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2027-01-05T04:53:36Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2027-01-05T04:53:36Z"
      message: '"web-b" is one pod, and none of its containers was restarted since'
      observedGeneration: 1
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    - lastTransitionTime: "2027-01-05T04:53:38Z"
      message: the store of every write boundary answers the operator
      observedGeneration: 1
      reason: StoreAnswers
      status: "True"
      type: Reachable
    - lastTransitionTime: "2027-01-05T04:54:16Z"
      message: '"web-b" has not renewed its Lease since 2027-01-05T04:53:54.94559Z,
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
      since: "2027-01-05T04:53:56Z"
      state: Active
      term:
        acquireTime: "2027-01-05T04:53:54.945590Z"
        leaseTransitions: 1
        leaseUid: b2fc725e-1119-4a39-b6ea-08edeeeb7a8c
        podUid: 329201e6-ba07-40cd-8b71-42e3c3aee994
        resourceVersion: "575"
    holderName: web-b
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-b
      since: "2027-01-05T04:53:56Z"
    problems:
    - checkedAt: "2027-01-05T04:54:16Z"
      message: '"web-b" has not renewed its Lease since 2027-01-05T04:53:54.94559Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      reason: RenewalsStopped
    provenAt: "2027-01-05T04:53:46Z"
    reason: RiskAccepted
    recentOwners:
    - acquired: "2027-01-05T04:53:33Z"
      epoch: 1
      podUid: 9fe06722-5df5-40fa-9dc4-fa7f4c51f4d6
      until: "2027-01-05T04:53:33Z"
    terms:
    - active: "2027-01-05T04:53:56Z"
      began: "2027-01-05T04:53:55Z"
      epoch: 2
      owner: web-b
    - active: "2027-01-05T04:53:39Z"
      began: "2027-01-05T04:53:36Z"
      ended: "2027-01-05T04:53:55Z"
      epoch: 1
      owner: web-a
    validUntil: "2027-01-05T05:08:46Z"
    verdict: RiskAccepted
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2027-01-05T04:53:33Z"
    generation: 1
    name: report
    namespace: team-aee2f75
    resourceVersion: "668"
    uid: ee8bb489-0a6d-437f-93b0-3f56f530a5db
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
      uid: 811c23e9-054f-4f6a-a5fe-387602a6ce30
      verdict: Unproven
    boundarySummary: 0/1
    conditions:
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-05T04:53:41Z"
      message: 'write boundary "report-db": the guard only counts the writes that
        it would refuse: set spec.mode to Enforce once fencedlock status reports it
        as safe'
      observedGeneration: 1
      reason: Observing
      status: "False"
      type: Compliant
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 1 listed; each one exists and refers to this lock
      observedGeneration: 1
      reason: Registered
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2027-01-05T04:53:41Z"
      message: see the Compliant condition
      observedGeneration: 1
      reason: Observing
      status: "False"
      type: BoundaryEnforced
    - lastTransitionTime: "2027-01-05T04:53:41Z"
      message: see the Compliant condition
      observedGeneration: 1
      reason: Observing
      status: "False"
      type: Fenced
    - lastTransitionTime: "2027-01-05T04:53:40Z"
      message: epoch 2 is granted to "web-b"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2027-01-05T04:53:40Z"
      message: '"web-b" is one pod, and none of its containers was restarted since'
      observedGeneration: 1
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    - lastTransitionTime: "2027-01-05T04:53:41Z"
      message: the store of every write boundary answers the operator
      observedGeneration: 1
      reason: StoreAnswers
      status: "True"
      type: Reachable
    - lastTransitionTime: "2027-01-05T04:54:18Z"
      message: '"web-b" has not renewed its Lease since 2027-01-05T04:53:57.006787Z,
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
      since: "2027-01-05T04:53:57Z"
      state: Active
      term:
        acquireTime: "2027-01-05T04:53:57.006787Z"
        leaseTransitions: 1
        leaseUid: 86be4ae6-2ad2-4522-b4b9-881fe1b94200
        podUid: 329201e6-ba07-40cd-8b71-42e3c3aee994
        resourceVersion: "600"
    holderName: web-b
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-b
      since: "2027-01-05T04:53:57Z"
    problems:
    - boundary: report-db
      checkedAt: "2027-01-05T04:53:41Z"
      message: '"looker_aee2f75" may write, and mode Enforce would refuse that. Add
        each to sharedWith, or to the writers if it sends a claim, or revoke its write
        privileges'
      reason: WriterNotListed
    - boundary: report-db
      checkedAt: "2027-01-05T04:53:41Z"
      message: 'mode Observe refuses no writes: set spec.mode to Enforce once fencedlock
        status reports that as safe'
      reason: Observing
    - checkedAt: "2027-01-05T04:54:18Z"
      message: '"web-b" has not renewed its Lease since 2027-01-05T04:53:57.006787Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      reason: RenewalsStopped
    reason: Observing
    recentOwners:
    - acquired: "2027-01-05T04:53:39Z"
      epoch: 1
      podUid: 9fe06722-5df5-40fa-9dc4-fa7f4c51f4d6
      until: "2027-01-05T04:53:39Z"
    terms:
    - active: "2027-01-05T04:53:57Z"
      began: "2027-01-05T04:53:57Z"
      epoch: 2
      owner: web-b
    - active: "2027-01-05T04:53:40Z"
      began: "2027-01-05T04:53:40Z"
      ended: "2027-01-05T04:53:57Z"
      epoch: 1
      owner: web-a
    verdict: Unproven
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2027-01-05T04:53:33Z"
    generation: 1
    name: restored
    namespace: team-aee2f75
    resourceVersion: "680"
    uid: d1861726-ef3b-4d59-95a2-a69d7ab10a94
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
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 'rollout: Block waits until the lock is compliant: no write boundary
        is registered, so a former owner can still corrupt data: create a WriteBoundary
        for each place where this lock''s writes land, and list it in spec.writeBoundaries.
        fencedlock init generates both'
      observedGeneration: 1
      reason: Proving
      status: "False"
      type: Ready
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 'no write boundary is registered, so a former owner can still corrupt
        data: create a WriteBoundary for each place where this lock''s writes land,
        and list it in spec.writeBoundaries. fencedlock init generates both'
      observedGeneration: 1
      reason: NoBoundaryRegistered
      status: "False"
      type: Compliant
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: see the Compliant condition
      observedGeneration: 1
      reason: NoBoundaryRegistered
      status: "False"
      type: BoundaryRegistered
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: see the Compliant condition
      observedGeneration: 1
      reason: NoBoundaryRegistered
      status: "False"
      type: BoundaryEnforced
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: see the Compliant condition
      observedGeneration: 1
      reason: NoBoundaryRegistered
      status: "False"
      type: Fenced
    - lastTransitionTime: "2027-01-05T04:53:53Z"
      message: epoch 1000003 is granted to "web-a"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2027-01-05T04:53:53Z"
      message: '"web-a" is one pod, and none of its containers was restarted since'
      observedGeneration: 1
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    - lastTransitionTime: "2027-01-05T04:54:35Z"
      message: 'no write boundary is registered, so a former owner can still corrupt
        data: create a WriteBoundary for each place where this lock''s writes land,
        and list it in spec.writeBoundaries. fencedlock init generates both'
      observedGeneration: 1
      reason: NoBoundaryRegistered
      status: "True"
      type: Stalled
    - lastTransitionTime: "2027-01-05T04:54:14Z"
      message: '"web-a" has not renewed its Lease since 2027-01-05T04:53:52.946403Z,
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
      since: "2027-01-05T04:53:53Z"
      state: Active
      term:
        acquireTime: "2027-01-05T04:53:52.946403Z"
        leaseTransitions: 0
        leaseUid: 47d9f663-9838-47a2-9a14-1c33c6a95d7d
        podUid: 9fe06722-5df5-40fa-9dc4-fa7f4c51f4d6
        resourceVersion: "537"
    holderName: web-a
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-a
      since: "2027-01-05T04:53:53Z"
    problems:
    - checkedAt: "2027-01-05T04:54:35Z"
      message: 'no write boundary is registered, so a former owner can still corrupt
        data: create a WriteBoundary for each place where this lock''s writes land,
        and list it in spec.writeBoundaries. fencedlock init generates both'
      reason: NoBoundaryRegistered
    - checkedAt: "2027-01-05T04:54:35Z"
      message: '"web-a" has not renewed its Lease since 2027-01-05T04:53:52.946403Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      reason: RenewalsStopped
    reason: NoBoundaryRegistered
    terms:
    - active: "2027-01-05T04:53:53Z"
      began: "2027-01-05T04:53:53Z"
      epoch: 1000003
      owner: web-a
    verdict: Unenforced
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2027-01-05T04:53:33Z"
    generation: 2
    name: runaway
    namespace: team-aee2f75
    resourceVersion: "659"
    uid: afa7ba84-d18b-466b-824c-ecf1d75f51aa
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
        acquireTime: "2027-01-05T04:53:47.839305Z"
        leaseTransitions: 0
        leaseUid: fdc3ac0a-8283-41b8-884b-fcbec9fddd01
        podUid: 9fe06722-5df5-40fa-9dc4-fa7f4c51f4d6
        resourceVersion: "487"
    rollout: Report
  status:
    conditions:
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 2
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 'EfficiencyOnly: two owners at once only duplicate work, so no write
        boundary is needed'
      observedGeneration: 2
      reason: NotRequired
      status: "True"
      type: Compliant
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: an EfficiencyOnly lock needs no write boundary
      observedGeneration: 2
      reason: NotRequired
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: an EfficiencyOnly lock needs no write boundary
      observedGeneration: 2
      reason: NotRequired
      status: "True"
      type: BoundaryEnforced
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: an EfficiencyOnly lock needs no fence
      observedGeneration: 2
      reason: NotRequired
      status: "False"
      type: Fenced
    - lastTransitionTime: "2027-01-05T04:54:02Z"
      message: 'the term of "web-a" is revoked (it loops on a stale plan): epoch 2
        admits no writer. Only a new term gets a grant: stop the owner, or let it
        release Lease "runaway" and acquire it again'
      observedGeneration: 2
      reason: Revoked
      status: "False"
      type: EpochActive
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 2
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2027-01-05T04:53:48Z"
      message: '"web-a" is one pod, and none of its containers was restarted since'
      observedGeneration: 2
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    - lastTransitionTime: "2027-01-05T04:54:08Z"
      message: '"web-a" has not renewed its Lease since 2027-01-05T04:53:47.839305Z,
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
      since: "2027-01-05T04:54:02Z"
    problems:
    - checkedAt: "2027-01-05T04:54:08Z"
      message: 'the term of "web-a" is revoked (it loops on a stale plan): epoch 2
        admits no writer. Only a new term gets a grant: stop the owner, or let it
        release Lease "runaway" and acquire it again'
      reason: Revoked
    - checkedAt: "2027-01-05T04:54:08Z"
      message: '"web-a" has not renewed its Lease since 2027-01-05T04:53:47.839305Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      reason: RenewalsStopped
    reason: NotRequired
    recentOwners:
    - acquired: "2027-01-05T04:53:47Z"
      epoch: 1
      podUid: 9fe06722-5df5-40fa-9dc4-fa7f4c51f4d6
      until: "2027-01-05T04:54:02Z"
    revoked:
      epoch: 2
      holder: web-a
      reason: it loops on a stale plan
      sameHolderSteps: 0
      state: Active
      term:
        acquireTime: "2027-01-05T04:53:47.839305Z"
        leaseTransitions: 0
        leaseUid: fdc3ac0a-8283-41b8-884b-fcbec9fddd01
        podUid: 9fe06722-5df5-40fa-9dc4-fa7f4c51f4d6
        resourceVersion: "487"
    terms:
    - active: "2027-01-05T04:54:02Z"
      began: "2027-01-05T04:54:02Z"
      epoch: 2
    - active: "2027-01-05T04:53:48Z"
      began: "2027-01-05T04:53:48Z"
      ended: "2027-01-05T04:54:02Z"
      epoch: 1
      owner: web-a
    verdict: NotRequired
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2027-01-05T04:53:33Z"
    generation: 1
    name: stock
    namespace: team-aee2f75
    resourceVersion: "671"
    uid: f5e01bee-5936-45b9-92df-d775c9e7d998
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
      uid: c8d53f64-b788-4c1d-b2d8-25db53dfa9ef
      verdict: Proven
    boundarySummary: 1/1
    conditions:
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-05T04:53:49Z"
      message: every write boundary refused a former owner in its last complete proof
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: Compliant
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 1 listed; each one exists and refers to this lock
      observedGeneration: 1
      reason: Registered
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2027-01-05T04:53:49Z"
      message: every write boundary refused a former owner in its last complete proof
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: BoundaryEnforced
    - lastTransitionTime: "2027-01-05T04:53:49Z"
      message: every write boundary is proven, and no limit admits stale writes in
        ordinary operation
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: Fenced
    - lastTransitionTime: "2027-01-05T04:53:59Z"
      message: epoch 2 is granted to "web-b"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2027-01-05T04:53:42Z"
      message: '"web-b" is one pod, and none of its containers was restarted since'
      observedGeneration: 1
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    - lastTransitionTime: "2027-01-05T04:53:48Z"
      message: the store of every write boundary answers the operator
      observedGeneration: 1
      reason: StoreAnswers
      status: "True"
      type: Reachable
    - lastTransitionTime: "2027-01-05T04:54:20Z"
      message: '"web-b" has not renewed its Lease since 2027-01-05T04:53:58.131708Z,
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
      since: "2027-01-05T04:53:59Z"
      state: Active
      term:
        acquireTime: "2027-01-05T04:53:58.131708Z"
        leaseTransitions: 1
        leaseUid: 023004b5-27b5-421e-ae0c-8df0cf44fb71
        podUid: 329201e6-ba07-40cd-8b71-42e3c3aee994
        resourceVersion: "612"
    holderName: web-b
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-b
      since: "2027-01-05T04:53:59Z"
    problems:
    - checkedAt: "2027-01-05T04:54:20Z"
      message: '"web-b" has not renewed its Lease since 2027-01-05T04:53:58.131708Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      reason: RenewalsStopped
    provenAt: "2027-01-05T04:53:48Z"
    reason: AllBoundariesProven
    recentOwners:
    - acquired: "2027-01-05T04:53:41Z"
      epoch: 1
      podUid: 9fe06722-5df5-40fa-9dc4-fa7f4c51f4d6
      until: "2027-01-05T04:53:41Z"
    terms:
    - active: "2027-01-05T04:53:59Z"
      began: "2027-01-05T04:53:59Z"
      epoch: 2
      owner: web-b
    - active: "2027-01-05T04:53:43Z"
      began: "2027-01-05T04:53:42Z"
      ended: "2027-01-05T04:53:59Z"
      epoch: 1
      owner: web-a
    validUntil: "2027-01-05T05:08:48Z"
    verdict: Enforced
- apiVersion: fencedlock.dev/v1alpha1
  kind: FencedLock
  metadata:
    creationTimestamp: "2027-01-05T04:53:33Z"
    generation: 1
    name: web
    namespace: team-aee2f75
    resourceVersion: "670"
    uid: fe1a3cda-3ec2-4fb1-bf0f-894a6bd194fa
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
      uid: e505435d-108f-4ec9-b228-70eaa43c2150
      verdict: Proven
    boundarySummary: 1/1
    conditions:
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 'this generation was evaluated: see the Compliant condition for the
        verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-05T04:53:58Z"
      message: every write boundary refused a former owner in its last complete proof
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: Compliant
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 1 listed; each one exists and refers to this lock
      observedGeneration: 1
      reason: Registered
      status: "True"
      type: BoundaryRegistered
    - lastTransitionTime: "2027-01-05T04:53:58Z"
      message: every write boundary refused a former owner in its last complete proof
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: BoundaryEnforced
    - lastTransitionTime: "2027-01-05T04:53:58Z"
      message: every write boundary is proven, and no limit admits stale writes in
        ordinary operation
      observedGeneration: 1
      reason: AllBoundariesProven
      status: "True"
      type: Fenced
    - lastTransitionTime: "2027-01-05T04:54:00Z"
      message: epoch 2 is granted to "web-b"
      observedGeneration: 1
      reason: Active
      status: "True"
      type: EpochActive
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: no higher epoch than status.epoch is known
      observedGeneration: 1
      reason: NeverWentBack
      status: "True"
      type: EpochMonotonic
    - lastTransitionTime: "2027-01-05T04:53:45Z"
      message: '"web-b" is one pod, and none of its containers was restarted since'
      observedGeneration: 1
      reason: OneProcess
      status: "True"
      type: OwnerUnique
    - lastTransitionTime: "2027-01-05T04:54:20Z"
      message: '"web-b" has not renewed its Lease since 2027-01-05T04:53:59.723159Z,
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
      since: "2027-01-05T04:54:00Z"
      state: Active
      term:
        acquireTime: "2027-01-05T04:53:59.723159Z"
        leaseTransitions: 1
        leaseUid: ca24d660-6598-42d5-887b-cf6662efe58b
        podUid: 329201e6-ba07-40cd-8b71-42e3c3aee994
        resourceVersion: "634"
    holderName: web-b
    observedGeneration: 1
    owner:
      grant: Active
      holder: web-b
      since: "2027-01-05T04:54:00Z"
    problems:
    - checkedAt: "2027-01-05T04:54:20Z"
      message: '"web-b" has not renewed its Lease since 2027-01-05T04:53:59.723159Z,
        so it has probably ended or stalled. It keeps its grant until another candidate
        takes over: check that one is running'
      reason: RenewalsStopped
    provenAt: "2027-01-05T04:53:58Z"
    reason: AllBoundariesProven
    recentOwners:
    - acquired: "2027-01-05T04:53:44Z"
      epoch: 1
      podUid: 9fe06722-5df5-40fa-9dc4-fa7f4c51f4d6
      until: "2027-01-05T04:53:44Z"
    terms:
    - active: "2027-01-05T04:54:00Z"
      began: "2027-01-05T04:54:00Z"
      epoch: 2
      owner: web-b
    - active: "2027-01-05T04:53:46Z"
      began: "2027-01-05T04:53:45Z"
      ended: "2027-01-05T04:54:00Z"
      epoch: 1
      owner: web-a
    validUntil: "2027-01-05T05:08:58Z"
    verdict: Enforced
- apiVersion: fencedlock.dev/v1alpha1
  kind: WriteBoundary
  metadata:
    creationTimestamp: "2027-01-05T04:53:33Z"
    generation: 1
    name: batch-objects
    namespace: team-aee2f75
    resourceVersion: "648"
    uid: 1c2fa16b-a899-4552-aba6-10f9b8921c56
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
    checkedAt: "2027-01-05T04:53:52Z"
    conditions:
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 'every probe passed, with limits that are accepted until 2099-01-01T00:00:00Z:
        CreateNotFenced (creating the object is not fenced), WritesNotCovered (the
        worker''s permissions are unknown: no owner''s pod is known, and no ServiceAccount
        may both renew the Lease and write a target. Run the…)'
      observedGeneration: 1
      reason: RiskAccepted
      status: "False"
      type: Proven
    - lastTransitionTime: "2027-01-05T04:53:50Z"
      message: 'the guard is installed and unchanged; 1 object; outside a cluster
        only the configured API server was tested; trusted as administrators: Group
        "system:masters"; trusted as components of the cluster: User "system:kube-controller-manager"'
      observedGeneration: 1
      reason: Installed
      status: "True"
      type: GuardInstalled
    - lastTransitionTime: "2027-01-05T04:53:50Z"
      message: the fence is at epoch 2 of the lock's owner
      observedGeneration: 1
      reason: Active
      status: "True"
      type: Activated
    - lastTransitionTime: "2027-01-05T04:53:50Z"
      message: no bypass of the guard was found, other than accepted ones
      observedGeneration: 1
      reason: NoWayAround
      status: "True"
      type: BypassFree
    - lastTransitionTime: "2027-01-05T04:53:50Z"
      message: an activation counts only once it is on disk
      observedGeneration: 1
      reason: Durable
      status: "True"
      type: FenceDurable
    - lastTransitionTime: "2027-01-05T04:53:35Z"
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
      activatedAt: "2027-01-05T04:54:01Z"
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
      provenAt: "2027-01-05T04:53:50Z"
      server: policies 141a9601bfd56e09
    reason: RiskAccepted
    verdict: RiskAccepted
- apiVersion: fencedlock.dev/v1alpha1
  kind: WriteBoundary
  metadata:
    creationTimestamp: "2027-01-05T04:53:33Z"
    generation: 1
    name: import-db
    namespace: team-aee2f75
    resourceVersion: "592"
    uid: cfcbf5d1-5d20-446d-993a-ac3232269e8e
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
      - app_aee2f75
    type: Postgres
  status:
    checkedAt: "2027-01-05T04:53:38Z"
    conditions:
    - lastTransitionTime: "2027-01-05T04:53:34Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-05T04:53:49Z"
      message: 'the last proof passed: former owners were refused, and the current
        owner was accepted'
      observedGeneration: 1
      reason: AllProbesPassed
      status: "True"
      type: Proven
    - lastTransitionTime: "2027-01-05T04:53:46Z"
      message: the guard is installed and unchanged
      observedGeneration: 1
      reason: Installed
      status: "True"
      type: GuardInstalled
    - lastTransitionTime: "2027-01-05T04:53:46Z"
      message: the fence is at epoch 2 of the lock's owner
      observedGeneration: 1
      reason: Active
      status: "True"
      type: Activated
    - lastTransitionTime: "2027-01-05T04:53:46Z"
      message: no bypass of the guard was found, other than accepted ones
      observedGeneration: 1
      reason: NoWayAround
      status: "True"
      type: BypassFree
    - lastTransitionTime: "2027-01-05T04:53:46Z"
      message: an activation counts only once it is on disk
      observedGeneration: 1
      reason: Durable
      status: "True"
      type: FenceDurable
    - lastTransitionTime: "2027-01-05T04:53:38Z"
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
        - public.stock (lock team-aee2f75/stock)
      harmless:
        count: 1
        names:
        - public.reports
      scope: PostgreSQL database "aee2f75"
      writers:
      - app_aee2f75
    fence:
      activatedAt: "2027-01-05T04:53:56Z"
      epoch: 2
      generation: 1
      holder: web-b
    guardCounter: 0
    mode: Enforce
    observedGeneration: 1
    proof:
      contract: AfterActivation
      generation: 1
      guard: sha256:34d41ddefd6713fa8ae381327605c9b7ee50d68bdf36a6dfa5177b8e002fdf33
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
      provenAt: "2027-01-05T04:53:46Z"
      server: system 7727182128618763516, timeline 00000001, database 16389, fence
        16561 b16110ac-e670-4c0e-9f16-01c31d09f73e, tables 090f1cad38c258d3
    reason: AllProbesPassed
    replication:
      server: system 7727182128618763516, timeline 00000001
    verdict: Proven
- apiVersion: fencedlock.dev/v1alpha1
  kind: WriteBoundary
  metadata:
    creationTimestamp: "2027-01-05T04:53:33Z"
    generation: 1
    name: provider
    namespace: team-aee2f75
    resourceVersion: "538"
    uid: 4d32c21b-b292-4875-960e-463b4473d7e6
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
    - lastTransitionTime: "2027-01-05T04:53:34Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-05T04:53:34Z"
      message: 'payments.example/charges cannot refuse a former owner. payments-oncall
        accepts that until 2099-01-01T00:00:00Z: the provider has no fencing'
      observedGeneration: 1
      reason: RiskAccepted
      status: "False"
      type: Proven
    - lastTransitionTime: "2027-01-05T04:53:34Z"
      message: payments-oncall accepts the risk until 2099-01-01T00:00:00Z
      observedGeneration: 1
      reason: RiskAccepted
      status: "True"
      type: AcceptanceLasts
    - lastTransitionTime: "2027-01-05T04:53:53Z"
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
    creationTimestamp: "2027-01-05T04:53:33Z"
    generation: 1
    name: report-db
    namespace: team-aee2f75
    resourceVersion: "609"
    uid: 811c23e9-054f-4f6a-a5fe-387602a6ce30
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
      - app_aee2f75
    type: Postgres
  status:
    checkedAt: "2027-01-05T04:53:41Z"
    conditions:
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-05T04:53:41Z"
      message: 'the guard only counts the writes that it would refuse: set spec.mode
        to Enforce once fencedlock status reports it as safe'
      observedGeneration: 1
      reason: Observing
      status: "False"
      type: Proven
    - lastTransitionTime: "2027-01-05T04:53:41Z"
      message: the guard is installed, and refuses no writes in mode Observe
      observedGeneration: 1
      reason: Installed
      status: "True"
      type: GuardInstalled
    - lastTransitionTime: "2027-01-05T04:53:58Z"
      message: the fence is at epoch 2 of the lock's owner
      observedGeneration: 1
      reason: Active
      status: "True"
      type: Activated
    - lastTransitionTime: "2027-01-05T04:53:41Z"
      message: no bypass of the guard was found, other than accepted ones
      observedGeneration: 1
      reason: NoWayAround
      status: "True"
      type: BypassFree
    - lastTransitionTime: "2027-01-05T04:53:41Z"
      message: an activation counts only once it is on disk
      observedGeneration: 1
      reason: Durable
      status: "True"
      type: FenceDurable
    - lastTransitionTime: "2027-01-05T04:53:40Z"
      message: the store answers the operator
      observedGeneration: 1
      reason: StoreAnswers
      status: "True"
      type: Reachable
    - lastTransitionTime: "2027-01-05T04:53:41Z"
      message: '"looker_aee2f75" may write, and mode Enforce would refuse that. Add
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
        - public.bookings (lock team-aee2f75/import)
        - public.charges (lock team-aee2f75/import)
        - public.stock (lock team-aee2f75/stock)
      scope: PostgreSQL database "aee2f75"
      writers:
      - app_aee2f75
    fence:
      activatedAt: "2027-01-05T04:53:58Z"
      epoch: 2
      generation: 1
      holder: web-b
    guardCounter: 0
    mode: Observe
    observed:
      countedAt: "2027-01-05T04:53:35Z"
      wouldRefuse: 0
    observedGeneration: 1
    problems:
    - checkedAt: "2027-01-05T04:53:41Z"
      message: '"looker_aee2f75" may write, and mode Enforce would refuse that. Add
        each to sharedWith, or to the writers if it sends a claim, or revoke its write
        privileges'
      reason: WriterNotListed
    - checkedAt: "2027-01-05T04:53:41Z"
      message: 'mode Observe refuses no writes: set spec.mode to Enforce once fencedlock
        status reports that as safe'
      reason: Observing
    reason: Observing
    replication:
      server: system 7727182128618763516, timeline 00000001
    unlistedWriters:
      count: 1
      names:
      - looker_aee2f75
    verdict: Unproven
- apiVersion: fencedlock.dev/v1alpha1
  kind: WriteBoundary
  metadata:
    creationTimestamp: "2027-01-05T04:53:33Z"
    generation: 1
    name: stock-db
    namespace: team-aee2f75
    resourceVersion: "629"
    uid: c8d53f64-b788-4c1d-b2d8-25db53dfa9ef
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
        role: operator_aee2f75
      tables:
      - name: stock
        schema: public
      writerRoles:
      - app_aee2f75
    type: Postgres
  status:
    checkedAt: "2027-01-05T04:53:35Z"
    conditions:
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-05T04:53:48Z"
      message: 'the last proof passed: former owners were refused, and the current
        owner was accepted'
      observedGeneration: 1
      reason: AllProbesPassed
      status: "True"
      type: Proven
    - lastTransitionTime: "2027-01-05T04:53:48Z"
      message: the guard is installed and unchanged
      observedGeneration: 1
      reason: Installed
      status: "True"
      type: GuardInstalled
    - lastTransitionTime: "2027-01-05T04:53:48Z"
      message: the fence is at epoch 2 of the lock's owner
      observedGeneration: 1
      reason: Active
      status: "True"
      type: Activated
    - lastTransitionTime: "2027-01-05T04:53:48Z"
      message: no bypass of the guard was found, other than accepted ones
      observedGeneration: 1
      reason: NoWayAround
      status: "True"
      type: BypassFree
    - lastTransitionTime: "2027-01-05T04:53:48Z"
      message: an activation counts only once it is on disk
      observedGeneration: 1
      reason: Durable
      status: "True"
      type: FenceDurable
    - lastTransitionTime: "2027-01-05T04:53:48Z"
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
        - operator_aee2f75
      guarded:
        count: 1
        names:
        - public.stock
      guardedByOtherLocks:
        count: 2
        names:
        - public.bookings (lock team-aee2f75/import)
        - public.charges (lock team-aee2f75/import)
      harmless:
        count: 1
        names:
        - public.reports
      scope: PostgreSQL database "aee2f75"
      writers:
      - app_aee2f75
    fence:
      activatedAt: "2027-01-05T04:53:59Z"
      epoch: 2
      generation: 1
      holder: web-b
    guardCounter: 0
    mode: Enforce
    observedGeneration: 1
    proof:
      contract: AfterActivation
      generation: 1
      guard: sha256:e12699a43883e364ac0b932216b24a4e18fa3402d188b7f61ce3af331b1a8096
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
      provenAt: "2027-01-05T04:53:48Z"
      server: system 7727182128618763516, timeline 00000001, database 16389, fence
        16471 aa15a453-0226-4366-8ec3-0b6ce183da3f, tables f4e8cbbf01037f5c
    reason: AllProbesPassed
    replication:
      server: system 7727182128618763516, timeline 00000001
    verdict: Proven
- apiVersion: fencedlock.dev/v1alpha1
  kind: WriteBoundary
  metadata:
    creationTimestamp: "2027-01-05T04:53:33Z"
    generation: 1
    name: web-objects
    namespace: team-aee2f75
    resourceVersion: "641"
    uid: e505435d-108f-4ec9-b228-70eaa43c2150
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
    checkedAt: "2027-01-05T04:53:48Z"
    conditions:
    - lastTransitionTime: "2027-01-05T04:53:35Z"
      message: 'this generation was evaluated: see the Proven condition for the verdict'
      observedGeneration: 1
      reason: Evaluated
      status: "True"
      type: Ready
    - lastTransitionTime: "2027-01-05T04:53:58Z"
      message: 'the last proof passed: former owners were refused, and the current
        owner was accepted'
      observedGeneration: 1
      reason: AllProbesPassed
      status: "True"
      type: Proven
    - lastTransitionTime: "2027-01-05T04:53:47Z"
      message: 'the guard is installed and unchanged; 1 object; missing, and fenced
        when it is created: configmaps "later"; outside a cluster only the configured
        API server was tested; trusted as administrators: Group "system:masters";
        trusted as components of the cluster: User "system:kube-controller-manager"'
      observedGeneration: 1
      reason: Installed
      status: "True"
      type: GuardInstalled
    - lastTransitionTime: "2027-01-05T04:53:47Z"
      message: the fence is at epoch 2 of the lock's owner
      observedGeneration: 1
      reason: Active
      status: "True"
      type: Activated
    - lastTransitionTime: "2027-01-05T04:53:47Z"
      message: no bypass of the guard was found, other than accepted ones
      observedGeneration: 1
      reason: NoWayAround
      status: "True"
      type: BypassFree
    - lastTransitionTime: "2027-01-05T04:53:47Z"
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
      - team-aee2f75/worker
    fence:
      activatedAt: "2027-01-05T04:54:00Z"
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
      provenAt: "2027-01-05T04:53:58Z"
      server: policies 141a9601bfd56e09
    reason: AllProbesPassed
    verdict: Proven
kind: List
metadata:
  resourceVersion: ""
