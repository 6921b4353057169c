package main

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/drive"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cmd/millstream/load"
	"github.com/millstream-io/millstream/tests/harness"
)

// nodeCount is the size of the clusters of the set replicated, and their replication factor.
const nodeCount = 3

// nodes are the processes of a Millstream cluster.
type nodes struct{ *harness.Nodes }

// serveNodes calls use with a new cluster.
func (c settings) serveNodes(use func(drive.Server) error) error {
	dir, remove, err := c.children.directory(c.Dir)
	if err != nil {
		return err
	}
	defer remove()
	cluster, err := harness.NewNodes(c.binary, dir)
	if err != nil {
		return err
	}
	cluster.Options = []string{"--link-secret", rand.Text()} // so the nodes speak TLS with each other
	all := nodes{cluster}
	kill := func() {}
	defer func() { kill() }()
	start := func(s *drive.Server) error {
		end, err := c.children.begin(func() (func(), error) {
			err := all.Start(0, 1, 2)
			if err != nil {
				all.Kill()
			}
			return all.Kill, err
		})
		if err != nil {
			return err
		}
		kill = end
		return all.describe(s)
	}
	s := drive.Server{Settle: awaitIdle, Cool: func(s *drive.Server) error {
		kill()
		kill = func() {}
		if _, err := measure.Cool(dir, false); err != nil {
			return err
		}
		if err := start(s); err != nil {
			return err
		}
		return errors.Join(awaitLeaders(s.Door.(spreadDoor).brokers), measure.Forget(dir))
	}}
	if c.profileAs != "" {
		s.Watch = func() (func() error, error) { return all.profile(c.profileAs) }
	}
	if err := start(&s); err != nil {
		return err
	}
	return use(s)
}

// describe fills in the addresses and processes of the nodes, and waits until these know each other.
func (all nodes) describe(s *drive.Server) error {
	var brokers []string
	var pids []int
	for _, p := range all.Processes {
		brokers, pids = append(brokers, p.Kafka), append(pids, p.Pid())
	}
	s.Door, s.Pid, s.Others = spreadDoor{brokers, load.Kafka{Brokers: brokers}.Create}, pids[0], pids[1:]
	return awaitBrokers(brokers)
}

// awaitLeaders waits until each node names leaders that serve, for all partitions.
func awaitLeaders(brokers []string) error {
	return eventually(time.Minute, 100*time.Millisecond, func() error {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		for _, address := range brokers {
			c, err := kgo.NewClient(kgo.SeedBrokers(address))
			if err != nil {
				return err
			}
			ends, err := kadm.NewClient(c).ListEndOffsets(ctx)
			if c.Close(); err != nil || ends.Error() != nil {
				return errors.Join(err, ends.Error())
			}
		}
		return nil
	})
}

// awaitBrokers waits until each node lists all of them: a topic that is created earlier may get one replica.
func awaitBrokers(brokers []string) error {
	for _, address := range brokers {
		c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.MetadataMinAge(10*time.Millisecond))
		if err != nil {
			return err
		}
		err = eventually(time.Minute, 20*time.Millisecond, func() error {
			listed, err := kadm.NewClient(c).ListBrokers(context.Background())
			if err == nil && len(listed) != len(brokers) {
				err = fmt.Errorf("the node at %s lists %d of %d nodes", address, len(listed), len(brokers))
			}
			return err
		})
		c.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// profile starts a CPU profile on each node. stop writes them to PREFIX-nodeN.pprof.
//
// How long the measured part lasts is not known beforehand. A node ends a profile when the client closes its half of the connection,
// and still sends it.
func (all nodes) profile(prefix string) (stop func() error, err error) {
	var conns []*net.TCPConn
	stop = func() (err error) {
		for _, conn := range conns {
			err = errors.Join(err, conn.CloseWrite())
		}
		for i, conn := range conns {
			err = errors.Join(err, saveProfile(conn, fmt.Sprintf("%s-node%d.pprof", prefix, i+1)), conn.Close())
		}
		return err
	}
	for _, p := range all.Processes {
		conn, err := net.Dial("tcp", p.HTTP)
		if err == nil {
			conns = append(conns, conn.(*net.TCPConn))
			_, err = fmt.Fprintf(conn, "GET /debug/pprof/profile?seconds=300 HTTP/1.1\r\nHost: %s\r\n\r\n", p.HTTP)
		}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("start a CPU profile: %w", err), stop())
		}
	}
	return stop, nil
}

func saveProfile(conn net.Conn, path string) error {
	if err := conn.SetReadDeadline(time.Now().Add(time.Minute)); err != nil {
		return err
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return fmt.Errorf("read a CPU profile: %w", err)
	}
	body, err := io.ReadAll(response.Body)
	if err = errors.Join(err, response.Body.Close()); err != nil {
		return fmt.Errorf("read a CPU profile: %w", err)
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("read a CPU profile: %s: %s", response.Status, body)
	}
	return os.WriteFile(path, body, 0o600)
}
