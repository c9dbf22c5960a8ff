#!/bin/sh
# Creates the operator's user with a random password, which is stored only in a Secret. Users are not replicated, so repeat it for each node.
#
# usage: REDIS_CLIENT='redis-cli -h HOST --user admin' sh database.sh HOST:PORT [CA_FILE]
#
# REDIS_CLIENT is the command that logs in to one node as an administrator; put the password into REDISCLI_AUTH. HOST:PORT is the primary, as
# the operator's pods reach it. With CA_FILE, or with REDIS_SCHEME=rediss for a public CA, the operator uses TLS. Without TLS, each of its logins
# sends the password in clear text, so that needs REDIS_SCHEME=redis.
set -eu
namespace=NAMESPACE secret=SECRET role=ROLE default_role=DEFAULT_ROLE
kube() { kubectl --namespace "$namespace" "$@"; }
redis() { echo "$*" | $client; }
die() { echo "database.sh: $*" >&2; exit 1; }
schemes='rediss\{0,1\}'
@known_password@

address=${1:?name the primary as HOST:PORT}
ca_file=${2:-}
client=${REDIS_CLIENT:?set it to the redis-cli command that logs in as an administrator}
if [ -n "$ca_file" ]; then scheme=rediss; else scheme=${REDIS_SCHEME:-}; fi
has_secret=$(kube get secret "$secret" --ignore-not-found --output name)
[ -n "$has_secret$scheme" ] ||
  die "nothing was changed, because the operator would send its password in clear text: give CA_FILE, or set REDIS_SCHEME=rediss for a public CA. For a server without TLS, set REDIS_SCHEME=redis"
users=$(redis ACL USERS)
echo "$users" | grep -qx default || die "REDIS_CLIENT may not list the users: $users"
logins=$(redis ACL LIST | sed -n 's/^user \([^ ]*\) on.* ~fencedlock:\* .*/\1/p')
keep_earlier_login "$logins"
if requires_separation && [ -n "$logins" ] && ! echo "$logins" | grep -Fqx "$role"; then
  refuse_other_logins "$logins" "Each can change another's fences, and create a user that has all keys. Give each namespace a server of its own"
fi
has_user=$(echo "$users" | grep -x "$role") || true
create_secret() {
  printf %s "$scheme://$role:$password@$address" |
    kube create secret generic "$secret" --from-file=url=/dev/stdin ${ca_file:+"--from-file=ca.crt=$ca_file"} "$@"
}

[ -z "$has_secret" ] || correct_address
resets=''
[ "${RESET_PASSWORD:-}" != yes ] || resets=yes

# Other boundaries and nodes may depend on the password of an existing user.
if [ -z "$has_user" ] || [ -z "$has_secret" ] || [ -n "$resets" ]; then
  password=$(known_password)
  [ -n "$password$resets" ] || [ -z "$has_user" ] || die "user $role exists, so its password is unchanged: $no_password"
  [ -n "$password" ] || [ -z "$has_secret" ] || die "Secret $namespace/$secret has no URL of $role at $address: delete the Secret, or check the address"
  [ -n "$password" ] || password=$(random_password)
  [ -n "$has_secret" ] || create_secret --dry-run=server > /dev/null
  if [ -z "$has_user" ] || [ -n "$resets" ]; then
    case $password in *[!a-zA-Z0-9._-]*) die "the password in the Secret has special characters: create user $role on this node yourself" ;; esac
    if [ -z "$has_user" ]; then rules="reset on >$password @rules@"; else rules=">$password"; fi
    [ "$(redis "ACL SETUSER $role $rules")" = OK ] ||
      die "the server did not set up user $role: log in as an administrator. A managed service does not allow it"
    [ "$(redis ACL SAVE)" = OK ] ||
      echo "database.sh: this node has no writable aclfile: declare user $role in its configuration too, or a restart removes it" >&2
  fi
  [ -n "$has_secret" ] || create_secret
fi
echo "This node has the user $role. The operator's login is in Secret $namespace/$secret."
