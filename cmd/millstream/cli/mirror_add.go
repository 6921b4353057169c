package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/dustin/go-humanize"
	urfave "github.com/urfave/cli/v2"

	"github.com/millstream-io/millstream/cluster/client/connectors"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/backoff"
)

// mirrorStartTime is how long `mirror add` waits for the tasks to start.
const mirrorStartTime = time.Minute

// addedMirror is the output of `mirror add`. It has no plan with --no-check.
type addedMirror struct {
	Plan   *mirror.Plan  `json:"plan,omitempty"`
	Status mirror.Status `json:"status"`
}

func (s *shell) mirrorAdd(c *urfave.Context) error {
	name, words, err := mirrorWords(c)
	if err != nil {
		return err
	}
	if c.Bool("dry-run") && c.Bool("no-check") {
		return usage("--dry-run and --no-check exclude each other").hint("one of them")
	}
	what := fmt.Sprintf("mirror %q was not added", name)
	config, err := s.newMirrorConfig(c, what, words)
	if err != nil {
		return err
	}
	var added addedMirror
	if !c.Bool("no-check") {
		if added.Plan, err = s.planMirror(c, what, name, config); err != nil {
			return err
		}
	}
	if c.Bool("dry-run") {
		return blockedBy(added.Plan, "not everything would be copied", "all records would be copied, but some "+misread)
	}
	if err := s.callConnect(c, what, func(ctx context.Context, cl *connectors.Client) error {
		info, err := cl.Create(ctx, report.Create{Name: name, Config: config})
		s.noteSettings(info.Warnings, info.Notes)
		return err
	}); err != nil {
		return err
	}
	form := c.String("output")
	if form == "table" {
		fmt.Fprintf(s.Stdout, "added mirror %[1]s: `millstream mirror status %[1]s` shows its progress\n", printable(name))
	}
	if added.Status, err = s.awaitMirrorStart(c, name); form != "table" {
		err = cmp.Or(s.show(form, listing{names: []string{name}, value: added}), err)
	}
	isAdded := fmt.Sprintf("mirror %q is added", name)
	return cmp.Or(err, blockedBy(added.Plan, isAdded+", but will not copy everything", isAdded+", and copies records that "+misread))
}

func (s *shell) newMirrorConfig(c *urfave.Context, what string, words []string) (map[string]string, error) {
	settings, err := s.mirrorSettings(c, words)
	if err != nil {
		return nil, err
	}
	if settings[keyBrokers] == nil && settings[keyServers] == nil {
		return nil, usage("the mirror has no source").hint("--from kafka://HOST:9092, or --from nats://HOST:4222")
	}
	if err := s.extendExclusion(c, what, nil, settings); err != nil {
		return nil, err
	}
	config := map[string]string{"connector.class": mirrorPlugin(settings)}
	for key, v := range settings {
		if v != nil {
			config[key] = *v
		}
	}
	if config["connector.class"] != mirrorPlugin(settings) {
		return nil, usage("a mirror has no other connector.class").hint("millstream connect create")
	}
	return config, nil
}

// planMirror prints the plan, except where it becomes a part of the JSON of the added mirror. Unless it is a dry run, it first makes
// sure that the name is free, because a plan may take minutes.
func (s *shell) planMirror(c *urfave.Context, what, name string, config map[string]string) (*mirror.Plan, error) {
	if c.Bool("dry-run") {
		what = "the dry run has failed"
	} else if err := s.callConnect(c, what, func(ctx context.Context, cl *connectors.Client) error {
		_, err := cl.Get(ctx, name)
		if refusal, ok := errors.AsType[*connectors.Error](err); ok && refusal.Status == http.StatusNotFound {
			return nil
		}
		return cmp.Or[error](err, fail(exitConflict, what).because("a mirror or a connector has that name").
			hint("another name, or `millstream mirror alter %s`", name))
	}); err != nil {
		return nil, err
	}
	result, err := s.requestOfMirror(c, what, name, "plan", map[string]any{"config": config})
	switch form := c.String("output"); {
	case err != nil:
	case form == "table":
		err = s.printPlan(*result.Plan, c.Bool("dry-run"))
	case c.Bool("dry-run"):
		err = s.show(form, plannedListing(*result.Plan))
	}
	return result.Plan, err
}

