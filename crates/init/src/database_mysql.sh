#!/bin/sh
# Creates the operator's user with a random password, which is stored only in a Secret, and applies roles.sql. It can be repeated.
# The password of an existing user is copied from the Secret of another workload in this namespace.
#
# usage: MYSQL_CLIENT='mysql --defaults-extra-file=admin.cnf' sh database.sh HOST:PORT [CA_FILE]
#
# MYSQL_CLIENT is the command that logs in to the primary as an administrator. HOST:PORT is that server, not a pooler, as the operator's
# pods reach it. With CA_FILE the operator verifies the server's certificate. Otherwise set MYSQL_SSL_MODE to VERIFY_IDENTITY for a
# public CA. With REQUIRED or DISABLED, whoever can pose as the server obtains the password.
set -eu
namespace=NAMESPACE secret=SECRET role=ROLE default_role=DEFAULT_ROLE
kube() { kubectl --namespace "$namespace" "$@"; }
sql() { $client --batch --default-character-set=utf8mb4 "$@"; }
die() { echo "database.sh: $*" >&2; exit 1; }
schemes='m[a-z]*'
@known_password@

# Creates or alters the user with $password. MySQL removes a password from its logs. MariaDB does not, so it gets only the hash.
apply_password() {
  version=$(sql --skip-column-names --execute 'select version()')
  if [ "${PLAIN_PASSWORD:-}" = yes ] || [ "${version#*MariaDB}" = "$version" ]; then
    echo "$set_password user '$role'@'%' identified by '$password';" | sql
    return
  fi

  hash=$(printf %s "$password" | openssl dgst -sha1 -binary | openssl dgst -sha1 -binary | od -An -v -tx1 | tr -d ' \n' | tr a-f A-F)
  [ ${#hash} = 40 ] || die "nothing was changed, because the password could not be hashed: install openssl"
  echo "$set_password user '$role'@'%' identified by password '*$hash';" | sql ||
    die "no password was set, and no login was stored. Only if the error above names strict-password-validation, set PLAIN_PASSWORD=yes: the server may then log the password"
}

address=${1:?name the primary as HOST:PORT}
ca_file=${2:-}
client=${MYSQL_CLIENT:?set it to the mysql command that logs in as an administrator}
has_secret=$(kube get secret "$secret" --ignore-not-found --output name)
logins=$(sql --skip-column-names --execute "select distinct user from mysql.db where db = 'fencedlock' and drop_priv = 'Y'")
keep_earlier_login "$logins"
roles=$(sed "${default_role:+s/$default_role/$role/g}" "$(dirname "$0")/roles.sql")
if requires_separation && [ -n "$logins" ] && ! echo "$logins" | grep -Fqx "$role"; then
  refuse_other_logins "$logins" "All logins of a server share the schema fencedlock, so each can change another's fences and routines, and reach its rows through those. Give each namespace a server of its own"
fi
has_user=$(sql --execute "select 1 from mysql.user where user = '$role' and host = '%'")

# Other boundaries may depend on the password of an existing user.
password='' set_password=''
if [ -z "$has_user" ]; then
  [ -z "$has_secret" ] || die "Secret $namespace/$secret exists, but this server has no user $role@%: delete the Secret, or check MYSQL_CLIENT"
  set_password=create
elif [ -z "$has_secret" ]; then
  password=$(known_password)
  [ -n "$password" ] || [ "${RESET_PASSWORD:-}" != yes ] || set_password=alter
  [ -n "$password$set_password" ] || [ -z "$default_role" ] || die "nothing was changed. User $role exists, so its password is unchanged: $no_password"
else
  correct_address
fi
# The prefix satisfies password policies.
[ -z "$set_password" ] || password=Aa1-$(random_password)
if [ -n "$password" ]; then
  if [ -n "$ca_file" ]; then mode=VERIFY_IDENTITY; else mode=${MYSQL_SSL_MODE:-}; fi
  [ -n "$mode" ] ||
    die "nothing was changed, because the operator would send its password to an unverified server: give CA_FILE, or set MYSQL_SSL_MODE=VERIFY_IDENTITY for a public CA. If you trust the network, set it to REQUIRED, or to DISABLED for a server without TLS"
  create_secret() {
    printf %s "mysql://$role:$password@$address?ssl-mode=$mode" |
      kube create secret generic "$secret" --from-file=url=/dev/stdin ${ca_file:+"--from-file=ca.crt=$ca_file"} "$@"
  }
  create_secret --dry-run=server > /dev/null
  [ -z "$set_password" ] || apply_password
  create_secret
  has_secret=yes
fi

printf '%s\n' "$roles" | sql
[ -n "$has_secret" ] || die "roles.sql is applied. User $role existed, so its password is unchanged: $no_password"
echo "Applied roles.sql. The operator's login is in Secret $namespace/$secret."
