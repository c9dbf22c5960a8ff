//! A class that gets its lock's name through its constructor is offered for `wrappers`.

use fencedlock_testkit::project::Project;

use crate::gate::{ids, possible, table};

/// A file with the class, and a file that constructs it for the lock `NAME`.
type Case = [(&'static str, &'static str); 2];

const JAVA: Case = [
    (
        "Poller.java",
        r#"import org.redisson.api.*;
class Poller {
  private final RedissonClient redisson; private final String name;
  Poller(RedissonClient redisson, String name) { this.redisson = redisson; this.name = "poll:" + name; }
  void run(Runnable work) { RLock l = redisson.getLock(name); l.lock(); work.run(); l.unlock(); }
}"#,
    ),
    (
        "Main.java",
        "class Main {\n  void start() {\n    new Poller(redisson, \"NAME\").run(this::work);\n  }\n}",
    ),
];

const JAVASCRIPT: Case = [
    (
        "poller.js",
        "const Redlock = require('redlock');
class Poller {
  constructor(name, client, holdMs = 2000) {
    this.key = `poll:${name}`;
    this.redlock = new Redlock([client], { retryCount: 0 });
  }

  async once() {
    const held = await this.redlock.lock(this.key, 2000);
    await held.unlock();
  }
}",
    ),
    ("main.js", "new Poller('NAME', client).once();"),
];

