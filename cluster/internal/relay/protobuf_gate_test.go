package relay

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	letterv1 "github.com/millstream-io/millstream/proto/letter/v1"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/query"
)

// tableOfBuilds has a node for each build, from node 1 on. heldAt is 0 without a hold.
func tableOfBuilds(heldAt uint32, builds ...uint32) *placement.Table {
	t := &placement.Table{Version: 2, HeldAt: heldAt, Members: map[record.MemberID]*placement.Member{}}
	for i, newest := range builds {
		id := record.MemberID(i + 1)
		t.Members[id] = &placement.Member{ID: id, Newest: newest}
	}
	return t
}

func (*fake) Commit(_ broker.Commit, done func(error))           { done(nil) }
func (*fake) Enlist(_ broker.AddToTransaction, done func(error)) { done(nil) }
func (*fake) Mark(_ broker.Mark, done func(error))               { done(nil) }
func (*fake) Fence(_ broker.Fence, done func(broker.Fenced))     { done(broker.Fenced{}) }

func (*fake) CommitGroup(c broker.CommitGroup, done func([]error)) {
	done(make([]error, len(c.Offsets)))
}

func (*fake) Committed(_ broker.CommittedQuery, done func(broker.Committed)) {
	done(broker.Committed{})
}

func (*fake) EndTransaction(_ broker.EndTransaction, done func(broker.EndedTransaction)) {
	done(broker.EndedTransaction{})
}

func (*fake) DeleteRecords(_ broker.Who, d []broker.DeleteRecords, _ time.Time, done func([]broker.DeletedRecords)) {
	done(make([]broker.DeletedRecords, len(d)))
}

func (*fake) QueryPage(context.Context, broker.Who, query.Scan) (query.Page, error) {
	return query.Page{}, nil
}

func (*fake) FindRecords(_ broker.At, _ stream.Find, done func(broker.FoundRecords, error)) {
	done(broker.FoundRecords{}, nil)
}

func (*fake) DescribeQueues(_ broker.At, _ stream.DescribeQueues, done func(stream.Queues, error)) {
	done(stream.Queues{}, nil)
}

// exchange is a call that node 1 forwards to node 2, and the codec numbers of its messages, in order. 0 is an empty response.
type exchange struct {
	name           string
	json, protobuf []uint32
	call           func(r *Relay, by time.Time, done func(error))
}

