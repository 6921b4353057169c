package quota

import (
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/partition/permit"
	"github.com/millstream-io/millstream/proto/access"
)

const (
	burst   = time.Second      // the capacity of an account
	maxDebt = 10 * time.Minute // the largest debt, so that the throttling for one mistake ends

	maxAccounts   = 50_000 // beyond it the new client ids of a user share an account
	clientIDBytes = 256    // the significant prefix of a client id
	sweepInterval = time.Second

	copyingClient = "stream-source" // the client id of Copied
)

// Options are the settings of a Meter. All are needed.
type Options struct {
	Table     func() *permit.Table
	Now       func() time.Time
	Throttled func(limit string, pause time.Duration) // must not block
}

// Meter implements listener.Quotas.
type Meter struct {
	o Options

	mu       sync.Mutex
	accounts map[share]*account
	swept    time.Time
}

var _ listener.Quotas = (*Meter)(nil)

// share identifies an account: as in Kafka, all clients that a quota does not distinguish share one.
type share struct {
	limit, user, clientID string
	of                    access.Entity
}

type account struct {
	balance float64 // in the limit's unit times seconds
	rate    float64
	at      time.Time
}

// New makes a meter.
func New(o Options) *Meter { return &Meter{o: o, accounts: map[share]*account{}} }

// Any implements listener.Quotas.
func (m *Meter) Any() bool { return m.o.Table().HasQuotas() }

// Charge implements listener.Quotas.
func (m *Meter) Charge(who caller.Who, use listener.Use) time.Duration {
	t := m.o.Table()
	if !t.HasQuotas() {
		return 0
	}
	user := access.Anonymous
	if who.Principal != nil {
		user = who.Principal.Name
	}
	due := func(limit string, amount float64) time.Duration {
		if amount <= 0 {
			return 0
		}
		pause := m.charge(t, share{limit: limit, user: user, clientID: who.ClientID}, amount)
		if pause <= 0 || use.Deferred {
			return 0
		}
		m.o.Throttled(limit, pause)
		return pause
	}
	return max(
		due(access.ProduceBytes, float64(use.Produced)), due(access.FetchBytes, float64(use.Fetched)),
		due(access.RequestTime, 100*use.Busy.Seconds()),
	)
}

// Copied counts bytes that the node has read and written for a user, and returns the throttle time. 0 only asks for that, and a negative
// number takes back a part of an earlier call.
func (m *Meter) Copied(user string, bytes int) (pause time.Duration) {
	t := m.o.Table()
	if !t.HasQuotas() {
		return 0
	}
	for _, limit := range []string{access.ProduceBytes, access.FetchBytes} {
		owed := m.charge(t, share{limit: limit, user: user, clientID: copyingClient}, float64(bytes))
		if pause = max(pause, owed); owed > 0 && bytes > 0 {
			m.o.Throttled(limit, owed)
		}
	}
	return pause
}

func (m *Meter) charge(t *permit.Table, s share, amount float64) time.Duration {
	rate, of, ok := t.Limit(s.user, s.clientID, s.limit)
	if !ok {
		return 0
	}
	s.of = of
	if of.User == (access.Party{}) {
		s.user = ""
	}
	s.clientID = s.clientID[:min(len(s.clientID), clientIDBytes)]
	if of.ClientID == (access.Party{}) {
		s.clientID = ""
	}
	now := m.o.Now()
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.accountOf(s, rate, now).draw(amount, rate, now)
}

func (m *Meter) accountOf(s share, rate float64, now time.Time) *account {
	if a := m.accounts[s]; a != nil {
		return a
	}
	if len(m.accounts) >= maxAccounts/2 && now.Sub(m.swept).Abs() >= sweepInterval {
		m.swept = now
		maps.DeleteFunc(m.accounts, func(_ share, a *account) bool { return a.filled(now) >= a.rate*burst.Seconds() })
	}
	if len(m.accounts) >= maxAccounts && s.clientID != "" {
		s.clientID = ""
		return m.accountOf(s, rate, now)
	}
	s.clientID = strings.Clone(s.clientID)
	a := &account{balance: rate * burst.Seconds(), rate: rate, at: now}
	m.accounts[s] = a
	return a
}

// filled is the balance at a later time.
func (a *account) filled(now time.Time) float64 {
	return min(a.balance+a.rate*max(now.Sub(a.at), 0).Seconds(), a.rate*burst.Seconds())
}

// draw takes an amount, and returns the throttle time.
func (a *account) draw(amount, rate float64, now time.Time) time.Duration {
	if rate <= 0 {
		return listener.MaxThrottleTime
	}
	a.rate = rate
	if amount < 0 && a.filled(now) < -rate*maxDebt.Seconds()/2 { // maxDebt may have forgiven it already
		amount = 0
	}
	a.balance = max(a.filled(now)-amount, -rate*maxDebt.Seconds())
	if now.After(a.at) || a.at.Sub(now) > burst { // callers read the clock before the lock, and a clock may be set back
		a.at = now
	}
	return min(time.Duration(max(-a.balance/rate, 0)*float64(time.Second)), listener.MaxThrottleTime)
}
