package transform_test

import (
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/convert"
	"github.com/millstream-io/millstream/topology/connect/data"
	"github.com/millstream-io/millstream/topology/connect/transform"
)

var expectedFile = flag.String("expected", "testdata/kafka.txt.gz", "what Expected.java has printed, zipped; hashed or whole")

// Goal: every transform and predicate gives what Kafka's own gives, errors too, but for the differences that are meant. Method: the
// chains of testdata/chains.txt on 500 records, beside what tests/foreign has had Kafka 4.4.0 make of them. Each rule for a difference
// has to be needed, each kind of Kafka's has to be there, and no record that went in may have changed.
func TestAsKafka(t *testing.T) {
	c, lines := newComparison(t), zippedLines(t, *expectedFile)
	for _, line := range lines {
		cells := strings.Split(line, "\t")
		if wrong := c.compare(t, cells[0], cells[1:]); len(wrong) > 0 {
			t.Errorf("%s: %d records differ, such as\n%s", cells[0], len(wrong), wrong[0])
		}
	}
	for _, d := range differences {
		if t.Logf("%5d × %s", c.meant[d.name], d.name); c.meant[d.name] == 0 {
			t.Errorf("no record differs because %s", d.name)
		}
	}
	for _, kind := range transform.BuiltIn() {
		there := func(line string) bool {
			return strings.HasPrefix(line, kind.Name+" ") || strings.HasPrefix(line, kind.Name+"\t")
		}
		if slices.Contains(kind.Aliases, kafkas+kind.Name) && !slices.ContainsFunc(lines, there) {
			t.Errorf("%s is not compared", kind.Name)
		}
	}
	for i := range c.records {
		if (describer{}).record(&c.records[i]) != c.before[i] {
			t.Errorf("record %d was changed in place", i)
		}
	}
	t.Logf("%d chains", len(lines))
}

// Goal: the comparison finds faults. Method: chains that are a little different from the one that Kafka ran.
func TestAsKafkaFindsFaults(t *testing.T) {
	c := newComparison(t)
	for _, fault := range [][2]string{
		{"ValueToKey ; fields=id", "ValueToKey ; fields=small"},
		{"Cast$Value ; spec=int16", "Cast$Value ; spec=int32"},
		{"ExtractField$Value ; field=note", "ExtractField$Value ; field=note ; replace.null.with.default=false"},
		{"MaskField$Value ; fields=blob", "MaskField$Value ; fields=nowhere"},
		{"Filter ; if=RecordIsTombstone", "Filter"},
	} {
		var wrong []string
		for _, line := range zippedLines(t, *expectedFile) {
			if cells, ok := strings.CutPrefix(line, fault[0]+"\t"); ok {
				wrong = c.compare(t, fault[1], strings.Split(cells, "\t"))
			}
		}
		if len(wrong) == 0 {
			t.Errorf("%s passes for %s", fault[1], fault[0])
		}
	}
}

const kafkas = "org.apache.kafka.connect.transforms."

type comparison struct {
	describer
	records []connect.Record
	before  []string
	meant   map[string]int
}

func (c *comparison) compare(t *testing.T, line string, cells []string) (wrong []string) {
	if len(cells) != len(c.records) {
		t.Fatalf("%s: %d cells for %d records", line, len(cells), len(c.records))
	}
	chain := chainOf(t, line)
	for i, r := range c.records {
		o := outcome{chain: line, in: c.records[i], kafka: cells[i]}
		switch keep, err := chain.Apply(&r); {
		case err != nil:
			o.ours = "!"
		case !keep:
			o.ours = "-"
		default:
			if o.ours = c.record(&r); o.ours == c.before[i] {
				o.ours = "="
			}
		}
		if sum := sha256.Sum256([]byte(o.ours)); o.ours == o.kafka || base64.StdEncoding.EncodeToString(sum[:3]) == o.kafka {
			continue
		}
		if at := slices.IndexFunc(differences, func(d difference) bool { return d.covers(o) }); at >= 0 {
			c.meant[differences[at].name]++
		} else {
			wrong = append(wrong, fmt.Sprintf("%d:\t%s\nours:\t%s\nKafka:\t%s", i, c.before[i], o.ours, o.kafka))
		}
	}
	return wrong
}

