// Package typed holds what the converters with a schema share: conversion of scalars to the type of a schema, and the JSON of
// Kafka's JsonConverter for schemas and values.
//
// Invariants:
//   - A tree that does not fit its schema yields an error that names the field, never a panic or a different value.
//   - No error shows a value.
//
// The package must not depend on a schema registry or on a converter's settings.
package typed
