//go:build integration

package iceberg

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/millstream-io/millstream/tests/servers/mongoserver"
)

// order is a document with the kinds of values that Extended JSON wraps, and with some that have no type at first.
type order struct {
	ID     bson.ObjectID   `bson:"_id"`
	N      int64           `bson:"n"`
	Ratio  float64         `bson:"ratio"`
	Price  bson.Decimal128 `bson:"price"`
	Placed time.Time       `bson:"placed"`
	Tags   []string        `bson:"tags"`
	Parts  []string        `bson:"parts,omitempty"`
	Note   *string         `bson:"note"`
}

func newOrder(n int) order {
	price, _ := bson.ParseDecimal128(fmt.Sprint(n, ".25"))
	return order{bson.NewObjectID(), int64(n), float64(n), price, time.Unix(1e9+int64(n), 0), []string{"a", "b"}[:n%3], nil, nil}
}

func (o order) row(isPlain bool) row {
	r := row{"n": fmt.Sprint(o.N), "ratio": fmt.Sprint(o.Ratio), "tags": append([]string{}, o.Tags...)}
	r["_id"], r["price"], r["placed"] = o.ID.Hex(), o.Price.String(), o.Placed.UTC().Format(time.RFC3339)
	if !isPlain {
		r["_id"], r["price"], r["placed"] = row{"$oid": r["_id"]}, row{"$numberDecimal": r["price"]}, row{"$date": r["placed"]}
	}
	if o.Parts != nil {
		r["parts"] = o.Parts
	}
	if o.Note != nil {
		r["note"] = *o.Note
	}
	return r
}

// Goal: a table equals its collection after a copy, changes, and the remedies of its warnings, in each form of the source's records.
func TestMongoDB(t *testing.T) {
	for name, c := range map[string]struct{ source, sink settings }{
		"relaxed":   {},
		"plain":     {source: settings{"output.json": "plain"}},
		"documents": {settings{"publish.full.document.only": "true"}, settings{"mode": "upsert"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			checkCollection(newWorld(t, inFolder, 1), mongoserver.New(t), c.source, c.sink)
		})
	}
}

func checkCollection(w *world, db mongoserver.Database, source, sink settings) {
	ctx, orders, topic := w.t.Context(), db.Collection("orders"), db.Name()+".orders"
	ok := func(_ any, err error) {
		if w.t.Helper(); err != nil {
			w.t.Fatal(err)
		}
	}
	insert := func(from, to int) {
		for n := from; n < to; n++ {
			ok(orders.InsertOne(ctx, newOrder(n)))
		}
	}
	await := func() {
		w.t.Helper()
		var all []order
		cursor, err := orders.Find(ctx, bson.M{})
		ok(nil, err)
		ok(nil, cursor.All(ctx, &all))
		var want []row
		for _, o := range all {
			want = append(want, o.row(source["output.json"] == "plain"))
		}
		w.awaitRows(db.Name()+"_orders", want, ownColumns...)
		w.awaitNoWarning()
	}
	ok(kadm.NewClient(w.client()).CreateTopic(ctx, 1, -1, nil, topic)) // its truncations have no order with other partitions
	insert(1, 30)
	w.put("capture", settings{"connector.class": "mongodb-source", "connection.uri": db.URI, "database": db.Name()}, source)
	w.putSink(settings{"topics": topic, "truncate.enabled": "true"}, sink)
	await()

	ok(orders.UpdateMany(ctx, bson.M{"n": bson.M{"$lt": 10}}, bson.M{"$set": bson.M{"note": "ü"}, "$inc": bson.M{"ratio": 0.5}}))
	ok(orders.UpdateOne(ctx, bson.M{"n": 2}, bson.M{"$unset": bson.M{"note": ""}, "$set": bson.M{"n": int64(1) << 60}}))
	ok(orders.DeleteMany(ctx, bson.M{"n": bson.M{"$in": bson.A{3, 20, 21}}}))
	insert(30, 35)
	await()
	if source["publish.full.document.only"] != "" { // such a topic takes no truncation
		return
	}
	ok(nil, orders.Drop(ctx))
	insert(40, 45)
	w.awaitWarning("orders")
	w.command("millstream connect snapshot capture " + topic)
	await()

	ok(orders.UpdateOne(ctx, bson.M{"n": 40}, bson.M{"$set": bson.M{"parts": bson.A{}}}))
	w.awaitWarning("null in place of empty arrays")
	ok(orders.UpdateOne(ctx, bson.M{"n": 41}, bson.M{"$set": bson.M{"parts": bson.A{"x"}}}))
	w.command("millstream connect snapshot capture " + topic + " --truncate")
	await()
}
