package jetstream

import (
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// stepDownTimeout is how long a step-down waits for the next leader: less than clients wait for the response.
const stepDownTimeout = 4 * time.Second

// stepDownRetry is how long it waits before it asks the leader again.
const stepDownRetry = time.Second

// The errors of a step-down.
var (
	errClusterRequired = &apiError{503, 10010, "JetStream clustering support required"}
	errStepDown        = &apiError{500, 10041, ""}
)

// stepDownRequest is the body of LEADER.STEPDOWN.
type stepDownRequest struct {
	Placement struct {
		Preferred string   `json:"preferred"`
		Cluster   string   `json:"cluster"`
		Tags      []string `json:"tags"`
	} `json:"placement"`
}

// stepDownStream serves STREAM.LEADER.STEPDOWN.
func (s *Service) stepDownStream(r *request, name string) (any, error) {
	st, err := s.lookup(name)
	if err != nil {
		return nil, err
	}
	return s.stepDown(r, st)
}

// stepDown serves CONSUMER.LEADER.STEPDOWN. A consumer is led by the leader of its stream.
func (cs *consumers) stepDown(r *request, st *streamView, name string) (any, error) {
	if _, err := describeQueue(r, st, name); err != nil {
		return nil, err
	}
	return cs.s.stepDown(r, st)
}

// stepDown begins a planned change of leader, and succeeds once another node leads.
func (s *Service) stepDown(r *request, st *streamView) (any, error) {
	if s.guarded {
		if err := s.port.Authorize(r.who, access.Alter, access.Resource{Kind: access.Cluster, Name: access.ClusterName}); err != nil {
			return nil, err
		}
	}
	var q stepDownRequest
	if err := r.decode(&q); err != nil {
		return nil, err
	}
	switch cluster, place := s.port.Cluster(r.who), q.Placement; {
	case len(cluster.Members) <= 1:
		return nil, errClusterRequired
	case len(place.Tags) > 0 || place.Cluster != "" && place.Cluster != cluster.ID:
		return nil, errNoPeers.withText("no replica matches the placement: nodes have no tags, and are all in cluster %s", cluster.ID)
	}
	deadline := s.now().Add(stepDownTimeout)
	before, found := s.awaitLeaderThat(st, deadline, func(record.MemberID) bool { return true })
	if !found {
		return nil, errUnavailable
	}
	to, err := successor(st, before, q.Placement.Preferred)
	if err != nil {
		return nil, err
	}
	if to != 0 && !r.awaitCurrent(st, to, s.now().Add(stepDownRetry)) { // a transfer would pin it, whatever its outcome
		return nil, errStepDown.withText("the leader does not confirm that preferred server %q is current, so nothing has changed: try "+
			"again when the stream's info shows that; while a node of 0.3.0 leads, use `millstream cluster transfer-leader`", nodeName(to))
	}
	if err := s.transfer(r.who, st, before, to, deadline); err != nil {
		return nil, errorOf(err, errStepDown)
	}
	return success{true}, nil
}

// transfer asks a leader to hand over until it has. Just after another change, this node may not know yet where to send the request.
func (s *Service) transfer(who caller.Who, st *streamView, from, to record.MemberID, deadline time.Time) error {
	moved := func(leader record.MemberID) bool { return leader != from && (to == 0 || leader == to) }
	for s.now().Before(deadline) && !s.closed() {
		wait := stepDownRetry
		err := s.port.TransferLeader(who, broker.PartitionName{Topic: st.topic.Name, Partition: st.partition}, to)
		if fault.CodeOf(err) == fault.LeaderNotAvailable {
			wait /= 10
		} else if err != nil {
			return err
		}
		if _, ok := s.awaitLeaderThat(st, s.now().Add(min(wait, deadline.Sub(s.now()))), moved); ok {
			return nil
		}
	}
	pinned := ""
	if to != 0 {
		pinned = fmt.Sprintf("; %s may be pinned as its leader until `millstream cluster balance unpin %s`", nodeName(to), st.topic.Name)
	}
	return errStepDown.withText("the leader has not moved as requested within %v: see the replicas in the stream's info, and "+
		"try again when they are current%s", stepDownTimeout, pinned)
}

// awaitCurrent reports whether the leader says, by the deadline, that a follower is in sync.
func (r *request) awaitCurrent(st *streamView, node record.MemberID, deadline time.Time) bool {
	poll := time.NewTicker(stepDownRetry / 10)
	defer poll.Stop()
	for ; r.s.now().Before(deadline) && !r.s.closed(); <-poll.C {
		r.askForFollowers(st)
		if slices.ContainsFunc(r.followers, func(f stream.Follower) bool { return f.Node == node && f.InSync }) {
			return true
		}
	}
	return false
}

// awaitLeaderThat waits until a stream has an elected leader that fits.
func (s *Service) awaitLeaderThat(st *streamView, deadline time.Time, fits func(record.MemberID) bool) (leader record.MemberID, ok bool) {
	poll := time.NewTicker(leaderPoll)
	defer poll.Stop()
	for ; s.now().Before(deadline) && !s.closed(); <-poll.C {
		if l := s.unguarded.Leader(caller.Local("nats"), broker.TopicRef{ID: st.topic.ID}, st.partition); elected(l) && fits(l.Member) {
			return l.Member, true
		}
	}
	return 0, false
}

// successor returns the node that a client prefers as the next leader, or 0 for any.
func successor(st *streamView, leader record.MemberID, preferred string) (record.MemberID, error) {
	if preferred == "" {
		return 0, nil
	}
	if preferred == nodeName(leader) {
		return 0, errNoPeers.withText("preferred server %q is already leader", preferred)
	}
	for _, replica := range st.topic.Partitions[st.partition].Replicas {
		if nodeName(replica.Member) == preferred {
			return replica.Member, nil
		}
	}
	return 0, errNoPeers.withText("preferred server %.100q not known", preferred)
}

// askForFollowers fills in r.followers, for descriptions of consumers. If the leader does not respond, they show what this node knows.
func (r *request) askForFollowers(st *streamView) {
	if len(st.topic.Partitions[st.partition].Replicas) == 1 {
		return
	}
	d, _ := await(r.s, func(done func(stream.Description, error)) {
		r.s.port.DescribeStream(st.at(r.who, r.s.now().Add(countsTimeout)), stream.Describe{}, done)
	})
	r.followers = d.Followers
}
