package mongodb_test

import (
	"strings"
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
)

// warns fails the test unless the warnings, in their order, are of collections and begin so.
func (d database) warns(r *connecttest.Reading, want ...string) {
	d.t.Helper()
	got := r.Source.(connect.Warner).Warnings()
	if len(got) != len(want) {
		d.t.Fatalf("the warnings are %q, want %q", got, want)
	}
	for i := range want {
		if !strings.HasPrefix(got[i], "collection "+d.Name()+"."+want[i]) || !strings.Contains(got[i], "connect snapshot test "+d.Name()) {
			d.t.Errorf("got %q, want %q", got[i], want[i])
		}
	}
}

// restart begins the next task attempt, with requests for snapshots by collection.
func (d database) restart(r *connecttest.Reading, c connect.Config, requests map[string]connect.Snapshot) *connecttest.Reading {
	d.t.Helper()
	d.must(nil, r.Close())
	task := d.task(source, c)
	task.Snapshots = map[string]connect.Snapshot{}
	for name, request := range requests {
		task.Snapshots[d.Name()+"."+name] = request
	}
	return connecttest.Read(d.t, source, task, r.Positions)
}

func (d database) rename(from, to string) {
	d.t.Helper()
	d.must(nil, d.Client().Database("admin").RunCommand(d.t.Context(), bson.D{
		{Key: "renameCollection", Value: d.Name() + "." + from}, {Key: "to", Value: d.Name() + "." + to}, {Key: "dropTarget", Value: true},
	}).Err())
}

// Goal: what changes a collection without events for its documents is warned of, also in the next task attempt.
// Method: each such command, with a stream of one collection, of some and of all. An insertion marks the end.
func TestChangesWithoutEvents(t *testing.T) {
	for _, c := range []struct {
		want   string
		change func(database)
	}{
		{"a has been dropped", func(d database) { d.must(nil, d.Collection("a").Drop(d.t.Context())) }},
		{"a has been dropped", func(d database) { d.must(nil, d.Drop(d.t.Context())) }},
		{"a has been renamed", func(d database) { d.rename("a", "z") }},
		{"a has been replaced", func(d database) { d.rename("z", "a") }},
		{"a has been replaced", func(d database) { d.must(d.Collection("z").Aggregate(d.t.Context(), bson.A{bson.M{"$out": "a"}})) }},
	} {
		for _, named := range []string{"a", "a,b", ""} {
			t.Run(c.want+" "+named, func(t *testing.T) {
				d, settings := newDatabase(t), connect.Config{"collection": named, "startup.mode": "latest"}
				d.insert("a", `{"_id":1}`)
				d.insert("z", `{"_id":1}`)
				d.must(d.Client().Database(d.Name()+"x").Collection("x").InsertOne(t.Context(), bson.M{})) // a stream begins with the last write
				r := d.begin(settings)
				c.change(d)
				d.insert("a", `{"_id":2}`)
				comes(t, r, `a c{"_id":2}{"_id":2}`)
				r = d.restart(r, settings, nil)
				if got := r.Source.(connect.Warner).Warnings(); named != "" || len(got) != 2 { // with all, z has changed too
					d.warns(r, c.want)
				} else if !strings.Contains(got[0], c.want) || !strings.Contains(got[1], d.Name()+".z") {
					t.Error(got)
				}
			})
		}
	}
}

// Goal: a request copies a collection again after a truncation, once, across task attempts, and ends its warning; Dismiss only
// ends it.
// Method: two collections are replaced; a task attempt ends within the copy, and another after it.
func TestSnapshots(t *testing.T) {
	d, c := newDatabase(t), connect.Config{"collection": "a,b"}
	d.insert("a", `{"_id":0}`)
	d.insert("y", `{"_id":1}`, `{"_id":2}`)
	d.insert("z", `{"_id":1}`)
	r := d.begin(c)
	comes(t, r, `a r{"_id":0}{"_id":0}`)
	d.rename("y", "a")
	d.rename("z", "b")
	d.insert("b", `{"_id":2}`)
	comes(t, r, `b c{"_id":2}{"_id":2}`)
	requests := map[string]connect.Snapshot{"a": {ID: 7}, "b": {ID: 8, Dismiss: true}}
	r = d.restart(r, c, requests)
	comes(t, r, `a tnullnull`, `a r{"_id":1}{"_id":1}`)
	r = d.restart(r, c, requests)
	d.warns(r, "a has been replaced")
	d.insert("b", `{"_id":3}`)
	comes(t, r, `a r{"_id":2}{"_id":2}`, `b c{"_id":3}{"_id":3}`)
	r = d.restart(r, c, requests)
	d.insert("b", `{"_id":4}`)
	comes(t, r, `b c{"_id":4}{"_id":4}`)
	d.warns(r)

	c["publish.full.document.only"], requests["a"] = "true", connect.Snapshot{ID: 9, Truncate: true}
	r = d.restart(r, c, requests)
	d.insert("b", `{"_id":5}`)
	comes(t, r, `a {"_id":1}null`, `a {"_id":2}null`, `b {"_id":5}null`)
	d.warns(r, "a is copied again, but")
}

// Goal: a collection that is named later is copied, and one that was left out for a time is warned of.
// Method: the setting changes from task attempt to task attempt.
func TestCollectionsNamedLater(t *testing.T) {
	d := newDatabase(t)
	d.insert("b", `{"_id":1}`)
	d.insert("a", `{"_id":1}`)
	d.insert("other", `{"_id":1}`)
	r := d.begin(connect.Config{"collection": "a"})
	d.insert("a", `{"_id":2}`)
	comes(t, r, `a r{"_id":1}{"_id":1}`, `a r{"_id":2}{"_id":2}`, `a c{"_id":2}{"_id":2}`)
	r = d.restart(r, connect.Config{"collection": "b"}, nil)
	d.insert("b", `{"_id":2}`)
	comes(t, r, `b r{"_id":1}{"_id":1}`, `b r{"_id":2}{"_id":2}`, `b c{"_id":2}{"_id":2}`)
	d.warns(r)
	d.warns(d.restart(r, connect.Config{"collection": "b,a"}, nil), "a was left out")
}
