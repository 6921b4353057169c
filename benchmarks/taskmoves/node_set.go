package main

import (
	"context"
	"errors"
	"fmt"
	"net/rpc"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/harness"
)

// node is a node process, with a client of its gRPC listener.
type node struct {
	Setup
	*client.Client
	id      record.MemberID
	process *harness.Process
	orders  *rpc.Client
}

func (m *node) start(ctx context.Context) (err error) {
	if m.process, err = harness.Start([]string{os.Args[0], "member"}); err != nil {
		return err
	}
	if m.orders, err = rpc.Dial("tcp", m.process.Kafka); err != nil {
		return err
	}
	if err = m.orders.Call("NodeService.Start", m.Setup, &m.id); err == nil {
		m.Client, err = remote.Dial(ctx, m.GRPC)
	}
	return err
}

func (m *node) kill() {
	if m.process != nil {
		m.process.Kill()
	}
	if m.Client != nil {
		_ = errors.Join(m.Close(), m.orders.Close()) // the other side is gone
	}
	*m = node{Setup: m.Setup}
}

// nodeSet is the nodes of a cluster, or some of them.
type nodeSet []*node

// withNodes starts nodes for the duration of f. A single node runs standalone: no other can join it.
func (c settings) withNodes(ctx context.Context, size int, s Setup, f func(nodeSet) error) error {
	free, err := harness.FreeAddresses(2 * size)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(c.Dir, "taskmoves-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	all, errs := make(nodeSet, size), make([]error, size)
	var starting sync.WaitGroup
	for i := range all {
		if s.Dir, s.GRPC = filepath.Join(dir, fmt.Sprint(i)), free[size+i]; size > 1 {
			s.Link, s.Join = free[i], free[:size]
		}
		all[i] = &node{Setup: s}
		defer all[i].kill()
		starting.Go(func() { errs[i] = all[i].start(ctx) })
	}
	starting.Wait()
	if err := errors.Join(errs...); err != nil {
		return err
	}
	return f(all)
}

// order calls Run or Stop for an application on each node.
func (w nodeSet) order(verb, name string) (err error) {
	for _, m := range w {
		err = errors.Join(err, m.orders.Call("NodeService."+verb, name, nil))
	}
	return err
}

// run starts an application on these nodes, and waits until it has settled.
func (w nodeSet) run(ctx context.Context, name string) error {
	if err := w.order("Run", name); err != nil {
		return err
	}
	return w[0].settled(ctx, name, len(w))
}

// await waits until a condition holds for an application.
func (m *node) await(ctx context.Context, name string, every time.Duration, fact func(app.Description) bool) error {
	for {
		d, err := m.DescribeApp(ctx, name, false)
		if err == nil && fact(d) {
			return nil
		}
		select {
		case <-time.After(every):
		case <-ctx.Done():
			return errors.Join(fmt.Errorf("application %s stays at %+v", name, d), err)
		}
	}
}

// settled waits until all tasks run, evenly on the given number of nodes, and their standbys have caught up.
func (m *node) settled(ctx context.Context, name string, nodes int) error {
	return m.await(ctx, name, 20*time.Millisecond, func(d app.Description) bool {
		has, standbys := map[record.MemberID]int{}, 0
		for _, t := range d.Tasks {
			if has[t.Member]++; t.State != app.TaskRunning || t.MovesTo != 0 || (has[t.Member]-1)*nodes >= len(d.Tasks) {
				return false
			}
			standbys += len(t.Standbys)
		}
		for _, h := range d.Hosts {
			standbys -= len(h.CaughtUp)
		}
		return len(has) == nodes && standbys == 0
	})
}

// fill writes the given number of keys, and waits until an application has committed them.
func (m *node) fill(ctx context.Context, name string, keys int) error {
	err := client.SendAll(ctx, m.Client, input, func(yield func(string, string) bool) {
		for k := 0; k < keys && yield(fmt.Sprint("key", k), "x"); k++ {
		}
	})
	if err != nil {
		return err
	}
	return m.await(ctx, name, 100*time.Millisecond, func(d app.Description) bool { return d.LagRecords == 0 })
}
