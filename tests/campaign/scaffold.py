"""What `fencedlock init` generates, so that a routine run has the settings that its users get."""

import json
import re
import subprocess
import tempfile
from pathlib import Path

JOB = {"spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "report", "command": ["report"]}]}}}}
CRON_JOB = {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": {"name": "report"}, "spec": {"schedule": "* * * * *", "jobTemplate": JOB}}
OPTIONS = ["--class=CorrectnessCritical", "--purpose=Writes.", "--table=public.lines", "--writer-role=worker", "--shared-with=web", "--image=image"]


class Scaffold:
    """The files for a CronJob whose table a web tier writes too."""

    def __init__(self, program: Path) -> None:
        with tempfile.TemporaryDirectory() as folder:
            command = [str(program), "init", "cronjob/report", "--filename=-", f"--output-dir={folder}/files", *OPTIONS]
            subprocess.run(command, input=json.dumps(CRON_JOB), text=True, check=True, stdout=subprocess.DEVNULL)
            self._text = "".join(path.read_text() for path in Path(folder).rglob("*") if path.suffix in (".yaml", ".sql"))

    @property
    def expects_claims(self) -> bool:
        """Whether the boundary has `expectClaimsEvery`."""
        return bool(re.search(r"^ *expectClaimsEvery:", self._text, re.MULTILINE))
