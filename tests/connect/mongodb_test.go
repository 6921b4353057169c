//go:build integration

package connect

import (
	"testing"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/millstream-io/millstream/tests/servers/mongoserver"
)

// A collection becomes a topic and that another collection, which in the end has every document once, and none that was deleted.
var _ = scenario("mongodb", func(t *testing.T, w *world) {
	db := mongoserver.New(t)
	from, sent := db.Collection("from"), 0
	// Each call leaves a document with a negative number, which the next one deletes.
	add := func(n int) {
		var documents []bson.M
		for range n {
			documents = append(documents, bson.M{"n": sent})
			sent++
		}
		if _, err := from.DeleteOne(t.Context(), bson.M{"_id": "passing"}); err != nil {
			t.Fatal(err)
		}
		if n > 1 {
			documents = append(documents, bson.M{"_id": "passing", "n": -1})
		}
		if _, err := from.InsertMany(t.Context(), documents); err != nil {
			t.Fatal(err)
		}
	}
	add(2000)
	w.underKills(t, func(int) { add(5) },
		settings{"name": "mongodb-source", "connector.class": "mongodb-source", "connection.uri": db.URI, "database": db.Name(),
			"collection": "from", "topic.prefix": "mongodb"},
		settings{"name": "mongodb-sink", "connector.class": "mongodb-sink", "connection.uri": db.URI, "database": db.Name(),
			"collection": "to", "topics": "mongodb." + db.Name() + ".from", "tasks.max": "2"})
	add(1)
	arrived := func() (all []int) {
		var documents []struct{ N int }
		cursor, err := db.Collection("to").Find(t.Context(), bson.D{})
		if err != nil || cursor.All(t.Context(), &documents) != nil {
			t.Fatal("the copy cannot be read:", err)
		}
		for _, d := range documents {
			all = append(all, d.N)
		}
		return all
	}
	var last tally
	await(t, func() bool { last = tallyOf(arrived(), sent); return last == tally{} }, "%d documents: %v", sent, &last)
})
