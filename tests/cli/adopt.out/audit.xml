<?xml version="1.0" encoding="UTF-8"?>
<testsuites name="fencedlock" tests="4" skipped="0" failures="3" errors="0">
    <testsuite name="fencedlock audit" tests="4" skipped="0" errors="0" failures="3">
        <testcase name="CronJob shop/old-report" classname="fencedlock">
            <failure message="the suppression of unfenced-singleton expired on 2026-07-01T00:00:00Z (&quot;goes with the old site&quot;): fix the finding, or renew the suppression if its reason still applies" type="suppression-expired">warning[suppression-expired] at deploy/web.yaml:51
the suppression of unfenced-singleton expired on 2026-07-01T00:00:00Z (&quot;goes with the old site&quot;): fix the finding, or renew the suppression if its reason still applies</failure>
            <system-out>info[unfenced-singleton] at deploy/web.yaml:51
concurrencyPolicy: Forbid lets one Job run at a time. This is an implicit lock that Kubernetes does not fence: a pod on an unreachable node keeps running while the next Job starts, and a retried pod can overlap with its predecessor. If concurrent instances would corrupt data, use a Lease and declare it (--scaffold generates the manifest)</system-out>
        </testcase>
        <testcase name="Deployment shop/web" classname="fencedlock">
            <failure message="container &quot;manager&quot;: renew deadline 14s + retry period 2s is 16s, and the lease lasts 15s: another candidate may take over before this one steps down. Reduce the sum to well below the lease duration. That makes an overlap rare; only a write boundary makes it harmless" type="lease-timing-without-margin">warning[lease-timing-without-margin] at deploy/web.yaml:19
container &quot;manager&quot;: renew deadline 14s + retry period 2s is 16s, and the lease lasts 15s: another candidate may take over before this one steps down. Reduce the sum to well below the lease duration. That makes an overlap rare; only a write boundary makes it harmless

warning[unclassified-leader-election] at deploy/web.yaml:19
container &quot;manager&quot; elects a leader on Lease shop/web-controller (flag --leader-elect), and no FencedLock declares it. Leader election does not stop a former leader. Declare the lock and choose its class. If it is critical, fence its API writes with a WriteBoundary of type ServiceAccount (fencedlock init generates both)</failure>
        </testcase>
        <testcase name="FencedLock shop/ledger" classname="fencedlock">
            <failure message="no write boundary is registered, so a former owner can still corrupt data: create a WriteBoundary for each place where this lock&apos;s writes land, and list it in spec.writeBoundaries. fencedlock init generates both" type="critical-lock-without-boundary">error[critical-lock-without-boundary] at deploy/locks.yaml:1
no write boundary is registered, so a former owner can still corrupt data: create a WriteBoundary for each place where this lock&apos;s writes land, and list it in spec.writeBoundaries. fencedlock init generates both

warning[critical-lock-without-purpose] at deploy/locks.yaml:1
spec.purpose is not set: describe in one sentence, for the on-call engineer, what two owners would corrupt</failure>
        </testcase>
        <testcase name="StatefulSet shop/queue" classname="fencedlock">
            <system-out>info[unfenced-singleton] at deploy/list.json:3
a StatefulSet with one replica runs a single pod. This is an implicit lock that Kubernetes does not fence: a pod that is force-deleted, or whose node reconnects, keeps running alongside its replacement. If concurrent instances would corrupt data, use a Lease and declare it (--scaffold generates the manifest)

info[unfenced-singleton] at deploy/list.json:3
ReadWriteOncePod lets one pod use the volume. This is an implicit lock that Kubernetes does not fence: it keeps a second pod off the volume, but does not stop the first pod&apos;s requests to other systems. If concurrent instances would corrupt data, use a Lease and declare it (--scaffold generates the manifest)</system-out>
        </testcase>
    </testsuite>
</testsuites>
