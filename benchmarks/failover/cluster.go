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

// patience is how long the cluster may take for anything.
const patience = 2 * time.Minute

// trio is three members, each a process on its ports and its directory for good.
type trio struct {
	binary, dir       string
	link, kafka, grpc []string
	members           []*server.Process
	admin             *kadm.Client
}

func startTrio(binary, dir string) (*trio, error) {
	ports, err := server.FreeAddresses(9)
	if err != nil {
		return nil, err
	}
	t := &trio{binary: binary, dir: dir, link: ports[:3], kafka: ports[3:6], grpc: ports[6:], members: make([]*server.Process, 3)}
	errs := make([]error, 3)
	var starting sync.WaitGroup
	for i := range t.members {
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
	t.members[i], err = server.Start(append([]string{
		t.binary, "server", "--join", strings.Join(t.link, ","), "--link-listen", t.link[i], "--kafka-listen", t.kafka[i],
		"--grpc-listen", t.grpc[i], "--http-listen", "127.0.0.1:0", "--data", filepath.Join(t.dir, fmt.Sprint(i)),
	}, server.FreeNATS(t.binary)...))
	return err
}

func (t *trio) kill() {
	if t.admin != nil {
		t.admin.Close()
	}
	for _, m := range t.members {
		if m != nil {
			m.Kill()
		}
	}
}

// leader waits until the topic has three replicas in sync, and returns which member leads its partition.
func (t *trio) leader(ctx context.Context, topic string) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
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
			return 0, fmt.Errorf("%s has not three replicas in sync after %s: %w", topic, patience, ctx.Err())
		}
	}
}

// cpu is the processor time of all members.
func (t *trio) cpu() (all time.Duration, err error) {
	for _, m := range t.members {
		one, err := measure.CPU(m.Pid())
		if err != nil {
			return 0, err
		}
		all += one
	}
	return all, nil
}
