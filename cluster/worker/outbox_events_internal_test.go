package worker

import (
	"strconv"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/topology/connect"
)

// withTransforms takes types. One that ends in ? has a predicate.
func withTransforms(kinds string) connect.Config {
	c := connect.Config{"topic.prefix": "shop"}
	var aliases []string
	for i, kind := range strings.Fields(kinds) {
		alias := strconv.Itoa(i)
		aliases = append(aliases, alias)
		kind, isSelective := strings.CutSuffix(kind, "?")
		if c["transforms."+alias+".type"] = kind; isSelective {
			c["transforms."+alias+".predicate"] = "p"
		}
	}
	c["transforms"] = strings.Join(aliases, ",")
	return c
}

// Goal: a record is an event only if nothing but EventRouter can have given it its topic.
func TestWhichRecordsAreEvents(t *testing.T) {
	for _, c := range []struct {
		source, sink, read, routed string
		want                       bool
	}{
		{"EventRouter", "", "outbox.event.a", "outbox.event.a", true},
		{"io.debezium.transforms.outbox.EventRouter RegexRouter", "", "a", "a", true},
		{"EventRouter? Unwrap? ExtractField$Key?", "", "outbox.event.a", "outbox.event.a", true},
		{"EventRouter? Unwrap? ExtractField$Key?", "", "shop.public.t", "shop.public.t", false},
		{"EventRouter? Unwrap? RegexRouter", "", "t", "t", false},
		{"Unwrap EventRouter Expr", "", "t", "t", false},
		{"Unwrap HeaderFrom RegexRouter", "", "t", "t", false},
		{"", "EventRouter", "shop.public.outbox", "outbox.event.a", true},
		{"", "EventRouter RegexRouter", "shop.public.outbox", "a", true},
		{"EventRouter", "", "shop.events.a", "shop.events.a", true},
		{"Unwrap", "EventRouter", "shop.public.t", "shop.public.t", false},
		{"Unwrap", "EventRouter RegexRouter", "shop.public.t", "t", false},
	} {
		d := &defined{}
		d.Plugin, d.Config = "postgres-cdc", withTransforms(c.source)
		isEvent := eventTest(withTransforms(c.sink), func(name []byte) *defined { return map[string]*defined{"in": d}[string(name)] })
		r := &connect.Record{Topic: c.routed}
		r.Place.Topic = c.read
		if isEvent([]byte("in"), r) != c.want || c.sink == "" && isEvent([]byte("unknown"), r) {
			t.Errorf("%+v", c)
		}
	}
}
