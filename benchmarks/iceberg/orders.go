package main

import (
	"context"
	"encoding/binary"
	"fmt"
	"math/big"
	"math/rand/v2"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/avro"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client/schemas"
	"github.com/millstream-io/millstream/state/schema"
)

const (
	keySchema   = `{"type": "record", "name": "OrderKey", "fields": [{"name": "id", "type": "long"}]}`
	orderSchema = `{"type": "record", "name": "Order", "fields": [
		{"name": "id", "type": "long"}, {"name": "customer", "type": "long"}, {"name": "email", "type": "string"},
		{"name": "session", "type": "string"}, {"name": "sku", "type": "string"}, {"name": "product", "type": "string"},
		{"name": "quantity", "type": "int"},
		{"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}},
		{"name": "currency", "type": "string"}, {"name": "status", "type": "string"}, {"name": "street", "type": "string"},
		{"name": "city", "type": "string"}, {"name": "referrer", "type": "string"},
		{"name": "coupon", "type": ["null", "string"], "default": null},
		{"name": "weight", "type": "double"}, {"name": "gift", "type": "boolean"},
		{"name": "placed", "type": {"type": "long", "logicalType": "timestamp-millis"}}]}`

	// digestSQL is the sum of order.digest.
	digestSQL = `sum((id % 1000 + 1) * (customer + quantity + (price * 100)::BIGINT + (weight * 1000)::BIGINT + gift::INT +
		epoch_ms(placed) % 1000 + strlen(email) + ascii(session) + strlen(sku) + strlen(product) + ascii(currency) + strlen(status) +
		strlen(street) + strlen(city) + strlen(referrer) + coalesce(strlen(coupon), 0)))::BIGINT`
)

var (
	keyCodec, orderCodec = avro.MustParse(keySchema), avro.MustParse(orderSchema)

	names      = []string{"anna", "benjamin", "carla", "dmitri", "elena", "farid", "grace", "hiroshi", "ingrid", "jorge", "katarzyna"}
	cities     = []string{"Amsterdam", "Berlin", "Chicago", "Dublin", "Edinburgh", "Florence", "Gothenburg", "Helsinki", "San Francisco"}
	materials  = []string{"Bamboo", "Cast iron", "Ceramic", "Cotton", "Leather", "Recycled glass", "Stainless steel"}
	goods      = []string{"coffee grinder", "desk lamp", "frying pan", "laptop sleeve", "picture frame", "storage box", "water bottle", "vase"}
	currencies = []string{"EUR", "EUR", "USD", "USD", "GBP", "SEK"}
	statuses   = []string{"created", "paid", "packed", "shipped", "delivered", "returned"}
	referrers  = []string{"/search?q=", "/campaigns/spring/", "/recommended/", "/categories/home/"}
)

type order struct {
	ID       int64    `avro:"id"`
	Customer int64    `avro:"customer"`
	Email    string   `avro:"email"`
	Session  string   `avro:"session"`
	SKU      string   `avro:"sku"`
	Product  string   `avro:"product"`
	Quantity int32    `avro:"quantity"`
	Price    *big.Rat `avro:"price"`
	Currency string   `avro:"currency"`
	Status   string   `avro:"status"`
	Street   string   `avro:"street"`
	City     string   `avro:"city"`
	Referrer string   `avro:"referrer"`
	Coupon   *string  `avro:"coupon"`
	Weight   float64  `avro:"weight"`
	Gift     bool     `avro:"gift"`
	Placed   int64    `avro:"placed"`
}

// newOrder returns a version of an order, and its part of digestSQL. There are a million customers and 20,000 products.
func newOrder(id int, version uint32) (o order, digest int64) {
	r := rand.New(rand.NewPCG(uint64(id), uint64(version)))
	customer, product := r.IntN(1_000_000), r.IntN(20_000)
	cents, grams := int64(199+product*37%30_000), int64(50+product*53%9000)
	var session uuid.UUID
	binary.BigEndian.PutUint64(session[:], r.Uint64())
	binary.BigEndian.PutUint64(session[8:], r.Uint64())
	o = order{
		ID: int64(id), Customer: int64(customer), Email: fmt.Sprintf("%s.%d@example.com", pick(names, customer), customer),
		Session: session.String(), SKU: fmt.Sprint("SKU-", 100_000+product), Product: pick(materials, product) + " " + pick(goods, product),
		Quantity: 1 + r.Int32N(5), Price: big.NewRat(cents, 100), Currency: pick(currencies, customer), Status: pick(statuses, r.Int()),
		Street: fmt.Sprintf("%d %s Road", 1+customer%400, pick(cities, customer/400)), City: pick(cities, customer),
		Referrer: fmt.Sprint("shop.example", pick(referrers, r.Int()), r.IntN(5000)), Weight: float64(grams) / 1000,
		Gift: r.IntN(20) == 0, Placed: 1_750_000_000_000 + int64(id)*10 + r.Int64N(5000),
	}
	lengths := len(o.Email) + len(o.SKU) + len(o.Product) + len(o.Status) + len(o.Street) + len(o.City) + len(o.Referrer)
	digest = o.Customer + int64(o.Quantity) + cents + grams + o.Placed%1000 + int64(lengths) + int64(o.Session[0]) + int64(o.Currency[0])
	if r.IntN(5) == 0 {
		o.Coupon = new(fmt.Sprint("SAVE", r.IntN(50)))
		digest += int64(len(*o.Coupon))
	}
	if o.Gift {
		digest++
	}
	return o, (o.ID%1000 + 1) * digest
}

