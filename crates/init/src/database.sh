#!/bin/sh
# Applies roles.sql, and stores the operator's login in a Secret. A new role gets a random password. That of an existing one is copied from
# the Secret of another workload.
#
# usage: FENCEDLOCK_DATABASE_URL=ADMINISTRATOR_URL sh database.sh HOST:PORT [CA_FILE]
#
# HOST:PORT is the primary, not a pooler, as the operator's pods reach it. With CA_FILE the operator verifies the server's certificate.
# Otherwise it uses PGSSLMODE, by default require.
set -eu
namespace=NAMESPACE secret=SECRET role=ROLE
kube() { kubectl --namespace "$namespace" "$@"; }
sql() { psql --no-psqlrc --quiet --tuples-only --no-align --set ON_ERROR_STOP=1 --dbname "$administrator" "$@"; }
die() { echo "database.sh: $*" >&2; exit 1; }
@known_password@

address=${1:?name the primary as HOST:PORT}
ca_file=${2:-}
administrator=${FENCEDLOCK_DATABASE_URL:?set it to the URL of a database administrator}
roles=$(dirname "$0")/roles.sql
has_secret=$(kube get secret "$secret" --ignore-not-found --output name)
has_role=$(sql --command "select 1 from pg_roles where rolname = '$role'")

# Other boundaries may depend on the password of an existing role.
if [ -n "$has_role" ]; then
  sql --file "$roles"
  if [ -n "$has_secret" ]; then
    echo "Applied roles.sql."
    correct_address
    exit
  fi
  password=$(known_password 'postgres[ql]*')
  [ -n "$password" ] || [ "${RESET_PASSWORD:-}" = yes ] || die "roles.sql is applied. Role $role existed, so its password is unchanged: $no_password"
else
  [ -z "$has_secret" ] || die "Secret $namespace/$secret exists, but this server has no role $role: delete the Secret, or check the URL"
  password=
fi
is_new_password=
if [ -z "$password" ]; then
  is_new_password=yes
  password=$(random_password)
fi
database=$(sql --command "select case when name ~ '^[a-zA-Z0-9_-]+\$' then name
  else regexp_replace(encode(convert_to(name, 'UTF8'), 'hex'), '(..)', '%\\1', 'g') end from text(current_database()) name")
if [ -n "$ca_file" ]; then mode=verify-full; else mode=${PGSSLMODE:-require}; fi
[ -n "$ca_file${PGSSLMODE:-}" ] || [ "$(sql --command 'show ssl')" = on ] ||
  die "this server has no TLS, so no login was stored: run again with PGSSLMODE=disable, or with PGSSLMODE=require if a proxy adds TLS"
create_secret() {
  printf %s "postgresql://$role:$password@$address/$database?sslmode=$mode" |
    kube create secret generic "$secret" --from-file=url=/dev/stdin ${ca_file:+"--from-file=ca.crt=$ca_file"} "$@"
}

if [ -n "$is_new_password" ]; then
  create_secret --dry-run=server > /dev/null
  { cat "$roles" && echo "alter role \"$role\" password '$password';"; } | sql --single-transaction --file -
fi
create_secret
