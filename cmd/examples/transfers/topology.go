package main

import (
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
)

// Balance is the state of an account, and its reply.
type Balance struct {
	Euros int64 `json:"euros"`
}

// Booking is a deposit, or a withdrawal if it is negative.
type Booking struct {
	Euros int64 `json:"euros"`
}

// Offer is money that the recipient must accept within some seconds.
type Offer struct {
	From    string `json:"from"`
	To      string `json:"to"`
	Euros   int64  `json:"euros"`
	Seconds int32  `json:"seconds"`
}

// Command is the message of a transfer. It has one of its fields.
type Command struct {
	Offer  *Offer `json:"offer,omitempty"`
	Accept bool   `json:"accept,omitempty"`
}

// Progress is the state of a transfer, and its reply.
type Progress struct {
	Offer
	Status string `json:"status"`
}

// The statuses of a transfer. It holds the money only while it is offered.
const (
	withdrawing = "withdrawing"
	offered     = "offered"
	accepted    = "accepted"
	timedOut    = "timed out"
	declined    = "declined"
)

const (
	app     = "transfers"
	timeout = "timeout" // the name of the timer
)

// The actor types, and the topic with each new status of a transfer.
var (
	Account  = actor.NewType[Balance, Booking, Balance]("account")
	Transfer = actor.NewType[Progress, Command, Progress]("transfer")
	Statuses = topology.NewTopic("transfer-statuses", serde.String, serde.String)
)

// Transfers is the topology.
func Transfers() (*topology.Topology, error) {
	b := topology.NewBuilder(app)
	actor.Define(b, Account, book, actor.Partitions(partitions), actor.FailCalls(), actor.BlockOnError())
	transfers := actor.Define(b, Transfer, command, actor.Partitions(partitions), actor.FailCalls(), actor.BlockOnError(),
		actor.SendsTo(Account), actor.Emits(Statuses))
	actor.OnReply(transfers, Account, withdrawn)
	return b.Build()
}

// book handles the messages of an account.
func book(ctx *actor.Context[Balance, Booking, Balance], b Booking) error {
	if ctx.State.Euros+b.Euros < 0 {
		return actor.Refuse("insufficient funds")
	}
	ctx.State.Euros += b.Euros
	ctx.Reply(ctx.State)
	return nil
}

type transferContext = actor.Context[Progress, Command, Progress]

// command handles the messages and the timer of a transfer.
func command(ctx *transferContext, c Command) error {
	switch t := &ctx.State; {
	case ctx.Timer() == timeout:
		actor.Tell(ctx, Account, t.From, Booking{t.Euros})
		announce(ctx, timedOut)
	case c.Accept && t.Status == offered:
		ctx.CancelTimer(timeout)
		actor.Tell(ctx, Account, t.To, Booking{t.Euros})
		announce(ctx, accepted)
	case ctx.Exists():
		return actor.Refuse("the transfer is %s", t.Status)
	case !c.Offer.valid():
		return actor.Refuse("a transfer begins with an offer: two accounts, and positive euros and seconds")
	default:
		*t = Progress{*c.Offer, withdrawing}
		actor.Ask(ctx, Account, t.From, Booking{-t.Euros}, "withdrawal")
	}
	ctx.Reply(ctx.State)
	return nil
}

// withdrawn handles the reply of the sender's account.
func withdrawn(ctx *transferContext, r actor.Response[Balance]) error {
	if r.Err != nil {
		announce(ctx, declined)
		return nil
	}
	ctx.SetTimer(timeout, time.Duration(ctx.State.Seconds)*time.Second, Command{})
	announce(ctx, offered)
	return nil
}

func announce(ctx *transferContext, status string) {
	ctx.State.Status = status
	actor.Emit(ctx, Statuses, ctx.ID(), status)
}

func (o *Offer) valid() bool {
	isAccount := func(id string) bool { return id != "" && len(id) <= 64 }
	return o != nil && isAccount(o.From) && isAccount(o.To) && o.Euros > 0 && o.Seconds > 0
}
