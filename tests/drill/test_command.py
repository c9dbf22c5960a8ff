"""Reports, samples, signals and unusable addresses."""

import json
import os
import pty
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
from rig import WORKER, Rig, Shop, outcome
from servers import eventually

PASSWORD = "correct-horse"


def test_a_failure_has_a_timeline_and_options_that_repeat_it(rig: Rig) -> None:
    result = rig.run("FindThenUpdate", output=None)

    assert result.returncode == 1
    assert "stalled at message 3 to STORE_URL: FAILED" in result.stderr and "[1/3]" in result.stderr
    position = 0
    for expected in [
        "3: FAILED",
        "first copy   is suspended, and its message 3 to STORE_URL is held back",
        "drill        runs --expire",
        "second copy  exited with code 0, after 3 messages",
        "first copy   is resumed, and its message 3 is delivered",
        "drill        --check exited with code 22",
        "report by ",
        "To repeat only this point, add:",
        "1. Let the store refuse",
        "Not tested:",
        "This lock is CorrectnessCritical",
    ]:
        position = result.stdout.index(expected, position)

    options = result.stdout.partition("add:\n")[2].splitlines()[0].split()
    rig.environment["HEARTBEATS"] = "2"
    repeated = rig.run("FindThenUpdate", *options, output=None)
    assert repeated.returncode == 1 and "at 1 of 1 tried point" in repeated.stdout, repeated.stdout


def test_repeated_work_is_told_from_a_late_write(rig: Rig) -> None:
    failure = rig.drill("RecordsItsWorkSeparately", check=rig.shell("ran-once"), point="2")["failure"]
    assert failure["remedies"][0].startswith("Let the store refuse")

    failure = rig.drill("RecordsItsWorkSeparately", check=rig.shell("ran-once"), point="4")["failure"]
    assert "Fencing does not prevent that" in failure["remedies"][0]


@pytest.mark.parametrize("output", ["text", "json", "html"])
def test_a_report_shows_messages_only_on_request(output: str, rig: Rig) -> None:
    url = rig.environment["STORE_URL"] = rig.environment["STORE_URL"].replace("//", f"//:{PASSWORD}@")
    check = f"echo {url} {PASSWORD}; redis-cli -a other-{PASSWORD} --version; printf '<b>\\033[2K'; {rig.shell('newest-wrote')}"

    result = rig.run("NoComparison", output=output, check=check, point="2")
    assert result.returncode == 1 and "is held back" in result.stdout
    assert rig.job not in result.stdout and PASSWORD not in result.stdout + result.stderr
    assert "\x1b" not in result.stdout and (output != "html" or "&lt;b&gt;" in result.stdout)

    assert f"{rig.job}:report" in rig.run("NoComparison", "--show-messages", output=output, point="2").stdout


def test_no_child_outlives_the_drill(shop: Shop) -> None:
    worker = [*shop.worker("child"), shop.job]
    assert outcome(shop.drill(worker, reset=f"{shop.defaults()['reset']}; setsid sh -c 'sleep 3600; : {shop.job}' > /dev/null 2>&1 &")) == "Failed"

    def processes() -> list[str]:
        table = subprocess.run(["ps", "axww", "-o", "stat,args"], capture_output=True, text=True).stdout
        return [row for row in table.splitlines() if shop.job in row and row[0] != "Z"]

    eventually("the children to be gone", lambda: not processes())


