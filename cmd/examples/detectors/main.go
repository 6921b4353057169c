package main

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"flag"
	"fmt"
	"io"
	"os/exec"
	"slices"

	"github.com/millstream-io/millstream/cmd/examples/venue"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
)

// partitions of every topic.
const partitions = 2

var python = flag.Bool("python", false, "add a detector in Python; it needs python3 with the package confluent-kafka")

//go:embed detector.py
var robots string

func main() { venue.Main("detectors", run) }

// act is one step of the example: a change of the detectors, the logins that follow it, and the number of alerts expected.
type act struct {
	title  string
	change func() error
	logins []Login
	alerts int
}

// run is the whole program. Upstream and downstream run from its beginning to its end.
func run(ctx context.Context, v *venue.Venue, out io.Writer) error {
	if *python && *workers {
		return errors.New("give either -python or -workers")
	}
	upstream, err1 := Upstream()
	downstream, err2 := Downstream()
	guessing1, err3 := Guessing(1)
	guessing2, err4 := Guessing(2)
	travel, err5 := Travel()
	if err := errors.Join(err1, err2, err3, err4, err5); err != nil {
		return err
	}
	for _, topo := range []*topology.Topology{upstream, downstream, guessing1, travel} {
		if err := v.Topics(ctx, topo, partitions); err != nil {
			return err
		}
	}
	v.Start(ctx, upstream)
	v.Start(ctx, downstream)

	var stopGuessing, stopTravel func() error
	guess := Login{"ada", "GB", "Firefox", true}
	acts := []act{
		{"guessing runs", func() error { stopGuessing = v.Start(ctx, guessing1); return nil }, []Login{
			guess, {"Ada", "GB", "Firefox", true}, {"grace", "US", "Safari", false}, {"", "US", "Safari", true},
			{"grace", "NZ", "Safari", false}, {"edsger", "NL", "curl/8.5", false}, guess,
		}, 1},
		{"travel is added, and reads what it has missed", func() error { stopTravel = v.Start(ctx, travel); return nil }, nil, 1},
		{"guessing is replaced by version 2: " + changes(guessing1, guessing2), func() error {
			err := stopGuessing()
			v.Start(ctx, guessing2)
			return err
		}, []Login{guess, {"grace", "US", "Safari", false}}, 2},
		{"travel is removed", func() error { return stopTravel() }, []Login{{"grace", "JP", "Safari", false}, guess}, 1},
	}
	if *python {
		acts = append(acts, act{"robots is added, in Python", func() error {
			v.Process(ctx, "detector.py", exec.Command("python3", "-c", robots, v.Address()), false)
			return nil
		}, []Login{{"grace", "JP", "python-requests/2.32", false}}, 2})
	}
	reader, err := venue.Follow(v, Risks)
	if err != nil {
		return err
	}
	defer reader.Close()
	if err := play(ctx, v, reader, out, acts); err != nil || !*workers {
		return err
	}
	return playWorkers(ctx, v, reader, out)
}

// changes returns what `millstream app diff` would report.
func changes(old, next *topology.Topology) string {
	d := plan.Compare(plan.Describe(old.Graph()), plan.Describe(next.Graph()))
	text := fmt.Sprint("the rollout is ", d.Rollout)
	for _, c := range d.Changes {
		text += fmt.Sprintf(", %s %s is %s", c.Part, c.Name, c.Fate)
	}
	return text
}

// play runs the steps in turn, and prints the output of the downstream job.
func play(ctx context.Context, v *venue.Venue, reader *venue.Reader[string, Risk], out io.Writer, acts []act) error {
	for _, a := range acts {
		fmt.Fprintln(out, a.title)
		if err := a.change(); err != nil {
			return err
		}
		var raw []topology.Record[string, Login]
		for _, l := range a.logins {
			raw = append(raw, topology.Record[string, Login]{Key: "web-1", Value: l}) // the server that saw it
		}
		if err := venue.Send(ctx, v, Raw, raw...); err != nil {
			return err
		}
		risks, err := reader.Next(ctx, a.alerts)
		if err != nil {
			return err
		}
		slices.SortStableFunc(risks, func(a, b topology.Record[string, Risk]) int { return cmp.Compare(a.Key, b.Key) })
		for _, r := range risks {
			fmt.Fprintf(out, "  %-6s  risk %2d  %s: %s\n", r.Key, r.Value.Points, r.Value.Last.Detector, r.Value.Last.Why)
		}
	}
	return nil
}
