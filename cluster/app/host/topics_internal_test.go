package host

import (
	"errors"
	"log/slog"
	"strings"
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

// unchangingTopics responds to each change of a retention with err, and keeps the settings.
type unchangingTopics struct {
	sameTopics
	err error
}

func (p unchangingTopics) Retain(_ caller.Who, _ []Retention, _ time.Time, done func([]error)) {
	done([]error{p.err})
}

// Goal: a limit that stays on a window's changelog is logged, and stops only an application that 0.3.0 would have stopped. Method: a
// port that refuses the change, or leaves the size limit without an error.
func TestRetentionThatStays(t *testing.T) {
	v := newView(inside, &plan.Graph{App: "shop", Stores: []*plan.Store{{Kind: plan.StoreWindow, Retention: time.Hour, Changelog: "log"}}})
	denied := errors.New("denied")
	for _, c := range []struct {
		topic        Topic
		response     error
		warns, fails bool
	}{
		{topic: Topic{RetentionMs: KeepAll}, response: denied},
		{topic: Topic{RetentionMs: KeepAll, IsOpaque: true}, response: denied},
		{topic: Topic{RetentionMs: KeepAll, LimitsSize: true}, response: denied, warns: true},
		{topic: Topic{RetentionMs: KeepAll, LimitsSize: true}, warns: true},
		{topic: Topic{RetentionMs: (25 * time.Hour).Milliseconds()}, response: denied, warns: true},
		{topic: Topic{RetentionMs: 1000}, response: denied, fails: true},
	} {
		var log strings.Builder
		port := unchangingTopics{sameTopics{each: c.topic}, c.response}
		h := &Host{c: Config{Port: port, Now: time.Now, Logger: slog.New(slog.NewTextHandler(&log, nil))}}
		if err := h.removeRetention(t.Context(), v); strings.Contains(log.String(), "WARN") != c.warns || (err != nil) != c.fails {
			t.Errorf("%+v: error %v, and the log has %q", c, err, &log)
		}
	}
}
