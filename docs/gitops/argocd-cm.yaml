# Health checks for Argo CD. Merge these two keys into the ConfigMap argocd-cm.
data:
  resource.customizations.health.fencedlock.dev_FencedLock: |
    local status = obj.status or {}
    local conditions = {}
    for _, condition in ipairs(status.conditions or {}) do
      conditions[condition.type] = condition
    end
    local function is(name, value)
      return conditions[name] ~= nil and conditions[name].status == value
    end
    local function result(health, name)
      local condition = conditions[name] or {}
      local reason = condition.reason or status.reason or ""
      return {status = health, message = status.verdict .. " (" .. reason .. "): " .. (condition.message or "")}
    end

    if status.verdict == nil or status.observedGeneration ~= obj.metadata.generation then
      return {status = "Progressing", message = "Waiting for the operator. If this lasts, run: fencedlock check"}
    end
    if status.verdict == "NotRequired" then
      return result("Healthy", "Compliant")
    end
    if status.verdict == "Violated" or status.verdict == "Invalid" or is("Stalled", "True") then
      return result("Degraded", "Compliant")
    end
    if status.owner ~= nil and status.owner.grant == "Blocked" then
      return result("Degraded", "EpochActive")
    end
    if status.verdict == "Enforced" or status.verdict == "RiskAccepted" then
      if status.validUntil ~= nil and os ~= nil and status.validUntil < os.date("!%Y-%m-%dT%H:%M:%SZ") then
        return {status = "Degraded", message = "The verdict expired at " .. status.validUntil .. ". Run: fencedlock check"}
      end
      if is("Reachable", "False") then
        return result("Degraded", "Reachable")
      end
      return result("Healthy", "Compliant")
    end

    -- A trial in mode Observe ends with a commit, and the first claim needs a worker. Neither may hold up the sync.
    local observes, othersPass = status.reason == "Observing", true
    for _, boundary in ipairs(status.boundaries or {}) do
      if boundary.mode == "Observe" then
        observes = true
      elseif boundary.mode == "Enforce" and boundary.verdict ~= "Proven" and boundary.verdict ~= "RiskAccepted" then
        othersPass = false
      end
    end
    if status.verdict == "Unproven" and ((observes and othersPass) or status.reason == "NoClaimSeen") then
      return result(obj.spec.rollout == "Block" and "Progressing" or "Healthy", "Compliant")
    end
    local waits = {BoundaryMissing = true, Draining = true, NotActivated = true, ProofPending = true, ProofVoid = true}
    return result(waits[status.reason] and "Progressing" or "Degraded", "Compliant")
  resource.customizations.health.fencedlock.dev_WriteBoundary: |
    local status = obj.status or {}
    local conditions = {}
    for _, condition in ipairs(status.conditions or {}) do
      conditions[condition.type] = condition
    end
    local function result(health, name)
      local condition = conditions[name] or {}
      local reason = condition.reason or status.reason or ""
      return {status = health, message = status.verdict .. " (" .. reason .. "): " .. (condition.message or "")}
    end

    if status.verdict == nil or status.observedGeneration ~= obj.metadata.generation then
      return {status = "Progressing", message = "Waiting for the operator. If this lasts, run: fencedlock check"}
    end
    if status.verdict == "Proven" or status.verdict == "RiskAccepted" then
      if conditions.Reachable ~= nil and conditions.Reachable.status == "False" then
        return result("Degraded", "Reachable")
      end
      return result("Healthy", "Proven")
    end
    if status.verdict ~= "Unproven" then
      return result("Degraded", "Proven")
    end

    -- A forgotten trial must not stay green. The commit that ends it changes the generation, so this never fails that sync.
    if status.observingSince ~= nil and os ~= nil and status.observingSince < os.date("!%Y-%m-%dT%H:%M:%SZ", os.time() - 14 * 86400) then
      return {status = "Degraded", message = "Mode Observe has refused no write since " .. status.observingSince .. ". Set spec.mode to Enforce"}
    end

    -- These promise nothing yet, and wait for a commit, the lock or a worker. None may hold up the sync.
    local hasMode = obj.spec.type ~= "External" and (obj.spec.postgres or {}).conditionalUpdate == nil
    if (hasMode and obj.spec.mode ~= "Enforce")
      or (status.reason == "LockNotFound" and status.fence == nil)
      or (status.reason == "NoClaimSeen" and status.lastClaimAt == nil) then
      return result("Healthy", "Proven")
    end
    local waits = {Draining = true, NotActivated = true, ProofPending = true, ProofVoid = true}
    return result(waits[status.reason] and "Progressing" or "Degraded", "Proven")