func pick(list []string, n int) string { return list[n%len(list)] }

// topic writes orders, and knows the rows that they should lead to.
type topic struct {
	name           string
	keyed          bool
	keyID, valueID uint32 // of the schemas

	records, bytes int
	newest         time.Time // of the last record
	versions       []uint32  // by order
	digests        []int64
}

func (b *bench) newTopic(ctx context.Context, kafka, registry, name string, keyed bool) *topic {
	client := b.dial(kafka)
	defer client.Close()
	_, err := kadm.NewClient(client).CreateTopic(ctx, 1, 1, nil, name)
	b.must(err)
	subjects := schemas.New(registry, schemas.Options{})
	defer subjects.Close()
	register := func(subject, text string) uint32 {
		v, err := subjects.Register(ctx, subject, schema.Schema{Text: text})
		b.must(err)
		return uint32(v.ID)
	}
	return &topic{name: name, keyed: keyed, keyID: register(name+"-key", keySchema), valueID: register(name+"-value", orderSchema)}
}

func (b *bench) dial(kafka string) *kgo.Client {
	client, err := kgo.NewClient(kgo.SeedBrokers(kafka), kgo.ProducerBatchCompression(kgo.NoCompression()))
	b.must(err)
	return client
}

// record returns the next record, which has a version of an order.
func (t *topic) record(id int, version uint32) (r *kgo.Record, err error) {
	o, digest := newOrder(id, version)
	if id == len(t.versions) {
		t.versions, t.digests = append(t.versions, 0), append(t.digests, 0)
	}
	t.versions[id], t.digests[id] = version, digest
	framed := func(size int, id uint32) []byte { return binary.BigEndian.AppendUint32(make([]byte, 1, size), id) }
	r = &kgo.Record{Topic: t.name}
	if t.keyed {
		if r.Key, err = keyCodec.AppendEncode(framed(16, t.keyID), &o); err != nil {
			return nil, err
		}
	}
	r.Value, err = orderCodec.AppendEncode(framed(256, t.valueID), &o)
	t.records, t.bytes = t.records+1, t.bytes+len(r.Value)
	return r, err
}

// A chooser returns the order and the version of a topic's next record.
type chooser func(*topic) (id int, version uint32)

func added(t *topic) (int, uint32) { return len(t.versions), 0 }

func changed(t *topic) (int, uint32) {
	id := rand.New(rand.NewPCG(uint64(t.records), 1<<32)).IntN(len(t.versions))
	return id, t.versions[id] + 1
}

// produce stores n records.
func (b *bench) produce(ctx context.Context, client *kgo.Client, t *topic, n int, next chooser) {
	for ; n > 0; n -= min(n, produceBatch) {
		records := make([]*kgo.Record, min(n, produceBatch))
		t.newest = time.Now()
		for i := range records {
			r, err := t.record(next(t))
			b.must(err)
			records[i], r.Timestamp = r, t.newest
		}
		b.must(client.ProduceSync(ctx, records...).FirstErr())
	}
}

// check compares a table, as an expression of DuckDB, with a topic.
func (b *bench) check(n *node, table string, t *topic) {
	var digest int64
	for _, d := range t.digests {
		digest += d
	}
	rows, err := n.duckDB().SQL("SELECT count(*) AS n, count(DISTINCT id) AS keys, " + digestSQL + " AS digest FROM " + table)
	b.must(err)
	if want := fmt.Sprintf("[map[digest:%d keys:%d n:%[2]d]]", digest, len(t.digests)); fmt.Sprint(rows) != want {
		b.Fatalf("INVALID: %s has %v, and should have %s", table, rows, want)
	}
}
