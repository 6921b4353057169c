package cli

import (
	"context"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/backoff"
)

// Intervals and timeouts for waiting on a long operation.
const (
	noTimeout time.Duration = 0
	// drainStallTimeout and stallTimeout are how long the command waits without progress before it gives up. The operation itself
	// continues.
	drainStallTimeout = 30 * time.Second
	stallTimeout      = 5 * time.Minute

	pollInterval     = 300 * time.Millisecond
	progressInterval = 2 * time.Second
)

func waitFlag(until string) urfave.Flag {
	return &urfave.BoolFlag{Name: "wait", Usage: "wait until " + until + ", and show the progress", DisableDefaultText: true}
}

// progress is the state of a long operation, as text that changes whenever the operation advances.
type progress struct {
	done bool
	says string
}

// await polls the cluster until an operation is done, or its progress has not changed for longer than patience. It prints each
// change.
func (s *shell) await(c *urfave.Context, patience time.Duration, look func(client.ClusterState) (progress, error)) (progress, error) {
	return s.awaitWith(c, patience, func(_ context.Context, _ *client.Client, state client.ClusterState) (progress, error) {
		return look(state)
	})
}

// awaitWith is await for callers that make further requests in each poll.
func (s *shell) awaitWith(
	c *urfave.Context, patience time.Duration, look func(context.Context, *client.Client, client.ClusterState) (progress, error),
) (now progress, err error) {
	cl, err := s.connectToAll(c, patience != noTimeout)
	if err != nil {
		return now, err
	}
	defer cl.Close()
	var last, told string
	for changed, toldAt := time.Now(), (time.Time{}); ; {
		ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
		state, err := cl.ClusterState(ctx)
		if err != nil {
			err = refused("the cluster's state could not be read", err)
		} else {
			now, err = look(ctx, cl, state)
		}
		cancel()
		if now.says != last {
			last, changed = now.says, time.Now()
		}
		if err != nil || now.done || time.Since(changed) >= patience {
			return now, err
		}
		if now.says != told && time.Since(toldAt) >= progressInterval {
			told, toldAt = now.says, time.Now()
			s.notef("%s", told)
		}
		if backoff.Sleep(c.Context, pollInterval) != nil {
			return now, c.Err()
		}
	}
}

// connectToAll is like connect, but if all is set it adds the other nodes as fallbacks: the named node may be the one that is
// leaving.
func (s *shell) connectToAll(c *urfave.Context, all bool) (*client.Client, error) {
	cl, err := s.connect(c.Context, c)
	if err != nil || !all {
		return cl, err
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	state, err := cl.ClusterState(ctx)
	w, noWay := s.wayTo(c.String(grpcDoor.flag), grpcDoor)
	if err != nil || noWay != nil {
		return cl, nil // the first poll reports the error
	}
	for _, m := range state.Members {
		if m.GRPC != "" && !m.Away && m.State != client.MemberLeaving && !strings.Contains(w.addr, m.GRPC) {
			w.addr += "," + m.GRPC
		}
	}
	wider, err := dialMember(ctx, w)
	if err != nil {
		return cl, nil
	}
	_ = cl.Close() // it was only used for reading
	return wider, nil
}