var exchanges = []exchange{
	{"commit", []uint32{137, 136}, []uint32{244, 243}, func(r *Relay, by time.Time, done func(error)) {
		r.Commit(broker.Commit{Deadline: by}, done)
	}},
	{"commit of a member", []uint32{135, 136}, []uint32{245, 243}, func(r *Relay, by time.Time, done func(error)) {
		r.CommitGroup(broker.CommitGroup{Offsets: make([]broker.CommitOffset, 1), Deadline: by}, func(errs []error) { done(errs[0]) })
	}},
	{"committed", []uint32{138, 139}, []uint32{246, 247}, func(r *Relay, by time.Time, done func(error)) {
		r.Committed(broker.CommittedQuery{Deadline: by}, func(a broker.Committed) { done(a.Err) })
	}},
	{"add to transaction", []uint32{182, 136}, []uint32{248, 243}, func(r *Relay, by time.Time, done func(error)) {
		r.Enlist(broker.AddToTransaction{Deadline: by}, done)
	}},
	{"end transaction", []uint32{183, 184}, []uint32{249, 250}, func(r *Relay, by time.Time, done func(error)) {
		r.EndTransaction(broker.EndTransaction{Deadline: by}, func(a broker.EndedTransaction) { done(a.Err) })
	}},
	{"mark", []uint32{189, 136}, []uint32{251, 243}, func(r *Relay, by time.Time, done func(error)) {
		r.Mark(broker.Mark{PartitionName: broker.PartitionName{Topic: "t"}, Deadline: by}, done)
	}},
	{"list offsets", []uint32{111, 112}, []uint32{252, 253}, func(r *Relay, by time.Time, done func(error)) {
		r.ListOffsets(broker.Who{}, []broker.OffsetQuery{{Topic: "t"}}, by, func(a []broker.OffsetAnswer) { done(a[0].Err) })
	}},
	{"delete records", []uint32{113, 114}, []uint32{254, 255}, func(r *Relay, by time.Time, done func(error)) {
		r.DeleteRecords(broker.Who{}, []broker.DeleteRecords{{Topic: "t"}}, by, func(a []broker.DeletedRecords) { done(a[0].Err) })
	}},
	{"fence", []uint32{117, 118}, []uint32{256, 257}, func(r *Relay, by time.Time, done func(error)) {
		r.Fence(broker.Fence{Topic: "t", Deadline: by}, func(a broker.Fenced) { done(a.Err) })
	}},
	{"page of a store", []uint32{162, 163}, []uint32{258, 259}, func(r *Relay, by time.Time, done func(error)) {
		send(r, 2, queryPage{Deadline: by}, func(record.MemberID) bool { return true }, func(o outcome[query.Page]) { done(o.err) })
	}},
	{"find records", []uint32{210, 207}, []uint32{260, 207}, func(r *Relay, by time.Time, done func(error)) {
		r.FindRecords(broker.At{Topic: "t", Deadline: by}, stream.Find{}, func(_ broker.FoundRecords, err error) { done(err) })
	}},
	{"describe queues", []uint32{222, 223}, []uint32{261, 262}, func(r *Relay, by time.Time, done func(error)) {
		r.DescribeQueues(broker.At{Topic: "t", Deadline: by}, stream.DescribeQueues{}, func(_ stream.Queues, err error) { done(err) })
	}},
	{"catch up", []uint32{120, 121}, []uint32{241, 242}, func(r *Relay, by time.Time, done func(error)) {
		r.CatchUp(2, by, func(caughtUp bool) {
			if !caughtUp {
				done(errors.New("not caught up"))
				return
			}
			done(nil)
		})
	}},
	{"cancel", []uint32{102, 110, 0, 103}, []uint32{102, 240, 0, 103}, func(r *Relay, by time.Time, done func(error)) {
		wait := broker.Fetch{Partitions: []broker.FetchPartition{{Topic: "t"}}, MaxBytes: 100, Deadline: by}
		r.Fetch(wait, func(a broker.Fetched) { done(a.Partitions[0].Err) })()
	}},
}

// numbersOf makes a call at node 1, and returns the codec numbers of the requests and responses that have travelled. The node that
// receives a number for which unknown holds finds no codec for it.
func (w *testCluster) numbersOf(t *testing.T, e exchange, unknown func(uint32) bool) []uint32 {
	var mu sync.Mutex
	var numbers []uint32
	w.intercept.Store(new(func(letter []byte) []byte {
		var l letterv1.Letter
		if err := proto.Unmarshal(letter, &l); err != nil {
			t.Error(err)
		}
		mu.Lock()
		defer mu.Unlock()
		if l.Kind == letterv1.Letter_KIND_ASK || l.Kind == letterv1.Letter_KIND_ANSWER {
			numbers = append(numbers, l.Type)
		}
		if unknown != nil && unknown(l.Type) {
			l.Type = 9999
			letter, _ = proto.Marshal(&l)
		}
		return letter
	}))
	result := make(chan error, 1)
	e.call(w.members[1].Relay, time.Now().Add(time.Minute), func(err error) { result <- err })
	if err := <-result; err != nil {
		t.Errorf("%s: %v", e.name, err)
	}
	synctest.Wait()
	mu.Lock()
	defer mu.Unlock()
	return slices.Clone(numbers)
}

