package cli

import (
	"context"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/backoff"
)

// How a long operation is waited for.
const (
	noPatience time.Duration = 0
	// drainPatience and stallPatience are how long nothing may change before the wait is given up. The operation goes on.
	drainPatience = 30 * time.Second
	stallPatience = 5 * time.Minute

	lookEvery = 300 * time.Millisecond
	tellEvery = 2 * time.Second
)

func waitFlag(until string) urfave.Flag {
	return &urfave.BoolFlag{Name: "wait", Usage: "wait until " + until + ", and show the progress", DisableDefaultText: true}
}

// progress is how far a long operation is, in words that change whenever it comes further.
type progress struct {
	done bool
	says string
}

// await looks at the cluster until an operation is done, or has said the same for longer than patience. It notes each change.
func (s *shell) await(c *urfave.Context, patience time.Duration, look func(client.ClusterState) (progress, error)) (progress, error) {
	return s.awaitWith(c, patience, func(_ context.Context, _ *client.Client, state client.ClusterState) (progress, error) {
		return look(state)
	})
}

// awaitWith is await for who has more to ask.
func (s *shell) awaitWith(
	c *urfave.Context, patience time.Duration, look func(context.Context, *client.Client, client.ClusterState) (progress, error),
) (now progress, err error) {
	cl, err := s.connectToAll(c, patience != noPatience)
	if err != nil {
		return now, err
	}
	defer cl.Close()
	var last, told string
	for changed, toldAt := time.Now(), (time.Time{}); ; {
		ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
		state, err := cl.ClusterState(ctx)
		if err != nil {
			err = refused("the cluster could not be asked", err)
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
		if now.says != told && time.Since(toldAt) >= tellEvery {
			told, toldAt = now.says, time.Now()
			s.notef("%s", told)
		}
		if backoff.Sleep(c.Context, lookEvery) != nil {
			return now, c.Err()
		}
	}
}

// connectToAll is connect with the other nodes to fall back on, if all is set: the one that was named may be the one that leaves.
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
		return cl, nil // the first look says why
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
	_ = cl.Close() // it has only read
	return wider, nil
}