def test_a_process_that_the_drill_has_inherited_outlives_it(shop: Shop, tmp_path: Path) -> None:
    log = tmp_path / "log"
    subprocess.run(["bash", "-c", f'exec "$@" > >(cat > {log})', "bash", *shop.command("pay")], env=shop.environment, timeout=600)

    eventually("the report", lambda: '"outcome": "Failed"' in log.read_text())


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM, signal.SIGHUP])
def test_a_signal_leaves_no_suspended_process(number: int, rig: Rig) -> None:
    def processes() -> list[str]:
        """The state of each living copy and of its shell."""
        table = subprocess.run(["ps", "axww", "-o", "stat,args"], capture_output=True, text=True).stdout
        return [row[0] for row in table.splitlines() if rig.job in row and " drill " not in row and row[0] != "Z"]

    worker = ["sh", "-c", '"$@"; true', "sh", *WORKER, "Document", rig.job]
    command = rig.command(worker, expire=None, lease_duration="10m", point="1")
    with subprocess.Popen(command, env=rig.environment, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True) as drill:
        assert "messages" in next(line for line in drill.stderr if "sends" in line)
        eventually("the first copy to be suspended", lambda: processes() == ["T", "T"])
        drill.send_signal(number)
        report = json.loads(drill.communicate()[0])

    assert (drill.returncode, outcome(report)) == (3, "Interrupted")
    eventually("the copy to be gone", lambda: not processes())


def test_the_data_is_checked_after_a_slow_write_of_a_copy_that_has_exited(rig_on: Callable[[str], Rig]) -> None:
    rig = rig_on("postgres")
    assert outcome(rig.drill("LeavesASlowWrite", state=rig.shell("state"), point="1")) == "Failed"


def test_the_shell_commands_get_the_unchanged_variables(rig: Rig) -> None:
    unchanged = f'test "$STORE_URL" = {rig.environment["STORE_URL"]} && '
    commands = {flag: unchanged + rig.shell(name) for flag, name in [("reset", "reset"), ("expire", "expire"), ("check", "newest-wrote")]}
    assert outcome(rig.drill("Document", **commands)) == "Passed"


@pytest.mark.parametrize("flags", [[], ["--via", "DB_PORT"]])
def test_a_host_and_a_port_in_two_variables_are_relayed(flags: list[str], rig: Rig) -> None:
    rig.environment |= {"DB_HOST": "localhost", "DB_PORT": rig.environment["STORE_URL"].rpartition(":")[2]}
    worker = ["sh", "-c", 'STORE_URL=redis://$DB_HOST:$DB_PORT exec "$@"', "sh", *WORKER, "NoComparison"]
    assert outcome(rig.drill(worker, *flags, via="DB_HOST", point="2")) == "Failed"


@pytest.mark.parametrize(
    ("value", "options", "advice"),
    [
        (None, {}, "--via STORE_URL: the variable is not set"),
        (f"postgresql://u:{PASSWORD}@/shop", {}, "names a Unix socket or no host"),
        (f"mongodb+srv://u:{PASSWORD}@localhost", {}, "looks up the servers in DNS"),
        (f"password={PASSWORD}", {}, "it is not a URL"),
        (None, {"via": f"redis://:{PASSWORD}@localhost"}, "pass the variable's name"),
        (None, {"via": None}, "pass --via"),
        (None, {"check": None}, "--via needs --check or --state"),
    ],
)
def test_unusable_input_is_explained_before_anything_runs(value: str | None, options: dict[str, str], advice: str, rig: Rig) -> None:
    del rig.environment["STORE_URL"]
    rig.environment |= {"STORE_URL": value} if value else {}
    result = rig.run("Document", **options)

    assert (result.returncode, rig.resets) == (2, 0)
    assert advice in result.stderr and PASSWORD not in result.stderr


@pytest.mark.parametrize(("answer", "flags", "runs"), [(None, [], False), (b"n\n", [], False), (b"y\n", [], True), (None, ["--yes"], True)])
def test_a_host_that_is_not_loopback_needs_confirmation(answer: bytes | None, flags: list[str], runs: bool, rig: Rig) -> None:
    # The address is reserved for documentation, and this worker connects to nothing.
    rig.environment["STORE_URL"] = "redis://192.0.2.1"
    keyboard, terminal = pty.openpty()
    os.write(keyboard, answer or b"")
    stdin = terminal if answer else subprocess.DEVNULL
    result = subprocess.run(rig.command(["true"], *flags), env=rig.environment, stdin=stdin, capture_output=True, text=True)
    os.close(keyboard)
    os.close(terminal)

    assert (result.returncode, rig.resets) == ((3, 1) if runs else (2, 0))
    assert ("192.0.2.1:6379, which is not a loopback address" in result.stderr) == (not flags)
