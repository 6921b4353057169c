package security

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/security/audit"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/query"
)

// world is a guard with ACLs for the user ann, a played port behind it, and all that the guard has told.
type world struct {
	*behind
	port   broker.Port
	table  *placement.Table
	events []audit.Event
	log    bytes.Buffer
	now    time.Time
}

var (
	ordersID, secretID, auditID, strangeID = record.TopicID{1}, record.TopicID{2}, record.TopicID{3}, record.TopicID{9}

	ann     = authenticated(caller.Principal{Name: "ann", Door: "kafka"})
	natsAnn = authenticated(caller.Principal{Name: "ann", Door: "nats"})
	admin   = authenticated(caller.Principal{Name: "admin", Door: "grpc", Super: true})
	expired = authenticated(caller.Principal{Name: "admin", Door: "nats", Super: true, Expires: time.Unix(1, 0)})
	nobody  = caller.Local("test")
)

func authenticated(p caller.Principal) who {
	p.Host = "192.0.2.1"
	return who{ClientID: "test", Remote: p.Host + ":4000", Principal: &p}
}

func allow(op access.Operation, kind access.Kind, name string) access.Rule {
	return access.Rule{
		Principal: "User:ann", Host: "*", Permission: access.Allow, Operation: op, Kind: kind, Name: name, Pattern: access.Literal,
	}
}

func onTopic(op access.Operation, name string) access.Rule { return allow(op, access.Topic, name) }
func onOrders(op access.Operation) access.Rule             { return onTopic(op, "orders") }
func onGroup(op access.Operation) access.Rule              { return allow(op, access.Group, "billing") }
func onID(op access.Operation) access.Rule                 { return allow(op, access.TransactionalID, "payer") }
func onCluster(op access.Operation) access.Rule            { return allow(op, access.Cluster, access.ClusterName) }

func onApp(op access.Operation) access.Rule {
	r := onTopic(op, "shop-")
	r.Pattern = access.Prefixed
	return r
}

func deny(r access.Rule) access.Rule {
	r.Permission = access.Deny
	return r
}

// newWorld has the topics orders (a stream with rollups), secret, the audit and some more, the durable queues billing and secret, and
// the transient queue watch.
func newWorld(rules ...access.Rule) *world {
	w := emptyWorld(rules...)
	for name, id := range map[string]record.TopicID{
		"orders": ordersID, "secret": secretID, audit.Topic: auditID, "letters": {4}, "shop-sums-changelog": {5},
	} {
		t := &placement.Topic{Name: name, ID: id}
		w.table.Topics[name], w.table.ByID[id] = t, t
	}
	w.table.Topics["orders"].Config.Stream = &config.Stream{Subjects: []string{"orders.>"}, AllowRollup: true}
	w.queues = []queue.Description{{Name: "billing"}, {Name: "secret"}, {Name: "watch", Config: queue.Config{Transient: true}}}
	return w
}

// emptyWorld has nothing but rules.
func emptyWorld(rules ...access.Rule) *world {
	w := &world{behind: &behind{}, now: time.Unix(1e9, 0), table: &placement.Table{
		Topics: map[string]*placement.Topic{}, ByID: map[record.TopicID]*placement.Topic{}, Access: permit.Of(nil, rules, nil),
	}}
	w.port = NewGuard(w.behind, Options{
		Table: func() *placement.Table { return w.table },
		Check: func(p *caller.Principal) error {
			if !p.Expires.IsZero() {
				return errors.New("the token has expired")
			}
			return nil
		},
		Super:  func(name string) bool { return name == "admin" },
		Note:   func(e audit.Event) { w.events = append(w.events, e) },
		Logger: slog.New(slog.NewTextHandler(&w.log, nil)),
		Now:    func() time.Time { return w.now },
	})
	return w
}

func (w *world) noted(kind audit.Kind) []audit.Event {
	return only(w.events, func(e audit.Event) bool { return e.Kind == kind })
}

// answer is all that a request has returned or given to its done.
type answer struct {
	values []any
	text   string  // of all values, at any depth
	errs   []error // in them, in their order
	dones  int     // runs of done, less one where there is a done
	cancel func()
}

// ask calls a method of the port. It fills in who, contexts, deadlines and done, and takes all else from args.
func (w *world) ask(as who, method string, args ...any) *answer {
	a, m := &answer{}, reflect.ValueOf(w.port).MethodByName(method)
	in := make([]reflect.Value, m.Type().NumIn())
	for i := range in {
		t := m.Type().In(i)
		in[i] = reflect.New(t).Elem()
		switch {
		case t == reflect.TypeFor[who]():
			in[i].Set(reflect.ValueOf(as))
		case t == reflect.TypeFor[context.Context]():
			in[i].Set(reflect.ValueOf(context.Background()))
		case t == reflect.TypeFor[when]():
		case t.Kind() == reflect.Func:
			a.dones--
			in[i] = reflect.MakeFunc(t, func(got []reflect.Value) []reflect.Value { a.dones++; a.take(got); return nil })
		default:
			in[i].Set(reflect.ValueOf(args[0]).Convert(t))
			if args = args[1:]; t.Kind() == reflect.Struct && in[i].FieldByName("Who").IsValid() {
				in[i].FieldByName("Who").Set(reflect.ValueOf(as))
			}
		}
	}
	a.take(m.Call(in))
	return a
}

func (a *answer) take(values []reflect.Value) {
	for _, v := range values {
		switch f := v.Interface().(type) {
		case func():
			a.cancel = f
			continue
		case iter.Seq[[]query.Answer]:
			v = reflect.ValueOf(slices.Concat(slices.Collect(f)...))
		}
		a.values = append(a.values, v.Interface())
		a.walk(v)
	}
}

func (a *answer) walk(v reflect.Value) {
	switch {
	case v.Type() == reflect.TypeFor[error]() && !v.IsNil():
		err := v.Interface().(error)
		a.errs, a.text = append(a.errs, err), a.text+fmt.Sprintf("[%s: %v]", fault.CodeOf(err), err)
	case v.Type() == reflect.TypeFor[[]byte]():
		a.text += fmt.Sprintf("%q ", v.Bytes())
	case v.Kind() == reflect.Struct && v.Type() != reflect.TypeFor[when]():
		for i := range v.NumField() {
			a.walk(v.Field(i))
		}
	case v.Kind() == reflect.Slice:
		for i := range v.Len() {
			a.walk(v.Index(i))
		}
	case (v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface) && !v.IsNil():
		a.walk(v.Elem())
	case v.Kind() != reflect.Func:
		a.text += fmt.Sprintf("%v ", v)
	}
}

func textOf(v any) string {
	var a answer
	a.walk(reflect.ValueOf(v))
	return a.text
}

// code is that of the first error.
func (a *answer) code() fault.Code { return fault.CodeOf(cmp.Or(a.errs...)) }

func (a *answer) is(t *testing.T, want fault.Code) *answer {
	t.Helper()
	if a.code() != want || a.dones != 0 {
		t.Errorf("want %q and done once, got %d more: %s", want, a.dones, a.text)
	}
	return a
}

func frameOf(t testing.TB, codec record.Codec, records ...record.Record) []byte {
	t.Helper()
	var b record.Builder
	for i := range records {
		if err := b.Append(&records[i]); err != nil {
			t.Fatal(err)
		}
	}
	frame, err := b.Build(broker.FrameRoom, codec)
	if err != nil {
		t.Fatal(err)
	}
	return frame
}

var rollup = record.Record{Value: []byte("v"), Headers: []record.Header{{Key: nats.HeaderRollup, Value: []byte("all")}}}
