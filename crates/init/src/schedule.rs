//! Derives `spec.expectClaimsEvery` from the schedule of a CronJob.

use std::iter;

use fencedlock_core::api::ShortDuration;
use k8s_openapi::jiff::civil::{Date, date};
use serde_json::Value;

const HOUR: u64 = 60;
const DAY: u64 = 24 * HOUR;
/// The minimum margin in minutes, which leaves time to start a pod and to reach its first write.
const MIN_MARGIN: u64 = 15;
/// Dates and weekdays repeat after 28 years. Five more years cover a gap between runs that spans two cycles.
const DAYS_SEARCHED: usize = 33 * 366;
const MONTHS: [&str; 12] = [
    "jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec",
];
const WEEKDAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];

/// The longest gap between two runs, plus a margin. `None` for another kind of workload, and for a CronJob that
/// is suspended, never runs, or has an invalid schedule.
pub(super) fn expected_claim_interval(workload: &Value) -> Option<ShortDuration> {
    let spec = &workload["spec"];
    let schedule = spec["schedule"]
        .as_str()
        .filter(|_| spec["suspend"] != true)?
        .trim();

    // Older clusters accept the time zone as a prefix.
    let prefixed = schedule
        .split_once(' ')
        .filter(|(zone, _)| zone.starts_with("TZ=") || zone.starts_with("CRON_TZ="));
    let gap = longest_gap(prefixed.map_or(schedule, |(_, rest)| rest.trim()))?;

    let has_zone = prefixed.is_some()
        || spec["timeZone"]
            .as_str()
            .is_some_and(|zone| !zone.ends_with("UTC"));
    let daylight_saving = if has_zone { HOUR } else { 0 };
    let interval =
        ShortDuration::from_secs(60 * (gap + (gap / 4).max(MIN_MARGIN) + daylight_saving));
    // Parsing the text rejects an interval that is too long for the CRD field.
    interval.to_string().parse().ok()
}

/// The longest time between two runs of a cron schedule, in minutes.
fn longest_gap(schedule: &str) -> Option<u64> {
    if let Some(interval) = schedule.strip_prefix("@every ") {
        return Some(
            interval
                .trim()
                .parse::<ShortDuration>()
                .ok()?
                .get()
                .as_secs()
                .div_ceil(60),
        );
    }

    let fields = match schedule {
        "@yearly" | "@annually" => "0 0 1 1 *",
        "@monthly" => "0 0 1 * *",
        "@weekly" => "0 0 * * 0",
        "@daily" | "@midnight" => "0 0 * * *",
        "@hourly" => "0 * * * *",
        fields => fields,
    };
    let [minutes, hours, days, months, weekdays] =
        fields.split_whitespace().collect::<Vec<_>>()[..]
    else {
        return None;
    };

    let minutes = Field::parse(minutes, 0, 59, &[])?;
    let hours = Field::parse(hours, 0, 23, &[])?;
    let days = Field::parse(days, 1, 31, &[])?;
    let months = Field::parse(months, 1, 12, &MONTHS)?;
    let weekdays = Field::parse(weekdays, 0, 6, &WEEKDAYS)?;

    let runs_on = |date: Date| {
        let day = days.has(date.day());
        let weekday = weekdays.has(date.weekday().to_sunday_zero_offset());
        // As in cron: if both the day of the month and the weekday are restricted, a date needs to match only
        // one.
        months.has(date.month())
            && if days.is_any || weekdays.is_any {
                day && weekday
            } else {
                day || weekday
            }
    };

    let dates =
        iter::successors(Some(date(2024, 1, 1)), |date| date.tomorrow().ok()).take(DAYS_SEARCHED);
    let run_days: Vec<u64> = (0..)
        .zip(dates)
        .filter(|(_, date)| runs_on(*date))
        .map(|(day, _)| day)
        .collect();

    let times: Vec<u64> = (0..DAY)
        .filter(|time| hours.has(time / HOUR) && minutes.has(time % HOUR))
        .collect();

    let between_days = largest_step(&run_days)? * DAY + times.first()? - times.last()?;
    Some(between_days.max(largest_step(&times).unwrap_or(0)))
}

