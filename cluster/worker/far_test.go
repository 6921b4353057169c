//go:build node || integration

package worker_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// far is the other side of the plugins of these tests. They are careless: their errors and log lines show all their settings.
type far struct {
	last      atomic.Uint64 // "numbers" counts up to it
	away      atomic.Bool
	ends      atomic.Bool // … and no further, ever
	panics    atomic.Bool
	opened    atomic.Int64
	forgotten atomic.Int64
	written   sharedText // by "list"
	seen      sharedText // the passwords that tasks have got
}

func (f *far) plugins() []connect.Plugin {
	keys := []connect.Key{{Name: "password", Type: connect.Secret}, {Name: "url"}, {Name: "port", Type: connect.Int}}
	source := append([]connect.Key{{Name: "topic", Required: true}, {Name: "say"}, {Name: "user"}}, keys...)
	check := func(_ context.Context, t connect.Task) []connect.Problem {
		if err := f.reach(t); err != nil {
			return connect.Problemf("url", "%v", err)
		}
		return nil
	}
	return []connect.Plugin{{
		Name: "numbers", Aliases: []string{"org.example.NumbersConnector"}, Guarantee: connect.ExactlyOnce, Keys: source, Check: check,
		Writes: func(c connect.Config) []string { return []string{c["topic"]} },
		Forget: func(_ context.Context, t connect.Task) error { f.forgotten.Add(1); return f.reach(t) },
		Source: func(t connect.Task) connect.Source { return &numbers{far: f, task: t} },
	}, {
		Name: "list", Keys: keys, Check: check, Sink: func(t connect.Task) connect.Sink { return &list{f, t} },
	}, {
		Name: "hook", Keys: source, Writes: func(c connect.Config) []string { return []string{c["topic"]} }, Receive: receive,
	}}
}

func (f *far) reach(t connect.Task) error {
	if f.panics.Load() {
		panic("careless with " + t.Config["password"])
	}
	if f.away.Load() {
		t.Logger.Info("no answer", "settings", t.Config, "password", t.Config["password"])
		return fmt.Errorf("no answer with %q", t.Config)
	}
	return nil
}

type numbers struct {
	*far
	task connect.Task
	at   uint64
}

func (n *numbers) Open(_ context.Context, from connect.Resume) error {
	n.opened.Add(1)
	_, _ = n.seen.Write([]byte(n.task.Config["password"] + " " + n.task.Config["url"] + "\n"))
	n.at = from.Positions["n"].At[0]
	return n.reach(n.task)
}

func (n *numbers) Read(ctx context.Context) (all []connect.Record, err error) {
	if err := n.reach(n.task); err != nil {
		return nil, err
	}
	for n.at < n.last.Load() {
		n.at++
		r := connect.Record{Topic: n.task.Config["topic"], Position: connect.Position{Where: "n", At: connect.Mark{n.at}}}
		r.Value = data.Value{Tree: int64(n.at)}
		if word := n.task.Config["say"] + n.task.Config["user"]; word != "" {
			r.Value = data.Text(word + strconv.FormatUint(n.at, 10))
		}
		all = append(all, r)
	}
	switch {
	case len(all) > 0:
	case n.ends.Load():
		err = io.EOF
	default:
		select {
		case <-ctx.Done():
		case <-time.After(200 * time.Millisecond):
		}
	}
	return all, err
}

func (*numbers) Acked(context.Context, []connect.Position) error { return nil }
func (*numbers) Close() error                                    { return nil }

type list struct {
	*far
	task connect.Task
}

func (*list) Open(context.Context, []connect.Partition) error { return nil }
func (*list) Close() error                                    { return nil }

func (l *list) Write(_ context.Context, records []connect.Record) error {
	if err := l.reach(l.task); err != nil {
		return err
	}
	var refused connect.Refused
	for i, r := range records {
		if text := data.AppendText(nil, r.Value); string(text) == "bad" {
			refused = append(refused, connect.Refusal{Index: i, Err: fmt.Errorf("refused with %q", l.task.Config)})
		} else {
			_, _ = l.written.Write(append(text, ' '))
		}
	}
	if refused != nil {
		return refused
	}
	return nil
}

func receive(t connect.Task, r connect.Request) ([]connect.Record, error) {
	switch {
	case fmt.Sprint(r.Query["password"]) != "["+t.Config["password"]+"]":
		return nil, connect.ErrNotLetIn
	case len(r.Body) == 0:
		return nil, errors.New("no body for " + t.Config["password"])
	}
	value := data.Text(string(r.Body))
	if r.Body[0] == '{' {
		value.Schema = nil
		value.Tree, _ = data.ParseJSON(r.Body)
	}
	return []connect.Record{{Topic: t.Config["topic"], Value: value}}, nil
}
