//! JSON schemas of the two Kubernetes types that our resources and reports contain. A field names
//! one with `#[schemars(with = "…")]`.
//!
//! k8s-openapi has them too, but only together with those of all other Kubernetes types, which are
//! four fifths of its machine code.

use std::borrow::Cow;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};

/// The schema of Kubernetes' `Time`.
#[derive(Debug)]
pub enum TimeSchema {}

impl JsonSchema for TimeSchema {
    /// The published schemas of the reports define it under this name.
    fn schema_name() -> Cow<'static, str> {
        "io.k8s.apimachinery.pkg.apis.meta.v1.Time".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "A time in the format of RFC 3339.",
            "type": "string",
            "format": "date-time",
        })
    }
}

/// The schema of Kubernetes' `Condition`, with the bounds that a CRD needs.
#[derive(Debug)]
pub(crate) enum ConditionSchema {}

impl JsonSchema for ConditionSchema {
    fn schema_name() -> Cow<'static, str> {
        "io.k8s.apimachinery.pkg.apis.meta.v1.Condition".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({
            "description": "One aspect of the object's state.",
            "type": "object",
            "properties": {
                "lastTransitionTime": {
                    "description": "When `status` last changed.",
                    "type": "string",
                    "format": "date-time",
                },
                "message": {
                    "description": "An explanation for people. It may be empty.",
                    "type": "string",
                    "maxLength": 8192,
                },
                "observedGeneration": {
                    "description": "The `metadata.generation` that the condition is about.",
                    "type": "integer",
                    "format": "int64",
                },
                "reason": {
                    "description": "The cause, as one word that programs can compare.",
                    "type": "string",
                    "minLength": 1,
                    "maxLength": 1024,
                    "pattern": "^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$",
                },
                "status": {
                    "description": "Whether the condition holds: True, False or Unknown.",
                    "type": "string",
                    "enum": ["True", "False", "Unknown"],
                },
                "type": {
                    "description": "The condition's name.",
                    "type": "string",
                    "minLength": 1,
                    "maxLength": 316,
                },
            },
            "required": ["lastTransitionTime", "message", "reason", "status", "type"],
        })
    }
}
