package browser

import (
	"errors"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

func (s *shop) jetStream(options ...nats.Option) jetstream.JetStream {
	s.t.Helper()
	conn, err := nats.Connect(s.NATSAddr(), append(options, nats.Timeout(patience))...)
	check(s.t, err)
	s.t.Cleanup(conn.Close)
	js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(patience))
	check(s.t, err)
	return js
}

// succeeds checks a call whose result the test does not need.
func (s *shop) succeeds(_ any, err error) {
	s.t.Helper()
	check(s.t, err)
}

func (s *shop) fillStream(js jetstream.JetStream, name string) jetstream.Stream {
	ctx := s.t.Context()
	stream, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: name, Subjects: []string{name + ".>"}, Description: markup})
	check(s.t, err)
	for _, region := range []string{"eu", "us", "eu"} {
		message := nats.Msg{Subject: name + "." + region, Data: []byte(region + markup), Header: nats.Header{"By": {markup}}}
		s.succeeds(js.PublishMsg(ctx, &message))
	}
	s.succeeds(stream.CreateConsumer(ctx, jetstream.ConsumerConfig{Durable: "shipping", FilterSubject: name + ".eu"}))
	return stream
}

func (s *shop) fillBuckets(js jetstream.JetStream, name string) jetstream.KeyValue {
	ctx := s.t.Context()
	kv, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: name, History: 5})
	check(s.t, err)
	for _, entry := range [][2]string{{"theme", markup}, {"theme", `{"colour":"teal"}`}, {"logo.small", "\xff\xd8"}, {"sale", "on"}} {
		s.succeeds(kv.PutString(ctx, entry[0], entry[1]))
	}
	check(s.t, kv.Delete(ctx, "sale"))
	objects, err := js.CreateObjectStore(ctx, jetstream.ObjectStoreConfig{Bucket: name})
	check(s.t, err)
	s.succeeds(objects.PutString(ctx, markup+".html", markup))
	return kv
}

var _ = addSights("streams", func(s *shop) { s.fillStream(s.jetStream(), "parcels"); s.fillBuckets(s.jetStream(), "site") },
	sight{"streams", "streams", nil},
	sight{"stream", "streams/parcels", func(b *tab) { b.sees("dd", markup) }},
	sight{"messages", "streams/parcels/messages", func(b *tab) { b.press("#2"); b.sees("pre", markup) }},
	sight{"buckets", "buckets", nil},
	sight{"keys", "buckets/site/kv", nil},
	sight{"key", "buckets/site/kv?key=theme", func(b *tab) { b.sees("td", markup) }},
	sight{"objects", "buckets/site/object", func(b *tab) { b.sees("td", markup) }},
)

// Goal: a stream's consumers and messages are found, and it is purged and deleted. Method: nats.go writes, and has the truth.
func TestAdminStreams(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	stream := s.fillStream(s.jetStream(), "parcels")
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("status of 404")
	b.visit("streams")
	b.press("parcels")
	b.press("shipping")
	b.sees(".metrics div", "Backlog2")
	b.visit("streams/parcels/subjects")
	b.press("parcels.us")
	b.sees("summary", "us"+markup)
	b.lacks("details + details")
	b.press("Purge")
	b.fill("Subject", "*.eu")
	b.press("Continue")
	b.confirmDeletion("parcels", "Purge")
	if info, err := stream.Info(t.Context()); err != nil || info.State.Msgs != 1 {
		t.Errorf("after the purge: %+v, %v", info, err)
	}
	b.press("Delete stream")
	b.confirmDeletion("parcels", "Delete stream")
	b.sees(".empty", "No streams")
}

// Goal: keys are found and changed without overwriting another's change, and objects are saved. Method: nats.go is the other client.
func TestAdminBuckets(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	kv := s.fillBuckets(s.jetStream(), "site")
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("status of 412")
	b.visit("buckets/site/kv")
	b.press("New key")
	b.fill("Key", "logo.text")
	b.fill("Value", "two\nlines")
	b.finish("Create")
	if entry, err := kv.Get(t.Context(), "logo.text"); err != nil || string(entry.Value()) != "two\nlines" {
		t.Errorf("the new key: %v, %v", entry, err)
	}
	b.fill("Find", "logo.*")
	b.await("document.querySelectorAll('tbody tr').length === 2")
	b.press("logo.text")
	b.press("Set value")
	s.succeeds(kv.PutString(t.Context(), "logo.text", "meanwhile"))
	b.press("Save")
	b.sees("dialog .problem", "revision 7")
	b.finish("Cancel")
	b.sees("pre", "meanwhile")
	b.press("Delete key")
	b.finish("Delete key")
	if _, err := kv.Get(t.Context(), "logo.text"); !errors.Is(err, jetstream.ErrKeyNotFound) {
		t.Errorf("the deleted key: %v", err)
	}
	b.visit("buckets/site/object")
	b.reach("Download")
	if saved := eval[string](b, "fetch(document.activeElement.href).then(r => r.text())"); saved != markup {
		t.Errorf("the object link yields %q", saved)
	}
}
