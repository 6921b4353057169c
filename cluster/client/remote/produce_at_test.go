//go:build node || integration

package remote_test

import (
	"context"
	"errors"
	"net"
	"testing"

	"google.golang.org/grpc"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
)

// earlier is a node from before conditions and queues.
type earlier struct {
	apiv1.UnimplementedTopicsServer
	apiv1.UnimplementedRecordsServer
}

func (earlier) DescribeCluster(context.Context, *apiv1.DescribeClusterRequest) (*apiv1.DescribeClusterResponse, error) {
	return &apiv1.DescribeClusterResponse{}, nil
}

func (earlier) DescribeTopics(context.Context, *apiv1.DescribeTopicsRequest) (*apiv1.DescribeTopicsResponse, error) {
	return &apiv1.DescribeTopicsResponse{Topics: []*apiv1.TopicDescription{{Name: "t", Partitions: []*apiv1.PartitionDescription{{}}}}}, nil
}

func (earlier) Publish(_ context.Context, r *apiv1.PublishRequest) (*apiv1.PublishResponse, error) {
	if len(r.Records) == 0 {
		return nil, wire.StatusOf(fault.New(fault.InvalidRecord, "a request for %q holds no records", r.Topic))
	}
	return &apiv1.PublishResponse{Appended: []*apiv1.Appended{{}}}, nil
}

// Goal: a node of an earlier build writes nothing that has a condition, and the client says why. Method: a server that answers as
// those builds do.
func TestEarlierMember(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer()
	apiv1.RegisterTopicsServer(s, earlier{})
	apiv1.RegisterRecordsServer(s, earlier{})
	go func() { _ = s.Serve(l) }()
	defer s.Stop()
	c, err := remote.Dial(within(t), l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.Close() }()
	_, taking := c.Queue("t", "q").Take(within(t), 1)
	for _, err := range []error{c.ProduceAt(within(t), client.Position{Topic: "t"}, client.Record{}), taking} {
		if !errors.Is(err, fault.UnsupportedVersion) {
			t.Errorf("got %v", err)
		}
	}
}
