package counter

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
	"github.com/millstream-io/millstream/topology/actor/call"
)

// Partitions is the partition count of the mailbox.
const Partitions = 4

// Count is the state and the reply.
type Count struct {
	N    int64  `json:"n"`
	Note string `json:"note,omitempty"`
}

// Change is a message.
type Change struct {
	Add    int64  `json:"add,omitempty"`
	Note   string `json:"note,omitempty"`
	Pad    int    `json:"pad,omitempty"`    // lengthens the note by so many bytes
	Expect int64  `json:"expect,omitempty"` // refuses, unless it is 0 or the new count
	Timer  string `json:"timer,omitempty"`  // sets a timer of this name, for an hour
	Silent bool   `json:"silent,omitempty"` // no reply
	Refuse string `json:"refuse,omitempty"`
	Fail   string `json:"fail,omitempty"`
	Needs  int64  `json:"needs,omitempty"` // fails while the count is lower
	Block  bool   `json:"block,omitempty"` // waits for App.Unblock
}

// Type is the application's actor type.
var Type = actor.NewType[Count, Change, Count]("counter")

// Host is a node or a job.
type Host interface {
	call.Caller
	Run(context.Context, *topology.Topology) error
}

// App is a running application. Both functions are idempotent, and are called when the test ends.
type App struct {
	Unblock func()
	Stop    func() error
}

// Run runs the application on some hosts, and returns when each of them reaches all tasks.
func Run(t testing.TB, name string, hosts ...Host) App {
	t.Helper()
	return RunWith(t, name, nil, hosts...)
}

// RunWith is Run with more options for the actor type.
func RunWith(t testing.TB, name string, options []actor.Option, hosts ...Host) App {
	t.Helper()
	unblocked, unblock := context.WithCancel(context.Background())
	b := topology.NewBuilder(name)
	actor.Define(b, Type, func(ctx *actor.Context[Count, Change, Count], c Change) error {
		if c.Block {
			<-unblocked.Done()
		}
		return handle(ctx, c)
	}, append(options, actor.Partitions(Partitions), actor.Concurrent(4))...)
	return run(t, name, b, unblock, hosts)
}

func run(t testing.TB, name string, b *topology.Builder, unblock func(), hosts []Host) App {
	t.Helper()
	topo, err := b.Build()
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	errs := make([]error, len(hosts))
	stop := func() error {
		unblock()
		cancel()
		running.Wait()
		return errors.Join(errs...)
	}
	t.Cleanup(func() { _ = stop() }) // a test that cares calls it
	if err != nil {
		t.Fatal(err)
	}
	for i, h := range hosts {
		running.Go(func() { errs[i] = h.Run(ctx, topo) })
	}
	for _, h := range hosts {
		if err := awaitTasks(ctx, name, h); err != nil {
			t.Fatalf("%v; Run: %v", err, stop())
		}
	}
	return App{Unblock: unblock, Stop: stop}
}

func awaitTasks(ctx context.Context, app string, h Host) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	return backoff.Retry(ctx, backoff.Policy{Min: 5 * time.Millisecond, Max: 100 * time.Millisecond}, func() (bool, error) {
		_, err := h.ListActors(ctx, call.Scan{App: app, Type: Type.Name, Prefix: "no such id"})
		return err != nil, err
	})
}

func handle(ctx *actor.Context[Count, Change, Count], c Change) error {
	if c.Needs > 0 && ctx.State.N < c.Needs {
		return topology.Permanent(errors.New("the count is too low"))
	}
	ctx.State = Count{N: ctx.State.N + c.Add, Note: c.Note + strings.Repeat("x", c.Pad)}
	switch {
	case c.Refuse != "":
		return actor.Refuse("%s", c.Refuse)
	case c.Expect != 0 && c.Expect != ctx.State.N:
		return actor.Refuse("out of order")
	case c.Fail != "":
		return topology.Permanent(errors.New(c.Fail))
	}
	if c.Timer != "" {
		ctx.SetTimer(c.Timer, time.Hour, Change{})
	}
	if !c.Silent {
		ctx.Reply(ctx.State)
	}
	return nil
}
