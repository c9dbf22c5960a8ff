//! What the benchmarks share: the measured process, a workload of many locks, and the file of results.

pub mod holds;
pub mod memory;
pub mod process;
pub mod results;
pub mod rounds;
pub mod size;
pub mod world;
pub mod writes;
