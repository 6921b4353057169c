package relay

// A commit waits until this node's earlier commits of the same group and partitions have their final responses. Otherwise the retry of
// commit(10) could overwrite a later commit(20). Members of a group commit different partitions, so they do not wait for each other.
//
// Each key, a group and a partition, points to its latest commit. A new commit counts the keys that have one, and starts when that many
// have been released:
//
//	A commits p0, and is sent    B commits p1, and is sent    C commits p0 and p1: blocked 2    D commits p1: blocked 1, by C
//	A ends: C is blocked 1       B ends: C is sent            C ends: D is sent
//
// If C's deadline passes while it waits, its caller gets the error at once, but C stays in line. Otherwise D could overtake B.

import (
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

type commitKey struct {
	group, topic string
	partition    record.Partition
}

// pendingCommit is a commit's place in line.
type pendingCommit struct {
	keys    []commitKey
	blocked int              // the keys for which an earlier commit is pending
	later   []*pendingCommit // the next commit of each key that has one
	start   func()           // runs when it is no longer blocked
}

// commitOrder has the latest pending commit of each key.
type commitOrder struct {
	mu     sync.Mutex // also of its commits
	latest map[commitKey]*pendingCommit
}

// enter puts a commit in line. The caller holds the lock.
func (o *commitOrder) enter(name string, offsets []broker.CommitOffset) *pendingCommit {
	if o.latest == nil {
		o.latest = map[commitKey]*pendingCommit{}
	}
	c := &pendingCommit{keys: make([]commitKey, len(offsets))}
	for i, offset := range offsets {
		key := commitKey{name, offset.Topic, offset.Partition}
		if earlier := o.latest[key]; earlier != nil && earlier != c { // a commit may name a partition twice
			earlier.later = append(earlier.later, c)
			c.blocked++
		}
		c.keys[i] = key
		o.latest[key] = c
	}
	return c
}

// leave runs on the goroutine of an actor or a link, so it leaves the later commits to a timer.
func (o *commitOrder) leave(c *pendingCommit) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for _, key := range c.keys {
		if o.latest[key] == c {
			delete(o.latest, key)
		}
	}
	for _, next := range c.later {
		if next.blocked--; next.blocked == 0 {
			time.AfterFunc(0, next.start)
		}
	}
}

// commitInOrder calls run when it is a commit's turn, or refuse if its deadline comes first. run calls leave once the commit has ended.
func (r *Relay) commitInOrder(name string, offsets []broker.CommitOffset, deadline time.Time, refuse func(error), run func(leave func())) {
	r.commits.mu.Lock()
	c := r.commits.enter(name, offsets)
	leave := func() { r.commits.leave(c) }
	if c.blocked == 0 {
		r.commits.mu.Unlock()
		run(leave)
		return
	}
	defer r.commits.mu.Unlock()
	timeout := time.AfterFunc(r.by(deadline).Sub(r.o.Now()), func() {
		refuse(fault.New(fault.CoordinatorNotAvailable, "an earlier commit of group %q is still pending: nothing was committed", name).
			WithHint("retry in a moment"))
	})
	c.start = func() {
		if timeout.Stop() {
			run(leave)
		} else {
			leave() // only now, so that later commits stay behind the earlier ones
		}
	}
}
