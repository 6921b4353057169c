package main

import (
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Login is one login event. The record's key is the user.
type Login struct {
	Number int64  `json:"number"` // counts the user's logins from 0
	Device string `json:"device"`
}

// Converted is a login with the name of the worker that has converted it.
type Converted struct {
	Login
	Worker string
}

// The topics. The conversion is in their serdes.
var (
	AsJSON = topology.NewTopic("converter-json", serde.String, serde.JSON[Login]())
	AsAvro = topology.NewTopic[string, Converted]("converter-avro", serde.String, avro{})
)

// Converter builds the topology for one worker.
func Converter(worker string) (*topology.Topology, error) {
	b := topology.NewBuilder("converter", topology.ExactlyOnce())
	topology.MapValues(topology.From(b, AsJSON), func(l Login) Converted { return Converted{l, worker} }).To(AsAvro)
	return b.Build()
}
