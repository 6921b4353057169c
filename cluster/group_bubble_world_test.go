//go:build node || integration

package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// groupWorld is a member in a bubble, whose clients come over pipes, and what is known of one topic's records.
type groupWorld struct {
	t   *testing.T
	dir string
	m   *Member

	mu   sync.Mutex
	door *pipeListener
}

func newGroupWorld(t *testing.T) *groupWorld {
	w := &groupWorld{t: t, dir: t.TempDir()}
	w.boot()
	return w
}

// boot begins a life of the member.
func (w *groupWorld) boot() {
	w.t.Helper()
	door := newPipes()
	m, err := Start(context.Background(), Config{DataDir: w.dir, KafkaListener: door})
	if err != nil {
		w.t.Fatal(err)
	}
	w.m = m
	w.mu.Lock()
	w.door = door
	w.mu.Unlock()
}

func (w *groupWorld) close() {
	w.t.Helper()
	if err := w.m.Close(); err != nil {
		w.t.Error(err)
	}
}

// endTerm ends the term of a group's coordinator, once its log is up.
func (w *groupWorld) endTerm(group string) {
	for w.m.EndTerm(group) != nil {
		<-time.After(10 * time.Millisecond)
	}
}

// wire is how one client reaches members: it can be held, so that nothing passes, and cut.
type wire struct {
	delay time.Duration // of all that comes back
	seeds []string
	reach func(ctx context.Context, network, address string) (net.Conn, error)

	mu    sync.Mutex
	free  chan struct{} // closed while it is not held
	cut   bool
	conns []net.Conn
}

func newWire(reach func(ctx context.Context, network, address string) (net.Conn, error), seeds ...string) *wire {
	free := make(chan struct{})
	close(free)
	return &wire{seeds: seeds, reach: reach, free: free}
}

func (w *groupWorld) wire() *wire {
	return newWire(func(ctx context.Context, _, _ string) (net.Conn, error) {
		w.mu.Lock()
		door := w.door
		w.mu.Unlock()
		return door.dial(ctx)
	}, "127.0.0.1:9092")
}

func (l *wire) gate() <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.free
}

// hold stops everything for a while. A wire that is held already stays so for its own time.
func (l *wire) hold(d time.Duration) {
	free := make(chan struct{})
	l.mu.Lock()
	select {
	case <-l.free:
		l.free = free
	default:
	}
	l.mu.Unlock()
	<-time.After(d)
	close(free)
}

// sever ends all connections, and lets none begin.
func (l *wire) sever() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = true
	for _, c := range l.conns {
		_ = c.Close()
	}
}

func (l *wire) dial(ctx context.Context, network, address string) (net.Conn, error) {
	<-l.gate()
	c, err := l.reach(ctx, network, address)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cut {
		_ = c.Close()
		return nil, net.ErrClosed
	}
	l.conns = append(l.conns, c)
	return gated{c, l}, nil
}

// gated is a connection of a wire.
type gated struct {
	net.Conn
	l *wire
}

func (c gated) Write(b []byte) (int, error) { <-c.l.gate(); return c.Conn.Write(b) }
func (c gated) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.l.delay > 0 {
		<-time.After(c.l.delay)
	}
	<-c.l.gate()
	return n, err
}

func (w *groupWorld) client(l *wire, opts ...kgo.Opt) *kgo.Client { return l.client(w.t, opts...) }

