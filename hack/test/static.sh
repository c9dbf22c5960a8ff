#!/usr/bin/env bash
# Runs the static binary by host name on Debian 13, under the name service modules of desktops and servers.
# Everything runs in namespaces without a network, so it needs root or user namespaces.
#
# usage: hack/test/static.sh      it builds the binary as program.sh does, or takes FENCEDLOCK_PROGRAM
set -euo pipefail
cd "$(dirname "$0")/../.."
# shellcheck source=hack/lib.sh
. hack/lib.sh

fail() { echo "static-test: $*" >&2; exit 1; }

if [ "${1:-}" != --inside ]; then
  program=${FENCEDLOCK_PROGRAM:-$(hack/build/program.sh)}
  work=$(mktemp --directory)
  trap 'rm -rf "$work"' EXIT
  (unpack_debian trixie "$work/root" libnss-mdns libnss-myhostname libnss-resolve libnss-systemd dnsmasq-base) > "$work/apt.log" 2>&1 || fail "$(cat "$work/apt.log")"
  cp "$program" "$work/root/fencedlock"
  install -D /etc/ssl/certs/ca-certificates.crt "$work/root/etc/ssl/certs/ca-certificates.crt"

  # The twin has the defect: it is a static program without hack/build/name_services.c.
  rustc -C target-feature=+crt-static -o "$work/root/twin" - <<< 'fn main() { drop(std::net::ToSocketAddrs::to_socket_addrs("api:1")) }'
  unshare --map-root-user --net --mount --pid --fork --kill-child hack/test/static.sh --inside "$work"
  exit
fi

work=$2 root=$2/root
ip link set lo up
mount --rbind /dev "$root/dev"
mount --types proc proc "$root/proc"
echo '127.0.0.2 listed.test' > "$root/etc/hosts"
printf 'nameserver 127.0.0.1\nsearch cluster.test\n' > "$root/etc/resolv.conf"
# The user is in no file and has no HOME, as in many containers. Its lookup then goes on to the next module.
echo 'nobody:x:65534:65534::/:' > "$root/etc/passwd"
in_root() { timeout 60 env --ignore-environment "${variables[@]}" "$(type -P chroot)" "$root" "$@" < /dev/null; }
variables=()

chroot "$root" /usr/sbin/dnsmasq --no-daemon --no-resolv --no-hosts --local=/test/ --host-record=api.cluster.test,127.0.0.3 2> "$work/dns.log" &
# This server writes down the address on which a connection arrives, and closes it.
python3 -u -c '
import socket
server = socket.create_server(("0.0.0.0", 9000))
while True:
    with server.accept()[0] as connection:
        print(connection.getsockname()[0])
' >> "$work/arrivals" &
for port in 53 9000; do
  timeout 30 bash -c "until ss --listening --tcp --numeric | grep -q ':$port '; do sleep 0.05; done" || fail "nothing listens on port $port: $(cat "$work/dns.log")"
done

# Runs a command that ends with an error of its own, because the server says nothing. usage: arrives ADDRESS COMMAND…
arrives() {
  local status=0
  : > "$work/arrivals"
  in_root /fencedlock "${@:2}" > "$work/output" 2>&1 || status=$?
  # 124 is the status of timeout, and those above 128 are of signals.
  ((status != 124 && status < 128)) || fail "with 'hosts: $modules', '${*:2}' for $host ended with status $status"
  [ "$(sort --unique "$work/arrivals")" = "$1" ] || fail "with 'hosts: $modules', '${*:2}' did not reach $host at '$1': $(cat "$work/output")"
}

# Connects to a host as to an API server and to each kind of database. usage: connects HOST ADDRESS
connects() {
  local host=$1 scheme
  echo "{current-context: c, contexts: [{name: c, context: {cluster: c}}], clusters: [{name: c, cluster: {server: 'http://$host:9000'}}]}" > "$root/kubeconfig"
  variables=(KUBECONFIG=/kubeconfig)
  arrives "$2" status
  arrives "$2" run --lock import --wait 0s -- /twin

  for scheme in postgres mysql; do
    variables=("FENCEDLOCK_DATABASE_URL=$scheme://admin@$host:9000/shop")
    arrives "$2" guard open-copy --yes
  done
}

twin_crashes=0
for modules in 'files dns' 'files mdns4_minimal [NOTFOUND=return] dns' 'files myhostname dns' 'resolve [!UNAVAIL=return] files dns'; do
  printf 'hosts: %s\npasswd: files systemd\n' "$modules" > "$root/etc/nsswitch.conf"
  connects listed.test 127.0.0.2
  connects api.cluster.test 127.0.0.3
  connects api 127.0.0.3
  connects unknown.test ''

  # Without KUBECONFIG, the program looks for its user's home.
  variables=() host='no cluster'
  arrives '' status
  (in_root /twin) 2> /dev/null || twin_crashes=$((twin_crashes + 1))
done
[ "$twin_crashes" -gt 0 ] || fail "a program that loads these modules no longer crashes, so this test shows nothing: use another release of Debian"
echo "static-test: passed. The twin crashed with $twin_crashes of 4 settings"
