// Package report defines the requests and responses about connectors, as plain types with the JSON of Kafka Connect's REST API.
// Information that Kafka Connect lacks is in additional fields, which its clients ignore.
//
// It must not import the engine, because clients import it.
package report
