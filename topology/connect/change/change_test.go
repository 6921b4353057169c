package change

import (
	"fmt"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect/data"
)

func row(id int32, op string) data.Object {
	return data.Object{{Name: "id", Value: id}, {Name: "op", Value: op}}
}

// Goal: each event gives Debezium's records, and Of and Row read them back, also where a row has a column "op".
// Method: a table of events for each shape; records are written down as key, operation, row and whether it is deleted.
func TestEventsAndTheirRecords(t *testing.T) {
	shape := Shape{Topic: "shop.public.2-go", Key: []int{0}, Source: &data.Schema{Type: data.TypeStruct}, Columns: []data.Field{
		{Name: "id", Schema: &data.Schema{Type: data.TypeInt32}}, {Name: "op", Schema: &data.Schema{Type: data.TypeString}},
	}}
	unwrapped, keyless, quiet := shape, shape, shape
	unwrapped.Unwrap, keyless.Key, quiet.NoTombstones = true, nil, true
	gone, moved := Event{Op: OpDelete, Before: row(1, "c")}, Event{Op: OpUpdate, Before: row(1, "c"), After: row(2, "c")}
	for _, c := range []struct {
		shape Shape
		event Event
		want  string
	}{
		{shape, Event{Op: OpRead, After: row(1, "c")}, "1 r 1 false"},
		{shape, Event{Op: OpUpdate, Before: row(1, "c"), After: row(1, "d")}, "1 u 1 false"},
		{shape, gone, "1 d 1 true|1  <nil> true"},
		{shape, moved, "1 d 1 true|1  <nil> true|2 c 2 false"},
		{shape, Event{Op: OpTruncate}, "<nil> t <nil> false"},
		{quiet, gone, "1 d 1 true"},
		{keyless, gone, "<nil> d 1 true"},
		{keyless, moved, "<nil> u 2 false"},
		{unwrapped, moved, "1  <nil> true|2  2 false"},
		{unwrapped, Event{Op: OpTruncate}, ""},
	} {
		c.event.Source = data.Object{}
		var got []string
		for _, r := range NewTable(c.shape).Append(nil, c.event) {
			change, ok := Of(r.Value)
			if ok && r.Value.Schema.Name != "shop.public._2_go.Envelope" {
				t.Errorf("the schema is called %s", r.Value.Schema.Name)
			}
			value, deleted := Row(r.Value)
			key, _ := r.Key.Field("id")
			id, _ := value.Field("id")
			got = append(got, fmt.Sprintf("%v %s %v %v", key.Tree, change.Op, id.Tree, deleted))
		}
		if strings.Join(got, "|") != c.want {
			t.Errorf("%+v gives %q, want %q", c.event, got, c.want)
		}
	}
	if got := Topic("shop", "my schema", "Größe"); got != "shop.my_schema.Gr__e" {
		t.Errorf("the topic is %s", got)
	}
}
