# Prints the password that the Secret of another workload has for this role and address. $1 is a pattern for the URL's scheme.
known_password() {
  kube get secrets --namespace "${FROM_NAMESPACE:-$namespace}" --output \
    go-template='{{range .items}}{{if .data}}{{with index .data "url"}}{{base64decode .}}{{"\n"}}{{end}}{{end}}{{end}}' |
    while IFS= read -r url; do
      case $url in *"@$address" | *"@$address"[/?]*) printf '%s\n' "$url" | sed -n "s|^$1://$role:\([^@]*\)@.*|\1|p" ;; esac
    done | sed -n 1p
}
no_password="no Secret has its URL for this HOST:PORT. Set FROM_NAMESPACE to a namespace that has one, or store the URL in the key url of Secret $namespace/$secret"
