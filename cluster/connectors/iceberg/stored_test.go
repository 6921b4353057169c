package iceberg

import (
	"flag"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/topology/connect"
)

// sampleFolder has a table's folder as it was in the store, and the receipt of partition 0. It is never written again.
const (
	sampleFolder = "../../../tests/stored/testdata/iceberg-sink-1"
	receiptFile  = "receipt.txt"
	// routedReceiptFile has a passage and a roster too.
	routedReceiptFile = "routed-receipt.txt"
	// stampedReceiptFile has the stamps of two tables.
	stampedReceiptFile = "stamped-receipt.txt"
	sampleStamp        = 1_799_441_400_000
)

var samplePassage = passage{start: history.Start{Offset: 3, IsLate: true}, end: 9, spans: []span{{1, 4, 9}, {2, 0, 4}}}

var sampleTo = flag.String("write-sample", "", "write a table of this build into this new folder")

// sampleRecords returns the records of the sample's two commits, of which the second replaces one row and deletes another.
func (w *world) sampleRecords() (first, second []connect.Record) {
	w.info.Compacted = true
	return []connect.Record{w.record(0, `"a"`, `{"n":1}`), w.record(0, `"b"`, `{"n":2}`), w.record(1, `"c"`, `{"n":3}`),
			w.record(1, `"d"`, `{"n":4}`), w.record(1, `"e"`, `{"n":5}`), w.record(1, `"f"`, `{"n":6}`), w.record(1, `"g"`, `{"n":7}`)},
		[]connect.Record{w.record(0, `"a"`, `{"n":8,"note":"x"}`), w.record(0, `"b"`, "")}
}

func writeSample(t *testing.T, folder string) {
	w := newWorld(t)
	first, second := w.sampleRecords()
	a := w.start()
	a.deliver(first...)
	a.targets[orders].Ledger.Warn("subject", "has a stored warning")
	a.deliver(second...)
	must(t, os.Mkdir(folder, 0o755))
	must(t, os.WriteFile(filepath.Join(folder, receiptFile), []byte(w.receipts[second[0].Place.Partition]), 0o644))
	routed := withReceipt(receiptText(nil, samplePassage), receipt{Namespace: orders.Namespace, Table: orders.Table}, true)
	must(t, os.WriteFile(filepath.Join(folder, routedReceiptFile), []byte(routed), 0o644))
	stamped := withReceipt(withReceipt("", receipt{Namespace: orders.Namespace, Table: orders.Table, Stamp: sampleStamp}, true),
		receipt{Namespace: orders.Namespace, Table: "later", Stamp: sampleStamp + 60_000}, true)
	must(t, os.WriteFile(filepath.Join(folder, stampedReceiptFile), []byte(stamped), 0o644))
	for _, key := range w.store.Keys() {
		must(t, os.MkdirAll(filepath.Dir(filepath.Join(folder, key)), 0o755))
		must(t, os.WriteFile(filepath.Join(folder, key), w.object(root+key), 0o644))
	}
}

func (w *world) loadSample() {
	sample := os.DirFS(sampleFolder)
	must(w.t, fs.WalkDir(sample, ".", func(key string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		content, err := fs.ReadFile(sample, key)
		switch must(w.t, err); {
		case key == receiptFile:
			w.receipts[connect.Partition{Topic: "orders"}] = string(content)
			return nil
		case strings.HasSuffix(key, ".metadata.json"):
			w.tables[orders] = &iceberg.Table{Name: orders, MetadataFile: root + key}
			w.tables[orders].Metadata, err = iceberg.ParseMetadata(content)
			must(w.t, err)
		}
		return objectstore.PutBytes(w.t.Context(), w.store, key, content)
	}))
}

// Goal: every later build continues a table of the first format. Method: a sink without an index opens the sample. It must skip the
// records that the table has, find its rows by their keys, and keep its warning. Without the table, the receipt must stop it.
func TestStoredTable(t *testing.T) {
	if *sampleTo != "" {
		writeSample(t, *sampleTo)
	}
	w := newWorld(t)
	first, _ := w.sampleRecords()
	w.loadSample()
	w.expect("ms_key n note", "a 8 x", "c 3 null", "d 4 null", "e 5 null", "f 6 null", "g 7 null")
	a := w.start()
	a.deliver(append(first, w.record(1, `"c"`, `{"n":9}`), w.record(1, `"d"`, ""), w.record(2, `"h"`, `{"n":10}`))...)
	w.expect("ms_key n note", "a 8 x", "c 9 null", "e 5 null", "f 6 null", "g 7 null", "h 10 null")
	a.expectWarning("has a stored warning")

	w = newWorld(t)
	w.loadSample()
	delete(w.tables, orders)
	_, err := w.open("node")
	expectError(t, err, connect.ErrFatal, "was dropped")
}

// Goal: every later build reads the passage and the roster of the first format.
func TestStoredPassageAndRoster(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(sampleFolder, routedReceiptFile))
	must(t, err)
	_, encoded := cutRoster(string(text))
	if p, r := parsePassage(string(text)), parseRoster(encoded); !reflect.DeepEqual(p, samplePassage) || !r.has(orders) || len(r.hashes) != 1 {
		t.Errorf("passage %+v, roster %+v", p, r)
	}
}

// Goal: every later build reads the stamps of the first format.
func TestStoredStamps(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(sampleFolder, stampedReceiptFile))
	must(t, err)
	_, encoded := cutRoster(string(text))
	if s := parseStamps(encoded); s.of(orders) != sampleStamp || len(s.tables) != 2 || s.isPartial || !parseRoster(encoded).has(orders) {
		t.Errorf("stamps %+v", s)
	}
}
