//! A constant in a lock's name is never taken for another constant with the same name.

use fencedlock_testkit::project::Project;

use crate::gate::ids;

const GATE: (&str, &str) = (
    ".fencedlock.yaml",
    "failOn: warning\nbaseline: known.json\n",
);

fn job(header: &str, function: &str, name: &str) -> String {
    format!("{header}\n\ndef {function}():\n    with redis.lock({name}, 5):\n        work()\n")
}

#[test]
fn an_import_alias_is_not_the_constant_with_its_name() {
    let python = [
        ("from names import PAY as JOB", "JOB", "Redis@run"),
        (
            "from names import (\n    PAY as JOB,\n)",
            "JOB",
            "Redis@run",
        ),
        ("import other as names", "names.JOB", "Redis:{names.JOB}"),
        ("from names import JOB, PAY as BILL", "JOB", "Redis:sweep"),
        ("import app.names as names", "names.JOB", "Redis:sweep"),
    ];
    for (import, name, expected) in python {
        let project = Project::new(&[
            ("names.py", "JOB = 'sweep'\nPAY = 'pay'\n"),
            ("jobs.py", &job(import, "run", name)),
        ]);
        assert_eq!(ids(&project), [expected], "{import}");
    }

    let typescript = [
        ("import { PAY as JOB } from './names';", "JOB", "Redis@run"),
        ("import { JOB } from './names';", "JOB", "Redis:sweep"),
        (
            "import * as names from './names';",
            "names.JOB",
            "Redis:sweep",
        ),
    ];
    for (import, name, expected) in typescript {
        let code = format!("{import}\nfunction run() {{\n  redlock.acquire([{name}], 5);\n}}\n");
        let project = Project::new(&[
            (
                "names.ts",
                "export const JOB = 'sweep';\nexport const PAY = 'pay';\n",
            ),
            ("jobs.ts", &code),
        ]);
        assert_eq!(ids(&project), [expected], "{import}");
    }
}

#[test]
fn a_prefix_with_another_unresolved_constant_is_a_new_lock() {
    let cases = [
        ("from billing import JOB", "from mail import JOB"),
        ("JOB = os.environ['BILL']", "JOB = os.environ['MAIL']"),
    ];
    for (first, second) in cases {
        let project = Project::new(&[GATE, ("a.py", &job(first, "bill", "'job:' + JOB"))]);
        project.write_baseline();

        project.write("b.py", &job(second, "send", "'job:' + JOB"));
        assert_eq!(ids(&project), ["Redis@bill", "Redis@send"], "{first}");
        assert_eq!(project.audit(&[]).code, 1, "{first}");

        project.write_baseline();
        project.write("b.py", "");
        assert_eq!(project.audit(&[]).code, 0, "a removed lock: {first}");
    }
}

#[test]
fn a_prefix_with_the_same_unresolved_constant_is_the_same_lock() {
    let helper =
        "from vendor import JOB\n\ndef job_lock():\n    return redis.lock('job:' + JOB, 5)\n";
    let cases = [
        (
            "JOB = os.environ['JOB']\n",
            job("from names import JOB", "NAME", "'job:' + JOB"),
        ),
        ("", job("from vendor import JOB", "NAME", "'job:' + JOB")),
        (
            helper,
            "from names import job_lock\n\ndef NAME():\n    with job_lock():\n        work()\n"
                .to_owned(),
        ),
    ];
    for (shared, user) in cases {
        let first = user.replace("NAME", "bill");
        let project = Project::new(&[GATE, ("names.py", shared), ("a.py", &first)]);
        project.write_baseline();

        project.write("b.py", &user.replace("NAME", "send"));
        assert_eq!(ids(&project).len(), 1, "{shared}");
        assert_eq!(project.audit(&[]).code, 0, "{shared}");
    }
}

#[test]
fn a_member_of_another_module_is_a_new_lock() {
    let script = |header: &str, function: &str, name: &str| {
        format!("{header}\nfunction {function}() {{\n  redlock.acquire([{name}], 5);\n}}\n")
    };
    let python = [
        (
            "from django.conf import settings",
            "from mailer.conf import settings",
            1,
        ),
        (
            "from .conf import settings",
            "from .conf import settings",
            1,
        ),
        (
            "from django.conf import settings",
            "from django.conf import (\n    settings,\n)",
            0,
        ),
        (
            "from .conf import settings",
            "from billing.conf import settings",
            0,
        ),
    ];
    let typescript = [
        (
            "import { settings } from './conf';",
            "import { settings } from './conf';",
            1,
        ),
        (
            "import settings from 'a';",
            "const settings = require('b');",
            1,
        ),
        (
            "import { settings } from './conf';",
            "import {\n  settings,\n} from '../billing/conf';",
            0,
        ),
        (
            "import { settings } from './conf';",
            "import { settings } from '@/billing/conf';",
            0,
        ),
    ];

    let job: fn(&str, &str, &str) -> String = job;
    let languages = [("py", job, python), ("ts", script, typescript)];
    for (extension, code, cases) in languages {
        for (first, second, expected) in cases {
            let name = "'job:' + settings.QUEUE";
            let project = Project::new(&[GATE]);
            project.write(
                &format!("billing/a.{extension}"),
                &code(first, "bill", name),
            );
            project.write_baseline();

            project.write(&format!("mail/b.{extension}"), &code(second, "send", name));
            assert_eq!(project.audit(&[]).code, expected, "{first}, {second}");
        }
    }
}
