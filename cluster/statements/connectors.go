package statements

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Connect is the part of worker.API that SQL uses. It checks permissions, writes the audit log, and hides secrets.
type Connect interface {
	List(ctx context.Context, who caller.Who, withInfo, withStatus bool) ([]report.Listed, error)
	Create(ctx context.Context, who caller.Who, c report.Create) (report.Info, error)
	Delete(ctx context.Context, who caller.Who, name string, keepPositions bool) (report.Deleted, error)
	Topics(ctx context.Context, who caller.Who, name string) (report.Topics, error)
	Plugins(ctx context.Context, who caller.Who, connectorsOnly bool) ([]report.Plugin, error)
}

const connectorClass = "connector.class"

// connector binds a statement about connectors. The worker validates it only when it is executed.
func (b *binder) connector(c *syntax.Connector) error {
	api := b.ports.Connect()
	if api == nil {
		return fault.New(fault.PolicyViolation, "this node runs no connectors").WithHint("set cluster.Config.Connect")
	}
	s := connectorStatement{c, b, api}
	switch c.Verb {
	case "CREATE":
		config, err := s.settings()
		b.step.result.Statement = fmt.Sprintf("CREATE %s CONNECTOR %s WITH (%s)", c.Type, syntax.QuoteName(c.Name.Text), report.Hidden)
		b.later(Done, func(ctx context.Context, r *Result) error { return s.create(ctx, config, r) })
		return err
	case "DROP":
		b.later(Done, s.drop)
	case "DESCRIBE":
		b.later(Connector, s.describe)
	default:
		b.later(Connectors, s.list)
	}
	return nil
}

type connectorStatement struct {
	*syntax.Connector
	b   *binder
	api Connect
}

func (s connectorStatement) settings() (map[string]string, error) {
	plugins, err := s.api.Plugins(s.b.sampler.ctx, s.b.who, true)
	config := map[string]string{}
	for _, p := range s.With {
		if _, twice := config[p.Name.Text]; twice {
			return nil, syntax.Errorf(p.Name.Pos, "this setting is given twice")
		}
		config[p.Name.Text] = p.Value
	}
	for _, p := range plugins {
		chosen := p.Class == config[connectorClass] || slices.Contains(p.Aliases, config[connectorClass])
		if kind := strings.ToUpper(p.Type); chosen && s.Type != "" && kind != s.Type {
			return nil, syntax.Errorf(s.Pos, "the plugin %s is a %s; write CREATE %s CONNECTOR", p.Class, p.Type, kind)
		}
	}
	return config, err
}

// find prefers the exact spelling of the name. Error: fault.ResourceNotFound.
func (s connectorStatement) find(ctx context.Context, withStatus bool) (ConnectorReport, error) {
	all, err := s.api.List(ctx, s.b.who, true, withStatus)
	var found []ConnectorReport
	for _, l := range all {
		if l.Name == s.Name.Text {
			return connectorReport(l), nil
		} else if s.Name.Matches(l.Name) {
			found = append(found, connectorReport(l))
		}
	}
	switch len(found) {
	case 0:
		return ConnectorReport{}, cmp.Or[error](err, fault.New(fault.ResourceNotFound, "there is no connector %s", syntax.QuoteName(s.Name.Text)))
	case 1:
		return found[0], nil
	}
	return ConnectorReport{}, syntax.Errorf(s.Name.Pos, "several connectors have this name in another case; write it exactly")
}

func connectorReport(l report.Listed) ConnectorReport {
	r := ConnectorReport{Name: l.Name, Info: l.Info, Status: l.Status}
	if l.Info != nil {
		r.Type, r.Class = l.Info.Type, l.Info.Config[connectorClass]
	}
	if l.Status != nil {
		r.State, r.Trace = string(l.Status.Connector.State), cmp.Or(l.Status.Connector.Trace, l.Status.Connector.Reason)
		r.Tasks = len(l.Status.Tasks)
		for _, t := range l.Status.Tasks {
			if t.State == report.Failed {
				r.State, r.Trace = string(t.State), t.Trace
			} else if !t.FailingSince.IsZero() {
				r.Trace = cmp.Or(r.Trace, "it retries: "+t.LastError)
			}
		}
		r.Trace = cmp.Or(r.Trace, l.Status.Degraded.String())
	}
	return r
}

func (s connectorStatement) create(ctx context.Context, config map[string]string, r *Result) error {
	if s.Conditional {
		if there, err := s.find(ctx, false); !errors.Is(err, fault.ResourceNotFound) {
			r.Message, r.Connectors = fmt.Sprintf("connector %s is there already", there.Name), []ConnectorReport{there}
			return err
		}
	}
	info, err := s.api.Create(ctx, s.b.who, report.Create{Name: s.Name.Text, Config: config})
	r.Message, r.Notes = fmt.Sprintf("connector %s is made", info.Name), slices.Concat(r.Notes, info.Warnings, info.Notes)
	r.Connectors = []ConnectorReport{connectorReport(report.Listed{Name: info.Name, Info: &info})}
	return err
}

func (s connectorStatement) drop(ctx context.Context, r *Result) error {
	c, err := s.find(ctx, false)
	r.Connectors = []ConnectorReport{{Name: cmp.Or(c.Name, s.Name.Text)}}
	if s.Conditional && errors.Is(err, fault.ResourceNotFound) {
		r.Message = err.Error()
		return nil
	} else if err != nil {
		return err
	}
	left, err := s.api.Delete(ctx, s.b.who, c.Name, false)
	r.Message, r.Notes = fmt.Sprintf("connector %s is dropped", c.Name), append(r.Notes, left.Warnings...)
	return err
}

func (s connectorStatement) describe(ctx context.Context, r *Result) error {
	c, err := s.find(ctx, true)
	if err != nil {
		return err
	}
	used, err := s.api.Topics(ctx, s.b.who, c.Name)
	c.Topics = used.Topics
	r.Connectors = []ConnectorReport{c}
	for _, source := range s.b.draft.allSources() {
		if slices.Contains(c.Topics, source.Topic) && s.b.seesSource(source) {
			r.Sources = append(r.Sources, s.b.sourceReport(ctx, source, false))
		}
	}
	return err
}

func (s connectorStatement) list(ctx context.Context, r *Result) error {
	all, err := s.api.List(ctx, s.b.who, true, true)
	for _, l := range all {
		if c := connectorReport(l); s.Type == "" || strings.EqualFold(s.Type, c.Type) {
			r.Connectors = append(r.Connectors, c)
		}
	}
	return err
}
