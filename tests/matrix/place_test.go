//go:build integration && linux

package matrix

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/matrix/programs"
)

const (
	partitions = "3"
	retention  = 50 * time.Minute // longer than any run, and shorter than the error of a wrong clock
)

// item is a unit of input.
type item struct {
	programs.Item
	Note string `json:"note,omitempty"` // a field that a compatible change of the schema has added

	isUnreadable bool
}

func (i item) text() []byte {
	if i.isUnreadable {
		return []byte(unreadable)
	}
	return jsonOf(i)
}

// ownKey is for rows that keep only the last value of a key. With a key for several items, a later one would hide a loss.
func (i item) ownKey() string { return fmt.Sprint("item", i.ID) }

// draft is the value that such a row writes first, and then replaces with the item.
const draft = "a draft that the item replaces"

func (i item) key() string { return fmt.Sprint("bucket", i.Bucket) }

// unreadable is an item after an incompatible change of the schema.
const unreadable = `{"id":"one","bucket":"first","weight":"heavy"}`

// place is a row's part of the world. Its user has the name with which all its objects begin, and ACLs for that prefix.
type place struct {
	*user
	ledger
	hasNote   atomic.Bool
	lastHeard string // the line of the status whose remedy is typed

	producer *kgo.Client // only send uses it

	told struct {
		sync.Mutex
		bySource map[string]string
	}
}

func (p *place) item(id int64) item {
	i := item{Item: programs.Item{ID: id, Bucket: bucketOf(id), Weight: weightOf(id)}}
	if p.hasNote.Load() {
		i.Note = "new"
	}
	return i
}

// tell notes a client's error until its next success.
func (p *place) tell(source string, err error) {
	p.told.Lock()
	defer p.told.Unlock()
	if delete(p.told.bySource, source); err != nil {
		p.told.bySource[source] = source + ": " + oneLine(err.Error())
	}
}

func (p *place) complaints() []string {
	p.told.Lock()
	defer p.told.Unlock()
	return slices.Sorted(maps.Values(p.told.bySource))
}

func (p *place) inputs() []string    { return []string{p.name} }
func (p *place) createInputs() error { return p.createTopic(p.name) }
func (p *place) create() error       { return nil }
func (p *place) startClients() error { return nil }
func (p *place) stopClients()        { p.closeProducer() }

func (p *place) createTopic(name string, configs ...string) error {
	words := []string{"topic", "create", name, "--partitions", partitions, "--config", fmt.Sprint("retention.ms=", retention.Milliseconds())}
	for _, c := range configs {
		words = append(words, "--config", c)
	}
	return p.admin.insist(words...)
}

func (p *place) send(ctx context.Context, i item) error {
	return p.produce(ctx, &kgo.Record{Topic: p.name, Key: []byte(i.key()), Value: i.text()})
}

// produce begins with a new client after an error, as a program does that its supervisor restarts.
func (p *place) produce(ctx context.Context, records ...*kgo.Record) (err error) {
	if p.producer == nil {
		if p.producer, err = p.kafka(); err != nil {
			return err
		}
	}
	stop := context.AfterFunc(ctx, p.producer.Close) // an idempotent producer never gives up a record that it has sent
	err = p.producer.ProduceSync(ctx, records...).FirstErr()
	if isClosed := !stop(); isClosed || err != nil {
		p.closeProducer()
	}
	return err
}

func (p *place) closeProducer() {
	if p.producer != nil {
		p.producer.Close()
		p.producer = nil
	}
}

func (p *place) held(ctx context.Context) (tally, error) { return p.itemsOf(ctx, p.name) }

func (p *place) itemsOf(ctx context.Context, topic string) (tally, error) {
	records, err := p.admin.records(ctx, topic)
	t := tally{}
	for _, r := range records {
		t.addItem(r.Value)
	}
	return t, err
}

// addItem takes an item's JSON. A draft is no item.
func (t tally) addItem(text []byte) {
	var i item
	switch err := json.Unmarshal(text, &i); {
	case string(text) == draft:
	case string(text) == unreadable:
		t[unreadableID]++
	case err != nil || i.Bucket != bucketOf(i.ID) || i.Weight != weightOf(i.ID):
		t[strayID]++
	default:
		t[i.ID]++
		t.addNote(i)
	}
}

func (t tally) addNote(i item) {
	if i.Note != "" {
		t[noteID]++
	}
}

// addSumText takes the JSON of a programs.Sum.
func (t tally) addSumText(text []byte) {
	var s programs.Sum
	if json.Unmarshal(text, &s) != nil {
		s.Bucket = -1
	}
	t.addSum(s.Bucket, s.Total)
}

// acls returns all that a row may need.
func (p *place) acls() []access.Rule {
	all := slices.Concat(
		harness.Rules(p.name, access.Group, p.name+"*", access.All),
		harness.Rules(p.name, access.Group, "connect-"+p.name+"*", access.All),
		harness.Rules(p.name, access.TransactionalID, p.name+"*", access.All))
	for _, prefix := range []string{"", "sql-", "connect-", "KV_", "OBJ_"} {
		all = append(all, harness.Rules(p.name, access.Topic, prefix+p.name+"*", access.All)...)
	}
	return all
}

// receipts is what a consumer has received. It is safe for concurrent use.
type receipts struct {
	mu    sync.Mutex
	items tally
}

func (r *receipts) add(value []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.items == nil {
		r.items = tally{}
	}
	r.items.addItem(value)
}

func (r *receipts) read(context.Context) (tally, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return maps.Clone(r.items), nil
}

// background is a goroutine that can be started again.
type background struct {
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func (b *background) begin(ctx context.Context, run func(context.Context)) {
	b.finish()
	ctx, b.cancel = context.WithCancel(ctx)
	b.running.Go(func() { run(ctx) })
}

func (b *background) finish() {
	if b.cancel != nil {
		b.cancel()
		b.running.Wait()
	}
}

// forAll runs a function for each element at the same time.
func forAll[T any](elements []T, do func(T) error) error {
	var running sync.WaitGroup
	errs := make([]error, len(elements))
	for i, e := range elements {
		running.Go(func() { errs[i] = do(e) })
	}
	running.Wait()
	return errors.Join(errs...)
}
