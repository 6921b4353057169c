package relay

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors/plain"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// Goal: the old leader's response counts though the new leader is known first. Method: a poll falls between the two.
func TestResponseAfterMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, Options{}, on(2, 3))
		r, got := w.members[1].Relay, make(chan error, 1)
		respond := r.unlessMoved(r.lead(target{topic: broker.TopicRef{Name: "t"}}), func(_ any, err error) { got <- err })
		w.move(0, 3)
		<-time.After(leaderPollInterval * 3 / 2)
		respond(nil, nil)
		if err := <-got; err != nil {
			t.Error(err)
		}
	})
}

// rejecting is a broker that rejects all publishes, and the first commit.
type rejecting struct {
	*fake
	err     error
	commits []int // all attempts
}

func (b *rejecting) Coordinator(_ broker.Who, _ string, _ time.Time, done func(broker.Coordinated)) {
	done(broker.Coordinated{})
}

func (b *rejecting) CommitGroup(c broker.CommitGroup, done func([]error)) {
	err := b.err
	b.err, b.commits = nil, append(b.commits, int(c.Offsets[0].Offset))
	done([]error{broker.Coordination(err)})
}

func (b *rejecting) Publish(_ broker.At, _ stream.Publish, done func(stream.Published, error)) {
	done(stream.Published{}, b.err)
}

// Goal: a commit is retried only if the coordinator moves, and never after a later one. Method: the first of two is rejected once.
func TestCommitRetries(t *testing.T) {
	for cause, want := range map[fault.Code][]int{
		fault.NotLeader: {10, 10, 20}, fault.Closing: {10, 10, 20},
		fault.DiskFull: {10, 20}, fault.StorageError: {10, 20}, fault.ThrottlingQuotaExceeded: {10, 20},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := &rejecting{fake: &fake{w: &testCluster{}}, err: cause}
			r, ended := &Relay{Inner: b, o: Options{Self: 1, Now: time.Now}}, make(chan []error, 2)
			for _, o := range []broker.CommitOffset{{Topic: "t", Offset: 10}, {Topic: "t", Offset: 20}} {
				c := broker.CommitGroup{Group: "g", Offsets: []broker.CommitOffset{o}, Deadline: time.Now().Add(time.Minute)}
				r.CommitGroup(c, func(errs []error) { ended <- errs })
			}
			<-ended
			<-ended
			if !slices.Equal(b.commits, want) || len(r.commits.latest) > 0 {
				t.Errorf("%v: attempts %v, want %v; %d are left", cause, b.commits, want, len(r.commits.latest))
			}
		})
	}
}

// Goal: a publish that a closing or uninformed node rejects may be sent again. Method: its response, as the sender translates it.
func TestRejectedPublishKeepsMark(t *testing.T) {
	for _, cause := range []error{fault.Closing, fault.UnknownTopicID, fault.UnknownTopicOrPartition} {
		var a stream.Published
		servePublish(&rejecting{err: unapplied.Mark(cause)}, broker.At{}, stream.Publish{Records: make([]stream.Proposal, 1)},
			func(m any) { a, _ = m.(stream.Published) })
		if len(a.Receipts) != 1 {
			t.Fatalf("%v: no receipt", cause)
		}
		if err := new(Relay).remoteError(2, a.Receipts[0].Err); !unapplied.Is(err) || !leaderMoved(err) {
			t.Errorf("%v becomes %v", cause, err)
		}
	}
}

// Goal: a commit that another node rejects for a full disk is not retried. Method: its response through the codec; a closing node is the
// control.
func TestRemoteCommitKeepsCause(t *testing.T) {
	codec := plain.Message[responses[itemError]](1, time.Now)
	for cause, want := range map[fault.Code]bool{fault.DiskFull: false, fault.StorageError: false, fault.Closing: true} {
		commitGroup{broker.CommitGroup{Offsets: make([]broker.CommitOffset, 1)}}.serve(&rejecting{err: cause}, func(m any) {
			b, err := codec.Encode(m)
			if err == nil {
				m, err = codec.Decode(b)
			}
			if err != nil || coordinatorMoved(m.(responses[itemError]).All[0]) != want {
				t.Errorf("%v: %+v, %v", cause, m, err)
			}
		})
	}
}
