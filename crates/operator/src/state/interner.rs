//! Stores equal values once. The boundaries of one database learn the same about it, and a copy for each would make
//! memory grow with the square of their number.

use std::{collections::HashSet, hash::Hash, sync::Arc};

use parking_lot::Mutex;

#[derive(Debug)]
pub(super) struct Interner<T>(Mutex<HashSet<Arc<T>>>);

impl<T> Default for Interner<T> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<T: Eq + Hash> Interner<T> {
    /// Returns the shared copy of a value. Adding a new value drops those that are no longer in use.
    pub(super) fn intern(&self, value: T) -> Arc<T> {
        let mut values = self.0.lock();
        if let Some(known) = values.get(&value) {
            return Arc::clone(known);
        }

        values.retain(|known| Arc::strong_count(known) > 1);
        let value = Arc::new(value);
        values.insert(Arc::clone(&value));
        value
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn equal_values_are_shared_and_unused_ones_are_dropped() {
        let interner = Interner::default();
        let first = interner.intern("a");
        assert!(Arc::ptr_eq(&first, &interner.intern("a")));
        let unused = Arc::downgrade(&interner.intern("b"));
        interner.intern("c");
        assert_eq!((unused.strong_count(), Arc::strong_count(&first)), (0, 2));
    }
}
