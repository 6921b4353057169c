package grpc

import (
	"slices"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/millstream-io/millstream/cluster/broker"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// guard stands before a port and tells nobody but "insider" that topic "t" exists.
type guard struct{ *heldPort }

func (g guard) Topics(who broker.Who) []broker.Topic {
	return slices.DeleteFunc(g.heldPort.Topics(who), func(broker.Topic) bool { return who.ClientID != "insider" })
}

func (g guard) Topic(who broker.Who, t broker.TopicRef) (broker.Topic, error) {
	if who.ClientID != "insider" && t.Name == "t" {
		t.Name = "u"
	}
	return g.heldPort.Topic(who, t)
}

func (guard) Leader(broker.Who, broker.TopicRef, record.Partition) broker.Leadership {
	return broker.Leadership{Member: 1, Known: true}
}

// Goal: a guard before the port decides alone who learns of a topic. Method: calls that list, name and write to a topic that is
// there, by an unauthorized client, to whom there is none, and by an insider.
func TestGuardHidesTopics(t *testing.T) {
	port := newHeldPort()
	port.answer()
	s := serve(t, guard{port}, Options{})
	topics, records := apiv1.NewTopicsClient(s.conn), apiv1.NewRecordsClient(s.conn)
	for client, want := range map[string]struct {
		listed int
		code   string
		status codes.Code
	}{
		"stranger": {0, fault.UnknownTopicOrPartition.Reason(), codes.NotFound},
		"insider":  {1, "", codes.OK},
	} {
		ctx := metadata.AppendToOutgoingContext(s.ctx, "client-id", client)
		all, err := topics.DescribeTopics(ctx, &apiv1.DescribeTopicsRequest{})
		if err != nil || len(all.Topics) != want.listed {
			t.Errorf("%s lists %v, %v", client, all, err)
		}
		one, err := topics.DescribeTopics(ctx, &apiv1.DescribeTopicsRequest{Topics: []string{"t"}})
		if err != nil || one.Topics[0].Error.GetCode() != want.code {
			t.Errorf("%s is told %v, %v", client, one, err)
		}
		_, err = records.Publish(ctx, &apiv1.PublishRequest{Topic: "t", Records: []*apiv1.Record{{}}})
		if status.Code(err) != want.status {
			t.Errorf("%s publishes: %v", client, err)
		}
	}
}
