package plain

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
)

type item struct {
	Name string
	Err  error
}

type request struct {
	Topics   []item
	Settings map[string]*string
	Errs     []error
	Deadline time.Time
	Never    time.Time
}

// Goal: a message arrives as it was, its deadline as far away as before, and its errors with code and hint; the sender's own
// stays as it is. Method: there and back between two clocks.
func TestThereAndBack(t *testing.T) {
	here := time.Unix(1000, 0)
	there := here.Add(-24 * time.Hour)
	value := "v"
	m := request{
		Topics:   []item{{"a", nil}, {"b", fault.New(fault.InvalidTopic, "no: %w", errors.New("cause")).WithHint("try c")}},
		Settings: map[string]*string{"k": &value, "default": nil},
		Errs:     []error{nil, errors.New("plain")},
		Deadline: here.Add(time.Second),
	}
	before := m
	b, err := Message[request](1, func() time.Time { return here }).Encode(m)
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(m, before) || m.Topics[1].Err.Error() != before.Topics[1].Err.Error() {
		t.Error("the sender's message has changed")
	}
	got, err := Message[request](1, func() time.Time { return there }).Decode(b)
	if err != nil {
		t.Fatal(err)
	}
	g := got.(request)
	if !g.Deadline.Equal(there.Add(time.Second)) || !g.Never.IsZero() {
		t.Errorf("deadlines %v and %v", g.Deadline, g.Never)
	}
	if len(g.Topics) != 2 || g.Topics[0].Err != nil || fault.CodeOf(g.Topics[1].Err) != fault.InvalidTopic ||
		g.Topics[1].Err.Error() != before.Topics[1].Err.Error() || *g.Settings["k"] != "v" {
		t.Errorf("got %+v", g)
	}
	if len(g.Errs) != 2 || g.Errs[0] != nil || g.Errs[1] == nil {
		t.Errorf("errors %v", g.Errs)
	}
}

// FuzzDecode: whatever another node sends is a message or an error.
func FuzzDecode(f *testing.F) {
	c := Message[request](1, time.Now)
	b, err := c.Encode(request{Topics: []item{{"a", errors.New("x")}}, Deadline: time.Now()})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(b)
	f.Fuzz(func(t *testing.T, b []byte) {
		if m, err := c.Decode(b); err == nil {
			if _, err := c.Encode(m); err != nil {
				t.Error(err)
			}
		}
	})
}
