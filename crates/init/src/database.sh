#!/bin/sh
# Applies roles.sql, and stores the operator's login in a Secret. A new role gets a random password. That of an existing one is copied from
# the Secret of another workload in this namespace.
#
# usage: FENCEDLOCK_DATABASE_URL=ADMINISTRATOR_URL sh database.sh HOST:PORT [CA_FILE]
#
# HOST:PORT is the primary, not a pooler, as the operator's pods reach it. With CA_FILE the operator verifies the server's certificate.
# Otherwise it uses PGSSLMODE, by default require.
set -eu
namespace=NAMESPACE secret=SECRET role=ROLE default_role=DEFAULT_ROLE
kube() { kubectl --namespace "$namespace" "$@"; }
sql() { psql --no-psqlrc --quiet --tuples-only --no-align --set ON_ERROR_STOP=1 --dbname "$administrator" "$@"; }
die() { echo "database.sh: $*" >&2; exit 1; }
schemes='postgres[ql]*'
@known_password@

address=${1:?name the primary as HOST:PORT}
ca_file=${2:-}
administrator=${FENCEDLOCK_DATABASE_URL:?set it to the URL of a database administrator}
has_secret=$(kube get secret "$secret" --ignore-not-found --output name)
operators="@operator_logins@"
logins=$(sql --command "select rolname from ($operators) login")
keep_earlier_login "$logins"
roles=$(sed "${default_role:+s/$default_role/$role/g}" "$(dirname "$0")/roles.sql")
has_role=$(sql --command "select 1 from pg_roles where rolname = '$role'")

# The operator's other logins that have this database, or one of the application's roles, in common with this one.
neighbours="select other.rolname from ($operators) other, pg_roles own
where own.rolname = '$role' and other.oid <> own.oid and (
  array[own.oid, other.oid] <@ array(
    select grantee from pg_database, aclexplode(datacl) where datname = current_database() and privilege_type = 'CREATE'
    union select nspowner from pg_namespace where nspname = 'fencedlock')
  or exists (
    select from pg_auth_members m
    where m.member in (own.oid, other.oid) and not starts_with(pg_get_userbyid(m.roleid), 'pg_')
      and pg_has_role(own.oid, m.roleid, 'MEMBER') and pg_has_role(other.oid, m.roleid, 'MEMBER')))
order by 1"
if requires_separation; then
  before=$(sql --command "$neighbours")
  after=$(printf 'begin;\n%s\n%s;\nrollback;\n' "$roles" "$neighbours" | sql --file -)
  [ "$after" = "$before" ] || refuse_other_logins "$after" "In one database, each can replace functions that another's workers call. With an owner or a writer role in common, each gets the other's rows, and is reported as a bypass. Give each namespace a database and roles of its own"
fi

# Other boundaries may depend on the password of an existing role.
password=''
if [ -n "$has_role" ]; then
  [ -n "$has_secret" ] || password=$(known_password)
  if [ -z "$has_secret$password" ] && [ "${RESET_PASSWORD:-}" != yes ]; then
    [ -z "$default_role" ] || die "nothing was changed. Role $role exists, so its password is unchanged: $no_password"
    printf '%s\n' "$roles" | sql --file -
    die "roles.sql is applied. Role $role existed, so its password is unchanged: $no_password"
  fi
  printf '%s\n' "$roles" | sql --file -
  if [ -n "$has_secret" ]; then
    echo "Applied roles.sql."
    correct_address
    exit
  fi
else
  [ -z "$has_secret" ] || die "Secret $namespace/$secret exists, but this server has no role $role: delete the Secret, or check the URL"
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
  printf '%s\n' "$roles" "alter role \"$role\" password '$password';" | sql --single-transaction --file -
fi
create_secret
