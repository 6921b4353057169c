package main

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/server"
)

// timeLimit bounds every wait for the cluster.
const timeLimit = 2 * time.Minute

// trio is three node processes, each with fixed ports and a fixed data directory.
type trio struct {
	binary, dir       string
	link, kafka, grpc []string
	nodes             []*server.Process
	admin             *kadm.Client
}

func startTrio(binary, dir string) (*trio, error) {
	ports, err := server.FreeAddresses(9)
	if err != nil {
		return nil, err
	}
	t := &trio{binary: binary, dir: dir, link: ports[:3], kafka: ports[3:6], grpc: ports[6:], nodes: make([]*server.Process, 3)}
	errs := make([]error, 3)
	var starting sync.WaitGroup
	for i := range t.nodes {
		starting.Go(func() { errs[i] = t.start(i) })
	}
	starting.Wait()
	for _, err := range errs {
		if err != nil {
			t.kill()
			return nil, err
		}
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(t.kafka...), kgo.MetadataMinAge(50*time.Millisecond))
	if err != nil {
		t.kill()
		return nil, err
	}
	t.admin = kadm.NewClient(client)
	return t, nil
}

func (t *trio) start(i int) (err error) {
	t.nodes[i], err = server.Start(append([]string{
		t.binary, "server", "--join", strings.Join(t.link, ","), "--link-listen", t.link[i], "--kafka-listen", t.kafka[i],
		"--grpc-listen", t.grpc[i], "--http-listen", "127.0.0.1:0", "--data", filepath.Join(t.dir, fmt.Sprint(i)),
	}, server.FreeNATS(t.binary)...))
	return err
}

func (t *trio) kill() {
	if t.admin != nil {
		t.admin.Close()
	}
	for _, m := range t.nodes {
		if m != nil {
			m.Kill()
		}
	}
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
				for i, address := range t.kafka {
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
	for _, m := range t.nodes {
		one, err := measure.CPU(m.Pid())
		if err != nil {
			return 0, err
		}
		all += one
	}
	return all, nil
}
