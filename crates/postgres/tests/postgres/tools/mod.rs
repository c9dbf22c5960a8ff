//! Real database tools against a guarded database, in both modes. The recipes of docs/database-tools.md run as printed.

mod application;
mod dumps;
mod maintenance;
mod migrations;
mod publications;
mod rotation;
