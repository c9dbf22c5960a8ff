// Package gitops runs the health checks in docs/gitops with the interpreters of Argo CD and Flux, on statuses that
// released operators wrote, and on variations of them.
package gitops

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cel.dev/cel-go/cel"
	lua "github.com/yuin/gopher-lua"
	"sigs.k8s.io/yaml"
)

type object = map[string]any

// Argo CD's names. Flux calls them Current, InProgress and Failed.
const (
	healthy     = "Healthy"
	progressing = "Progressing"
	degraded    = "Degraded"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string, into any) {
	t.Helper()
	text, err := os.ReadFile(path)
	check(t, err)
	check(t, yaml.Unmarshal(text, into))
}

func toLua(state *lua.LState, value any) lua.LValue {
	switch value := value.(type) {
	case bool:
		return lua.LBool(value)
	case float64:
		return lua.LNumber(value)
	case string:
		return lua.LString(value)
	case []any:
		table := state.NewTable()
		for _, item := range value {
			table.Append(toLua(state, item))
		}
		return table
	case object:
		table := state.NewTable()
		for key, item := range value {
			table.RawSetString(key, toLua(state, item))
		}
		return table
	}
	return lua.LNil
}

// argo returns the health and the message. Like Argo CD, it gives the script no string library.
func argo(t *testing.T, resource object) (string, string) {
	var configMap struct{ Data map[string]string }
	read(t, "../../docs/gitops/argocd-cm.yaml", &configMap)
	state := lua.NewState(lua.Options{SkipOpenLibs: true})
	defer state.Close()
	for _, open := range []lua.LGFunction{lua.OpenPackage, lua.OpenBase, lua.OpenTable, lua.OpenOs} {
		check(t, state.CallByParam(lua.P{Fn: state.NewFunction(open), Protect: true}))
	}
	state.SetGlobal("obj", toLua(state, resource))
	check(t, state.DoString(configMap.Data[fmt.Sprint("resource.customizations.health.fencedlock.dev_", resource["kind"])]))
	result := state.CheckTable(-1)
	return result.RawGetString("status").String(), result.RawGetString("message").String()
}

// flux evaluates the expressions in the order, and with the options, of Flux's kustomize-controller.
func flux(t *testing.T, resource object) string {
	var kustomization struct {
		Spec struct{ HealthCheckExprs []map[string]string }
	}
	read(t, "../../docs/gitops/flux.yaml", &kustomization)
	observed, isSet := resource["status"].(object)["observedGeneration"]
	if isSet && observed != resource["metadata"].(object)["generation"] {
		return progressing
	}
	environment, err := cel.NewEnv(cel.HomogeneousAggregateLiterals(), cel.CrossTypeNumericComparisons(true), cel.OptionalTypes())
	check(t, err)
	for _, expressions := range kustomization.Spec.HealthCheckExprs {
		if expressions["kind"] != resource["kind"] || expressions["apiVersion"] != resource["apiVersion"] {
			continue
		}
		for _, step := range [][2]string{{"inProgress", progressing}, {"failed", degraded}, {"current", healthy}} {
			tree, issues := environment.Parse(expressions[step[0]])
			check(t, issues.Err())
			program, err := environment.Program(tree, cel.EvalOptions(cel.OptOptimize))
			check(t, err)
			value, _, err := program.Eval(resource)
			check(t, err)
			if value.Value().(bool) {
				return step[1]
			}
		}
	}
	return progressing
}

func expect(t *testing.T, resource object, expected string) {
	t.Helper()
	if health, message := argo(t, resource); health != expected || message == "" {
		t.Errorf("Argo CD: expected %s, got %s: %s", expected, health, message)
	}
	if health := flux(t, resource); health != expected {
		t.Errorf("Flux: expected %s, got %s", expected, health)
	}
}

// stored returns the locks and boundaries in a file of tests/compat.
func stored(t *testing.T, path string) (resources []object) {
	var list struct{ Items []object }
	read(t, path, &list)
	for _, item := range list.Items {
		if item["apiVersion"] == "fencedlock.dev/v1alpha1" {
			resources = append(resources, item)
		}
	}
	return resources
}

// merge applies a JSON merge patch.
func merge(target, patch object) {
	for key, value := range patch {
		inner, isObject := value.(object)
		existing, exists := target[key].(object)
		switch {
		case value == nil:
			delete(target, key)
		case isObject && exists:
			merge(existing, inner)
		default:
			target[key] = value
		}
	}
}

