package tally

import (
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Window is the size of the windows. None closes while a test runs.
const Window = time.Second

// The suffixes of topic names. Each name begins with the name of the application.
const (
	Orders    = "-orders"    // by customer, numbered from 0 for each
	Payments  = "-payments"  // one for each order, with its key and time
	Customers = "-customers" // their names
	Seen      = "-seen"      // every order, as often as it was processed
	Totals    = "-totals"    // every change of Counted
)

// Progress is the aggregate of the orders of one customer.
type Progress struct {
	Orders    int64 // how many
	Misplaced int64 // those whose number was not the next one
	Nameless  int64 // those that the join matched with no customer
}

// The state stores that hold results.
var (
	Counted = topology.KV("counted", serde.String, serde.JSON[Progress]()) // by Counter
	Paid    = topology.KV("paid", serde.String, serde.Int64)
	Windows = topology.WindowKV("windows", serde.String, serde.Int64)
)

// Counter is a customer's key after the repartition topic.
func Counter(customer string) string { return "counter of " + customer }

type namedOrder struct {
	Number int64
	Name   string
}

// Build makes the topology. It calls working for each order in each sub-topology, from several goroutines.
func Build(app string, exact bool, working func()) (*topology.Topology, error) {
	var opts []topology.BuilderOption
	if exact {
		opts = append(opts, topology.ExactlyOnce())
	}
	b := topology.NewBuilder(app, append(opts, topology.StructsAsJSON())...)
	numbers := func(end string) topology.Topic[string, int64] {
		return topology.NewTopic(app+end, serde.String, serde.Int64)
	}
	orders := topology.From(b, numbers(Orders)).Peek(func(string, int64) { working() })
	orders.To(numbers(Seen))
	topology.CountWindowed(orders.GroupByKey(), topology.Tumbling(Window).Grace(time.Hour), Windows)

	within := topology.Within(time.Millisecond).Grace(time.Hour)
	topology.JoinStream(orders, topology.From(b, numbers(Payments)), within, "paying", func(order, _ int64) int64 { return order }).
		GroupByKey().Count(Paid)

	customers := topology.TableFrom(b, topology.NewTopic(app+Customers, serde.String, serde.String),
		topology.KV("names", serde.String, serde.String))
	named := topology.LeftJoinTable(orders, customers, func(n int64, name string, _ bool) namedOrder { return namedOrder{n, name} })
	byCounter := topology.GroupBy(named, serde.String, func(customer string, _ namedOrder) string { return Counter(customer) })
	topology.Aggregate(byCounter, func() Progress { return Progress{} }, func(_ string, o namedOrder, p Progress) Progress {
		working()
		return p.next(o)
	}, Counted).ToStream().To(topology.NewTopic(app+Totals, serde.String, serde.JSON[Progress]()))
	return b.Build()
}

func (p Progress) next(o namedOrder) Progress {
	if o.Number != p.Orders {
		p.Misplaced++
	}
	if o.Name == "" {
		p.Nameless++
	}
	p.Orders++
	return p
}