// client is a franz-go client over a wire. The caller closes it.
func (l *wire) client(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	base := []kgo.Opt{
		kgo.SeedBrokers(l.seeds...), kgo.Dialer(l.dial), kgo.MetadataMinAge(100 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }), kgo.RetryTimeout(15 * time.Second),
	}
	cl, err := kgo.NewClient(append(base, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	return cl
}

// part is a partition of a topic.
type part struct {
	topic string
	n     int32
}

// ledger is what all members of one group did, and what must never be.
type ledger struct {
	mu         sync.Mutex
	faults     []error
	generation int32
	owners     map[int32]map[part]string // by generation
	acked      map[part]int64            // positions that are committed for sure
	tried      map[part]int64            // the highest position that anybody tried to commit
	seen       map[part]int64            // every record before this one was read
	again      int                       // records that were read more than once
	saw        func(*kgo.Record)         // hears of every record, if it is there
	several    bool                      // members: an old leader may send readers back, so only positions count
	bounds     map[part]*bound
}

// bound is the lowest position that a partition may have: now, and at any time since somebody began to look.
type bound struct {
	generation int32 // of the last commit that was acknowledged
	now, since int64
}

func newLedger() *ledger {
	return &ledger{
		owners: map[int32]map[part]string{}, acked: map[part]int64{}, tried: map[part]int64{}, seen: map[part]int64{},
		bounds: map[part]*bound{},
	}
}

func (k *ledger) fail(format string, args ...any) {
	if len(k.faults) < 20 {
		k.faults = append(k.faults, fmt.Errorf(format, args...))
	}
}

// fails is fail for who does not hold the mutex.
func (k *ledger) fails(format string, args ...any) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.fail(format, args...)
}

// generations returns the latest generation in which a member had a partition.
func (k *ledger) generations() int32 {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.generation
}

// owns notes that a member has a partition in a generation, and returns from where it may begin to read at the least.
func (k *ledger) owns(generation int32, member string, p part) (least int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	in := k.owners[generation]
	if in == nil {
		in = map[part]string{}
		k.owners[generation] = in
	}
	if was, taken := in[p]; taken && was != member {
		k.fail("%v of generation %d belongs to %s and %s", p, generation, was, member)
	}
	in[p] = member
	k.generation = max(k.generation, generation)
	return k.acked[p]
}

// read notes a record; next is what the reader must get, -1 for its first one, which must not lie before least.
func (k *ledger) read(member string, p part, offset, next, least int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case next >= 0 && offset != next:
		k.fail("%s read %v at %d after %d", member, p, offset, next-1)
	case next < 0 && offset < least && !k.several:
		k.fail("%s begins %v at %d, although %d was committed before it was given it", member, p, offset, least)
	case next < 0 && offset > k.tried[p]:
		k.fail("%s begins %v at %d, nobody got further than %d", member, p, offset, k.tried[p])
	}
	if offset > k.seen[p] {
		k.fail("%s read %v at %d, nobody read %d", member, p, offset, k.seen[p])
	}
	if offset < k.seen[p] {
		k.again++
	}
	k.seen[p] = max(k.seen[p], offset+1)
}

func (k *ledger) tries(p part, position int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.tried[p] = max(k.tried[p], position)
	b := k.bound(p)
	b.now, b.since = min(b.now, position), min(b.since, position)
}

func (k *ledger) acks(p part, generation int32, position int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.acked[p] = max(k.acked[p], position)
	if b := k.bound(p); generation >= b.generation { // else the answer comes late
		b.generation, b.now = generation, position
	}
}

// bound is that of a partition. The caller holds the mutex.
func (k *ledger) bound(p part) *bound {
	if k.bounds[p] == nil {
		k.bounds[p] = &bound{now: -1, since: -1} // nothing is committed
	}
	return k.bounds[p]
}

// looks notes that somebody begins to ask for the position of a partition, and looked what the answer is.
func (k *ledger) looks(p part) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.bound(p).since = k.bound(p).now
}

func (k *ledger) looked(p part, position int64) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if least := k.bound(p).since; position < least {
		k.fail("%v has position %d, although %d was committed before", p, position, least)
	}
}

// check fails the test for what must never be.
func (k *ledger) check(t *testing.T) {
	t.Helper()
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, err := range k.faults {
		t.Error(err)
	}
}

// reader is one member of a group, as an application is one: it reads, and commits what it has read.
type reader struct {
	k     *ledger
	name  string
	group string
	wire  *wire
	cl    *kgo.Client
	stop  context.CancelFunc
	done  chan struct{}

	mu    sync.Mutex
	owned map[part]*reading
}