// Goal: requests are JSON while a node is older or an upgrade is held, and Protobuf afterwards; a response has the form of its request.
// Method: one cluster goes through an upgrade, and each request that has two forms is made at each step.
func TestFormFollowsTheUpgrade(t *testing.T) {
	const old, this = meta.BeforeHolds, meta.Newest
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, Options{}, on(2))
		w.hasInternalTopics.Store(true)
		for _, step := range []struct {
			name       string
			table      *placement.Table
			inProtobuf bool
		}{
			{"the table has only the founder", tableOfBuilds(0, old), false},
			{"the leader is older", tableOfBuilds(0, this, old, this), false},
			{"a third node is older", tableOfBuilds(0, this, this, old), false},
			{"the upgrade is held", tableOfBuilds(old, this, this, this), false},
			{"the upgrade is finished", tableOfBuilds(0, this, this, this), true},
			{"the next upgrade is held", tableOfBuilds(this, this, this, this), true},
			{"a node has gone back", tableOfBuilds(0, this, this, old), false},
		} {
			w.table.Store(step.table)
			for _, e := range exchanges {
				want := e.json
				if step.inProtobuf {
					want = e.protobuf
				}
				if got := w.numbersOf(t, e, nil); !slices.Equal(got, want) {
					t.Errorf("%s, %s: messages %v, want %v", step.name, e.name, got, want)
				}
			}
		}
	})
	for _, c := range protobufCodecs(at) {
		if !slices.ContainsFunc(exchanges, func(e exchange) bool { return slices.Contains(e.protobuf, c.Number) }) {
			t.Errorf("no exchange has %T", c.Type)
		}
	}
}

// Goal: a node that has gone back to 0.3.0 is served before the tables show it. Method: the leader knows no Protobuf form.
func TestUnknownFormIsRepeatedAsJSON(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, Options{}, on(2))
		w.hasInternalTopics.Store(true)
		w.table.Store(tableOfBuilds(0, meta.Newest, meta.Newest, meta.Newest))
		isProtobuf := func(number uint32) bool { return number >= 240 }
		for _, e := range exchanges {
			request := slices.IndexFunc(e.protobuf, isProtobuf)
			want := slices.Insert(slices.Clone(e.json), request, e.protobuf[request])
			if got := w.numbersOf(t, e, isProtobuf); !slices.Equal(got, want) {
				t.Errorf("%s: messages %v, want %v", e.name, got, want)
			}
		}
	})
}

// Goal: a node whose own table says Protobuf responds to JSON with JSON, and the reverse. Method: requests of each form, past the gate.
func TestResponseHasTheFormOfItsRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, Options{}, on(2))
		for _, oldest := range []uint32{meta.BeforeHolds, meta.Newest} {
			w.table.Store(tableOfBuilds(0, meta.Newest, meta.Newest, oldest))
			for q, want := range map[any]any{getVersion{}: version{2}, protobuf[getVersion]{}: protobuf[version]{version{2}}} {
				got := make(chan any, 1)
				w.members[1].handler(route{member: 2}).Ask(time.Now().Add(time.Second), q, func(m any, _ error) { got <- m })
				if m := <-got; m != want {
					t.Errorf("oldest build %d: %T got %#v", oldest, q, m)
				}
			}
		}
	})
}

// Goal: a group's name is never changed on its way. Method: commit under a name that is not UTF-8, with both forms, and delete
// that group, which is always JSON.
func TestInvalidNameIsNotSentAsJSON(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, Options{}, on(2))
		w.hasInternalTopics.Store(true)
		for build, want := range map[uint32]fault.Code{meta.BeforeHolds: fault.InvalidRequest, meta.Newest: fault.None} {
			w.table.Store(tableOfBuilds(0, meta.Newest, meta.Newest, build))
			answer := make(chan error, 1)
			w.members[1].Commit(broker.Commit{Group: "g\xff", Deadline: time.Now().Add(time.Minute)}, func(err error) { answer <- err })
			if err := <-answer; fault.CodeOf(err) != want {
				t.Errorf("with a node of version %d: %v", build, err)
			}
		}
		deleted := make(chan []error, 1)
		w.members[1].DeleteGroups(broker.Who{}, []string{"g\xff"}, time.Now().Add(time.Minute), func(errs []error) { deleted <- errs })
		if errs := <-deleted; fault.CodeOf(errs[0]) != fault.InvalidRequest {
			t.Errorf("deleting the group: %v", errs[0])
		}
	})
}
