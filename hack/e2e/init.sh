# shellcheck shell=bash disable=SC2154
# The steps of hack/e2e/run.sh for `fencedlock init`: a CronJob whose image has psql and no fencedlock, fenced by the commands that init prints.
# Sourced there; uses its functions and those of objects.sh.

books_sql() { kubectl exec -n books db -- psql --quiet --tuples-only --no-align --set ON_ERROR_STOP=1 --command "$1" postgresql://postgres:admin@127.0.0.1/postgres; }
start_job() { kubectl create job -n books "$1" --from=cronjob/import > /dev/null; }
job_has_said() { kubectl logs -n books "job/$1" --container import 2> /dev/null | grep -q "$2"; }

# Prints the loader and the libraries of programs, as PATH_IN_IMAGE=FILE. An image has no ld.so.cache, so each library goes beside libc.
shared_libraries() {
  local listing libc name file
  listing=$(ldd "$@" | sed -nE 's/^\t(\S+)( => (\S+))? \(.*/\1 \3/p' | sort -u)
  libc=$(awk '$1 == "libc.so.6" { print $2 }' <<< "$listing")

  while read -r name file; do
    if [[ $name == /* ]]; then
      echo "${name#/}=$(realpath "$name")"
    elif [ -n "$file" ]; then
      echo "$(dirname "${libc#/}")/$name=$(realpath "$file")"
    fi
  done <<< "$listing"
}

# Packs this machine's PostgreSQL and a shell, for these steps and the quickstart. The debug binary finds its shared libraries there too.
pack_postgres_image() {
  local bin file files=() programs modules debug_binary=()
  [ "${E2E_IMAGE:-}" = release ] || debug_binary=("$cli_directory/fencedlock")
  # shellcheck source=hack/lib.sh
  bin=$(. hack/lib.sh && system_postgres)
  programs=("$bin"/{initdb,postgres,psql,pg_ctl,pg_isready} /bin/{sh,sleep,touch})
  modules=("$("$bin/pg_config" --pkglibdir)"/{plpgsql,dict_snowball}.so)
  mapfile -t files < <(shared_libraries "${programs[@]}" "${debug_binary[@]}")
  for file in "${programs[@]}" "${modules[@]}" $(find "$("$bin/pg_config" --sharedir)" -xtype f ! -path '*/man/*'); do
    files+=("${file#/}=$(realpath "$file")")
  done
  echo 'postgres:x:65532:65532::/data:/bin/sh' > "$work/passwd"
  "$FENCEDLOCK_TOOLS/ociimage" --name localhost/postgres:1 --entrypoint /entrypoint --out "$work/images/postgres.tar" "${files[@]}" "etc/passwd=$work/passwd" \
    entrypoint=hack/servers/node/postgres-entrypoint.sh "bin/psql=$bin/psql" "bin/pg_isready=$bin/pg_isready"
  postgres_bin=$bin
}
cli_directory=$(realpath "${CARGO_TARGET_DIR:-target}")/debug

# Runs a shell command in $work/books, as the administrator of the cluster and, through a forwarded port, of the database.
as_books_admin() {
  # shellcheck disable=SC2016
  as_admin bash -euc 'exec 3< <(exec kubectl port-forward -n books pod/db :5432)
    trap "kill $!" EXIT
    read -r _ _ address _ <&3
    export PATH=$1:$PATH PGSSLMODE=disable FENCEDLOCK_DATABASE_URL=postgresql://postgres:admin@$address/postgres?sslmode=disable
    cd "$2" && eval "$3"' bash "$cli_directory" "$work/books" "$1"
}
# Prints the command of a step in the README that init wrote. usage: printed_step NUMBER
printed_step() { sed -n 's/^       //p' "$work/books/README.md" | sed -n "$1p"; }
enforce_is_safe() { as_books_admin "$(printed_step 4)" > "$work/status" && grep -q '^Enforce: *safe at import-db' "$work/status"; }

deploy_books() {
  local pod='securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}'
  local container='securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}'
  kubectl create namespace books > /dev/null
  kubectl label namespace books pod-security.kubernetes.io/enforce=restricted > /dev/null
  kubectl wait -n books serviceaccount/default --for=create --timeout=180s > /dev/null
  kubectl apply -n books -f - > /dev/null << YAML
apiVersion: v1
kind: Pod
metadata: {name: db}
spec:
  $pod
  terminationGracePeriodSeconds: 0
  volumes: [{name: data, emptyDir: {}}]
  containers:
  - name: db
    image: localhost/postgres:1
    $container
    env: [{name: PATH, value: "$postgres_bin:/bin"}, {name: TZ, value: UTC0}, {name: PGDATA, value: /data/cluster}]
    volumeMounts: [{name: data, mountPath: /data}]
    readinessProbe: {exec: {command: [psql, --command, "", "postgresql://postgres:admin@127.0.0.1"]}, periodSeconds: 1, timeoutSeconds: 30}
    command:
    - sh
    - -ec
    - |
      echo admin > /data/password
      initdb --auth=scram-sha-256 --pwfile=/data/password --no-sync --encoding=UTF8
      echo 'host all all all scram-sha-256' >> /data/cluster/pg_hba.conf
      exec postgres -c 'listen_addresses=*' -c unix_socket_directories=
YAML
  reaches books pod/db '{.status.conditions[?(@.type=="Ready")].status}' True
  database_address=$(kubectl get pod -n books db -o 'jsonpath={.status.podIP}'):5432
  books_sql "create role importer login password 'importer'; create table bookings (job text); grant insert on bookings to importer"
  kubectl apply -n books -f - > /dev/null << YAML
apiVersion: batch/v1
kind: CronJob
metadata: {name: import}
spec:
  schedule: "0 2 * * *"
  suspend: true
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 0
      template:
        spec:
          $pod
          restartPolicy: Never
          containers:
          - name: import
            image: localhost/postgres:1
            $container
            env:
            - {name: PATH, value: "$postgres_bin:/bin"}
            - {name: DATABASE_URL, value: "postgresql://importer:importer@$database_address/postgres"}
            - {name: JOB, valueFrom: {fieldRef: {fieldPath: "metadata.labels['job-name']"}}}
            command:
            - sh
            - -ec
            - |
              # An orphan stays in /proc until PID 1 reaps it.
              orphan=\`sleep 0.1 & echo \$!\`
              while [ -e /proc/\$orphan ]; do sleep 0.1; done
              echo reaped
              if [ \$JOB = stalled ]; then read -r self rest < /proc/self/stat; kill -STOP \$self; fi
              psql --command "insert into bookings values ('\$JOB')" \$DATABASE_URL
YAML
}

init_cronjob() {
  local number
  step "fencedlock init for a CronJob with a stock image, then the SQL, apply and the patch. A Job runs in mode Observe"
  deploy_books
  mkdir "$work/books"
  as_books_admin 'fencedlock init cronjob/import -n books -o . --class CorrectnessCritical --purpose "Two would book twice."' < /dev/null || fail "init failed"
  is "locks after init" "" "$(kubectl get fencedlocks -n books -o jsonpath='{.items[?(@.spec.class)].metadata.name}')"
  as_books_admin "$(printed_step 1 | sed "s/HOST:PORT.*/$database_address/")" || fail "database.sh failed"
  for number in 2 3; do as_books_admin "$(printed_step "$number")" || fail "step $number failed"; done
  reaches books writeboundary/import-db '{.status.conditions[?(@.type=="GuardInstalled")].status}' True
  # On a busy node, the observing guard may learn the epoch later than the default deadline allows.
  kubectl create job -n books observed --from=cronjob/import --dry-run=client -o json |
    sed 's/"run",/& "--lease-duration=90s", "--renew-deadline=60s",/' | kubectl create -f - > /dev/null
}

enforce_cronjob() {
  step "status reports mode Enforce as safe for the CronJob. After the switch, a Job stalls (SIGSTOP) before its write"
  reaches books job/observed '{.status.succeeded}' 1
  until_true "status does not report mode Enforce as safe" enforce_is_safe
  grep '^Enforce:' "$work/status"
  as_books_admin "$(printed_step 5)" || fail "the switch failed"
  reaches books fencedlock/import '{.status.verdict}' Enforced
  start_job stalled
  until_true "fencedlock run did not reap an orphan" job_has_said stalled reaped
  stalled_run=$(pid_of '^/opt/fencedlock/fencedlock run')
  until_true "the Job's command did not stall" inside pgrep --parent "$stalled_run" --runstates T > "$work/stalled"
  inside kill -STOP "$stalled_run"
  start_job successor
}

test_cronjob_stall() {
  step "The CronJob's next Job has taken over. The stalled one resumes and is refused"
  reaches books job/successor '{.status.succeeded}' 1
  inside kill -CONT "$(cat "$work/stalled")"
  until_true "the stalled Job was not refused" job_has_said stalled 'does not own the lock'
  inside kill -CONT "$stalled_run"
  reaches books job/stalled '{.status.failed}' 1
  is "the Jobs that wrote" observed,successor "$(books_sql "select string_agg(job, ',' order by job) from bookings")"
  reaches books fencedlock/import '{.status.verdict}' Enforced
  kubectl delete namespace books --wait=false > /dev/null
}
