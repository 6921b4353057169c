package kafka

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
)

// Goal: what tools ask of any broker is answered: no elections, no reassignments, one voter, and what has a
// configuration. Method: kadm, as an operator's tool.
func TestKadmAsksOfAnyBroker(t *testing.T) {
	port := newMemPort()
	port.topic("t", 2)
	d := openDoor(t, port)
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	adm := kadm.NewClient(d.client())
	all, err := adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
	if err != nil || len(all) != 0 {
		t.Errorf("elections of all: %+v, %v", all, err)
	}
	var some kadm.TopicsSet
	some.Add("t", 0, 7)
	elected, err := adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, some)
	if err != nil || !isCode(elected["t"][0].Err, wireElectionNotNeeded) ||
		!isCode(elected["t"][7].Err, fault.UnknownTopicOrPartition.Kafka()) {
		t.Errorf("elections: %+v, %v", elected, err)
	}
	var moves kadm.AlterPartitionAssignmentsReq
	moves.Assign("t", 0, []int32{1})
	moves.Assign("t", 1, []int32{2})
	moves.CancelAssign("t", 7)
	moved, err := adm.AlterPartitionAssignments(ctx, moves)
	if err != nil || moved["t"][0].Err != nil || !isCode(moved["t"][1].Err, fault.InvalidReplicaAssignment.Kafka()) ||
		!isCode(moved["t"][7].Err, fault.UnknownTopicOrPartition.Kafka()) {
		t.Errorf("reassignments: %+v, %v", moved, err)
	}
	if moving, err := adm.ListPartitionReassignments(ctx, nil); err != nil || len(moving) != 0 {
		t.Errorf("reassignments under way: %+v, %v", moving, err)
	}
}

func isCode(err error, code int16) bool { return errors.Is(err, kerr.ErrorForCode(code)) }

// Goal: what has a configuration is listed by its type, and the metadata log described as Kafka's tools know it; no array
// that Java reads is null. Method: requests in every version.
func TestResourcesAndQuorum(t *testing.T) {
	port := newMemPort()
	port.topic("t", 1)
	r := openDoor(t, port).dial()
	for _, c := range []struct {
		version int16
		types   []int8
		want    []string
		code    int16
	}{
		{0, nil, nil, 0},
		{1, nil, []string{"t", "1", "1"}, 0},
		{1, []int8{2}, []string{"t"}, 0},
		{1, []int8{4, 16}, []string{"1"}, 0},
		{1, []int8{2, 99}, nil, fault.UnsupportedVersion.Kafka()},
	} {
		req := kmsg.NewPtrListConfigResourcesRequest()
		req.Version, req.ResourceTypes = c.version, c.types
		resp := r.ask(req).(*kmsg.ListConfigResourcesResponse)
		var names []string
		for _, x := range resp.ConfigResources {
			names = append(names, x.Name)
		}
		if !slices.Equal(names, c.want) || resp.ErrorCode != c.code {
			t.Errorf("v%d of %v: %+v", c.version, c.types, resp)
		}
	}
	for v := int16(0); v <= apis[keyDescribeQuorum].max; v++ {
		req := kmsg.NewPtrDescribeQuorumRequest()
		req.Version = v
		asked := kmsg.DescribeQuorumRequestTopicPartition{}
		for _, name := range []string{metadataTopic, "t"} {
			req.Topics = append(req.Topics, kmsg.DescribeQuorumRequestTopic{
				Topic: name, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{asked},
			})
		}
		resp := r.ask(req).(*kmsg.DescribeQuorumResponse)
		q := resp.Topics[0].Partitions[0]
		if q.LeaderID != 1 || q.LeaderEpoch != 3 || q.HighWatermark != 42 || len(q.CurrentVoters) != 1 ||
			q.CurrentVoters[0].LogEndOffset != 42 || v >= 2 && (len(resp.Nodes) != 1 || resp.Nodes[0].NodeID != 1) {
			t.Errorf("v%d: %+v", v, resp)
		}
		if code := resp.Topics[1].Partitions[0].ErrorCode; code != fault.UnknownTopicOrPartition.Kafka() {
			t.Errorf("v%d of another topic: %d", v, code)
		}
	}
}

// Goal: operations are told where they are asked for, and of groups that there are. Method: DescribeGroups with and
// without the wish.
func TestGroupOperations(t *testing.T) {
	r := openDoor(t, newMemPort()).dial()
	for _, ask := range []bool{false, true} {
		req := kmsg.NewPtrDescribeGroupsRequest()
		req.Version, req.Groups, req.IncludeAuthorizedOperations = 5, []string{"g"}, ask
		resp := r.ask(req).(*kmsg.DescribeGroupsResponse)
		want := operationsUnknown
		if ask {
			want = int32(access.Group.Operations())
		}
		if got := resp.Groups[0]; got.ErrorCode != 0 || got.AuthorizedOperations != want {
			t.Errorf("asked %t: %+v", ask, got)
		}
	}
}
