package main

import (
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/state/serde/avro"
	"github.com/millstream-io/millstream/state/serde/registered"
	"github.com/millstream-io/millstream/topology"
)

// The three versions. In practice each would be in its own program.
type (
	first struct {
		Cents int64 `avro:"cents"`
	}
	second struct {
		Cents    int64  `avro:"cents"`
		Currency string `avro:"currency"`
	}
	third struct {
		Cents string `avro:"cents"`
	}
)

// Their fields. The default lets the second read what the first wrote.
const (
	firstFields  = `{"name": "cents", "type": "long"}`
	secondFields = firstFields + `, {"name": "currency", "type": "string", "default": "EUR"}`
	thirdFields  = `{"name": "cents", "type": "string"}`
)

// orders returns the topic as a program of one version sees it.
func orders[T any](r registered.Registry, fields string) topology.Topic[string, T] {
	return topology.NewTopic("orders", serde.String, avro.WithSchema[T](r, `{"type": "record", "name": "Order", "fields": [`+fields+`]}`))
}