// settingsOf reads a line of testdata/chains.txt.
func settingsOf(line string) connect.Config {
	c := connect.Config{}
	for i, link := range strings.Split(line, " || ") {
		alias, parts := fmt.Sprint("t", i), strings.Split(link, " ; ")
		own, predicate := "transforms."+alias+".", "predicates."+alias+"."
		c["transforms"] += alias + ","
		if c[own+"type"] = parts[0]; strings.Contains(parts[0], "$") && !strings.HasPrefix(parts[0], "MaskPattern") {
			c[own+"type"] = kafkas + parts[0]
		}
		for _, part := range parts[1:] {
			key, value, _ := strings.Cut(part, "=")
			if key == "if" {
				c["predicates"] += alias + ","
				c[own+"predicate"], c[predicate+"type"] = alias, kafkas+"predicates."+value
			} else if key, ok := strings.CutPrefix(key, "if."); ok {
				c[predicate+key] = value
			} else {
				c[own+key] = value
			}
		}
	}
	return c
}

func chainOf(t testing.TB, line string) *transform.Chain {
	t.Helper()
	chain, problems := transform.NewChain(settingsOf(line), transform.BuiltIn())
	if problems != nil {
		t.Fatalf("%s: %v", line, problems)
	}
	return chain
}

func zippedLines(t *testing.T, path string) []string {
	zipped, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	r, err := gzip.NewReader(bytes.NewReader(zipped))
	if err != nil {
		t.Fatal(err)
	}
	text, err := io.ReadAll(r)
	if err != nil {
		t.Fatal(err)
	}
	return strings.Split(strings.TrimSuffix(string(text), "\n"), "\n")
}

// enveloped reads values as Kafka's JSON converter does, and leaves nulls as they are.
func enveloped(t testing.TB) func([]byte) data.Value {
	formats := convert.BuiltIn()
	format := formats[slices.IndexFunc(formats, func(f connect.Format) bool { return f.Name == "json" })]
	settings, _ := connect.Settle(format.Keys, connect.Config{"schemas.enable": "true", "replace.null.with.default": "false"})
	converter, problems := format.New(settings, false)
	if problems != nil {
		t.Fatal(problems)
	}
	return func(b []byte) data.Value {
		v, err := converter.Decode("", b)
		if err != nil {
			t.Fatalf("%s: %v", b, err)
		}
		return v
	}
}

func newComparison(t *testing.T) *comparison {
	c, decode := &comparison{describer: describer{}, meant: map[string]int{}}, enveloped(t)
	for _, line := range zippedLines(t, "testdata/records.jsonl.gz") {
		var in struct {
			Topic                   string
			Key, Value              json.RawMessage
			Headers                 [][2]*string
			Time, Partition, Offset *int64
		}
		if err := json.Unmarshal([]byte(line), &in); err != nil {
			t.Fatal(err)
		}
		r := connect.Record{Topic: in.Topic, Key: decode(in.Key), Value: decode(in.Value)}
		for i, h := range in.Headers {
			if r.Headers = append(r.Headers, record.Header{Key: *h[0]}); h[1] != nil {
				r.Headers[i].Value = []byte(*h[1])
			}
		}
		if in.Time != nil {
			r.Time = time.UnixMilli(*in.Time)
		}
		if in.Partition != nil {
			r.Place.Number, r.Pinned = record.Partition(*in.Partition), in.Offset == nil
		}
		if in.Offset != nil {
			r.Place.Topic, r.Place.Offset = in.Topic, record.Offset(*in.Offset)
		}
		c.records, c.before = append(c.records, r), append(c.before, c.record(&r))
	}
	return c
}
