package stored

import (
	"context"
	"errors"
	"fmt"
	"net"
	"path/filepath"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster"
)

// links are the addresses of a stored cluster. They are part of its metadata, so they cannot be chosen at run time. They lie below
// the ports that other tests and outgoing connections take.
var links = []string{"127.0.0.1:17081", "127.0.0.1:17082", "127.0.0.1:17083"}

// Nodes are the running nodes of one archive.
type Nodes []*cluster.Member

// StartNodes starts one node on c.DataDir, or a cluster of three on folders in it.
func StartNodes(ctx context.Context, c cluster.Config, three bool) (Nodes, error) {
	if !three {
		m, err := cluster.Start(ctx, c)
		return Nodes{m}, err
	}
	nodes, errs := make(Nodes, len(links)), make([]error, len(links))
	var starting sync.WaitGroup
	for i, link := range links {
		own := c
		own.DataDir, own.Join = filepath.Join(c.DataDir, fmt.Sprint("node-", i+1)), links
		if own.LinkListener, errs[i] = listenWhenFree(ctx, link); errs[i] != nil {
			break
		}
		starting.Go(func() { nodes[i], errs[i] = cluster.Start(ctx, own) })
	}
	starting.Wait()
	if err := errors.Join(errs...); err != nil {
		return nil, errors.Join(err, nodes.Close())
	}
	return nodes, nil
}

// listenWhenFree waits for the address, which the same test in another checkout may hold.
func listenWhenFree(ctx context.Context, address string) (net.Listener, error) {
	for {
		l, err := net.Listen("tcp", address)
		if err == nil {
			return l, nil
		}
		select {
		case <-ctx.Done():
			return nil, err
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// Close closes all nodes at once: one after the other, the last would wait for a quorum. It is idempotent.
func (n Nodes) Close() error {
	errs := make([]error, len(n))
	var closing sync.WaitGroup
	for i, m := range n {
		if m != nil {
			closing.Go(func() { errs[i] = m.Close() })
		}
	}
	closing.Wait()
	return errors.Join(errs...)
}
