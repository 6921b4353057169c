package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
)

const appName, inputTopic = "bench", "deposits"

type account struct {
	Balance  int64 `json:"balance"`
	Deposits int64 `json:"deposits"`
}

type deposit struct {
	Amount int64 `json:"amount"`
}

var (
	counters = actor.NewType[int64, int64, actor.None]("counter")
	accounts = actor.NewType[account, deposit, actor.None]("account")
)

// application is the actors of one part, on their own node.
type application struct {
	part    string
	node    *cluster.Member
	sent    int64 // input records
	handled atomic.Int64
}

// withApp starts a node in a new directory below that of its configuration.
func withApp(ctx context.Context, node cluster.Config, part string, work func(context.Context, *application) error) (err error) {
	a := &application{part: part}
	topo, err := a.topology()
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(node.DataDir, "actors")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	node.DataDir = dir
	if a.node, err = cluster.Start(ctx, node); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, a.node.Close()) }()
	if _, err := a.node.Client().CreateTopic(ctx, client.NewTopic{Name: inputTopic, Partitions: 4}); err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		ended <- a.node.Run(ctx, topo)
		stop()
	}()
	if err = work(ctx, a); err == nil {
		err = a.verify(ctx)
	}
	stop()
	return errors.Join(err, <-ended)
}

func (a *application) topology() (*topology.Topology, error) {
	b := topology.NewBuilder(appName, topology.StructsAsJSON())
	switch {
	case !slices.Contains(strings.Split(allParts, ","), a.part):
		return nil, fmt.Errorf("the parts are %s", allParts)
	case a.part == "json":
		actor.Define(b, accounts, a.book).Feed(topology.From(b, topology.Topic[string, deposit]{Name: inputTopic}))
	case a.part == "concurrent":
		actor.Define(b, counters, a.count, actor.Concurrent(64)).Feed(topology.From(b, topology.Topic[string, int64]{Name: inputTopic}))
	default:
		actor.Define(b, counters, a.count).Feed(topology.From(b, topology.Topic[string, int64]{Name: inputTopic}))
	}
	return b.Build()
}

func (a *application) book(ctx *actor.Context[account, deposit, actor.None], d deposit) error {
	ctx.State.Balance += d.Amount
	ctx.State.Deposits++
	a.handled.Add(1)
	return nil
}

func (a *application) count(ctx *actor.Context[int64, int64, actor.None], n int64) error {
	ctx.State += n
	a.handled.Add(1)
	switch {
	case a.part == "timer", a.part == "memory":
		ctx.SetTimer("reminder", 24*time.Hour, 0)
	case a.part == "send" && ctx.Sender().ID == "":
		id, err := strconv.Atoi(ctx.ID())
		actor.Tell(ctx, counters, strconv.Itoa(id^1), n)
		return err
	}
	return nil
}

// create sends one message to each actor in [from, to), and waits for them.
func (a *application) create(ctx context.Context, from, to int) error {
	if err := a.produce(ctx, to-from, func(i int) int { return from + i }); err != nil {
		return err
	}
	return a.await(ctx)
}

func (a *application) produce(ctx context.Context, n int, id func(i int) int) error {
	value := binary.BigEndian.AppendUint64(nil, 1)
	if a.part == "json" {
		value = []byte(`{"amount":1}`)
	}
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	for i := range n {
		r := client.Record{Topic: inputTopic, Key: strconv.AppendInt(nil, int64(id(i)), 10), Value: value}
		a.node.Client().ProduceAsync(ctx, r, func(d client.Delivery) {
			if d.Err != nil {
				fail(d.Err)
			}
		})
	}
	a.sent += int64(n)
	return errors.Join(a.node.Client().Flush(ctx), context.Cause(ctx))
}

// messages is how many the input so far causes.
func (a *application) messages() int64 {
	if a.part == "send" {
		return 2 * a.sent
	}
	return a.sent
}

// await returns when all messages are handled and committed.
func (a *application) await(ctx context.Context) error {
	return backoff.Retry(ctx, backoff.Policy{Min: 20 * time.Millisecond, Max: 20 * time.Millisecond}, func() (bool, error) {
		if a.handled.Load() < a.messages() {
			return true, nil
		}
		d, err := a.node.DescribeApp(ctx, appName, false)
		return err == nil && d.LagRecords > 0, err
	})
}

// touchStates reads from every task, so that their states stay in memory.
func (a *application) touchStates(ctx context.Context) (err error) {
	for id := 0; id < 32 && err == nil; id++ {
		if a.part == "json" {
			_, _, err = topology.Get(ctx, a.node, appName, accounts.Store(), strconv.Itoa(id))
		} else {
			_, _, err = topology.Get(ctx, a.node, appName, counters.Store(), strconv.Itoa(id))
		}
	}
	return err
}

// writeStates makes each task write the states that it has only in memory, by a range query that finds none.
func (a *application) writeStates(ctx context.Context) error {
	if a.part == "json" {
		return findNone(ctx, a.node, accounts.Store())
	}
	return findNone(ctx, a.node, counters.Store())
}

func findNone[S any](ctx context.Context, q topology.Querier, store topology.Store[string, S]) (err error) {
	for _, failed := range topology.Range(ctx, q, appName, store, "a", "b") {
		err = errors.Join(err, failed)
	}
	return err
}

// verify compares the sum of the states with the messages. Rows are applied shortly after their offsets are committed.
func (a *application) verify(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	return backoff.Retry(ctx, backoff.Policy{Min: 100 * time.Millisecond, Max: 10 * time.Second}, func() (again bool, err error) {
		var sum int64
		if a.part == "json" {
			sum, err = sumOf(ctx, a.node, accounts.Store(), func(s account) int64 { return s.Balance })
		} else {
			sum, err = sumOf(ctx, a.node, counters.Store(), func(n int64) int64 { return n })
		}
		if err != nil || sum == a.messages() {
			return false, err
		}
		return sum < a.messages(), fmt.Errorf("INVALID: the states count %d of %d messages", sum, a.messages())
	})
}

func sumOf[S any](ctx context.Context, q topology.Querier, store topology.Store[string, S], count func(S) int64) (sum int64, _ error) {
	for row, err := range topology.Scan(ctx, q, appName, store) {
		if err != nil {
			return 0, err
		}
		sum += count(row.Value)
	}
	return sum, nil
}
