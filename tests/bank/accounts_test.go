//go:build integration

package bank

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
)

var (
	accountType = actor.NewType[Account, Message, Reply](Type)
	ledgerTopic = topology.NewTopic(Ledger, serde.String, serde.JSON[Entry]())
)

// handle implements the contract in Go.
func handle(ctx *actor.Context[Account, Message, Reply], m Message) error {
	if !ctx.Exists() {
		ctx.State = Account{Balance: OpeningBalance, Open: map[string]int64{}}
	}
	a, event := &ctx.State, rejected
	switch {
	case m.Op == "credit":
		a.Balance, event = a.Balance+m.Amount, credited
	case m.Op == "release":
		a.Balance, event = a.Balance+Deposit, released
		delete(a.Open, m.Transfer)
	case a.Balance >= m.Amount:
		a.Balance, event = a.Balance-m.Amount-Deposit, debited
		a.Open[m.Transfer] = m.Amount
		actor.Tell(ctx, accountType, m.To, Message{Op: "credit", Transfer: m.Transfer, Amount: m.Amount})
		ctx.SetTimer(m.Transfer, 500*time.Millisecond, Message{Op: "release", Transfer: m.Transfer})
	}
	ctx.Reply(Reply{Accepted: event == debited, Balance: a.Balance})
	actor.Emit(ctx, ledgerTopic, ctx.ID(), Entry{event, m.Transfer, a.Balance})
	return nil
}

// programVariable makes the test binary run the accounts. It holds a program as JSON.
const programVariable = "TEST_BANK_PROGRAM"

// program is a node with the accounts, or a job if it has no Link.
type program struct {
	Dir, Kafka, GRPC, Link string
	Join                   []string
	Concurrent             bool
}

func TestMain(m *testing.M) {
	if text := os.Getenv(programVariable); text != "" {
		fmt.Fprintln(os.Stderr, "the accounts have stopped:", runProgram(text))
		os.Exit(1)
	}
	defer harness.Remove()
	m.Run()
}

// command runs it in a test binary of this package.
func (p program) command(binary string) *exec.Cmd {
	text, _ := json.Marshal(p) // it always encodes
	cmd := exec.Command(binary)
	cmd.Env = append(os.Environ(), programVariable+"="+string(text))
	return cmd
}

// runProgram runs until the process is killed.
func runProgram(text string) error {
	var p program
	if err := json.Unmarshal([]byte(text), &p); err != nil {
		return err
	}
	options := []actor.Option{actor.Emits(ledgerTopic), actor.Partitions(Partitions)}
	if p.Concurrent {
		options = append(options, actor.Concurrent(8))
	}
	b := topology.NewBuilder(App)
	actor.Define(b, accountType, handle, options...)
	topo, err := b.Build()
	if err != nil {
		return err
	}
	ctx, logger := context.Background(), slog.New(slog.NewJSONHandler(os.Stderr, nil))
	if p.Link == "" {
		return host.Run(ctx, host.Config{Address: p.Kafka, Dir: p.Dir, Logger: logger}, topo)
	}
	node, err := cluster.Start(ctx, cluster.Config{
		DataDir: p.Dir, Kafka: p.Kafka, GRPC: p.GRPC, Link: p.Link, Join: p.Join, DefaultPartitions: Partitions, Logger: logger,
		HTTP: "127.0.0.1:0", SQL: &statements.Config{},
	})
	if err != nil {
		return err
	}
	return node.Run(ctx, topo)
}
