# Prints the password that the Secret of another workload has for this role and address. $1 is a pattern for the URL's scheme.
known_password() {
  kube get secrets --namespace "${FROM_NAMESPACE:-$namespace}" --output \
    go-template='{{range .items}}{{if .data}}{{with index .data "url"}}{{base64decode .}}{{"\n"}}{{end}}{{end}}{{end}}' |
    while IFS= read -r url; do
      case $url in *"@$address" | *"@$address"[/?]*) printf '%s\n' "$url" | sed -n "s|^$1://$role:\([^@]*\)@.*|\1|p" ;; esac
    done | sed -n 1p
}
no_password="no Secret has its URL for this HOST:PORT. Set FROM_NAMESPACE to a namespace that has one. If the password is lost, set RESET_PASSWORD=yes, and then replace every other Secret of $role"

# Points the existing Secret at $address. It keeps the password, and everything else in the URL.
correct_address() {
  url=$(kube get secret "$secret" --output go-template='{{with index .data "url"}}{{base64decode .}}{{end}}')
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
