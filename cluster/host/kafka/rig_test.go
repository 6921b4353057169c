package kafka

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

var who = caller.Local("test")

// patience is how long a test waits for what has to come.
const patience = time.Minute

func soon() time.Time { return time.Now().Add(patience) }

// rig is a port whose calls block. Its names are its own, so that a cluster can be shared.
type rig struct {
	*testing.T
	*Port
	name    string
	changed chan struct{}
}

// newRig dials; old has it use the first protocol of transactions, whatever the cluster has.
func newRig(t *testing.T, c Config, old bool) *rig {
	t.Helper()
	r := &rig{T: t, name: fmt.Sprintf("port-%x", rand.Uint64()), changed: make(chan struct{}, 1)}
	c.Changed = func() {
		select {
		case r.changed <- struct{}{}:
		default:
		}
	}
	var err error
	r.Port, err = Dial(t.Context(), c)
	if r.ok(err); old && r.bumps {
		r.Close()
		r.Port, err = open(t.Context(), r.c, false)
		r.ok(err)
	}
	t.Cleanup(r.Close)
	return r
}

func await[A any](call func(done func(A))) A {
	answer := make(chan A, 1)
	call(func(a A) { answer <- a })
	return <-answer
}

func (r *rig) ok(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

func (r *rig) refused(err error, words string, codes ...fault.Code) {
	r.Helper()
	if !slices.Contains(codes, fault.CodeOf(err)) || !strings.Contains(fmt.Sprint(err), words) {
		r.Fatalf("got %v (%v), want one of %v with %q", err, fault.CodeOf(err), codes, words)
	}
}

func same[T comparable](t testing.TB, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %+v, want %+v", what, got, want)
	}
}

func sameBounds(t testing.TB, what string, got, want host.Bounds) {
	t.Helper()
	same(t, what, [...]any{got.Start, got.Stable, got.End, got.Err}, [...]any{want.Start, want.Stable, want.End, want.Err})
}

// until waits for a fact of the cluster.
func (r *rig) until(what string, so func() bool) {
	r.Helper()
	ctx, cancel := context.WithTimeout(r.Context(), patience)
	defer cancel()
	r.ok(retry(ctx, func() error {
		if so() {
			return nil
		}
		return missingInResponse(what)
	}))
}

func (r *rig) make(topics ...host.NewTopic) error {
	return errors.Join(await(func(done func([]error)) { r.CreateTopics(who, topics, soon(), done) })...)
}

// topic makes one, which goes with the test; configs are keys and values.
func (r *rig) topic(suffix string, partitions int, configs ...string) []host.Partition {
	r.Helper()
	t := host.NewTopic{Name: r.name + suffix, Partitions: partitions, Configs: map[string]string{}}
	for pair := range slices.Chunk(configs, 2) {
		t.Configs[pair[0]] = pair[1]
	}
	r.ok(r.make(t))
	r.Cleanup(func() { _ = r.delete(t.Name) }) // the test may have done that
	parts := make([]host.Partition, partitions)
	for i := range parts {
		parts[i] = host.Partition{Topic: t.Name, Number: record.Partition(i)}
	}
	return parts
}

func (r *rig) delete(name string) error {
	return await(func(done func([]error)) { r.DeleteTopics(who, []string{name}, soon(), done) })[0]
}

// frame has one record for each value, written by a task attempt, or within a transaction where by has an id.
func frame(t testing.TB, codec record.Codec, by host.Transactor, at record.Sequence, values ...string) []byte {
	var b record.Builder
	for _, v := range values {
		if err := b.Append(&record.Record{TimestampMs: time.Now().UnixMilli(), Key: []byte("k"), Value: []byte(v)}); err != nil {
			t.Error(err)
		}
	}
	if b.Stamp(by.Producer, by.Epoch, at); by.ID != "" {
		b.StampTransactional(by.Producer, by.Epoch, at)
	}
	f, err := b.Build(state.FrameRoom, codec)
	if err != nil {
		t.Error(err)
	}
	return f
}

func life(n int) host.Transactor { return host.Transactor{Producer: record.ProducerID(n), Epoch: 3} }

func (r *rig) send(to host.Partition, by host.Transactor, at record.Sequence, values ...string) host.Produced {
	b := host.Produce{Partition: to, Frame: frame(r, record.CodecNone, by, at, values...), TransactionalID: by.ID}
	return await(func(done func(host.Produced)) { r.Produce(who, b, soon(), done) })
}

