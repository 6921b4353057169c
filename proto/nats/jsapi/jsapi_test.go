package jsapi

import (
	"encoding/json"
	"reflect"
	"strings"
	"testing"
	"time"

	theirs "github.com/nats-io/nats.go/jetstream"
)

// fill sets every field below v. A choice becomes the nth of its kind, or the last.
func fill(v reflect.Value, n int) {
	switch _, choice := v.Addr().Interface().(json.Marshaler); {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(int64(n), 0).UTC()))
	case v.CanInt() || v.CanUint():
		for v.Set(reflect.ValueOf(n).Convert(v.Type())); choice && n > 0; n-- {
			v.Set(reflect.ValueOf(n).Convert(v.Type()))
			if _, err := json.Marshal(v.Interface()); err == nil {
				return
			}
		}
	case v.Kind() == reflect.String:
		v.SetString("text")
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), n)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0), n)
	case v.Kind() == reflect.Map:
		value := reflect.New(v.Type().Elem()).Elem()
		fill(value, n)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("key"), value)
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			if v.Type().Field(i).Name != "Domain" { // nats.go does not send that of a source
				fill(v.Field(i), n)
			}
		}
	}
}

// through reads the JSON of from into to, strictly, and returns what each of them writes.
func through(t *testing.T, from, to any) (before, after any) {
	t.Helper()
	text, err := json.Marshal(from)
	if err != nil {
		t.Fatal(err)
	}
	in := json.NewDecoder(strings.NewReader(string(text)))
	in.DisallowUnknownFields()
	if err := in.Decode(to); err != nil {
		t.Fatalf("%T of %s: %v", to, text, err)
	}
	again, err := json.Marshal(to)
	if err != nil || json.Unmarshal(text, &before) != nil || json.Unmarshal(again, &after) != nil {
		t.Fatal(err)
	}
	return before, after
}

// Goal: settings mean the same here and in nats.go, field by field and choice by choice. Method: its types go through ours, empty and
// with every field set; a type that lacks fields is the control.
func TestSettingsOfNATSGo(t *testing.T) {
	for n := range 7 {
		for from, to := range map[any]any{new(theirs.StreamConfig): new(StreamConfig), new(theirs.ConsumerConfig): new(ConsumerConfig)} {
			if n > 0 {
				fill(reflect.ValueOf(from).Elem(), n)
			}
			if before, after := through(t, from, to); !reflect.DeepEqual(before, after) {
				t.Errorf("%T:\n%v\n%v", to, before, after)
			}
		}
	}
	if before, after := through(t, Placement{}, new(struct{ Cluster string })); reflect.DeepEqual(before, after) {
		t.Error("the control passes")
	}
}

// Goal: nats.go reads all that a node tells, and finds every field that it would always write. Method: ours go through its types.
func TestStatesForNATSGo(t *testing.T) {
	type pair struct{ from, to any }
	for n := range 2 {
		stream, account := new(StreamInfo), new(AccountInfo)
		for _, p := range []pair{
			{stream, new(theirs.StreamInfo)}, {new(ConsumerInfo), new(theirs.ConsumerInfo)}, {account, new(theirs.AccountInfo)},
		} {
			if n > 0 {
				fill(reflect.ValueOf(p.from).Elem(), n)
				stream.Config, account.Tiers = StreamConfig{}, nil // what a node has not is filled with nonsense
			}
			if before, after := through(t, p.from, p.to); !reflect.DeepEqual(before, after) {
				t.Errorf("%T:\n%v\n%v", p.from, before, after)
			}
		}
	}
}

// Goal: a word that is no choice is rejected with those that are. Method: examples.
func TestChoices(t *testing.T) {
	var c ConsumerConfig
	if err := json.Unmarshal([]byte(`{"ack_policy":"some"}`), &c); err == nil || !strings.Contains(err.Error(), "explicit, all, none") {
		t.Error(err)
	}
	c.DeliverPolicy = DeliverNewPolicy
	if err := json.Unmarshal([]byte(`{"deliver_policy":"undefined"}`), &c); err != nil || c.DeliverPolicy != DeliverAllPolicy {
		t.Error(c.DeliverPolicy, err)
	}
}
