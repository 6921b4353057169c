package generator

import (
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

func texts(records []connect.Record) (all []string) {
	for _, r := range records {
		all = append(all, string(data.AppendText(nil, r.Key))+" "+string(data.AppendJSON(nil, r.Value)))
	}
	return all
}

// Goal: records have the fields that were asked for, and a new task attempt makes the same ones after its source offset, up to
// the count.
// Method: all kinds but time, read whole and from the middle.
func TestSameBehindAPosition(t *testing.T) {
	task := connecttest.Task(t, Source(), connect.Config{
		"topic": "t", "rate": "0", "count": "2500", "key.field": "n",
		"fields": "n:sequence, i:int -1 1, d:decimal 1 2.50, c:choice a b|c, s:text 3, b:bool, u:uuid",
	})
	all := connecttest.Read(t, Source(), task, nil).Next(3000)
	shape := regexp.MustCompile(`^\d+ {"n":\d+,"i":(-1|0|1),"d":[12]\.\d\d,` +
		`"c":"(a b|c)","s":"[a-z]{3}","b":(true|false),"u":"[-0-9a-f]{36}"}$`)
	for _, text := range texts(all) {
		if !shape.MatchString(text) {
			t.Fatal(text)
		}
	}
	rest := connecttest.Read(t, Source(), task, map[string]connect.Position{where: all[1233].Position}).Next(3000)
	if len(all) != 2500 || !slices.Equal(texts(rest), texts(all[1234:])) {
		t.Fatalf("%d records, and %d or others behind the position", len(all), len(rest))
	}
	task.Config["seed"] = "2"
	if slices.Equal(texts(connecttest.Read(t, Source(), task, nil).Next(10)), texts(all[:10])) {
		t.Fatal("another seed gives the same")
	}
}

// Goal: the rate is kept.
// Method: ten seconds of records at three rates, in fake time.
func TestRate(t *testing.T) {
	for text, rate := range map[string]int{"1": 1, "10": 10, "3000": 3000} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			connecttest.Read(t, Source(), connecttest.Task(t, Source(), connect.Config{"topic": "t", "rate": text}), nil).Next(10*rate + 1)
			if took := time.Since(began); (took - 10*time.Second).Abs() > 50*time.Millisecond {
				t.Errorf("%d a second: %s", rate, took)
			}
		})
	}
}

// Goal: wrong fields are rejected.
// Method: a table.
func TestWrongFields(t *testing.T) {
	for _, fields := range []string{
		",", "a", ":bool", "a:bool,a:bool", "a:int 2 1", "a:int 1", "a:int 0.5 1", "a:int 0 1e30", "a:text x", "a:choice",
		"a:text 1000000,b:text 1000000",
	} {
		if Source().Validate(connect.Config{"fields": fields}) == nil {
			t.Errorf("%q is taken", fields)
		}
	}
}