// reading is a partition that a reader has: the position to read next, -1 at first, where it may begin, and the last
// record that it has read and not committed. Only run uses that one.
type reading struct {
	next, least int64
	last        *kgo.Record
}

func (w *groupWorld) reader(k *ledger, name, group, topic string, opts ...kgo.Opt) *reader {
	w.t.Helper()
	return w.wire().reader(w.t, k, name, group, topic, opts...)
}

func (l *wire) reader(t *testing.T, k *ledger, name, group, topic string, opts ...kgo.Opt) *reader {
	t.Helper()
	r := &reader{k: k, name: name, group: group, wire: l, done: make(chan struct{}), owned: map[part]*reading{}}
	ctx, cancel := context.WithCancel(context.Background())
	r.stop = cancel
	r.cl = l.client(t, append([]kgo.Opt{
		kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()),
		kgo.DisableAutoCommit(), kgo.SessionTimeout(10 * time.Second), kgo.RebalanceTimeout(10 * time.Second),
		kgo.HeartbeatInterval(time.Second), kgo.FetchMaxWait(500 * time.Millisecond), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(r.assigned), kgo.OnPartitionsRevoked(r.lost), kgo.OnPartitionsLost(r.lost),
	}, opts...)...)
	go r.run(ctx)
	return r
}

func (r *reader) assigned(_ context.Context, cl *kgo.Client, added map[string][]int32) {
	member, generation := cl.GroupMetadata()
	r.mu.Lock()
	defer r.mu.Unlock()
	for topic, numbers := range added {
		for _, n := range numbers {
			r.owned[part{topic, n}] = &reading{next: -1}
		}
	}
	for p, of := range r.owned {
		if least := r.k.owns(generation, member, p); of.next < 0 {
			of.least = least
		}
	}
}

func (r *reader) lost(_ context.Context, _ *kgo.Client, gone map[string][]int32) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for topic, numbers := range gone {
		for _, n := range numbers {
			delete(r.owned, part{topic, n})
		}
	}
}

func (r *reader) run(ctx context.Context) {
	defer close(r.done)
	for ctx.Err() == nil {
		r.poll(ctx).EachPartition(func(f kgo.FetchTopicPartition) {
			p := part{f.Topic, f.Partition}
			if loss, ok := errors.AsType[*kgo.ErrDataLoss](f.Err); ok {
				r.k.fails("%s was told that records are lost: %v", r.name, loss)
			}
			r.mu.Lock()
			of := r.owned[p]
			r.mu.Unlock()
			for _, rec := range f.Records {
				if of == nil {
					r.k.fails("%s read %v at %d without having it", r.name, p, rec.Offset)
					continue
				}
				r.k.read(r.name, p, rec.Offset, of.next, of.least)
				if r.k.saw != nil {
					r.k.saw(rec)
				}
				of.next, of.last = rec.Offset+1, rec
			}
			if n := len(f.Records); n > 0 {
				r.k.tries(p, f.Records[n-1].Offset+1)
			}
		})
		if open := r.uncommitted(); len(open) > 0 {
			r.commit(ctx, open)
		}
		r.cl.AllowRebalance()
	}
}

// poll waits for records, but not for ever while there is something to commit: who keeps a partition over a rebalance
// that refused its commit has to try that again.
func (r *reader) poll(ctx context.Context) kgo.Fetches {
	if len(r.uncommitted()) > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Second)
		defer cancel()
	}
	return r.cl.PollRecords(ctx, 20)
}

// uncommitted returns the partitions that the reader has and has not committed all of.
func (r *reader) uncommitted() []*reading {
	r.mu.Lock()
	defer r.mu.Unlock()
	var open []*reading
	for _, of := range r.owned {
		if of.last != nil {
			open = append(open, of)
		}
	}
	return open
}

