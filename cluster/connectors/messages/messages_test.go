package messages

import (
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: a template has what the record says, and rejects what it has not.
// Method: a table, with bytes that are JSON as key and value.
func TestTemplates(t *testing.T) {
	r := &connect.Record{
		Topic: "a.b", Key: data.Bytes([]byte(`{"id":7}`)), Value: data.Bytes([]byte(`{"at":{"city":"St. Gallen"},"none":null}`)),
		Headers: []record.Header{{Key: "h.1", Value: []byte("old")}, {Key: "h.1", Value: []byte("new")}},
	}
	for text, want := range map[string]string{
		"x.${topic}.${partition}": "x.a.b.0", "${key.id}$": "7$", "${value.at.city}": "St%2E%20Gallen", "${header.h.1}": "new",
		"${value.none}": "nothing for ${value.none}", "${header.x}": "nothing for", "${value}": "unknown", "${key": "not closed",
		"${topic.x}": "unknown", "${key.}": "unknown", "${offset}": "unknown", "{${key.id}}": "{7}",
	} {
		template, err := ParseTemplate(text, func(s string) string { return Escape(s, ". ") })
		var got string
		if err == nil {
			got, err = template.Fill(r)
		}
		if got != want && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s gives %q, %v; want %s", text, got, err, want)
		}
	}
}

// Goal: any bytes become printable text without the special characters, from which they can be had back; no template is a crash.
// Method: seeded random strings of troublesome pieces.
func TestEscapeAnyBytes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{".", "%", "\x00", "\r\n", "\xff", "\xc3", "é", "\uffff", "\ufffd", "a", "${", "}", "key", "\u2028"}
	for range 5000 {
		var s string
		for range random.IntN(8) {
			s += pieces[random.IntN(len(pieces))]
		}
		got := Escape(s, ".%")
		if back, _ := url.PathUnescape(got); back != s || !utf8.ValidString(got) || strings.ContainsAny(got, ".\x00\r\n\uffff\u2028") {
			t.Fatalf("%q gives %q", s, got)
		}
		if template, err := ParseTemplate(s, strings.ToUpper); err == nil && !strings.Contains(s, "${") && template.Sample() != s {
			t.Fatalf("%q is read as %q", s, template.Sample())
		}
	}
}

// Goal: URLs are read, and a wrong one is rejected without being shown.
// Method: a table.
func TestServers(t *testing.T) {
	schemes := []Scheme{{"x", "1", false}, {"xs", "2", true}}
	for text, want := range map[string]string{
		"x://h": "h:1", " XS://[::1]/ ": "[::1]:2", "x://h:9": "h:9",
		"x://u:secret@h": "", "h:1": "", "x://h/secret": "", "x://h?secret": "", "x://secret:secret": "", "x://": "",
	} {
		s, problems := ParseServer(connect.Config{}, "url", text, schemes...)
		if s.Address != want || (want == "") != (problems != nil) || problems != nil && strings.Contains(problems[0].Message, "secret") {
			t.Errorf("%s gives %v, %v", text, s, problems)
		}
	}
	if _, problems := ParseServer(connect.Config{"tls.ca": "x"}, "url", "x://h", schemes...); problems == nil {
		t.Error("a certificate without TLS is taken")
	}
}

// Goal: source offsets grow over logs that are recreated, also when a task attempt dies before it has acknowledged anything of a
// new one.
// Method: each order of acknowledged, written and present log.
func TestStartInLogs(t *testing.T) {
	acked := map[string]connect.Position{"w": {Where: "w", At: connect.Mark{3, 9, 'a'}}}
	inB := []connect.Position{{Where: "w", At: connect.Mark{4, 2, 'b'}}}
	for _, c := range []struct {
		from connect.Resume
		now  uint64
		want Start
	}{
		{connect.Resume{}, 'a', Start{}},
		{connect.Resume{Positions: acked}, 'a', Start{3, 10, false}},
		{connect.Resume{Positions: acked}, 'b', Start{4, 0, true}},
		{connect.Resume{Positions: acked, Written: inB}, 'b', Start{4, 0, false}},
		{connect.Resume{Positions: acked, Written: inB}, 'c', Start{5, 0, true}},
		{connect.Resume{Written: inB}, 'c', Start{5, 0, true}},
	} {
		if got := NewLogs(c.from).Start("w", func(m connect.Mark) bool { return m[2] != c.now }); got != c.want {
			t.Errorf("%v in log %c: %v, want %v", c.from, c.now, got, c.want)
		}
	}
}

// Goal: a subject has one warning, which ends an hour after its last event. Method: two subjects, and a clock that the test moves.
func TestLossesEnd(t *testing.T) {
	var l Losses
	now := time.Unix(1e9, 0)
	l.Add(now, "a", "a once")
	l.Add(now, "b", "b once")
	l.Add(now.Add(time.Minute), "a", "a twice")
	for later, want := range []string{"a twice|b once", "a twice", ""} {
		if got := strings.Join(l.Warnings(now.Add(LossTime+time.Duration(later-1)*time.Minute)), "|"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// Goal: dates and times become Kafka Connect's numbers at any depth. Method: one value with each kind.
func TestTimesAsNumbers(t *testing.T) {
	v := data.Value{Schema: &data.Schema{Type: data.TypeStruct, Fields: []data.Field{
		{Name: "date", Schema: &data.Schema{Type: data.TypeInt32, Name: data.NameDate}},
		{Name: "days", Schema: &data.Schema{Type: data.TypeInt32, Name: data.NameDays}},
		{Name: "list", Schema: &data.Schema{Type: data.TypeArray}},
	}}, Tree: data.Object{
		{Name: "date", Value: time.Unix(-86400, 0)}, {Name: "days", Value: int32(2)}, {Name: "list", Value: []any{time.UnixMilli(1500)}},
	}}
	if got := string(data.AppendJSON(nil, TimesAsNumbers(v))); got != `{"date":-1,"days":2,"list":[1500]}` {
		t.Error(got)
	}
}
