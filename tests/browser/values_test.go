package browser

import (
	"encoding/binary"
	"encoding/csv"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/state/schema"
)

var _ = addSights("values", writeWindowedPrices, sight{"decoded", "topics/prices?key=42", func(b *tab) {
	b.sees(".summary", "there may be more")
	b.press(eval[string](b, "document.querySelector('.record summary').textContent"))
}}, sight{"download", "topics/prices?key=420", func(b *tab) { b.press("Download") }})

// writeWindowedPrices writes 150 windows each for the keys {"id":42} and {"id":420}, with the Avro decimal 2.00.
func writeWindowedPrices(s *shop) {
	const noon = 1769860800000
	s.topics(3, "prices")
	v, err := s.Schemas().Register(s.t.Context(), "prices-value", schema.Schema{Text: `{"type":"record","name":"Price","fields":[
		{"name":"price","type":["null",{"type":"bytes","logicalType":"decimal","precision":9,"scale":2}]}]}`})
	check(s.t, err)
	value := append(binary.BigEndian.AppendUint32([]byte{0}, uint32(v.ID)), "\x02\x04\x00\xc8"...)
	for n := range int64(300) {
		start := noon + n/2*60_000
		key := binary.BigEndian.AppendUint64(fmt.Appendf(nil, `{"id":%d}`, []int{42, 420}[n%2]), uint64(start))
		s.Client().ProduceAsync(s.t.Context(), client.Record{Topic: "prices", Key: key, Value: value}.Timed(start), func(client.Delivery) {})
	}
	check(s.t, s.Client().Flush(s.t.Context()))
}

// Goal: a search finds a decoded key, can be shared by its URL, and downloads all its matches. Method: more matches than a page
// shows; the URL is opened in a second tab.
func TestSearchIsSharedAndDownloaded(t *testing.T) {
	browser, s := startBrowser(t), openMember(t)
	writeWindowedPrices(s)
	s.write("prices", "42", "=1+1")
	b := openTab(browser, t, s.HTTPAddr())
	b.visit("topics/prices")
	b.fill("Key", "42")
	b.press("Search")
	b.sees(".summary", "100 found; there may be more")
	shared := eval[string](b, "location.hash.slice(2)")
	eval[bool](b, "history.back(), true")
	b.sees(".summary", "The newest 100 records")

	b = openTab(browser, t, s.HTTPAddr())
	b.visit(shared)
	b.await("document.querySelector('input[name=key]').value === '42'")
	b.sees(".record .key", `{"id":42} @ 2026-01-31T12:`)
	b.sees(".record .value", `{"price":2.00}`)
	b.press("Read more")
	b.sees(".summary", "51 found; that is all")
	b.press("Download")
	if saved := b.download("Save"); strings.Count(saved, "\n") != 151 {
		t.Errorf("the JSON lines are %s", saved)
	}
	b.lacks("dialog")
	b.press("Download")
	b.choose("File format", "CSV")
	rows, err := csv.NewReader(strings.NewReader(b.download("Save"))).ReadAll()
	check(t, err)
	for _, want := range [][]string{{`{"id":42}`, "2026-01-31T14:29:00Z", "", `{"price":2.00}`, ""}, {"42", "", "", "'=1+1", ""}} {
		if len(rows) != 152 || !slices.ContainsFunc(rows, func(row []string) bool { return slices.Equal(row[3:], want) }) {
			t.Errorf("%d rows lack %q", len(rows), want)
		}
	}
}
