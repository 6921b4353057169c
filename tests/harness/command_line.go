package harness

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"net"
	"os/exec"
	"slices"
	"sync/atomic"
)

const anyPort = "127.0.0.1:0"

// NodeCommand is the command line of a node on a data directory, with free ports. Of an option that is given twice the last counts.
func NodeCommand(binary, dir string, options ...string) []string {
	return append(NodeCommandPrefix(binary, options...), dir)
}

// NodeCommandPrefix is NodeCommand without its last word, the data directory. It runs the binary once to read its help, because a
// benchmark's baseline may be a build without a NATS listener.
func NodeCommandPrefix(binary string, options ...string) []string {
	help, _ := exec.Command(binary, "server", "--help").CombinedOutput() // what cannot be run fails when it is started
	return slices.Concat(onFreePorts(binary, bytes.Contains(help, []byte("--nats-listen"))), options, []string{"--data"})
}

// onFreePorts is the command server with a free port for each listener that is open by default.
func onFreePorts(binary string, hasNATS bool) []string {
	words := []string{binary, "server", "--kafka-listen", anyPort, "--grpc-listen", anyPort, "--http-listen", anyPort}
	if hasNATS {
		words = append(words, "--nats-listen", anyPort)
	}
	return words
}

// Ports are tried in sequence, from a start that differs between processes: an allocated port stays free until its node listens.
const lowestPort, ports = 20_000, 12_000

var (
	firstPort  = rand.Int64N(ports)
	portsTried atomic.Int64
)

// FreeAddresses returns n unused addresses, for servers that must know each other's before they start. Their ports are below the
// ephemeral range, so that no outgoing connection takes one while its server is down.
func FreeAddresses(n int) (free []string, _ error) {
	for failures := 0; len(free) < n; {
		l, err := net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", lowestPort+(firstPort+portsTried.Add(1))%ports))
		if err != nil {
			if failures++; failures == 1000 {
				return nil, err
			}
			continue
		}
		free = append(free, l.Addr().String())
		if err := l.Close(); err != nil {
			return nil, err
		}
	}
	return free, nil
}
