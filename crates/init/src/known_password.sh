# Prints the URL in this lock's Secret.
own_url() { kube get secret "$secret" --output go-template='{{with index .data "url"}}{{base64decode .}}{{"\n"}}{{end}}'; }

# Prints the URLs in this namespace's Secrets that lead to $address.
known_urls() {
  kube get secrets --output go-template='{{range .items}}{{if .data}}{{with index .data "url"}}{{base64decode .}}{{"\n"}}{{end}}{{end}}{{end}}' |
    while IFS= read -r url; do
      case $url in *"@$address" | *"@$address"[/?]*) printf '%s\n' "$url" ;; esac
    done
}

# Prints the password that a Secret of this namespace has for this role and address.
known_password() { known_urls | sed -n "s|^$schemes://$role:\([^@]*\)@.*|\1|p" | sed -n 1p; }
no_password="no Secret of namespace $namespace has its URL for this HOST:PORT. If another namespace or cluster uses it, run fencedlock init again with another --operator-role. If the password is lost, set RESET_PASSWORD=yes, and then replace every other Secret of $role"

# Replaces the default role by the login that this namespace already has for the server. $1 lists the operator's logins there.
keep_earlier_login() {
  # The namespace's users can write any name into a Secret, so that never decides whose password is reset.
  if [ -z "$default_role" ] || [ "${RESET_PASSWORD:-}" = yes ]; then return; fi

  user="s|^$schemes://\([a-z0-9_]\{1,\}\):.*|\1|p"
  if [ -n "$has_secret" ]; then
    # A new Redis node has no login yet.
    earlier=$(own_url | sed -n "$user" | grep -Fx -e fencedlock -e "$1") || return 0
  else
    earlier=$(known_urls | sed -n "$user" | grep -Fx -e "$1") || return 0
  fi
  if echo "$earlier" | grep -Fqx "$role"; then return; fi

  role=$(echo "$earlier" | sed -n 1p)
  echo "Namespace $namespace already has the login $role for this server, and keeps it. Use that name wherever these files say $default_role."
}

# Whether a login must not be set up beside others from which the server cannot separate it.
requires_separation() { [ -n "$default_role" ] && [ "${TRUST_OTHER_LOGINS:-}" != yes ]; }

# Stops because of the logins in $1. $2 says what they could do to each other, and how to avoid that.
refuse_other_logins() {
  die "nothing was changed, because the operator has other logins here: $(echo "$1" | paste -s -d ' ' -). $2. If their namespaces and $namespace trust each other, set TRUST_OTHER_LOGINS=yes"
}

# Points the existing Secret at $address. It keeps the password, and everything else in the URL.
correct_address() {
  url=$(own_url)
  location=${url##*@}
  stored=${location%%[/?]*}
  if [ "$location" = "$url" ] || [ "$stored" = "$address" ]; then
    echo "Secret $namespace/$secret exists, and is unchanged."
    return
  fi

  # The address of a replica or of another server would take the operator away from the guarded database.
  [ "${CHANGE_ADDRESS:-}" = yes ] || die "Secret $namespace/$secret has the address $stored. If $address is the right one for the primary, set CHANGE_ADDRESS=yes"
  encoded=$(printf %s "${url%@*}@$address${location#"$stored"}" | base64 | tr -d '\n')
  printf '{"data": {"url": "%s"}}' "$encoded" | kube patch secret "$secret" --type merge --patch-file /dev/stdin > /dev/null
  echo "Secret $namespace/$secret now has the address $address instead of $stored."
}

random_password() {
  random=$(od -An -N24 -tx1 /dev/urandom | tr -d ' \n')
  [ ${#random} = 48 ] || die "no password could be generated"
  echo "$random"
}
