package series_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/series"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: name, tags, fields and time come from where the settings say. Method: a table of settings and values, with the point as text.
func TestPoint(t *testing.T) {
	at := connect.Config{"time.field": "at"}
	for _, c := range []struct {
		settings    connect.Config
		value, want string
	}{
		{nil, `21.5`, "t [] value=21.5 7000000000"},
		{nil, `{"a":{"b":1,"c":null},"d":[1]}`, "t [] a.b=1 d=[1] 7000000000"},
		{nil, `{"op":"u","before":null,"after":{"a":1}}`, "t [] a=1 7000000000"},
		{nil, `{"op":"d","before":{"a":1},"after":null}`, "nothing"},
		{nil, `null`, "nothing"},
		{
			connect.Config{"tag.fields": "z, tags, in.x, e", "tag.key": "key", "measurement.name.format": "m.${topic}"},
			`{"z":1,"tags":{"z":2,"b":true},"in":{"x":"y","v":3},"e":""}`, "m.t [{b true} {in.x y} {key k} {z 1}] in.v=3 7000000000",
		},
		{connect.Config{"measurement.field": "m"}, `{"m":"cpu","v":1}`, "cpu [] v=1 7000000000"},
		{at, `{"at":1500,"v":1}`, "t [] v=1 1500000000"},
		{connect.Config{"time.field": "at", "time.unit": "s"}, `{"at":1709211845.123456789,"v":1}`, "t [] v=1 1709211845123456789"},
		{at, `{"at":"1970-01-01T01:00:01.5+01:00","v":1}`, "t [] v=1 1500000000"},
		{at, `{"at":"1970-01-01 00:00:02","v":1}`, "t [] v=1 2000000000"},
		{at, `{"at":1709211845123456,"v":1}`, "check time.unit"},
		{at, `{"at":"01/02/2024","v":1}`, "neither a time"},
		{at, `{"v":1}`, `no field "at"`},
		{nil, `{"` + strings.Repeat("n", 1024) + `":{"a":1}}`, "more than 1024 bytes"},
	} {
		settings, _ := connect.Settle(series.Keys(), c.settings)
		tree, _ := data.ParseJSON([]byte(c.value))
		p, ok, err := series.New(settings).Point(&connect.Record{
			Topic: "t", Key: data.Text("k"), Value: data.Value{Tree: tree}, Time: time.Unix(7, 0),
		})
		got := fmt.Sprint(p.Name, " ", p.Tags)
		for _, f := range p.Fields {
			got += fmt.Sprintf(" %s=%s", f.Name, data.AppendJSON(nil, f.Value))
		}
		if got += fmt.Sprint(" ", p.Time.UnixNano()); !ok {
			got = "nothing"
		}
		if err == nil && got != c.want || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.60s: got %s, %v; want %s", c.value, got, err, c.want)
		}
	}
}

// Goal: a placeholder that is not filled in does not become a part of the name. Method: an unknown one, and one without its dollar.
func TestUnknownPlaceholders(t *testing.T) {
	for _, name := range []string{"${key}", "plant.{topic}"} {
		if series.Validate(connect.Config{"measurement.name.format": name}) == nil {
			t.Errorf("%s is taken", name)
		}
	}
}
