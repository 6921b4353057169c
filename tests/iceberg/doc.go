// Package iceberg tests iceberg-sink in the real binary. PyIceberg, DuckDB and Spark read its tables, and their rows are compared with
// PostgreSQL's, or with the produced records.
//
//	.ci/run iceberg/readers iceberg/spark
//
// The expected rows must not be computed with the sink's code.
package iceberg
