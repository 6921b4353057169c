package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// Task is something to do for a customer. In this example it also says how it goes: the first Busy attempts fail.
type Task struct {
	Do   string
	Busy int
}

// Done reports that a task is done, and at which attempt.
type Done struct {
	Do      string
	Attempt int
}

// The topics, all by customer. A dead letter has the bytes of its task.
var (
	Tasks       = topology.NewTopic("taskqueue-tasks", serde.String, serde.JSON[Task]())
	Finished    = topology.NewTopic("taskqueue-done", serde.String, serde.JSON[Done]())
	DeadLetters = topology.NewTopic("taskqueue-dead-letter", serde.String, serde.JSON[Task]())
)

// Queue is the topology.
func Queue() (*topology.Topology, error) {
	b := topology.NewBuilder("taskqueue")
	topology.Async(topology.From(b, Tasks), "work", 8, work,
		topology.CallAttempts(4), topology.CallBackoff(20*time.Millisecond, time.Second), topology.CallTimeout(5*time.Second),
		topology.OnError(topology.DeadLetter.Always),
	).To(Finished)
	return b.Build()
}

// work stands in for a call to another service. After a crash it may be called again for a finished task, so a real one would
// pass r.Topic, r.Partition and r.Offset to the service as an idempotency key.
func work(ctx context.Context, r topology.Record[string, Task]) (Done, error) {
	switch r.Value.Do {
	case "open account", "send invoice", "close account":
	default:
		return Done{}, topology.Permanent(fmt.Errorf("nobody knows how to %s", r.Value.Do))
	}
	if topology.Attempt(ctx) <= r.Value.Busy {
		return Done{}, errors.New("the service is busy")
	}
	return Done{r.Value.Do, topology.Attempt(ctx)}, nil
}
