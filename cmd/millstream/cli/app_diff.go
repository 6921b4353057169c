package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
)

// maxDescriptionBytes bounds the description of a topology, in bytes.
const maxDescriptionBytes = 16 << 20

func (s *shell) appDiffCommand() *urfave.Command {
	return &urfave.Command{
		Name: "diff", Usage: "show what a new version of a topology would change, and how to roll it out",
		ArgsUsage: "NAME|OLD.json NEW.json",
		Description: "A file contains the output of Topology.JSON or `app topology --format json`; - is standard input. The old\n" +
			"version is a file if it ends in .json or has a slash, otherwise an application that a node runs. Two files need no\n" +
			"node. The exit code is 0 if nothing is lost and the old version need not be stopped first, otherwise 4.",
		Flags: []urfave.Flag{
			&urfave.BoolFlag{Name: "allow-stop", Usage: "treat a change that loses nothing as safe, even if all hosts must stop for it"},
			outputFlag(), addrFlag(), timeoutFlag(),
		},
		Action: s.appDiff,
	}
}

// verdict is the comparison of two topologies, and whether the exit code reports it as safe.
type verdict struct {
	Safe bool `json:"safe"`
	plan.Diff
}

func (s *shell) appDiff(c *urfave.Context) error {
	first, second := c.Args().Get(0), c.Args().Get(1)
	if c.NArg() != 2 || first == "-" && second == "-" {
		return usage("%s takes the old version and the new one", c.Command.HelpName).
			hint("millstream app diff NAME NEW.json, or millstream app diff OLD.json NEW.json")
	}
	form := c.String("output")
	if err := checkOutput(form); err != nil {
		return err
	}
	next, err := s.readDescription(second)
	if err != nil {
		return err
	}
	var old plan.GraphJSON
	if first == "-" || strings.EqualFold(filepath.Ext(first), ".json") || strings.ContainsAny(first, `/\`) {
		old, err = s.readDescription(first)
	} else {
		old, err = s.fetchDescription(c, first)
	}
	if err != nil {
		return err
	}
	v := verdict{Diff: plan.Compare(old, next)}
	v.Safe = !v.Loses && (v.Rollout != plan.RolloutStop || c.Bool("allow-stop"))
	if err := s.showDiff(form, v); err != nil || v.Safe {
		return err
	}
	return fail(exitConflict, "")
}

// readDescription reads a topology description from a file or standard input, in whichever encoding an editor or a shell wrote
// it.
func (s *shell) readDescription(name string) (plan.GraphJSON, error) {
	in, what := s.Stdin, "standard input"
	if name != "-" {
		f, err := os.Open(name)
		if err != nil {
			code := exitFailure
			if errors.Is(err, fs.ErrNotExist) {
				code = exitNotFound
			}
			return plan.GraphJSON{}, fail(code, name+" cannot be read").because("%v", errors.Unwrap(err)).
				hint("have the program print Topology.JSON into that file")
		}
		defer func() { _ = f.Close() }() // it was only read
		in, what = f, name
	}
	bad := fail(exitFailure, what+" is not a topology description")
	in, _, err := textEncoding{}.open(in)
	if err != nil {
		return plan.GraphJSON{}, bad.because("it looks like UTF-16 without a byte-order mark").hint("save it as UTF-8")
	}
	text, err := io.ReadAll(io.LimitReader(in, maxDescriptionBytes+1))
	if err != nil {
		return plan.GraphJSON{}, bad.because("%v", err)
	}
	if len(text) > maxDescriptionBytes {
		return plan.GraphJSON{}, bad.because("it has more than %d MiB", maxDescriptionBytes>>20)
	}
	g, err := plan.ParseJSON(text)
	if err != nil {
		return g, refused(bad.what, err)
	}
	return g, nil
}

// fetchDescription requests the topology of a running application from a node.
func (s *shell) fetchDescription(c *urfave.Context, name string) (g plan.GraphJSON, err error) {
	err = s.member(c, func(ctx context.Context, cl *client.Client) error {
		text, err := cl.DrawApp(ctx, name, "json")
		if err == nil {
			g, err = plan.ParseJSON([]byte(text))
		}
		if err == nil {
			return nil
		}
		f := refused(fmt.Sprintf("application %q could not be described", name), err)
		if fault.CodeOf(err) == fault.UnknownApp {
			return f.hint("`millstream app ls`; for one that is stopped or a job in a process of its own, name a file: OLD.json")
		}
		return f
	})
	return g, err
}

// rollouts has the instructions for each kind of rollout.
var rollouts = map[plan.Rollout]string{
	plan.RolloutRolling:  "replace the hosts one after the other",
	plan.RolloutStop:     "stop the old version on all hosts, then start the new one",
	plan.RolloutReset:    "stop and reset the application, which then starts from scratch; or give the new version another name",
	plan.RolloutSeparate: "it runs beside the old one, and takes nothing over",
}

func (s *shell) showDiff(form string, v verdict) error {
	l := listing{columns: []string{"part", "name", "fate", "loses", "detail"}, value: v}
	for _, c := range v.Changes {
		if c.Fate != plan.FateKept || c.Loses {
			l.names = append(l.names, c.Name)
		}
		l.rows = append(l.rows, []string{c.Part, c.Name, string(c.Fate), noOrYes(c.Loses), orDash(c.Detail)})
	}
	if form != "table" {
		return s.show(form, l)
	}
	safe := noOrYes(v.Safe)
	if !v.Safe && !v.Loses {
		safe += ", but nothing is lost: --allow-stop treats that as safe"
	}
	fmt.Fprintf(s.Stdout, "application %s\nsafe        %s\nrollout     %s: %s\n", printable(v.App), safe, v.Rollout, rollouts[v.Rollout])
	for _, why := range v.Reasons {
		fmt.Fprintf(s.Stdout, "because     %s\n", printable(why))
	}
	if len(l.rows) == 0 {
		return nil
	}
	fmt.Fprintln(s.Stdout)
	return s.show(form, l)
}

func noOrYes(so bool) string {
	if so {
		return "yes"
	}
	return "no"
}
