package main

import (
	"context"
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"

	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cmd/examples/venue"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology"
)

var (
	workers = flag.Bool("workers", false, "add two detectors in Python; needs Millstream, and the package in cluster/client/python")
	grpc    = flag.String("grpc", "localhost:7070", "`host:port` of Millstream's gRPC listener, for -workers")
)

var (
	//go:embed agents.py
	agents string
	//go:embed volume.py
	volume string
)

// playWorkers adds two detectors in Python, replaces one of them under load, and removes both.
func playWorkers(ctx context.Context, v *venue.Venue, risks *venue.Reader[string, Risk], out io.Writer) error {
	if err := removeWorkerApps(ctx); err != nil { // of an interrupted run
		return err
	}
	added := act{"agents and volume are added, in Python", func() error {
		startWorker(ctx, v, "agents.py", agents)
		startWorker(ctx, v, "volume.py", volume, "1")
		return nil
	}, []Login{{"grace", "JP", "python-requests/2.32", false}}, 2}
	if err := play(ctx, v, risks, out, []act{added}); err != nil {
		return err
	}
	if err := replaceUnderLoad(ctx, v, risks); err != nil {
		return err
	}
	_, err := fmt.Fprintln(out, "volume is replaced by version 2 under load, and has counted every login once")
	return errors.Join(err, removeWorkerApps(ctx))
}

// replaceUnderLoad sends logins until version 2 has taken over, and checks the count in each alert.
func replaceUnderLoad(ctx context.Context, v *venue.Venue, risks *venue.Reader[string, Risk]) error {
	load := slices.Repeat([]topology.Record[string, Login]{{Key: "web-1", Value: Login{User: "linus"}}}, 1000)
	counted := 0
	return venue.Until(ctx, "an alert of version 2", func(round context.Context) (bool, error) {
		if counted == len(load) {
			startWorker(ctx, v, "volume.py", volume, "2") // version 1 then exits by itself
		}
		if err := venue.Send(round, v, Raw, load...); err != nil {
			return false, err
		}
		alerts, err := risks.Next(round, len(load)/10)
		if err != nil {
			return false, err
		}
		for _, a := range alerts {
			if counted += 10; a.Value.Last.Why != fmt.Sprint(counted, " logins") {
				return false, fmt.Errorf("the alert after %d logins says %q", counted, a.Value.Last.Why)
			}
		}
		return alerts[0].Value.Last.Detector == "volume v2", nil
	})
}

// startWorker runs a Python program until it exits, or the example ends.
func startWorker(ctx context.Context, v *venue.Venue, name, source string, args ...string) {
	v.Go(ctx, name, func(ctx context.Context) error {
		cmd := exec.CommandContext(ctx, "python3", append([]string{"-c", source}, args...)...)
		cmd.Env, cmd.Stderr = append(os.Environ(), "MILLSTREAM_ADDR="+*grpc), os.Stderr
		if err := cmd.Run(); err != nil && ctx.Err() == nil {
			return fmt.Errorf("%w; it needs `pip install ./cluster/client/python`", err)
		}
		return nil
	})
}

// removeWorkerApps does what `millstream app remove` does, and deletes the detectors' state.
func removeWorkerApps(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, venue.Patience)
	defer cancel()
	c, err := remote.Dial(ctx, *grpc)
	if err != nil {
		return fmt.Errorf("-grpc %s: %w", *grpc, err)
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	for _, name := range []string{"detectors-agents", "detectors-volume"} {
		if _, err := c.RemoveApp(ctx, name, true); err != nil && !errors.Is(err, fault.UnknownApp) {
			return fmt.Errorf("remove %s: %w", name, err)
		}
	}
	return nil
}
