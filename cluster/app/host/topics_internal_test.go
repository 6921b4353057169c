package host

import (
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/topology/plan"
)

type sameTopics struct {
	Port
	each Topic
}

func (p sameTopics) Topic(caller.Who, string) (Topic, bool) { return p.each, true }

// Goal: a retention is noticed on the changelog of any kind of store. Method: a key-value store with each limit, and with none.
func TestChangelogsExpire(t *testing.T) {
	v := newView(inside, &plan.Graph{App: "shop", Stores: []*plan.Store{{Kind: plan.StoreKeyValue, Changelog: "log"}}})
	for topic, want := range map[Topic]bool{
		{RetentionMs: KeepAll}: false, {RetentionMs: 1000}: true,
		{RetentionMs: KeepAll, LimitsSize: true}: true, {RetentionMs: KeepAll, IsOpaque: true}: true,
	} {
		h := &Host{c: Config{Port: sameTopics{each: topic}}}
		if got := h.changelogsExpire(v); got != want {
			t.Errorf("%+v: %t", topic, got)
		}
	}
}

// refusesChanges has topics whose retention nobody may change.
type refusesChanges struct {
	sameTopics
	asked int
}

func (p *refusesChanges) Retain(_ caller.Who, topics []Retention, _ time.Time, done func([]error)) {
	p.asked += len(topics)
	done([]error{errors.New("denied")})
}

// Goal: each known limit of a window's changelog is removed, and a refusal stops only an application that 0.3.0 would have stopped.
// Method: a port that refuses.
func TestRemoveRetention(t *testing.T) {
	v := newView(inside, &plan.Graph{App: "shop", Stores: []*plan.Store{{Kind: plan.StoreWindow, Retention: time.Hour, Changelog: "log"}}})
	for topic, want := range map[Topic]struct{ asks, fails bool }{
		{RetentionMs: KeepAll}:                         {},
		{RetentionMs: KeepAll, IsOpaque: true}:         {},
		{RetentionMs: KeepAll, LimitsSize: true}:       {asks: true},
		{RetentionMs: (25 * time.Hour).Milliseconds()}: {asks: true},
		{RetentionMs: 1000}:                            {asks: true, fails: true},
	} {
		port := &refusesChanges{sameTopics: sameTopics{each: topic}}
		h := &Host{c: Config{Port: port, Now: time.Now, Logger: slog.New(slog.DiscardHandler)}}
		if err := h.removeRetention(t.Context(), v); (port.asked > 0) != want.asks || (err != nil) != want.fails {
			t.Errorf("%+v: %d changes, error %v", topic, port.asked, err)
		}
	}
}
