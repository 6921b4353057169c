package data_test

import (
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/connect/data"
)

// Goal: decimals are read as they are written, and never rounded. Method: a table of texts; scales that fit and do not.
func TestDecimal(t *testing.T) {
	for text, want := range map[string]string{
		"1.50": "1.50", "-.5": "-0.5", "+12e2": "1200", "12E-4": "0.0012", "0e3": "0", "5.": "5",
		"": "", ".": "", "1.-2": "", "1e": "", "1_0": "", "0x1": "", "1e99999": "", "NaN": "",
	} {
		if d, ok := data.ParseDecimal(text); ok != (want != "") || ok && d.String() != want {
			t.Errorf("%q: %v, %v", text, d.Unscaled, ok)
		}
	}
	d, _ := data.ParseDecimal("-120.50")
	for scale, want := range map[int]string{1: "-120.5", 4: "-120.5000", 0: "", -1: "", 1 << 30: ""} {
		if other, ok := d.Rescaled(scale); ok != (want != "") || ok && other.String() != want {
			t.Errorf("the scale %d: %v, %v", scale, other, ok)
		}
	}
}

// Goal: a field comes with its schema, by which each logical name is the same point in time. Method: a struct with one of each.
func TestFieldsAndTimes(t *testing.T) {
	day := time.Date(1970, 1, 2, 0, 0, 0, 0, time.UTC)
	s, o := &data.Schema{Type: data.TypeStruct}, data.Object{}
	for name, tree := range map[string]any{
		data.NameDate: day, data.NameDays: int32(1), data.NameMilliTimestamp: day.UnixMilli(), data.NameMicroTimestamp: day.UnixMicro(),
		data.NameZonedTimestamp: "1970-01-02T01:00:00+01:00", "count": int64(1),
	} {
		s.Fields, o = append(s.Fields, data.Field{Name: name, Schema: &data.Schema{Name: name}}), append(o, data.Member{Name: name, Value: tree})
	}
	v := data.Value{Schema: s, Tree: o}
	for _, m := range o {
		field, _ := v.Field(m.Name)
		if at, ok := field.Time(); ok != (m.Name != "count") || ok && !at.Equal(day) {
			t.Errorf("%s: %v, %v", m.Name, at, ok)
		}
	}
	if _, ok := v.Field("missing"); ok || data.Bytes(nil).Tree != nil || data.Type(99).String() != "type 99" {
		t.Error("something has come of nothing")
	}
}
