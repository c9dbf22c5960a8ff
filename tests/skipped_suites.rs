//! Tells the user of plain `cargo test` which suites it leaves out: those with `test = false` in a `Cargo.toml`.

fn main() {
    eprintln!(
        "
`cargo test` runs the unit tests of the internal crates only with `--workspace`.
It does not run the suites that need real servers or tools. `make test` sets up and runs their main tests:

  cluster     make test-cluster     etcd and kube-apiserver
  helm        make test-helm        Helm and kubectl
  mysql       make test-mysql       MariaDB
  postgres    make test-postgres    PostgreSQL and PgBouncer
  redis       make test-redis       Redis
"
    );
}
