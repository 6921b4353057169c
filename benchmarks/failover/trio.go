package main

import (
	"context"
	"fmt"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
)

// timeLimit bounds every wait for the cluster.
const timeLimit = 2 * time.Minute

// trio is three nodes with fixed Kafka and gRPC addresses, and a client that asks them for leaders.
type trio struct {
	*harness.Nodes
	admin *kadm.Client
}

func startTrio(binary, dir string) (*trio, error) {
	nodes, err := harness.NewNodes(binary, dir)
	if err != nil {
		return nil, err
	}
	grpc, err := harness.FreeAddresses(len(nodes.GRPC))
	if err != nil {
		return nil, err
	}
	copy(nodes.GRPC[:], grpc)
	client, err := kgo.NewClient(kgo.SeedBrokers(nodes.Kafka[:]...), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		return nil, err
	}
	t := &trio{Nodes: nodes, admin: kadm.NewClient(client)}
	if err := t.Start(0, 1, 2); err != nil {
		t.close()
		return nil, err
	}
	return t, nil
}

func (t *trio) close() {
	t.admin.Close()
	t.Kill()
}

// leader waits until the topic has three replicas in sync, and returns which node leads its partition.
func (t *trio) leader(ctx context.Context, topic string) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, timeLimit)
	defer cancel()
	for {
		found, err := t.admin.Metadata(ctx, topic)
		if err == nil {
			p := found.Topics[topic].Partitions[0]
			for _, b := range found.Brokers {
				for i, address := range t.Kafka {
					if len(p.ISR) == 3 && b.NodeID == p.Leader && address == net.JoinHostPort(b.Host, fmt.Sprint(b.Port)) {
						return i, nil
					}
				}
			}
		}
		select {
		case <-time.After(50 * time.Millisecond):
		case <-ctx.Done():
			return 0, fmt.Errorf("%s does not have three replicas in sync after %s: %w", topic, timeLimit, ctx.Err())
		}
	}
}

// cpu is the CPU time of all nodes.
func (t *trio) cpu() (all time.Duration, err error) {
	for _, m := range t.Processes {
		one, err := measure.CPU(m.Pid())
		if err != nil {
			return 0, err
		}
		all += one
	}
	return all, nil
}