const OTHERS: &[Case] = &[
    [
        (
            "poller.py",
            "@dataclass
class Poller:
    job: Callable
    topic: str

    def once(self):
        with redis.lock(f'poll:{self.topic}', timeout=5):
            self.job()",
        ),
        ("main.py", "Poller(work, 'NAME').once()"),
    ],
    [
        (
            "Poller.java",
            "import org.redisson.api.*;
@RequiredArgsConstructor
public class Poller {
    private static final int SECONDS = 5;
    private final RedissonClient redisson;
    private final String topic;

    public void run() {
        redisson.getLock(\"poll:\" + topic).lock();
    }
}",
        ),
        JAVA[1],
    ],
    [
        (
            "Poller.java",
            "import org.redisson.api.*;
public class Poller {
    public Poller(RedissonClient redisson,
                  String topic) {
        this.key = String.format(\"poll:%s\", topic);
    }

    public void run() {
        redisson.getLock(this.key).lock();
    }
}",
        ),
        JAVA[1],
    ],
    [
        (
            "poller.ts",
            "export class Poller {
  constructor(
    private readonly redlock: Redlock,
    private readonly topic: string,
  ) {}

  async once() {
    const held = await this.redlock.acquire([`poll:${this.topic}`], 2000);
    await held.release();
  }
}",
        ),
        ("main.ts", "new Poller(redlock, 'NAME').once();"),
    ],
    [
        (
            "Poller.kt",
            r#"import org.redisson.api.*
open class Poller(private val redisson: RedissonClient, name: String) {
    private val name = "poll:$name"

    fun once() {
        redisson.getLock(name).lock()
    }
}"#,
        ),
        (
            "Main.kt",
            "fun main() {\n    Poller(redisson, \"NAME\").once()\n}",
        ),
    ],
    [
        (
            "poller.py",
            "class Poller:
    def __init__(self, job, topic):
        self._key = topic

    def once(self):
        with redis.lock(self._key, timeout=5):
            self.job()",
        ),
        ("main.py", "Poller(work, topic='NAME').once()"),
    ],
    [
        (
            "poller.rb",
            "class Poller
  def initialize(job, topic)
    @key = \"poll:#{topic}\"
  end

  def once
    Job.with_advisory_lock(@key) { work }
  end
end",
        ),
        ("main.rb", "Poller.new(job, 'NAME').once"),
    ],
    [
        (
            "Poller.cs",
            r#"public class Poller
{
    private readonly string name;

    public Poller(IDatabase db, string name)
    {
        this.name = "poll:" + name;
    }

    public void Once()
    {
        db.LockTake(name, id, TimeSpan.FromMinutes(4));
    }
}"#,
        ),
        ("Program.cs", "new Poller(db, \"NAME\").Once();"),
    ],
    [
        (
            "Poller.php",
            "<?php
class Poller
{
    public function __construct($job, string $topic)
    {
        $this->key = 'poll:' . $topic;
    }

    public function once()
    {
        Cache::lock($this->key, 30)->get($this->job);
    }
}",
        ),
        ("main.php", "<?php\n$poller = new Poller($job, 'NAME');"),
    ],
    [
        (
            "poller.go",
            "import \"github.com/go-redsync/redsync/v4\"
func NewPoller(ctx context.Context, topic string) *Poller {
\treturn &Poller{key: \"poll:\" + topic}
}

func (p *Poller) Once() {
\tmutex := p.rs.NewMutex(p.key)
\tdefer mutex.Unlock()
}",
        ),
        (
            "main.go",
            "func main() {\n\tNewPoller(ctx, \"NAME\").Once()\n}",
        ),
    ],
    [
        (
            "poller.rs",
            r#"use rslock::LockManager;
impl Poller {
    pub fn new(manager: LockManager, topic: &str) -> Self {
        Self { manager, key: format!("poll:{topic}") }
    }

    pub async fn once(&self) {
        let held = self.manager.lock(self.key.as_bytes(), ttl).await;
    }
}"#,
        ),
        (
            "main.rs",
            "fn main() {\n    Poller::new(manager, \"NAME\").once();\n}",
        ),
    ],
];

fn project([class, (file, code)]: Case) -> Project {
    Project::new(&[class, (file, &code.replace("NAME", "prices"))])
}

#[test]
fn the_offered_line_makes_a_new_object_fail_the_gate() {
    for case in OTHERS.iter().chain([&JAVA, &JAVASCRIPT]) {
        let project = project(*case);
        let (file, code) = case[1];
        let offered = project.audit(&[]).lines("possibleLocks", &["/confirm"]);
        assert!(
            offered.len() == 1 && offered[0].contains("Poller"),
            "{file}: {offered:?}"
        );

        let before = ids(&project);
        project.write(".fencedlock.yaml", &format!("wrappers: [{}]", offered[0]));
        let mut added = ids(&project);
        added.retain(|id| !before.contains(id));
        assert!(
            added.len() == 1 && added[0].ends_with(":prices"),
            "{file}: {added:?}"
        );
        assert_eq!(possible(&project), [""; 0], "{file}");

        project.write_baseline();
        project.write(&format!("other/{file}"), &code.replace("NAME", "stock"));
        let report = project.audit(&["--baseline", "known.json"]);
        assert_eq!(
            report.new_findings(),
            ["warning unclassified-source-lock"],
            "{file}"
        );
    }
}

#[test]
fn a_class_that_locks_the_data_it_works_on_is_not_offered() {
    let class = "class Payment:
    def __init__(self, order_id, name):
        self.order_id, self.name = order_id, name

    def pay(self):
        with redis.lock(f'order:{self.order_id}', timeout=5):
            pass

    def mail(self, name):
        with redis.lock(f'mail:{name}', timeout=5):
            pass

Payment(request.order, 'card').pay()";

    assert_eq!(possible(&Project::new(&[("a.py", class)])), [""; 0]);
}

#[test]
fn only_a_projects_own_class_is_offered_with_the_name_of_a_library() {
    let project = Project::new(&[("a.js", "const all = new Redlock([client], { ttl: 5 });")]);
    assert_eq!(possible(&project), [""; 0]);

    project.write("b.js", "class Redlock {}");
    assert_eq!(possible(&project).len(), 1);
}

#[test]
fn a_parameter_is_not_the_field_with_its_name() {
    let project = project(JAVA);
    assert_eq!(
        project.audit(&[]).lines("undeclaredLocks", &["/name"]),
        ["poll:{name}"]
    );

    // Earlier releases stored the prefix many times.
    project.write_baseline();
    project.replace(
        "known.json",
        "poll:{}",
        &format!("{}{{}}", "poll:".repeat(23)),
    );
    let report = project.audit(&["--baseline", "known.json"]);
    assert_eq!(report.new_findings(), [""; 0]);
}

#[test]
fn a_constructor_that_takes_the_lock_is_named_by_its_class() {
    let class = "class Poller:\n    def __init__(self, name):\n        self.lock = redis.lock(name, timeout=5)";
    let text = table(&Project::new(&[("a.py", class)]));
    assert!(text.contains("{call: Poller, lock: Redis}"), "{text}");
}