// lastRelease returns the name of the newest folder of stored state.
func lastRelease(t *testing.T) string {
	text, err := os.ReadFile("../compat/releases.txt")
	check(t, err)
	releases := strings.Fields(string(text))
	return releases[len(releases)-1]
}

// variation patches a stored object that is Enforced, or Proven in PostgreSQL by a guard that enforces.
func variation(t *testing.T, kind, patch string) object {
	var changes object
	check(t, yaml.Unmarshal([]byte("{"+patch+"}"), &changes))
	for _, resource := range stored(t, filepath.Join("../compat", lastRelease(t), "locks.yaml")) {
		spec, verdict := resource["spec"].(object), resource["status"].(object)["verdict"]
		isProven := verdict == "Proven" && spec["type"] == "Postgres" && spec["mode"] == "Enforce"
		if resource["kind"] == kind && (verdict == "Enforced" || isProven) {
			// A stored verdict would expire one day.
			delete(resource["status"].(object), "validUntil")
			merge(resource, changes)
			return resource
		}
	}
	t.Fatalf("no protected %s is stored", kind)
	return nil
}

func TestStatusesOfEveryRelease(t *testing.T) {
	byReason := map[any]string{
		"AllBoundariesProven": healthy, "AllProbesPassed": healthy, "NotRequired": healthy, "RiskAccepted": healthy,
		"CannotEnforce": degraded, "NoBoundaryRegistered": degraded, "TokenNotOrdered": degraded, "Inconclusive": degraded,
		"Observing": healthy,
	}
	seen := map[any]bool{}
	for _, pattern := range []string{"../compat/*/locks.yaml", "../compat/*/demo/objects.yaml"} {
		paths, err := filepath.Glob(pattern)
		check(t, err)
		for _, path := range paths {
			for _, resource := range stored(t, path) {
				status := resource["status"].(object)
				// A stored verdict would expire one day.
				delete(status, "validUntil")
				seen[status["reason"]] = true
				t.Run(fmt.Sprint(path, " ", resource["kind"], " ", resource["metadata"].(object)["name"]), func(t *testing.T) {
					expect(t, resource, byReason[status["reason"]])
				})
			}
		}
	}
	if len(seen) < len(byReason) {
		t.Errorf("only these reasons are stored: %v", seen)
	}
}

const (
	unreachable = `conditions: [{type: Reachable, status: "False"}]`
	observed    = `{name: a, mode: Observe, verdict: Unproven}`
	// The status that the CRD gives a new object.
	unseen = `verdict: null, reason: null, observedGeneration: null, conditions: [{type: Ready, status: Unknown}]`
)

func TestLocks(t *testing.T) {
	for _, c := range [][2]string{
		{healthy, `status: {validUntil: "9999-01-01T00:00:00Z"}`},
		{progressing, `status: {` + unseen + `}`},
		{progressing, `metadata: {generation: 99}`},
		{progressing, `metadata: {generation: 99}, status: {verdict: Violated}`},
		{degraded, `status: {verdict: Violated, reason: BoundaryViolated}`},
		{degraded, `status: {verdict: Invalid, reason: LeaseShared, boundaries: [` + observed + `]}`},
		{degraded, `status: {` + unreachable + `}`},
		{degraded, `status: {owner: {grant: Blocked}}`},
		{healthy, `status: {owner: null}`},
		{healthy, `status: {verdict: NotRequired, owner: {grant: Blocked}, ` + unreachable + `}`},
		{degraded, `status: {verdict: Unproven, reason: ProofExpired}`},
		{degraded, `status: {verdict: Unproven, reason: OperatorUninstalled, boundaries: null}`},
		{degraded, `status: {verdict: Unproven, reason: AReasonOfALaterVersion}`},
		{progressing, `status: {verdict: Unproven, reason: ProofPending}`},
		{progressing, `status: {verdict: Unproven, reason: Draining}`},
		{progressing, `status: {verdict: Unproven, reason: NotActivated}`},
		{degraded, `status: {verdict: Unproven, reason: NotActivated, owner: {grant: Blocked}}`},
		{progressing, `status: {verdict: Unenforced, reason: BoundaryMissing, boundaries: [{name: a}]}`},
		{degraded, `status: {verdict: Unenforced, reason: BoundaryMissing, conditions: [{type: Stalled, status: "True"}]}`},
		{degraded, `status: {verdict: Unenforced, reason: CannotEnforce, boundaries: [` + observed + `]}`},
		{healthy, `status: {verdict: Unproven, reason: NoClaimSeen}`},
		{healthy, `status: {verdict: Unproven, reason: Observing, boundaries: [` + observed + `, {name: b, verdict: Proven}]}`},
		{healthy, `status: {verdict: Unproven, reason: Inconclusive, boundaries: [` + observed + `], ` + unreachable + `}`},
		{degraded, `status: {verdict: Unproven, reason: Observing, boundaries: [` + observed + `, {name: b, mode: Enforce, verdict: Unproven}]}`},
		{healthy, `spec: {rollout: Block}`},
		{progressing, `spec: {rollout: Block}, status: {verdict: Unproven, reason: Observing, boundaries: [` + observed + `]}`},
		{progressing, `spec: {rollout: Block}, status: {verdict: Unproven, reason: NoClaimSeen}`},
	} {
		t.Run(c[1], func(t *testing.T) { expect(t, variation(t, "FencedLock", c[1]), c[0]) })
	}
}