func (r *rig) fetch(f host.Fetch, deadline time.Time) host.Fetched {
	a := await(func(done func(host.Fetched)) { r.Fetch(who, f, deadline, done) })
	a.Release()
	return a
}

// valuesOf reads batches as a task does, and returns where they end.
func valuesOf(t testing.TB, batches [][]byte) (values []string, next record.Offset) {
	t.Helper()
	for _, rest := range batches {
		for len(rest) > 0 {
			b, behind, err := record.Next(rest)
			if err != nil || b.Check() != nil {
				t.Fatalf("no whole batch: %v", err)
			}
			if rest, next = behind, b.LastOffset()+1; b.Control() {
				continue
			}
			for rec, err := range b.Records(0) {
				if err != nil {
					t.Fatal(err)
				}
				values = append(values, string(rec.Value))
			}
		}
	}
	return values, next
}

// read returns all that a partition has now.
func (r *rig) read(part host.Partition, committed bool) string {
	r.Helper()
	var all []string
	for f := (host.Fetch{Partition: part, From: r.boundsOf(part).Start, MaxBytes: 1 << 20, Committed: committed}); ; {
		a := r.fetch(f, time.Now())
		if r.ok(a.Err); len(a.Batches) == 0 {
			return strings.Join(all, " ")
		}
		values, next := valuesOf(r, a.Batches)
		all, f.From = append(all, values...), next
	}
}

func (r *rig) boundsOf(part host.Partition) host.Bounds {
	return await(func(done func([]host.Bounds)) { r.Bounds(who, []host.Partition{part}, soon(), done) })[0]
}

func (r *rig) fence(part host.Partition) host.Fenced {
	r.Helper()
	a := await(func(done func(host.Fenced)) { r.Fence(who, host.Fence{Partition: part}, soon(), done) })
	r.ok(a.Err)
	return a
}

func (r *rig) store(within *host.Transactor, part host.Partition, at record.Offset, note string) error {
	c := host.Commit{Group: r.name, Within: within, Positions: []host.Position{{Partition: part, Offset: at, LeaderEpoch: -1, Note: note}}}
	return await(func(done func(error)) { r.Commit(who, c, soon(), done) })
}

func (r *rig) stored(parts ...host.Partition) []host.Position {
	r.Helper()
	a := await(func(done func(host.Committed)) { r.Committed(who, r.name, parts, soon(), done) })
	r.ok(a.Err)
	return a.Positions
}

func awaitBoth[A any](call func(done func(A, error))) (a A, err error) {
	err = await(func(done func(error)) { call(func(got A, err error) { a = got; done(err) }) })
	return a, err
}

func (r *rig) takeOver(timeout time.Duration) (host.Transactor, error) {
	return awaitBoth(func(done func(host.Transactor, error)) { r.TakeOver(who, r.name, timeout, soon(), done) })
}

func (r *rig) finish(by host.Transactor, commit bool) (host.Transactor, error) {
	return awaitBoth(func(done func(host.Transactor, error)) { r.End(who, by, commit, soon(), done) })
}

// join makes a member of the rig's group, or has it join again.
func (r *rig) join(member string) (string, int32) {
	r.Helper()
	client, err := r.NewClient()
	r.ok(err)
	defer client.Close()
	var a *kmsg.JoinGroupResponse
	r.until("the group", func() bool {
		join := kmsg.NewPtrJoinGroupRequest()
		join.Group, join.MemberID, join.ProtocolType = r.name, member, "test"
		join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = 60_000, 60_000
		join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "test", Metadata: fmt.Append(nil, rand.Uint64())}}
		if a, err = join.RequestWith(r.Context(), client); err == nil && a.MemberID != "" {
			member = a.MemberID
		}
		return err == nil && a.ErrorCode == 0
	})
	share := kmsg.NewPtrSyncGroupRequest()
	share.Group, share.MemberID, share.Generation = r.name, member, a.Generation
	share.ProtocolType, share.Protocol = a.ProtocolType, a.Protocol
	share.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: member, MemberAssignment: []byte("all")}}
	shared, err := share.RequestWith(r.Context(), client)
	r.ok(err)
	r.ok(brokerError(shared.ErrorCode, nil, "sync"))
	return member, a.Generation
}
