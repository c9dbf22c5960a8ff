#!/usr/bin/env bash
# usage: django.sh 1|2      adds that migration in the working directory, and applies it. See ../migrations.rs.
set -euo pipefail
django() { DJANGO_SETTINGS_MODULE=settings "$ROOT/.cache/clients/migrations/bin/python" -m django "$@"; }

# usage: migration FILE DEPENDENCY SQL
migration() {
  cat > "shop/migrations/$1.py" << PYTHON
from django.db import migrations

class Migration(migrations.Migration):
    dependencies = [("shop", "$2")]
    operations = [migrations.RunSQL("$3")]
PYTHON
}

if [ "$1" = 1 ]; then
  mkdir shop
  touch shop/__init__.py
  cat > settings.py << 'PYTHON'
import os
from urllib.parse import urlsplit

url = urlsplit(os.environ["DATABASE_URL"])
DATABASES = {"default": {"ENGINE": "django.db.backends.postgresql", "NAME": url.path[1:], "USER": url.username,
                         "PASSWORD": url.password, "HOST": url.hostname, "PORT": url.port}}
# After each migration, Django writes to the tables of the first two.
INSTALLED_APPS = ["django.contrib.contenttypes", "django.contrib.auth", "shop"]
SECRET_KEY = "test"
PYTHON
  cat > shop/models.py << 'PYTHON'
from django.db import models

class Added(models.Model):
    id = models.IntegerField(primary_key=True)

    class Meta:
        db_table = "added"
PYTHON
  django makemigrations shop
  migration 0002_note 0001_initial 'alter table t add note text'
else
  migration 0003_rows 0002_note "update t set note = 'filled'; insert into added values (1)"
fi
django migrate
