package host

import (
	"testing"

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
		{RetentionMs: KeepAll}: false, {RetentionMs: 1000}: true, {RetentionMs: KeepAll, MayExpire: true}: true,
	} {
		h := &Host{c: Config{Port: sameTopics{each: topic}}}
		if got := h.changelogsExpire(v); got != want {
			t.Errorf("%+v: %t", topic, got)
		}
	}
}
