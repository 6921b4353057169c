package programs

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster"
)

// NodeVariable names the folder through which the test directs a node.
const NodeVariable = "TEST_MATRIX_NODE"

// OrdersFile is in that folder, and has Orders as JSON.
const OrdersFile = "orders.json"

// Orders is what a node is to do beside serving.
type Orders struct {
	Run          map[string]string // the kind of topology, by the application's name
	ClockSeconds int64             // by how much its wall clock is ahead
}

// RunningFile exists while the node runs an application.
func RunningFile(folder, application string) string {
	return filepath.Join(folder, application+".running")
}

// ErrorFile has the error with which an application has ended. It runs again once it has been taken out of the orders and put back.
func ErrorFile(folder, application string) string { return filepath.Join(folder, application+".error") }

// Start is cluster.Start for a node that follows the test's orders until ctx ends.
func Start(ctx context.Context, config cluster.Config) (*cluster.Member, error) {
	n := &node{folder: os.Getenv(NodeVariable), stops: map[string]context.CancelFunc{}}
	setClock(n.orders().ClockSeconds)
	var err error
	if n.member, err = cluster.Start(ctx, config); err == nil {
		go n.follow(ctx)
	}
	return n.member, err
}

type node struct {
	folder  string
	member  *cluster.Member
	stops   map[string]context.CancelFunc
	running sync.WaitGroup
}

func (n *node) orders() (o Orders) {
	text, err := os.ReadFile(filepath.Join(n.folder, OrdersFile))
	exitOn(err)
	exitOn(json.Unmarshal(text, &o))
	return o
}

func (n *node) follow(ctx context.Context) {
	defer n.running.Wait()
	for tick := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-tick {
		orders := n.orders()
		setClock(orders.ClockSeconds)
		for name, stop := range n.stops {
			if orders.Run[name] == "" {
				stop()
				delete(n.stops, name)
				_ = os.Remove(ErrorFile(n.folder, name)) // there may be none
			}
		}
		for name, kind := range orders.Run {
			if n.stops[name] == nil {
				life, stop := context.WithCancel(ctx)
				n.stops[name] = stop
				n.running.Go(func() { n.run(life, kind, name) })
			}
		}
	}
}

func (n *node) run(ctx context.Context, kind, name string) {
	t, err := build(kind, name)
	exitOn(err)
	exitOn(os.WriteFile(RunningFile(n.folder, name), nil, 0o600))
	if err := n.member.Run(ctx, t); err != nil && ctx.Err() == nil {
		exitOn(os.WriteFile(ErrorFile(n.folder, name), fmt.Append(nil, err), 0o600))
	}
	exitOn(os.Remove(RunningFile(n.folder, name)))
}

// ExitMessage is logged with the error that ends a process.
const ExitMessage = "the program ends"

func exitOn(err error) {
	if err != nil {
		slog.Error(ExitMessage, "err", err)
		os.Exit(1)
	}
}
