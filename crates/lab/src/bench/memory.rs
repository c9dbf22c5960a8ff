//! Reads a process's memory usage from the kernel.

/// Reads a field of `/proc/PID/status`, in MiB. `None` if the process has exited.
pub fn status_field_mib(pid: u32, field: &str) -> Option<f64> {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).ok()?;
    let line = status.lines().find(|line| line.starts_with(field))?;
    Some(line.split_whitespace().nth(1)?.parse::<f64>().ok()? / 1024.0)
}
