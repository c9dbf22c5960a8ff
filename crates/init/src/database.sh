#!/bin/sh
# Applies roles.sql, and stores the operator's login in a Secret. A new role gets a random password. That of an existing one is copied from
# the Secret of another workload in this namespace.
#
# usage: FENCEDLOCK_DATABASE_URL=ADMINISTRATOR_URL sh database.sh HOST:PORT [CA_FILE]
#        FENCEDLOCK_DATABASE_URL=ADMINISTRATOR_URL sh database.sh --apply SQL_FILE
#
# HOST:PORT is the primary, not a pooler, as the operator's pods reach it. With CA_FILE the operator verifies the server's certificate.
# Otherwise it uses PGSSLMODE, by default require. With --apply, the script only runs that file as the administrator.
set -eu
namespace=NAMESPACE secret=SECRET role=ROLE default_role=DEFAULT_ROLE
kube() { kubectl --namespace "$namespace" "$@"; }
psql='psql --no-psqlrc --no-password --quiet --tuples-only --no-align --pset pager=off --set ON_ERROR_STOP=1'
sql() { $psql --dbname "$administrator" "$@"; }
die() { echo "database.sh: $*" >&2; exit 1; }
schemes='postgres[ql]*'
@known_password@

# Prints a part of a URL without its percent-encoding.
decode() {
  encoded=$1
  while :; do
    case $encoded in *%[0-9a-fA-F][0-9a-fA-F]*) ;; *) break ;; esac
    printf %s "${encoded%%\%[0-9a-fA-F][0-9a-fA-F]*}"
    encoded=${encoded#"${encoded%%\%[0-9a-fA-F][0-9a-fA-F]*}"%}
    printf %b "\\0$(printf %o "0x${encoded%"${encoded#??}"}")"
    encoded=${encoded#??}
  done
  printf %s "$encoded"
}

# Moves the password from $administrator to PGPASSWORD, because every user of this machine can read psql's arguments.
move_password_to_environment() {
  case $administrator in
    postgres://* | postgresql://*) ;;
    *password*=*) die "FENCEDLOCK_DATABASE_URL has a password, but is no postgresql:// URL: use one, or put the password into PGPASSWORD" ;;
    *) return ;;
  esac

  rest=${administrator#*://} given=''
  administrator=postgresql://
  case ${rest%%/*} in *@*)
    login=${rest%%@*} rest=${rest#*@}
    case $login in *:*) given=${login#*:} ;; esac
    administrator=$administrator${login%%:*}@ ;;
  esac

  administrator=$administrator${rest%%\?*} separator='?'
  case $rest in *\?*) rest="${rest#*\?}&" ;; *) rest='' ;; esac
  while [ -n "$rest" ]; do
    parameter=${rest%%&*} rest=${rest#*&}
    case $parameter in
      sslpassword=*) die "psql would show sslpassword in its arguments: move it from FENCEDLOCK_DATABASE_URL to a service file, and set PGSERVICE" ;;
      password=*) given=${parameter#*=} ;;
      *) administrator=$administrator$separator$parameter separator='&' ;;
    esac
  done

  [ -n "$given" ] || return 0
  PGPASSWORD=$(decode "$given")
  export PGPASSWORD
}

has_terminal() { (: < /dev/tty) 2> /dev/null; }

# Asks for the administrator's password, if the server needs one and psql has none.
ask_for_password() {
  has_terminal || return 0
  LC_ALL=C $psql --dbname "$administrator" --command '' 2>&1 | grep -q 'no password supplied' || return 0

  trap 'stty echo < /dev/tty; exit 130' INT
  stty -echo < /dev/tty
  printf "The administrator's password: " > /dev/tty
  IFS= read -r PGPASSWORD < /dev/tty || true
  stty echo < /dev/tty
  trap - INT
  echo > /dev/tty
  export PGPASSWORD
}

# Runs a command that would otherwise read its answers from the terminal instead of standard input. macOS has no setsid.
without_terminal() {
  if ! has_terminal; then "$@"
  elif command -v setsid > /dev/null; then setsid "$@"
  else perl -MPOSIX -e 'setsid; exec @ARGV' "$@"
  fi
}

# For a server that accepts no hash: applies roles.sql, and replaces $password by one that the server generates, so that no logged statement has it.
apply_roles_with_password_of_server() {
  answer=$(printf '%s\n' "$roles" "do \$\$ begin
      perform set_config('fencedlock.password', replace(concat(gen_random_uuid(), gen_random_uuid()), '-', ''), true);
      execute format('alter role %I password %L', '$role', current_setting('fencedlock.password'));
    end \$\$;" 'show fencedlock.password;' | sql --single-transaction --file -)
  password=$(printf '%s\n' "$answer" | tail -n 1)
}

# Applies roles.sql and sets $password, in one transaction. psql sends only a hash, because the server may log the statement.
apply_roles_with_password() {
  # Neon accepts no hash.
  if [ "${PLAIN_PASSWORD:-}" = yes ] || [ "$(sql --command "select to_regrole('neon_superuser') is not null")" = t ]; then
    apply_roles_with_password_of_server
    return
  fi

  failed=''
  # shellcheck disable=SC2086 # $psql is a command with its options.
  messages=$(printf '%s\n' 'begin;' "$roles" "set local password_encryption = 'scram-sha-256';" "\\password \"$role\"" "$password" "$password" 'commit;' |
    without_terminal env LC_ALL=C $psql --dbname "$administrator" --file - 2>&1) || failed=yes
  printf '%s\n' "$messages" | sed -e 's/^Enter new password[^:]*: *//' -e 's/^Enter it again: *//' -e '/^$/d' >&2
  [ -z "$failed" ] || die "no password was set, and no login was stored. Only if the error above says that the server rejects hashed passwords, set PLAIN_PASSWORD=yes"
}

address=${1:?name the primary as HOST:PORT}
ca_file=${2:-}
administrator=${FENCEDLOCK_DATABASE_URL:?set it to the URL of a database administrator}
move_password_to_environment
ask_for_password
if [ "$1" = --apply ]; then
  sql --file "${2:?name the SQL file}"
  echo "Applied $2."
  exit
fi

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
  apply_roles_with_password
fi
create_secret