func plannedListing(p mirror.Plan) listing {
	l := listing{columns: []string{"topic", "partitions", "offsets", "size"}, value: p}
	for _, t := range p.Topics {
		size := "-"
		if t.Bytes >= 0 {
			size = humanize.IBytes(uint64(t.Bytes))
		}
		l.rows, l.names = append(l.rows, []string{t.Name, strconv.Itoa(t.Partitions), known(t.Offsets), size}), append(l.names, t.Name)
	}
	return l
}

// printPlan ends with the findings that block, so that they are on the screen after a thousand topics.
func (s *shell) printPlan(p mirror.Plan, withTopics bool) error {
	if withTopics && len(p.Topics) > 0 {
		if err := s.show("table", plannedListing(p)); err != nil {
			return err
		}
		fmt.Fprintln(s.Stdout)
	}
	var partitions, offsets, bytes int64
	sized := true
	for _, t := range p.Topics {
		partitions, offsets, bytes, sized = partitions+int64(t.Partitions), offsets+t.Offsets, bytes+t.Bytes, sized && t.Bytes >= 0
	}
	size := "of unknown size"
	if sized {
		size = humanize.IBytes(uint64(bytes)) + " in each replica"
	}
	line := func(label, text string) {
		if text != "" {
			fmt.Fprintf(s.Stdout, "%-8s %s\n", label, printable(oneLine(text)))
		}
	}
	line("source", "cluster "+orDash(p.SourceCluster))
	line("copies", fmt.Sprintf("%s with %s: %s, %s", count(int64(len(p.Topics)), "topic"), count(partitions, "partition"),
		count(offsets, "offset"), size))
	line("also", copiedKinds(p.Copied))
	for _, label := range []string{"note", "unsafe", "blocked"} {
		for _, f := range p.Findings {
			if labelOf(f) == label {
				line(label, f.Subject+": "+f.What)
				line("    try", f.Remedy)
			}
		}
	}
	return nil
}

const misread = "may be decoded with a wrong schema, or not at all"

func labelOf(f mirror.Finding) string {
	switch {
	case !f.Blocks:
		return "note"
	case f.Subject == mirror.SubjectSchemaIDs:
		return "unsafe"
	}
	return "blocked"
}

// blockedBy returns the failure for a plan with blocked or unsafe findings, with the text for the graver kind. p may be nil.
func blockedBy(p *mirror.Plan, ifBlocked, ifUnsafe string) error {
	if p == nil {
		return nil
	}
	for _, kind := range []struct{ label, noun, what string }{{"blocked", "blocking", ifBlocked}, {"unsafe", "unsafe", ifUnsafe}} {
		found := slices.DeleteFunc(slices.Clone(p.Findings), func(f mirror.Finding) bool { return labelOf(f) != kind.label })
		if len(found) > 0 {
			return fail(exitPartial, kind.what).because("%s, the first about %.200s", count(int64(len(found)), kind.noun+" finding"),
				found[0].Subject).hint("%s", found[0].Remedy)
		}
	}
	return nil
}

// awaitMirrorStart returns the status of a new mirror once its tasks run. The error for tasks that do not has the code exitPartial.
func (s *shell) awaitMirrorStart(c *urfave.Context, name string) (status mirror.Status, _ error) {
	what := fmt.Sprintf("mirror %q is added, but its tasks have not come up", name)
	var why string
	err := s.callConnect(c, what, func(ctx context.Context, cl *connectors.Client) error {
		for until := time.Now().Add(mirrorStartTime); ; {
			tasks, err := cl.Status(ctx, name)
			if why = trouble(tasks); err != nil || settled(tasks) {
				return err
			}
			if time.Now().After(until) {
				why = cmp.Or(why, "not within a minute")
				return nil
			}
			if err := backoff.Sleep(ctx, statusPollInterval); err != nil {
				return err
			}
		}
	})
	if err == nil {
		status, err = s.readMirror(c, what, name)
	}
	if f, ok := errors.AsType[*failure](err); ok {
		why = cmp.Or(f.why, f.what)
	}
	if why != "" {
		return status, fail(exitPartial, what).because("%s", why).
			hint("`millstream mirror status %s`; transient errors are retried automatically", name)
	}
	return status, err
}
