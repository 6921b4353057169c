// Package report is what is told of connectors, as plain types with the JSON of Kafka Connect's REST API. What Kafka Connect does not
// have stands in further fields, which its clients pass over.
//
// It must not know the engine: clients import it.
package report
