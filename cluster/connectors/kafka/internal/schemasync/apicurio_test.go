//go:build integration

package schemasync

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster/client/schemas"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/state/schema"
	"github.com/millstream-io/millstream/tests/servers"
)

// Goal: a real foreign registry is copied and followed: each ID means the same schema on both sides. Method: Apicurio, which has no
// route /schemas and no soft deletion, with three languages, a level, a later version and a deleted subject.
func TestApicurio(t *testing.T) {
	t.Cleanup(servers.StopAll)
	w, ctx := newWorld(t), t.Context()
	w.config[keyURL] = servers.StartApicurio(t)
	there := schemas.New(w.config[keyURL], schemas.Options{})
	defer there.Close()
	sitetest.Await(t, "the registry is ready", func() bool { _, err := there.Subjects(ctx, "", schema.NotDeleted); return err == nil })
	register := func(subject string, s schema.Schema) {
		t.Helper()
		_, err := there.Register(ctx, subject, s)
		sitetest.Must(t, err)
	}
	record := func(doc string) schema.Schema {
		return schema.Schema{Text: `{"type":"record","name":"R","doc":"` + doc + `","fields":[{"name":"n","type":"int"}]}`}
	}
	register("a-value", record("1"))
	register("p-value", schema.Schema{Type: schema.Protobuf, Text: `syntax = "proto3"; message P { int32 n = 1; }`})
	register("j value", schema.Schema{Type: schema.JSON, Text: `{"$schema":"http://json-schema.org/draft-07/schema#","type":"object"}`})
	sitetest.Must(t, there.SetLevel(ctx, "a-value", schema.Full))
	w.is(w.plan().Copied, "map[schemas:3]")

	s, _ := w.run(0, 1)
	w.await(s)
	register("a-value", record("2"))
	w.await(s)
	w.is(w.here(), "a-value/1=1 a-value/2=4 j value/1=3 p-value/1=2")
	sitetest.Await(t, "the level is copied", func() bool { return w.level("a-value") == schema.Full })
	sitetest.Must(t, w.Schemas.Write(func(r *schema.Registry) ([]schema.Row, error) {
		for _, v := range r.Versions("", schema.AlsoDeleted) {
			theirs, err := there.Schema(ctx, v.ID)
			if err != nil || theirs.Text != v.Text || theirs.Type != v.Type {
				return nil, fmt.Errorf("the id %d is %+v there (%v), and %+v here", v.ID, theirs, err, v.Schema)
			}
		}
		return nil, nil
	}))

	_, err := there.DeleteSubject(ctx, "p-value", false)
	sitetest.Must(t, err)
	w.becomes("a-value/1=1 a-value/2=4 j value/1=3")
	_, err = Finish(ctx, w.env(0, 1), true, false)
	w.is(fmt.Sprint(err, w.register("new", "new")), "<nil> 5")
}
