//! An index of keys by group, used to find the boundaries of a lock. Maintained from watch events.

use std::collections::HashMap;

use parking_lot::Mutex;

use crate::objects::key::ObjectKey;

/// Members of groups; each member is in at most one.
#[derive(Debug, Default)]
pub(crate) struct Groups(Mutex<Inner>);

#[derive(Debug, Default)]
struct Inner {
    /// Sorted, without spare capacity: there are thousands of groups, each with a few members.
    members: HashMap<ObjectKey, Vec<ObjectKey>>,
    group_of: HashMap<ObjectKey, ObjectKey>,
}

impl Groups {
    /// Puts a member into a group, or into none. Returns the group that it left.
    pub(crate) fn put(&self, member: &ObjectKey, group: Option<&ObjectKey>) -> Option<ObjectKey> {
        let mut inner = self.0.lock();
        let old = inner.group_of.remove(member);
        if let Some(old) = &old
            && let Some(members) = inner.members.get_mut(old)
        {
            members.retain(|other| other != member);
            if members.is_empty() {
                inner.members.remove(old);
            }
        }

        if let Some(group) = group {
            inner.group_of.insert(member.clone(), group.clone());
            let members = inner.members.entry(group.clone()).or_default();
            members.reserve_exact(1);
            members.insert(
                members.partition_point(|other| other < member),
                member.clone(),
            );
        }

        old.filter(|old| Some(old) != group)
    }

    /// The members of a group, in the order of their names.
    pub(crate) fn members(&self, group: &ObjectKey) -> Vec<ObjectKey> {
        self.0
            .lock()
            .members
            .get(group)
            .cloned()
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(name: &str) -> ObjectKey {
        ObjectKey::new("ns", name)
    }

    #[test]
    fn member_belongs_to_at_most_one_group() {
        let groups = Groups::default();
        groups.put(&key("a"), Some(&key("x")));
        groups.put(&key("b"), Some(&key("x")));
        assert_eq!(groups.members(&key("x")), [key("a"), key("b")]);
        assert_eq!(groups.put(&key("a"), Some(&key("x"))), None, "it stays");
        assert_eq!(groups.put(&key("a"), Some(&key("y"))), Some(key("x")));
        assert_eq!(groups.members(&key("x")), [key("b")]);
        assert_eq!(groups.put(&key("b"), None), Some(key("x")));
        assert_eq!(groups.members(&key("x")), []);
    }
}
