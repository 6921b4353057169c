package quota

import (
	"fmt"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/access"
)

// bench is a meter whose clock and quota the test sets.
type bench struct {
	*Meter
	now   time.Time
	table *permit.Table
}

func newBench(of access.Entity, limit string, rate float64) *bench {
	b := &bench{now: time.Unix(1e9, 0)}
	b.set(of, limit, rate)
	b.Meter = New(Options{
		Table: func() *permit.Table { return b.table }, Now: func() time.Time { return b.now }, Throttled: func(string, time.Duration) {},
	})
	return b
}

func (b *bench) set(of access.Entity, limit string, rate float64) {
	b.table = permit.Of(nil, nil, []access.Quota{{Entity: of, Limits: map[string]float64{limit: rate}}})
}

func who(user, clientID string) caller.Who {
	return caller.Who{ClientID: clientID, Principal: &caller.Principal{Name: user}}
}

var everyUser = access.Entity{User: access.Party{Default: true}}

// Goal: a client that heeds its pauses gets its rate, and only the limit that is set holds it. Method: each kind of use under each
// limit, as fast as the pauses allow.
func TestRateHolds(t *testing.T) {
	uses := map[string]listener.Use{
		access.ProduceBytes: {Produced: 100}, access.FetchBytes: {Fetched: 100}, access.RequestTime: {Busy: time.Second},
	}
	for limit := range uses {
		for spent, use := range uses {
			b := newBench(everyUser, limit, 50)
			began := b.now
			for range 100 {
				b.now = b.now.Add(b.Charge(who("orders", "a"), use))
			}
			var want time.Duration
			if spent == limit {
				want = 200*time.Second - burst
			}
			if took := b.now.Sub(began); (took - want).Abs() > time.Millisecond {
				t.Errorf("%s under a limit of %s: %s, want %s", spent, limit, took, want)
			}
		}
	}
}

// Goal: clients share an account as in Kafka. Method: one uses a second's worth, then another a little.
func TestWhoShares(t *testing.T) {
	each := access.Party{Default: true}
	for _, c := range []struct {
		of     access.Entity
		other  caller.Who
		shares bool
	}{
		{everyUser, who("orders", "b"), true},
		{everyUser, who("billing", "a"), false},
		{everyUser, caller.Who{ClientID: "a"}, false},
		{access.Entity{ClientID: each}, who("billing", "a"), true},
		{access.Entity{ClientID: access.Party{Name: "a"}}, caller.Who{ClientID: "a"}, true},
		{access.Entity{ClientID: each}, who("orders", "b"), false},
		{access.Entity{User: each, ClientID: each}, who("orders", "b"), false},
		{access.Entity{User: each, ClientID: each}, who("orders", "a"), true},
	} {
		b := newBench(c.of, access.ProduceBytes, 1000)
		first := b.Charge(who("orders", "a"), listener.Use{Produced: 1000})
		if second := b.Charge(c.other, listener.Use{Produced: 10}); first != 0 || (second > 0) != c.shares {
			t.Errorf("%+v, then %+v: pauses of %s and %s", c.of, c.other, first, second)
		}
	}
}

// Goal: pauses and debts are bounded, and a higher quota helps at once. Method: a use far above the rate.
func TestDebtEnds(t *testing.T) {
	b, orders := newBench(everyUser, access.FetchBytes, 10), who("orders", "")
	if pause := b.Charge(orders, listener.Use{Fetched: 1 << 30}); pause != listener.MaxThrottleTime {
		t.Errorf("a pause of %s", pause)
	}
	b.now = b.now.Add(maxDebt + burst)
	if pause := b.Charge(orders, listener.Use{Fetched: 1}); pause != 0 {
		t.Errorf("a pause of %s after %s", pause, maxDebt)
	}
	b.Charge(orders, listener.Use{Fetched: 1 << 30})
	b.set(everyUser, access.FetchBytes, 1e6)
	if pause := b.Charge(orders, listener.Use{Fetched: 1}); pause > 10*time.Millisecond {
		t.Errorf("a pause of %s under the higher quota", pause)
	}
}

// Goal: made-up client ids cost bounded memory, which comes back. Method: twice the most accounts, then a rest.
func TestAccountsAreBounded(t *testing.T) {
	b := newBench(access.Entity{ClientID: access.Party{Default: true}}, access.ProduceBytes, 1000)
	var pause time.Duration
	for i := range 2 * maxAccounts {
		pause = b.Charge(who("orders", fmt.Sprint(i)), listener.Use{Produced: 10})
	}
	if len(b.accounts) > maxAccounts+1 || pause == 0 {
		t.Errorf("%d accounts, and a pause of %s for the last", len(b.accounts), pause)
	}
	b.now = b.now.Add(time.Minute)
	if b.Charge(who("orders", "new"), listener.Use{Produced: 10}); len(b.accounts) > 2 {
		t.Errorf("%d accounts after a rest", len(b.accounts))
	}
}

// Goal: copies share the account of their user's clients, and a refund returns no more than was charged. Method: each limit, with a small
// charge and one beyond the largest debt.
func TestCopiesAreCharged(t *testing.T) {
	for _, limit := range []string{access.ProduceBytes, access.FetchBytes} {
		b := newBench(everyUser, limit, 100)
		b.Charge(who("ann", "a"), listener.Use{Produced: 200, Fetched: 200})
		for _, step := range []struct {
			bytes int
			want  time.Duration
		}{
			{0, time.Second}, {300, 4 * time.Second}, {-200, 2 * time.Second}, {1e6, listener.MaxThrottleTime}, {-9e5, listener.MaxThrottleTime},
		} {
			if got := b.Copied("ann", step.bytes); got != step.want {
				t.Errorf("%s after %d bytes: %s, want %s", limit, step.bytes, got, step.want)
			}
		}
	}
}
