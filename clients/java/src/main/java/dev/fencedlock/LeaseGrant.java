package dev.fencedlock;

import io.fabric8.kubernetes.api.model.GenericKubernetesResource;
import io.fabric8.kubernetes.api.model.coordination.v1.Lease;
import io.fabric8.kubernetes.api.model.coordination.v1.LeaseSpec;
import io.fabric8.kubernetes.client.KubernetesClient;
import io.fabric8.kubernetes.client.KubernetesClientException;
import io.fabric8.kubernetes.client.dsl.Resource;
import io.fabric8.kubernetes.client.dsl.base.ResourceDefinitionContext;
import java.time.Instant;
import java.time.OffsetDateTime;
import java.util.Optional;
import java.util.logging.Logger;

/** The epoch of one acquisition of a Lease, for the winner of fabric8's leader election. Use its claim with {@link Fence#of}. */
public final class LeaseGrant {
    private static final Logger LOG = Logger.getLogger(LeaseGrant.class.getName());
    private static final long POLL_MILLIS = 500;
    private static final String POD_UID = System.getenv().getOrDefault("POD_UID", "");
    private static final ResourceDefinitionContext FENCED_LOCKS = new ResourceDefinitionContext.Builder()
        .withGroup("fencedlock.dev").withVersion("v1alpha1").withKind("FencedLock").withPlural("fencedlocks").withNamespaced(true).build();

    private record Term(String holder, String leaseUid, Integer transitions, Instant acquired) {}

    private final Resource<GenericKubernetesResource> lock;
    private final long epoch;
    private final String claim;

    private LeaseGrant(Resource<GenericKubernetesResource> lock, long epoch, String claim) {
        this.lock = lock;
        this.epoch = epoch;
        this.claim = claim;
    }

    /**
     * Waits until the FencedLock {@code name} (namespace/name) grants an epoch to the acquisition that {@code identity} has just made.
     * Do not call it on the thread that renews the Lease.
     *
     * @throws LostOwnershipException if the Lease has another holder, or the term is revoked
     */
    public static LeaseGrant await(KubernetesClient client, String name, String leaseName, String identity)
            throws LostOwnershipException, InterruptedException {
        String[] parts = name.split("/");
        if (parts.length != 2 || parts[0].isEmpty()) {
            throw new IllegalArgumentException("\"" + name + "\" is not namespace/name");
        }
        Resource<Lease> lease = client.leases().inNamespace(parts[0]).withName(leaseName);
        Resource<GenericKubernetesResource> lock = client.genericKubernetesResources(FENCED_LOCKS).inNamespace(parts[0]).withName(parts[1]);
        for (Term own = null; ; Thread.sleep(POLL_MILLIS)) {
            Term held = read(lease).map(LeaseGrant::term).orElse(null);
            GenericKubernetesResource current = read(lock).orElse(null);
            if (held != null && !identity.equals(held.holder)) {
                throw new LostOwnershipException(identity + " does not hold Lease " + leaseName, null);
            }
            own = own == null ? held : own;
            if (own == null || current == null) {
                continue;
            }
            if (isOwn(current, "revoked", own)) {
                throw new LostOwnershipException("this term was revoked: acquire the Lease again", null);
            }
            if (isOwn(current, "grant", own) && "Active".equals(current.get("status", "grant", "state"))) {
                long epoch = current.<Number>get("status", "grant", "epoch").longValue();
                return new LeaseGrant(lock, epoch, name + "=" + epoch + "@" + identity);
            }
        }
    }

    public long epoch() {
        return epoch;
    }

    /** Returns {@code namespace/lock=epoch@holder}. */
    public String claim() {
        return claim;
    }

    /** Throws if a later epoch exists. Passing proves nothing: only the guard can refuse a write. */
    public void check() throws LostOwnershipException {
        long latest = read(lock).map(current -> current.<Number>get("status", "epoch")).orElse(0).longValue();
        if (latest > epoch) {
            throw new LostOwnershipException("epoch " + epoch + " was superseded by " + latest, null);
        }
    }

    private static Term term(Lease lease) {
        LeaseSpec spec = lease.getSpec();
        Instant acquired = spec.getAcquireTime() == null ? null : spec.getAcquireTime().toInstant();
        return new Term(spec.getHolderIdentity(), lease.getMetadata().getUid(), spec.getLeaseTransitions(), acquired);
    }

    /** After a quick release and reacquisition, the previous grant still names the same holder. Only its term differs. */
    private static boolean isOwn(GenericKubernetesResource lock, String record, Term own) {
        String acquired = lock.get("status", record, "term", "acquireTime");
        String pod = lock.get("status", record, "term", "podUid");
        Term term = new Term(
            lock.get("status", record, "holder"),
            lock.get("status", record, "term", "leaseUid"),
            lock.get("status", record, "term", "leaseTransitions"),
            acquired == null ? null : OffsetDateTime.parse(acquired).toInstant());
        return term.equals(own) && (pod == null || pod.isEmpty() || POD_UID.isEmpty() || pod.equals(POD_UID));
    }

    /** Empty if the object cannot be read at the moment. */
    private static <T> Optional<T> read(Resource<T> resource) {
        try {
            return Optional.of(resource.require());
        } catch (KubernetesClientException error) {
            if (error.getCode() == 401 || error.getCode() == 403) {
                throw error;
            }
            LOG.warning(error.getMessage());
            return Optional.empty();
        }
    }
}
