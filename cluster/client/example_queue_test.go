package client_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
)

// A record comes again until it is acknowledged.
func ExampleQueue_Take() {
	m := aMember()
	defer func() { _ = m.Close() }()

	ctx, q := context.Background(), m.Client().Queue("lines", "printers")
	if err := q.Ensure(ctx, client.QueueConfig{MaxOut: 1}); err != nil {
		log.Fatal(err)
	}
	for range 3 {
		taken, err := q.Take(ctx, 1)
		if err != nil {
			log.Fatal(err)
		}
		t := taken[0]
		if string(t.Value) == "hello" && t.Deliveries == 1 {
			fmt.Println("hello is put off:", t.Later(ctx, time.Millisecond))
			continue
		}
		fmt.Printf("%s is done with delivery %d: %v\n", t.Value, t.Deliveries, t.Ack(ctx))
	}
	// Output:
	// hello is put off: <nil>
	// hello is done with delivery 2: <nil>
	// world is done with delivery 1: <nil>
}

// Work takes, keeps alive and settles; the handler only does the work.
func ExampleQueue_Work() {
	m := aMember()
	defer func() { _ = m.Close() }()

	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	q := m.Client().Queue("lines", "printers")
	if err := q.Ensure(ctx, client.QueueConfig{MaxDeliveries: 5}); err != nil {
		log.Fatal(err)
	}
	err := q.Work(ctx, func(_ context.Context, t *client.Taken) error {
		if fmt.Println(string(t.Value)); t.Offset == 1 {
			stop()
		}
		return nil
	})
	fmt.Println(err)
	// Output:
	// hello
	// world
	// <nil>
}

// Delay and time to live are headers, which queues obey.
func ExampleRecord_Delayed() {
	r, err := client.Record{Topic: "reminders"}.Delayed(90 * time.Second)
	fmt.Printf("%s %v\n", r.Headers, err)

	_, err = r.Expiring(time.Minute)
	fmt.Println(errors.Is(err, fault.InvalidRecord))
	// Output:
	// [{Millstream-Delay 1m30s}] <nil>
	// true
}

// Of two who have read up to the same end, only one writes after it.
func ExampleClient_ProduceAt() {
	m := aMember()
	defer func() { _ = m.Close() }()

	for _, who := range []string{"alice", "bob"} {
		err := m.Client().ProduceAt(context.Background(), client.Position{Topic: "lines", Offset: 2}, client.Record{Value: []byte(who)})
		fmt.Println(who, "came too late:", errors.Is(err, fault.ConditionFailed))
	}
	// Output:
	// alice came too late: false
	// bob came too late: true
}
