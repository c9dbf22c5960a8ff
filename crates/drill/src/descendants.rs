//! Finds every process that a copy of the worker has started, from Linux's `/proc`. Elsewhere it finds none.
//!
//! A process group is not enough, because a child can leave it.

use std::{fs, path::Path};

use rustix::process::{Pid, Signal, WaitOptions, getpid, kill_process, waitpid};

/// The variable that shows which copy an orphan belongs to.
pub(crate) const COPY_VARIABLE: &str = "FENCEDLOCK_DRILL_COPY";

/// How often the processes are listed again, because one may start another before a signal reaches it.
const MAX_PASSES: usize = 16;

#[derive(Clone, Copy)]
struct Entry {
    pid: i32,
    parent: i32,
    group: i32,
    has_exited: bool,
}

/// The processes of one copy.
#[derive(Clone, Debug)]
pub(crate) struct Family {
    /// The first process, which leads the process group.
    pub(crate) leader: i32,
    /// The value of [`COPY_VARIABLE`].
    pub(crate) tag: String,
}

impl Family {
    pub(crate) fn pids(&self) -> Vec<i32> {
        self.members().iter().map(|entry| entry.pid).collect()
    }

    pub(crate) fn send(&self, signal: Signal) {
        send_to_all(signal, || self.members());
    }

    /// Kills the processes, and collects those that have ended. The leader's owner collects that one.
    pub(crate) fn kill(&self) {
        self.send(Signal::KILL);

        let ended = self
            .members()
            .into_iter()
            .filter(|entry| entry.has_exited && entry.pid != self.leader);
        for pid in ended.filter_map(|entry| Pid::from_raw(entry.pid)) {
            waitpid(Some(pid), WaitOptions::NOHANG).ok();
        }
    }

    fn members(&self) -> Vec<Entry> {
        let own = own_pid();
        with_descendants(|entry| {
            entry.parent == own && (entry.group == self.leader || self.has_tag(entry.pid))
        })
    }

    fn has_tag(&self, pid: i32) -> bool {
        let wanted = format!("{COPY_VARIABLE}={}", self.tag);
        let variables = fs::read(format!("/proc/{pid}/environ")).unwrap_or_default();
        variables
            .split(|byte| *byte == 0)
            .any(|variable| variable == wanted.as_bytes())
    }
}

/// While this exists, orphans become children of this process. Dropping it kills every process that was started meanwhile.
pub(crate) struct Orphanage {
    /// The process groups of what this process has inherited, as from `tee log &` before it. All that it starts has a group of its own.
    spared: Vec<i32>,
}

impl Orphanage {
    pub(crate) fn open() -> std::io::Result<Self> {
        #[cfg(target_os = "linux")]
        rustix::process::set_child_subreaper(Some(getpid()))?;

        let own = own_pid();
        let inherited = with_descendants(|entry| entry.pid == own);
        Ok(Self {
            spared: inherited.iter().map(|entry| entry.group).collect(),
        })
    }
}

impl Drop for Orphanage {
    fn drop(&mut self) {
        let own = own_pid();
        let is_started = |entry: &Entry| entry.parent == own && !self.spared.contains(&entry.group);
        send_to_all(Signal::KILL, || with_descendants(is_started));
    }
}

fn own_pid() -> i32 {
    getpid().as_raw_nonzero().get()
}

fn send_to_all(signal: Signal, list: impl Fn() -> Vec<Entry>) {
    let mut sent = Vec::new();

    for _ in 0..MAX_PASSES {
        let before = sent.len();
        for entry in list() {
            if let Some(pid) = Pid::from_raw(entry.pid).filter(|pid| !sent.contains(pid)) {
                // The process may have just exited.
                kill_process(pid, signal).ok();
                sent.push(pid);
            }
        }
        if sent.len() == before {
            return;
        }
    }
}

/// The processes that match, and all their descendants.
fn with_descendants(is_root: impl Fn(&Entry) -> bool) -> Vec<Entry> {
    let folders = fs::read_dir("/proc").into_iter().flatten().flatten();
    let (mut found, mut others): (Vec<_>, Vec<_>) = folders
        .filter_map(|folder| read_entry(&folder.path()))
        .partition(is_root);

    let mut next = 0;
    while let Some(parent) = found.get(next).map(|entry| entry.pid) {
        found.extend(others.extract_if(.., |entry| entry.parent == parent));
        next += 1;
    }
    found
}

fn read_entry(folder: &Path) -> Option<Entry> {
    let pid = folder.file_name()?.to_str()?.parse().ok()?;
    let stat = fs::read(folder.join("stat")).ok()?;

    // The program's name is followed by the state, the parent and the group.
    let stat = String::from_utf8_lossy(&stat);
    let mut fields = stat.rsplit_once(") ")?.1.split(' ');
    Some(Entry {
        pid,
        has_exited: fields.next()? == "Z",
        parent: fields.next()?.parse().ok()?,
        group: fields.next()?.parse().ok()?,
    })
}
