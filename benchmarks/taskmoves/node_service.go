package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/rpc"
	"os"
	"strings"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

var (
	input  = topology.NewTopic("in", serde.String, serde.String)
	output = topology.NewTopic("out", serde.String, serde.Int64)
	counts = topology.KV("counts", serde.String, serde.Int64)
)

// The applications, by name.
const (
	copying  = "copying"  // no state
	counting = "counting" // the records of each key
	words    = "words"    // the words of lines, after a repartition topic
)

func build(name string, opts ...topology.BuilderOption) (*topology.Topology, error) {
	b := topology.NewBuilder(name, opts...)
	switch in := topology.From(b, input); name {
	case copying:
		topology.MapValues(in, func(v string) int64 { return int64(len(v)) }).To(output)
	case counting:
		in.GroupByKey().Count(counts).ToStream().To(output)
	case words:
		each := topology.FlatMapValues(in, strings.FieldsSeq)
		topology.GroupBy(each, serde.String, func(_, w string) string { return w }).Count(counts).ToStream().To(output)
	}
	return b.Build()
}

// runAsNode does not return if this process was started as a node. It prints its RPC address, and runs until it is killed.
func runAsNode() {
	if len(os.Args) != 2 || os.Args[1] != "member" {
		return
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err = errors.Join(err, rpc.Register(&NodeService{})); err == nil {
		fmt.Println(l.Addr())
		var orders net.Conn
		if orders, err = l.Accept(); err == nil {
			rpc.ServeConn(orders)
		}
	}
	fmt.Fprintln(os.Stderr, "no more orders:", err)
	os.Exit(1)
}

// NodeService is the RPC service of a node process. It handles one call at a time.
type NodeService struct {
	m    *cluster.Member
	opts []topology.BuilderOption
	stop func() error
}

// Setup is the configuration of a node. With one replica there are no standbys either.
type Setup struct {
	Dir, GRPC, Link      string
	Join                 []string
	Partitions, Replicas int
}

// Start starts the node.
func (p *NodeService) Start(s Setup, id *record.MemberID) (err error) {
	if s.Replicas == 1 {
		p.opts = append(p.opts, topology.Standbys(0))
	}
	p.m, err = cluster.Start(context.Background(), cluster.Config{
		DataDir: s.Dir, GRPC: s.GRPC, Link: s.Link, Join: s.Join, DefaultPartitions: s.Partitions, DefaultReplicas: s.Replicas,
	})
	if err == nil {
		*id = p.m.ID()
	}
	return err
}

// Run starts an application.
func (p *NodeService) Run(name string, _ *bool) error {
	topo, err := build(name, p.opts...)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	go func() { ended <- p.m.Run(ctx, topo) }()
	p.stop = func() error { cancel(); return <-ended }
	return nil
}

// Stop stops the application, and waits for it.
func (p *NodeService) Stop(_ string, _ *bool) error { return p.stop() }
