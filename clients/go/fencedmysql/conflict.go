package fencedmysql

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/go-sql-driver/mysql"

	fencedlock "fencedlock.dev/clients/go"
)

var (
	fences   = regexp.MustCompile(`'(key_)?fences'`)
	keyClaim = regexp.MustCompile(`^([^=]+)=[0-9]{1,16}@[0-9]+-[0-9a-f]{16}(-checked)?$`)
)

// isFenceConflict reports whether MariaDB's snapshot isolation has found a fence that has moved since the transaction's snapshot.
// Either a successor has moved it, or the worker's own take or grant.
func isFenceConflict(server *mysql.MySQLError) bool {
	return server.Number == errRecordChanged && fences.MatchString(server.Message)
}

// explain returns ErrStaleSnapshot for such a conflict if all claims are current, and otherwise the refusal. Its transaction must have ended.
//
// The guard tells whether a key's claim is current, but not a Lease's. That counts as current if the connection could not mark it as fresh.
// marksFresh is false for a connection that never tries.
func explain(refusal error, claims string, run func(string) error, marksFresh bool) error {
	server, ok := errors.AsType[*mysql.MySQLError](refusal)
	if claims == "" || !ok || !isFenceConflict(server) {
		return refusal
	}

	isCurrent := func(claim string) bool {
		if key := keyClaim.FindStringSubmatch(claim); key != nil {
			return run("call fencedlock.extend_key("+literal(key[1])+", "+literal(claim)+")") == nil
		}
		return marksFresh && run("set @fencedlock_conflict = (select 1 union all select 2 from dual where "+fmt.Sprintf(isFresh, literal(claim))+")") == nil
	}
	for claim := range strings.SplitSeq(claims, "\n") {
		if !isCurrent(claim) {
			return refusal
		}
	}
	return fmt.Errorf("%w: its snapshot is older than the claim: %w", fencedlock.ErrStaleSnapshot, server)
}
