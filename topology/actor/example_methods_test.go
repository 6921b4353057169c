package actor_test

import (
	"fmt"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
)

type Account struct{ Euros int }
type Amount struct{ Euros int }

var (
	Accounts = actor.NewTypeWithMethods[Account]("account")
	Deposit  = actor.NewMethod[Amount, int](Accounts, "deposit") // message, reply
	Close    = actor.NewMethod[actor.None, Account](Accounts, "close")
	Salaries = topology.NewTopic("salaries", serde.String, serde.JSON[Amount]())
)

func deposit(ctx *actor.Context[Account, Amount, int], a Amount) error {
	ctx.State.Euros += a.Euros
	ctx.Reply(ctx.State.Euros)
	actor.SetTimer(ctx, Close, "unused", 365*24*time.Hour, actor.None{})
	return nil
}

func closeAccount(ctx *actor.Context[Account, actor.None, Account], _ actor.None) error {
	ctx.Reply(ctx.State)
	ctx.Delete()
	return nil
}

func ExampleDefineMethods() {
	b := topology.NewBuilder("bank")
	accounts := actor.DefineMethods(b, Accounts)
	actor.Handle(accounts, Deposit, deposit).Feed(topology.From(b, Salaries))
	actor.Handle(accounts, Close, closeAccount)
	topo, err := b.Build()
	fmt.Println(topo.Graph().Mailboxes[0].Methods, err)
	// Output: [close deposit] <nil>
}
