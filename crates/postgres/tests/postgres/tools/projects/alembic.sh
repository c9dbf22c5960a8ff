#!/usr/bin/env bash
# usage: alembic.sh 1|2      generates that revision in the working directory, and applies it. See ../migrations.rs.
# CONFIGURE is the code that calls context.configure.
set -euo pipefail
alembic() { PYTHONDONTWRITEBYTECODE=1 PYTHONPATH=$ROOT/clients/python/src "$ROOT/.cache/clients/migrations/bin/python" -m alembic "$@"; }

if [ "$1" = 1 ]; then
  alembic init project
  cat > project/env.py << PYTHON
import logging, os
from alembic import context
from sqlalchemy import Column, Integer, MetaData, Table, Text, create_engine

logging.basicConfig(level=logging.INFO)
target_metadata = MetaData()
Table("t", target_metadata, Column("id", Integer, primary_key=True), Column("v", Text), Column("note", Text))
Table("added", target_metadata, Column("id", Integer, primary_key=True, autoincrement=False))
connection = create_engine(os.environ["DATABASE_URL"].replace("postgresql", "postgresql+psycopg", 1)).connect()
$CONFIGURE
with context.begin_transaction():
    context.run_migrations()
connection.commit()
PYTHON
fi
alembic revision --autogenerate --rev-id="$1"
# The models are unchanged in the second step, so its revision is empty.
[ "$1" = 1 ] || sed -i "0,/^    pass/s//    op.execute(\"update t set note = 'filled'; insert into added values (1)\")/" project/versions/2_*.py
if grep fencedlock project/versions/*.py; then exit 1; fi
alembic upgrade head
