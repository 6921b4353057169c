package main

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/tests/stored"
)

// register allocates five schema ids: one soft-deleted, one with a reference, and the last one permanently deleted. The subject a
// has the level FULL, and j the mode READONLY.
func register(ctx context.Context, m *cluster.Member, w *stored.Written) error {
	r := m.Schemas()
	of := func(_ any, err error) error { return err }
	err := errors.Join(
		of(r.Register(ctx, "a", schema.Schema{Text: `{"type":"enum","name":"e","symbols":["x"]}`})),
		of(r.Register(ctx, "j", schema.Schema{Type: schema.JSON, Text: `{"type":"object"}`})),
		of(r.Register(ctx, "p/q.proto", schema.Schema{Type: schema.Protobuf, Text: `syntax = "proto3"; message M {}`})),
		of(r.Register(ctx, "b", schema.Schema{Text: `["null","e"]`, References: []schema.Reference{{Name: "e", Subject: "a", Number: 1}}})),
		of(r.Register(ctx, "gone", schema.Schema{Text: `"int"`})),
		of(r.DeleteSubject(ctx, "gone", false)), of(r.DeleteSubject(ctx, "gone", true)), of(r.DeleteSubject(ctx, "p/q.proto", false)),
		r.SetLevel(ctx, "a", schema.Full), r.SetMode(ctx, "j", schema.ReadOnly))
	all, unlisted := r.Versions(ctx, "", schema.AlsoDeleted)
	text, unwritten := json.Marshal(all)
	w.Registered = text
	return errors.Join(err, unlisted, unwritten)
}