fn largest_step(sorted: &[u64]) -> Option<u64> {
    sorted
        .iter()
        .zip(sorted.iter().skip(1))
        .map(|(earlier, later)| later - earlier)
        .max()
}

/// The values that one of a schedule's five fields selects.
struct Field {
    values: Vec<u64>,
    /// Whether the field has `*` or `?` without a step.
    is_any: bool,
}

impl Field {
    /// Parses one field. `names`, such as those of the months, stand for consecutive values starting at `min`.
    fn parse(text: &str, min: u64, max: u64, names: &[&str]) -> Option<Self> {
        let value = |text: &str| {
            (min..)
                .zip(names)
                .find(|(_, name)| name.eq_ignore_ascii_case(text))
                .map(|(value, _)| value)
                .or_else(|| text.parse().ok())
                .filter(|value| (min..=max).contains(value))
        };

        let mut field = Self {
            values: Vec::new(),
            is_any: false,
        };
        for part in text.split(',') {
            let (range, step) = match part.split_once('/') {
                Some((range, step)) => (
                    range,
                    Some(step.parse::<usize>().ok().filter(|step| *step > 0)?),
                ),
                None => (part, None),
            };

            let is_star = range == "*" || range == "?";
            let (first, last) = match range.split_once('-') {
                _ if is_star => (min, max),
                Some((first, last)) => (value(first)?, value(last)?),
                None if step.is_some() => (value(range)?, max),
                None => (value(range)?, value(range)?),
            };
            if first > last {
                return None;
            }

            let step = step.unwrap_or(1);
            field.values.extend((first..=last).step_by(step));
            field.is_any |= is_star && step == 1;
        }
        Some(field)
    }

    fn has(&self, value: impl TryInto<u64>) -> bool {
        value
            .try_into()
            .is_ok_and(|value| self.values.contains(&value))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_longest_gap_follows_the_schedule() {
        for (schedule, expected) in [
            ("* * * * *", 1),
            ("*/25 * * * *", 25),
            ("50/5 * * * ?", 55),
            ("0 1,23 * * *", 22 * HOUR),
            ("*/10 9-17 * * MON-fri", 2 * DAY + 15 * HOUR + 10),
            ("0 0 31 * *", 61 * DAY),
            ("0 0 29 feb *", 1461 * DAY),
            ("0 0 1 1,4 *", 275 * DAY),
            ("0 0 13 * 5", 7 * DAY),
            ("0 0 */2 * 1", 2 * DAY),
            ("@hourly", HOUR),
            ("@monthly", 31 * DAY),
            ("@yearly", 366 * DAY),
            ("@every 1h30m10s", 91),
        ] {
            assert_eq!(longest_gap(schedule), Some(expected), "{schedule}");
        }
    }

    #[test]
    fn a_schedule_that_is_invalid_or_never_runs_has_no_gap() {
        for schedule in [
            "",
            "* * * *",
            "0 0 30 2 *",
            "60 * * * *",
            "*/0 * * * *",
            "5-1,7 * * * *",
            "0 0 * * 7",
            "{{ cron }}",
        ] {
            assert_eq!(longest_gap(schedule), None, "{schedule}");
        }
    }

    #[test]
    fn the_interval_has_a_margin_and_needs_a_running_schedule() {
        for (spec, expected) in [
            (json!({"schedule": "* * * * *"}), Some("16m")),
            (
                json!({"schedule": "0 3 * * *", "timeZone": "Etc/UTC"}),
                Some("30h"),
            ),
            (
                json!({"schedule": "0 3 * * *", "timeZone": "Europe/Paris"}),
                Some("31h"),
            ),
            (
                json!({"schedule": "CRON_TZ=Europe/Paris @hourly"}),
                Some("2h15m"),
            ),
            (json!({"schedule": "@every 99999h"}), None),
            (json!({"schedule": "@daily", "suspend": true}), None),
            (json!({"replicas": 1}), None),
        ] {
            let interval = expected_claim_interval(&json!({"spec": spec}));
            assert_eq!(
                interval.map(|interval| interval.to_string()).as_deref(),
                expected,
                "{spec}"
            );
        }
    }
}
