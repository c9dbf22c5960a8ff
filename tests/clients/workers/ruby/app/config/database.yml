production: &databases
  primary:
    url: <%= ENV.fetch("SHOP_URL") %>
    pool: 2
    checkout_timeout: 1
  replica:
    url: <%= ENV.fetch("SHOP_URL") %>
    replica: true
  archive:
    url: <%= ENV.fetch("SHOP_URL") %>
  cache:
    adapter: sqlite3
    database: ":memory:"

test: *databases

# Rails migrates each database of an environment, so this one has only one.
staging:
  url: <%= ENV.fetch("SHOP_URL") %>
