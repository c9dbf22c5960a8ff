package postgres

import (
	"crypto/sha256"
	"fmt"
	"strings"

	"fencedlock.dev/clients/go/internal/guard"
)

// byName has the calls whose first parameter is the lock's name.
var byName = map[guard.Call]string{
	guard.ExtendKey:    "select fencedlock.extend_key($1, $2)::text",
	guard.Floor:        "select fencedlock.floor($1)::text",
	guard.TakeOrdered:  "select fencedlock.take($1, $2::text::bigint, $3, $4)",
	guard.MaySkipFence: maySkipFence,
}

// maySkipFence needs no privilege, and an opened guard counts as enforcing for a role that may not read its state.
const maySkipFence = `select (select count(*) = 0 from pg_catalog.pg_proc g
  join pg_catalog.pg_namespace n on n.oid = g.pronamespace and n.nspname = 'fencedlock'
  join pg_catalog.pg_proc j on j.pronamespace = n.oid and j.proname = (left(g.proname, -5) || 'judge')::name
  left join pg_catalog.pg_class o on o.relnamespace = n.oid and o.relname = (left(g.proname, -5) || 'opened')::name
 where exists (select from pg_catalog.pg_trigger t where t.tgfoid = g.oid and t.tgenabled <> 'D')
   and strpos(g.prosrc || j.prosrc, quote_literal($1::text || '=')) > 0
   and strpos(j.prosrc, 'errcode = ''FL001''') > 0 and strpos(j.prosrc, 'return; raise exception') = 0
   and case when has_table_privilege(o.oid, 'select') then pg_sequence_last_value(o.oid) end is distinct from 1)::text`

// Statement returns the statement of a request, with its parameters. It returns one text, or no row.
func Statement(request guard.Request) (string, []any) {
	switch request.Call {
	case guard.Ticket:
		return "select " + function(request.Lock, "ticket") + "()::text", nil
	case guard.BeginHold:
		return "select " + function(request.Lock, "begin_hold") + "($1, $2::text::bigint, $3, $4, '')", request.Arguments
	case guard.EndHold:
		return "select " + function(request.Lock, "end_hold") + "($1, $2)", request.Arguments
	case guard.ProcessID:
		return "select pg_catalog.pg_backend_pid()::text", nil
	case guard.Install:
		return request.Arguments[0].(string), nil
	}
	return byName[request.Call], append([]any{request.Lock}, request.Arguments...)
}

// Message returns a request as one message of the simple protocol, which is a transaction of its own.
func Message(request guard.Request) string {
	statement, args := Statement(request)
	var replacements []string
	for i, arg := range args {
		value := fmt.Sprint(arg)
		if text, isText := arg.(string); isText {
			value = literal(text)
		} else if arg == nil {
			value = "null"
		}
		replacements = append(replacements, fmt.Sprint("$", i+1), value)
	}
	return "set transaction isolation level read committed; " + strings.NewReplacer(replacements...).Replace(statement)
}

// functionName returns the unquoted name of one of the lock's own functions.
func functionName(lock, suffix string) string {
	hash := sha256.Sum256([]byte(lock))
	return fmt.Sprintf("lock:%x:%s", hash[:8], suffix)
}

func function(lock, suffix string) string { return `fencedlock."` + functionName(lock, suffix) + `"` }
