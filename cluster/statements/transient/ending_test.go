//go:build node || integration

package transient_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/statements/transient"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/tests/harness"
)

const follow = "SELECT id FROM orders EMIT CHANGES"

var errEnough = errors.New("enough")

func limited(l transient.Limits) *statements.Config {
	return &statements.Config{Limits: statements.Limits{Limits: l}}
}

// Goal: a session ends with its client, when it is closed, with its topic and with its node, and is gone then; a panic costs one
// session. Method: each in turn, beside a session that has to go on.
func TestEndings(t *testing.T) {
	w := start(t, cluster.Config{})
	other := w.ask("SELECT id FROM customers EMIT CHANGES")
	gone, closed := w.ask(follow), w.ask(follow)
	gone.cancel()
	harness.Await(t, time.Second, func() bool { return len(w.sessions()) == 2 }, "the end of a session whose client has gone")
	if <-gone.over; !errors.Is(gone.err, context.Canceled) {
		t.Errorf("without its client it ends with %v", gone.err)
	}
	w.must(w.SQL().CloseQuery(w.who, closed.header.QueryID))
	if !closed.ends().ending.Closed {
		t.Error("a closed query does not say so")
	}
	cut, panics := w.askWith(follow, func() error { return errEnough }), w.askWith(follow, func() error { panic("oh no") })
	w.order(0, 1, "a", 1)
	if <-cut.over; !errors.Is(cut.err, errEnough) {
		t.Errorf("cut off, it ends with %v", cut.err)
	}
	panics.fails(fault.Unknown, "oh no")

	grown := w.ask(follow)
	w.must(w.Client().AddPartitions(w.ctx, "orders", 4))
	grown.fails(fault.RebalanceInProgress, "more partitions")
	deleted := w.ask(follow)
	w.must(w.Client().DeleteTopic(w.ctx, "orders"))
	deleted.fails(fault.UnknownTopicOrPartition, "was deleted")
	if ids := w.sessions(); len(ids) != 1 {
		t.Errorf("sessions %q", ids)
	}
	w.write("customers", 0, "a", "{}")
	other.sees("a")
	w.must(w.Close())
	other.fails(fault.Closing, "closing")
}

// Goal: each limit ends or rejects a session with its name, and costs no other. Method: small limits; stores and sorted rows
// of 200 KB where 100 are allowed, and a filter over the same records, which keeps nothing.
func TestLimits(t *testing.T) {
	w := start(t, cluster.Config{SQL: limited(transient.Limits{Sessions: 1, SessionBytes: 100 << 10})})
	first := w.ask(follow)
	w.ask(follow).fails(fault.ThrottlingQuotaExceeded, "sql-max-sessions")
	first.cancel()
	<-first.over
	for i := range 4 {
		long := fmt.Sprint(i, strings.Repeat("x", 50<<10))
		w.order(i, i, long, i)
		w.write("customers", i, fmt.Sprint(i), fmt.Sprintf(`{"name":%q}`, long))
	}
	w.ask("SELECT * FROM customers ORDER BY name").fails(fault.PolicyViolation, "sql-session-bytes")
	w.ask(earliest+"SELECT id, max(customer) FROM orders GROUP BY id EMIT CHANGES").fails(fault.PolicyViolation, "sql-session-bytes")
	w.ask("SELECT id FROM orders WHERE customer LIKE '3%'").ends("3")

	w = start(t, cluster.Config{SQL: limited(transient.Limits{SessionTime: 100 * time.Millisecond})})
	w.ask(follow).fails(fault.PolicyViolation, "sql-session-time")
}

// Goal: nobody reads by a query what they may not read, and a session ends when its permission or its credentials do. Method: a
// user who may read orders only, whose ACL is deleted; a token that expires.
func TestRights(t *testing.T) {
	w := start(t, cluster.Config{Security: cluster.Security{AdminPassword: "a long password"}})
	w.execute("CREATE TABLE totals AS SELECT customer, count(*) FROM orders GROUP BY customer")
	for topic, op := range map[string]access.Operation{"orders": access.Read, "*": access.Describe} {
		w.must(w.Client().CreateRules(w.ctx, access.Rule{
			Principal: "User:ann", Host: "*", Permission: access.Allow, Operation: op, Kind: access.Topic, Name: topic, Pattern: access.Literal,
		}))
	}
	w.ask("SELECT * FROM customers").ends() // so that it has an index
	ann := caller.Principal{Name: "ann", Host: "127.0.0.1", Door: "http", Method: "token"}
	w.who = caller.Who{Principal: &ann}
	for _, text := range []string{
		"SELECT * FROM customers", "SELECT * FROM totals WHERE customer = 'a'", "PRINT customers",
		"SELECT o.id FROM orders o JOIN customers c ON o.customer = c.id EMIT CHANGES",
	} {
		a := w.ask(text)
		if a.fails(fault.TopicDenied, "ann"); a.header.QueryID != "" {
			t.Errorf("%s has a header", text)
		}
	}
	allowed := w.ask(follow)
	brief := ann
	brief.Expires = time.Now().Add(300 * time.Millisecond)
	w.who = caller.Who{Principal: &brief}
	w.ask(follow).fails(fault.AuthenticationFailed, "")
	w.order(0, 1, "a", 1)
	allowed.sees("1")
	_, err := w.Client().DeleteRules(w.ctx, access.Filter{Operation: access.Read})
	w.must(err)
	allowed.fails(fault.TopicDenied, "orders")
}
