package harness

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
)

// Layout is what three nodes keep across restarts: their data directories, addresses and options.
type Layout struct {
	Dirs    [3]string
	Link    [3]string // where each listens for the others
	Kafka   [3]string
	NATS    [3]string // empty unless the owner names addresses
	GRPC    [3]string // likewise; otherwise a restart changes the address
	Options []string  // additional options for all nodes
}

func newLayout(dir string) (l Layout, _ error) {
	free, err := FreeAddresses(len(l.Link) + len(l.Kafka))
	if err != nil {
		return l, err
	}
	for i := range l.Dirs {
		l.Dirs[i] = filepath.Join(dir, fmt.Sprint(i))
		l.Link[i] = free[2*i]
		l.Kafka[i] = free[2*i+1]
	}
	return l, nil
}

// Brokers are the addresses of the Kafka listeners, with commas between them.
func (l *Layout) Brokers() string { return strings.Join(l.Kafka[:], ",") }

// optionsOf returns the options of node i, without its directory.
func (l *Layout) optionsOf(i int) []string {
	options := append([]string{
		"--join", strings.Join(l.Link[:], ","), "--link-listen", l.Link[i], "--kafka-listen", l.Kafka[i],
	}, l.Options...)
	if l.GRPC[i] != "" {
		options = append(options, "--grpc-listen", l.GRPC[i])
	}
	if l.NATS[i] != "" {
		options = append(options, "--nats-listen", l.NATS[i])
	}
	return options
}

// Nodes is Cluster without a test: its owner calls Kill.
type Nodes struct {
	Layout
	Processes [3]*Process // nil before a node's first start, and after a start that failed

	binary string
}

// NewNodes allocates directories below dir and ports for three nodes, and starts none: the caller may change the layout first.
func NewNodes(binary, dir string) (*Nodes, error) {
	layout, err := newLayout(dir)
	if err != nil {
		return nil, err
	}
	return &Nodes{Layout: layout, binary: binary}, nil
}

// Start starts nodes by their indexes, including those that were killed or stopped, and waits until they are ready. A new cluster
// needs all three. After an error the others may be running.
func (n *Nodes) Start(which ...int) error {
	return startTogether(which, func(i int) (err error) {
		n.Processes[i], err = Start(NodeCommand(n.binary, n.Dirs[i], n.optionsOf(i)...))
		return err
	})
}

// Kill kills each node, and waits for its end. It is idempotent.
func (n *Nodes) Kill() {
	for _, p := range n.Processes {
		if p != nil {
			p.Kill()
		}
	}
}

// startTogether starts nodes concurrently, because a cluster bootstraps only when all are up. It returns every error: the first may
// only be a consequence of another.
func startTogether(which []int, start func(i int) error) error {
	var starting sync.WaitGroup
	errs := make([]error, len(which))
	for n, i := range which {
		starting.Go(func() { errs[n] = start(i) })
	}
	starting.Wait()
	return errors.Join(errs...)
}
