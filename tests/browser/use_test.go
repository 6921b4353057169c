package browser

import (
	"fmt"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a topic is made, written to, tailed, set up and deleted in the page. Method: keys alone, and the node is asked what
// became of it.
func TestTopicFromBeginningToEnd(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("status of 400", "status of 404")
	b.press("Topics")
	b.press("New topic")
	b.fill("Name", "no spaces")
	b.press("Create")
	b.sees("dialog .problem", "no spaces")
	b.fill("Name", "notes")
	b.fill("Partitions", "2")
	b.press("Create")
	b.sees(".summary", "no records yet")

	b.press("Write a record")
	b.fill("Key", "k1")
	b.fill("Value", `{"big":12345678901234567890,"list":[]}`)
	b.fill("Headers", "from=page")
	b.press("Write")
	b.sees(".record .key", "k1")
	b.press(eval[string](b, "document.querySelector('summary').textContent"))
	b.sees("pre", "{\n  \"big\": 12345678901234567890,\n  \"list\": []\n}")
	b.sees("pre", "from: page")
	b.choose("Show as", "Hex")
	b.sees("pre", "000000  6b 31")
	b.choose("Show as", "Text")

	b.press("Live tail")
	b.sees(".summary", "Live: 1 record")
	s.write("notes", "k2", "from elsewhere")
	b.sees(".record .value", "from elsewhere")
	_, err := s.Client().Produce(t.Context(), client.Record{Topic: "notes", Value: []byte("of long ago")}.Timed(1000))
	check(t, err)
	b.await("document.querySelector('.record .value').textContent === 'of long ago'")
	b.press("Stop the tail")

	b.press("Settings")
	b.press("Edit retention.ms")
	b.fill("Value", "123456789")
	b.press("Save")
	b.sees("td", "123456789set")
	b.press("Delete topic")
	b.fill("Type", "notes")
	b.press("Delete topic")
	b.sees(".empty", "No topic")
	if topics, err := s.Client().Topics(t.Context()); err != nil || len(topics) > 0 {
		t.Errorf("the member has %v, %v", topics, err)
	}
}

// Goal: records are found by offset, time, key, text and filter, and a search says how far it has read. Method: 300 records, of which
// each search has to show certain ones.
func TestSearch(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	s.topics(1, "numbers")
	const noon = 1_700_000_000_000
	for n := range int64(300) {
		r := client.Record{Topic: "numbers", Key: fmt.Appendf(nil, "k%d", n%100), Value: fmt.Appendf(nil, `{"n":%d}`, n)}
		s.Client().ProduceAsync(t.Context(), r.Timed(noon+n*1000), func(client.Delivery) {})
	}
	check(t, s.Client().Flush(t.Context()))
	b := openTab(browser, t, s.HTTPAddr())
	b.expect("status of 400")
	first := func(n int) {
		t.Helper()
		b.await("document.querySelector('.record .value')?.textContent === %s", fmt.Sprintf(`{"n":%d}`, n))
	}
	b.visit("topics/numbers")
	first(299)

	b.fill("Key", "k7")
	b.press("Search")
	b.sees(".summary", "Read 300 of 300, 3 found; that is all")
	first(7)
	b.fill("Key", "")
	b.fill("Filter", "value.n >")
	b.press("Search")
	b.await("document.querySelector('.problem')")
	b.fill("Filter", "value.n > 290")
	b.fill("Contains", "5")
	b.press("Search")
	b.sees(".summary", "1 found")
	first(295)
	b.fill("Filter", "")
	b.fill("Contains", "")

	b.choose("Start at", "Offset")
	b.fill("Offset", "50")
	b.press("Search")
	first(50)
	b.press("Read more")
	first(150)

	b.choose("Start at", "Time")
	b.reach("Time") // how a time is typed depends on the language of the browser
	eval[string](b, fmt.Sprintf(`(at => document.activeElement.value =
		new Date(at - at.getTimezoneOffset() * 60000).toISOString().slice(0, 19))(new Date(%d))`, noon+200_000))
	b.press("Search")
	first(200)
}

// Goal: a value with a schema is shown by it. Method: the registry and a record in Avro.
func TestSchemaFormats(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	s.topics(1, "people")
	s.post("/subjects/people-value/versions",
		`{"schema":"{\"type\":\"record\",\"name\":\"P\",\"fields\":[{\"name\":\"name\",\"type\":\"string\"}]}"}`)
	s.write("people", "", "\x00\x00\x00\x00\x01\x06Ada")
	b := openTab(browser, t, s.HTTPAddr())
	b.visit("topics/people")
	b.sees(".record .value", `{"name":"Ada"}`)
}

// Goal: a reset shows what would move, moves nothing until it is confirmed, and then does. Method: the node is asked after each
// step.
func TestResetOfAGroup(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	s.topics(1, "orders")
	s.commit("billing", "orders", 1)
	for range 7 {
		s.write("orders", "k", "v")
	}
	stands := func(want record.Offset) {
		t.Helper()
		if at, err := s.Client().GroupOffsets(t.Context(), "billing"); err != nil || len(at) != 1 || at[0].Offset != want {
			t.Fatalf("the group stands at %v, %v; want %d", at, err, want)
		}
	}
	b := openTab(browser, t, s.HTTPAddr())
	b.press("Groups")
	b.press("billing")
	b.await("document.querySelector('canvas[aria-label*=%s]')", "at most 7")
	b.press("Reset offsets")
	b.choose("To", "The end")
	b.press("Dry run")
	b.sees(".plan tbody", "orders007")
	stands(0)
	b.choose("To", "A shift by N")
	b.fill("Offsets", "2")
	b.press("Dry run") // what was shown is not what is asked for now
	b.sees(".plan tbody", "orders002")
	b.press("Reset")
	b.lacks("dialog")
	stands(2)
	b.sees(".metrics div", "5 offsets")
}

// Goal: an application shows its operators with their lines, its tasks and its stores, and a record is followed through it. Method:
// orders are written in the page, one that is counted and one that is not.
func TestApplication(t *testing.T) {
	browser, s := startBrowser(t), openShop(t)
	s.write("orders", "ADA", "tea")
	b := openTab(browser, t, s.HTTPAddr())
	b.press("order-counts")
	b.press("per-customer")
	b.sees(".facts", "shop_test.go:")
	b.sees(".facts div", "Records1")
	b.press("Tasks")
	b.sees("td", "running")

	for _, order := range []struct{ value, fate string }{{"tea", "customer-totals"}, {"cancelled", "filtered"}} {
		b.visit("topics/orders")
		b.press("Write a record")
		b.fill("Key", "Ada")
		b.fill("Value", order.value)
		b.press("Follow it")
		b.press("Write")
		b.sees(".trace", order.fate)
	}

	b.visit("apps/order-counts/stores")
	b.choose("Rows", "One key")
	b.fill("Key", "ada")
	b.press("Query")
	b.sees("tbody tr", "ada2")
	b.press("Pause")
	b.press("Pause")
	b.sees(".title", "paused")

	s.sell("shop")
	b.press("Resume")
	b.press("Resume")
	b.visit("topics/orders/follow")
	b.press("Follow the next record")
	b.sees(".trace .through", "order-counts")
}

// Goal: a connector's state is shown and steered. Method: a generator is paused in the page.
func TestConnector(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	s.topics(1, "clicks")
	s.post("/connectors", `{"name":"visitors","config":{"connector.class":"generator","topic":"clicks"}}`)
	b := openTab(browser, t, s.HTTPAddr())
	b.await("document.querySelector('.edge.moving') && document.querySelector('.node.connector')")
	b.press("Connectors")
	b.sees("tbody tr", "visitorsrunning")
	b.press("visitors")
	b.press("Pause")
	b.press("Pause")
	b.sees(".title", "paused")
}