// commit commits behind what was read. It does so with a request of its own: the client's commits wait in a mutex while
// the group rebalances, and fake time stands still for whoever does that.
func (r *reader) commit(ctx context.Context, open []*reading) {
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Group = r.group
	req.MemberID, req.Generation = r.cl.GroupMetadata()
	for _, of := range open {
		p := kmsg.NewOffsetCommitRequestTopicPartition()
		p.Partition, p.Offset, p.LeaderEpoch = of.last.Partition, of.last.Offset+1, of.last.LeaderEpoch
		t := kmsg.NewOffsetCommitRequestTopic()
		t.Topic, t.Partitions = of.last.Topic, []kmsg.OffsetCommitRequestTopicPartition{p}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, r.cl)
	if err != nil {
		return // it may or may not be committed
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			i := slices.IndexFunc(open, func(of *reading) bool { return of.last != nil && of.last.Partition == p.Partition })
			if p.ErrorCode == 0 && i >= 0 {
				r.k.acks(part{t.Topic, p.Partition}, req.Generation, open[i].last.Offset+1)
				open[i].last = nil
			}
		}
	}
}

// leave ends a reader as an application does that is closed.
func (r *reader) leave() {
	r.stop()
	<-r.done
	r.cl.CloseAllowingRebalance()
}

// crash ends a reader without a word to anybody.
func (r *reader) crash() {
	r.wire.sever()
	r.leave()
}

// write adds n records to partitions of a topic in turn, and returns the first refusal.
func write(cl *kgo.Client, topic string, partitions int32, n int) error {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Minute)
	defer cancel()
	var faults []error
	for i := range n {
		rec := &kgo.Record{Topic: topic, Partition: int32(i) % partitions, Value: []byte("v")}
		faults = append(faults, cl.ProduceSync(ctx, rec).FirstErr())
	}
	return errors.Join(faults...)
}

func (w *groupWorld) lags(group string) map[part]kadm.GroupMemberLag {
	w.t.Helper()
	lags, err := w.wire().lags(w.t, group)
	if err != nil {
		w.t.Fatal(err)
	}
	return lags
}

// lags returns how far a group is behind, by partition.
func (l *wire) lags(t *testing.T, group string) (map[part]kadm.GroupMemberLag, error) {
	t.Helper()
	cl := l.client(t)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	all, err := kadm.NewClient(cl).Lag(ctx, group)
	lag := all[group]
	out := map[part]kadm.GroupMemberLag{}
	for _, p := range lag.Lag.Sorted() {
		out[part{p.Topic, p.Partition}] = p
	}
	return out, errors.Join(err, lag.Error())
}

func (w *groupWorld) caughtUp(group string, partitions int, patience time.Duration) {
	w.t.Helper()
	w.wire().caughtUp(w.t, group, partitions, patience)
}

// caughtUp waits until everything that a group has not read is read and committed, in fake time. A question that fails is asked
// again: members learn one after the other that one of them is back.
func (l *wire) caughtUp(t *testing.T, group string, partitions int, patience time.Duration) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; <-time.After(time.Second) {
		lags, err := l.lags(t, group)
		done := atTheEnd(lags)
		if done == partitions {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("group %s is behind after %s: %d of %d partitions are read: %+v, %v", group, patience, done, partitions, lags, err)
		}
	}
}

// atTheEnd counts the partitions of which all is known to be committed.
func atTheEnd(lags map[part]kadm.GroupMemberLag) (n int) {
	for _, p := range lags {
		if p.Lag == 0 && p.Commit.At >= 0 {
			n++
		}
	}
	return n
}

// Goal: a partition whose end or position is not known does not count as read. Method: one of each kind.
func TestAtTheEnd(t *testing.T) {
	at := func(position int64) kadm.Offset { return kadm.Offset{At: position} }
	if n := atTheEnd(map[part]kadm.GroupMemberLag{
		{n: 0}: {Commit: at(5)}, {n: 1}: {Commit: at(5), Lag: 1}, {n: 2}: {Commit: at(5), Lag: -1}, {n: 3}: {Commit: at(-1)},
	}); n != 1 {
		t.Errorf("%d partitions count", n)
	}
}
