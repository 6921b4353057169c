package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/connectors"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/backoff"
)

const (
	statusPollInterval = 50 * time.Millisecond
	// minHealthyRun is how long tasks must run without an error before they count as started, because their first read may fail.
	minHealthyRun = 500 * time.Millisecond
)

func (s *shell) connectCreate(c *urfave.Context) error {
	asked, err := s.readConnector(c)
	if err != nil {
		return err
	}
	if asked.Name == "" {
		return usage("the connector has no name").hint("name in the file, or --name NAME")
	}
	done := "created"
	err = s.callConnect(c, fmt.Sprintf("connector %q was not created", asked.Name), func(ctx context.Context, cl *connectors.Client) error {
		_, err := cl.Get(ctx, asked.Name)
		switch refusal, _ := errors.AsType[*connectors.Error](err); {
		case err == nil && !c.Bool("replace"):
			return fail(exitConflict, fmt.Sprintf("connector %q exists already", asked.Name)).
				hint("--replace to change its settings, or --name for another")
		case err == nil:
			done = "replaced"
		case refusal == nil || refusal.Status != http.StatusNotFound:
			return err
		}
		if !c.Bool("no-check") {
			if err := s.checkConnector(ctx, cl, asked); err != nil {
				return err
			}
		}
		var info report.Info
		if done == "replaced" {
			info, err = cl.Put(ctx, asked.Name, asked.Config)
		} else {
			info, err = cl.Create(ctx, asked)
		}
		if c.Bool("no-check") {
			s.noteSettings(info.Warnings, info.Notes)
		}
		return err
	})
	if err != nil {
		return err
	}
	if c.String("output") == "table" {
		fmt.Fprintf(s.Stdout, "%s connector %s\n", done, printable(asked.Name))
	}
	return s.reportStart(c, asked.Name, done)
}

func (s *shell) checkConnector(ctx context.Context, cl *connectors.Client, asked report.Create) error {
	v, err := cl.Validate(ctx, asked.Config)
	s.noteSettings(v.Warnings, v.Notes)
	if err != nil || v.ErrorCount == 0 {
		return err
	}
	for _, row := range problemListing(v).rows {
		s.sayf("%s: %s", printable(row[0]), printable(row[1]))
	}
	return fail(exitFailure, fmt.Sprintf("the settings of connector %q were not accepted", asked.Name)).
		because("%s, see above", count(int64(v.ErrorCount), "problem")).
		hint("`millstream connect plugins %s` lists the settings; --no-check if the external system is only down for now", v.Name)
}

func (s *shell) noteSettings(warnings, notes []string) {
	for _, note := range notes {
		s.notef("note: %s", printable(note))
	}
	for _, warning := range warnings {
		s.sayf("warning: %s", printable(warning))
	}
}

// reportStart waits for the tasks of a connector that was just created or changed, and prints the outcome.
func (s *shell) reportStart(c *urfave.Context, name, done string) error {
	var status report.Status
	what := fmt.Sprintf("connector %q is %s, but its tasks have not come up", name, done)
	err := s.callConnect(c, what, func(ctx context.Context, cl *connectors.Client) error {
		for since := time.Now(); ; {
			now, err := cl.Status(ctx, name)
			if err == nil {
				status = now
				if !settled(status) {
					since = time.Now()
				}
			}
			if err == nil && time.Since(since) < minHealthyRun && backoff.Sleep(ctx, statusPollInterval) == nil {
				continue
			}
			if ctx.Err() != nil && status.Name != "" {
				return c.Err() // the last status has the reason
			}
			return err
		}
	})
	if f, ok := errors.AsType[*failure](err); ok {
		return fail(exitPartial, what).because("%s", cmp.Or(f.why, f.what))
	} else if err != nil {
		return err
	}
	if form := c.String("output"); form != "table" {
		err = s.show(form, listing{names: []string{name}, value: status})
	} else {
		fmt.Fprintf(s.Stdout, "%s: %d of %s running\n", printable(string(status.Connector.State)), tasksIn(status, report.Running),
			count(int64(len(status.Tasks)), "task"))
	}
	why := trouble(status)
	if !settled(status) {
		why = cmp.Or(why, "not within --timeout")
	}
	if why != "" {
		return fail(exitPartial, what).because("%s", why).
			hint("`millstream connect describe %s`; transient errors are retried automatically", name)
	}
	return err
}

// settled reports whether no task is still starting.
func settled(st report.Status) bool {
	moving := func(state report.State) bool { return state == report.Unassigned || state == report.Restarting }
	return !moving(st.Connector.State) && !slices.ContainsFunc(st.Tasks, func(t report.TaskState) bool {
		return moving(t.State) || t.Opening && t.FailingSince.IsZero()
	})
}

func problemListing(v report.Validation) listing {
	l := listing{columns: []string{"setting", "problem"}, value: v}
	for _, c := range v.Configs {
		for _, problem := range c.Value.Errors {
			l.rows = append(l.rows, []string{c.Value.Name, problem})
		}
		if len(c.Value.Errors) > 0 {
			l.names = append(l.names, c.Value.Name)
		}
	}
	return l
}

func (s *shell) connectValidate(c *urfave.Context) error {
	asked, err := s.readConnector(c)
	if err != nil {
		return err
	}
	return s.callConnect(c, "the settings could not be checked", func(ctx context.Context, cl *connectors.Client) error {
		v, err := cl.Validate(ctx, asked.Config)
		s.noteSettings(v.Warnings, v.Notes)
		switch form := c.String("output"); {
		case err != nil:
		case form == "table" && v.ErrorCount == 0:
			fmt.Fprintln(s.Stdout, "the settings hold")
		default:
			if err = s.show(form, problemListing(v)); err == nil && v.ErrorCount > 0 {
				err = fail(exitFailure, "")
			}
		}
		return err
	})
}

func (s *shell) connectPreview(c *urfave.Context) error {
	asked, err := s.readConnector(c)
	if err != nil {
		return err
	}
	if c.Int("records") < 1 {
		return usage("--records %d is too few", c.Int("records")).hint("1 or more")
	}
	asked.Config["name"] = cmp.Or(asked.Name, "preview")
	return s.callConnect(c, "there is no preview", func(ctx context.Context, cl *connectors.Client) error {
		p, err := cl.Preview(ctx, asked.Config, c.Int("records"))
		if err != nil {
			return err
		}
		l := listing{columns: []string{"topic", "key", "value", "note"}, value: p}
		for _, r := range p.Records {
			note := r.Error
			if r.Dropped {
				note = strings.TrimSpace("dropped by a transform " + note)
			}
			l.rows, l.names = append(l.rows, []string{r.Topic, string(r.Key), string(r.Value), note}), append(l.names, r.Topic)
		}
		if len(p.Records) == 0 {
			s.notef("note: there are no records to read now")
		}
		return s.show(c.String("output"), l)
	})
}
