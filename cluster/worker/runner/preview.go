package runner

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Preview reads the first n records and writes nothing, unless a converter does. When ctx ends it returns those that it has. A sink is not
// opened. It reads no producer and no epoch.
func Preview(ctx context.Context, l Attempt, n int) ([]Previewed, error) {
	l.Task.Preview, l.Task.Cluster, l.Task.Number, l.Task.Count, l.Progress = true, nil, 0, 1, nil
	p := &preview{taskEnv: newTaskEnv(l), most: n}
	err := p.guarded(func() error {
		switch {
		case l.Plugin.Sink != nil:
			return p.sink(ctx)
		case l.Plugin.Source != nil:
			return p.source(ctx)
		}
		return fault.New(fault.InvalidRequest, "plugin %s reads nothing by itself, so it has no preview", l.Plugin.Name)
	})
	if errors.Is(err, errEnough) || ctx.Err() != nil && (p.opened || len(p.records) > 0) {
		err = nil
	}
	return p.records, err
}

var errEnough = errors.New("enough records are read")

type preview struct {
	*taskEnv
	most    int
	opened  bool // until then a timeout is an error: the external system does not respond
	records []Previewed
}

func (p *preview) source(ctx context.Context) error {
	plugin := p.Plugin.Source(p.Task)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer p.closePlugin(plugin.Close)
	if err := plugin.Open(ctx, connect.Resume{Positions: map[string]connect.Position{}}); err != nil {
		return err
	}
	p.opened = true
	e := newEncoder(p.taskEnv, nil)
	for ctx.Err() == nil && len(p.records) < p.most {
		records, err := plugin.Read(ctx)
		if err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		for i := range records {
			if onlyMoves(&records[i]) {
				continue
			}
			v := p.transform(records[i], records[i].Bad)
			if v.Err == nil && !v.Filtered {
				var out record.Record
				v.Err = p.badName(v.After.Topic)
				if v.Err == nil {
					v.Err = e.convert(&v.After, &out).err
				}
				v.Key, v.Value = bytes.Clone(out.Key), bytes.Clone(out.Value)
			}
			if err := p.add(v); err != nil {
				return err
			}
		}
	}
	return nil
}

func (p *preview) sink(ctx context.Context) error {
	parts, err := p.assign(p.Port.Table())
	if err != nil || len(parts) == 0 {
		return err
	}
	if err := each(len(parts), func(i int) error {
		bounds, err := p.look(ctx, parts[i].topic, parts[i].number)
		parts[i].next, parts[i].end = bounds.Start, bounds.End
		return err
	}); err != nil {
		return err
	}
	p.opened = true
	f := newFetcher(p.taskEnv, parts, nil)
	defer f.close()
	for ctx.Err() == nil && len(p.records) < p.most && slices.ContainsFunc(parts, func(t *part) bool { return t.next < t.end }) {
		results, err := f.take(ctx)
		for i := 0; err == nil && i < len(results); i++ {
			err = results[i].walk(func(raw *fetched) error {
				var r connect.Record
				bad := p.decode(raw, &r)
				v := p.transform(r, bad.err)
				v.Key, v.Value = raw.Key, raw.Value
				return p.add(v)
			})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (p *preview) transform(r connect.Record, bad error) Previewed {
	v := Previewed{Before: r, After: r, Err: bad}
	if bad == nil && p.Transform != nil {
		if r.Time.IsZero() && !p.Plugin.IsSink() { // as in a task
			v.After.Time = p.Task.Now()
		}
		keep, err := p.Transform(&v.After)
		v.Filtered, v.Err = !keep && err == nil, err
	}
	return v
}

func (p *preview) add(v Previewed) error {
	if err := (recordError{err: v.Err}).taskError(); err != nil {
		return err
	}
	p.records = append(p.records, v)
	if len(p.records) >= p.most {
		return errEnough
	}
	return nil
}
