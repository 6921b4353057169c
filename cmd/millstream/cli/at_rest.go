package cli

import (
	"context"
	"errors"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
)

// dataFlag is for commands on an application whose program has ended. Its embedded node has ended too, so no address responds.
func dataFlag() urfave.Flag {
	return &urfave.StringFlag{Name: "data", Usage: "data directory `DIR` of a stopped node, instead of an address"}
}

// memberOrData is like shell.member, but with --data it runs a node without listeners on that directory for the duration of the
// command.
func (s *shell) memberOrData(c *urfave.Context, do func(context.Context, *client.Client) error) (err error) {
	dir := c.String("data")
	if dir == "" {
		err = s.member(c, do)
		if f := (*failure)(nil); errors.As(err, &f) && f.code == exitUnreachable {
			f.try += "; --data DIR if the program that runs the application has ended"
		}
		return err
	}
	if c.IsSet(grpcDoor.flag) {
		return usage("--data and --%s exclude each other", grpcDoor.flag).hint("--data is for a stopped node")
	}
	if _, _, err := cluster.Identify(dir); err != nil { // Start would create a new node
		return refused("there is no node to connect to", err)
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("timeout"))
	defer cancel()
	m, err := cluster.Start(ctx, cluster.Config{DataDir: dir, OnlyKnownTopics: true})
	if errors.Is(err, fault.PolicyViolation) {
		return fail(exitConflict, "a node is running on this directory").because("%s is in use", dir).
			hint("leave out --data, or name the node with --%s; if it has no gRPC listener, stop it first", grpcDoor.flag)
	}
	if err != nil {
		return refused("the node in "+dir+" does not start", err)
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	return do(ctx, m.Client())
}