func TestBoundaries(t *testing.T) {
	for _, c := range [][2]string{
		{progressing, `status: {` + unseen + `}`},
		{progressing, `metadata: {generation: 99}`},
		{degraded, `status: {verdict: Violated, reason: GuardAltered}`},
		{degraded, `spec: {mode: Observe}, status: {verdict: Invalid, reason: TargetShared}`},
		{degraded, `status: {` + unreachable + `}`},
		{degraded, `status: {verdict: Unproven, reason: Inconclusive}`},
		{healthy, `spec: {mode: Observe}, status: {verdict: Unproven, reason: Observing}`},
		{healthy, `spec: {mode: null}, status: {verdict: Unproven, reason: ProofPending}`},
		{degraded, `spec: {mode: null, postgres: {conditionalUpdate: {}}}, status: {verdict: Unproven, reason: LimitNotAccepted}`},
		{progressing, `spec: {mode: null, postgres: {conditionalUpdate: {}}}, status: {verdict: Unproven, reason: ProofPending}`},
		{degraded, `spec: {mode: null, type: External, postgres: null}, status: {verdict: Unproven, reason: OperatorUninstalled}`},
		{progressing, `status: {verdict: Unproven, reason: ProofVoid}`},
		{healthy, `status: {verdict: Unproven, reason: LockNotFound, fence: null}`},
		{degraded, `status: {verdict: Unproven, reason: LockNotFound, fence: {epoch: 1}}`},
		{healthy, `status: {verdict: Unproven, reason: NoClaimSeen}`},
		{degraded, `status: {verdict: Unproven, reason: NoClaimSeen, lastClaimAt: "2026-01-01T00:00:00Z"}`},
	} {
		t.Run(c[1], func(t *testing.T) { expect(t, variation(t, "WriteBoundary", c[1]), c[0]) })
	}
}

// Flux's expressions have no clock.
func TestArgoNoticesAnExpiredVerdict(t *testing.T) {
	health, message := argo(t, variation(t, "FencedLock", `status: {validUntil: "2001-01-01T00:00:00Z"}`))
	if health != degraded || !strings.Contains(message, "fencedlock check") {
		t.Errorf("got %s: %s", health, message)
	}
}

func TestArgoEndsATrialAfterFourteenDaysButNotTheSyncThatEnforces(t *testing.T) {
	for _, c := range []struct {
		days           int
		spec, expected string
	}{
		{13, `spec: {mode: Observe}`, healthy},
		{15, `spec: {mode: Observe}`, degraded},
		{15, `spec: {mode: Enforce}, metadata: {generation: 99}`, progressing},
	} {
		since := time.Now().UTC().AddDate(0, 0, -c.days).Format(time.RFC3339)
		patch := fmt.Sprintf(`%s, status: {verdict: Unproven, reason: Observing, observingSince: %q}`, c.spec, since)

		if health, message := argo(t, variation(t, "WriteBoundary", patch)); health != c.expected {
			t.Errorf("%s: expected %s, got %s: %s", patch, c.expected, health, message)
		}
	}
}
