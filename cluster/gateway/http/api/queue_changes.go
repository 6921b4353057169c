package api

import (
	"cmp"
	"net/http"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/record"
)

// queueSettings are the settings of a queue that can change. Zero is the default of each.
type queueSettings struct {
	Filters       router.List[string] `json:"filters"`
	AckWaitMs     int64               `json:"ack_wait_ms"`
	BackoffMs     router.List[int64]  `json:"backoff_ms"`
	MaxDeliveries int                 `json:"max_deliveries"`
	DeadLetters   string              `json:"dead_letter_topic"`
	MaxInFlight   int                 `json:"max_in_flight"`
}

func queueSettingsOf(q client.QueueConfig) queueSettings {
	return queueSettings{
		Filters: listed(q.Filters), AckWaitMs: q.AckWait.Milliseconds(), BackoffMs: mapped(q.Backoff, time.Duration.Milliseconds),
		MaxDeliveries: q.MaxDeliveries, DeadLetters: q.DeadLetters, MaxInFlight: q.MaxOut,
	}
}

func (s queueSettings) config() (q client.QueueConfig, err error) {
	q = client.QueueConfig{Filters: s.Filters, MaxDeliveries: s.MaxDeliveries, DeadLetters: s.DeadLetters, MaxOut: s.MaxInFlight}
	for _, ms := range s.BackoffMs {
		wait, err := durationOf("backoff_ms", ms)
		if err != nil {
			return q, err
		}
		q.Backoff = append(q.Backoff, wait)
	}
	q.AckWait, err = durationOf("ack_wait_ms", s.AckWaitMs)
	return q, err
}

func (c call) createQueue() error {
	var body struct {
		Topic    string        `json:"topic"`
		Name     string        `json:"name"`
		Start    string        `json:"start"`
		Settings queueSettings `json:"settings"`
	}
	if err := c.Decode(&body, `{"topic":"mails","name":"senders","settings":{"max_deliveries":5}}`); err != nil {
		return err
	}
	config, err := body.Settings.config()
	switch {
	case err != nil:
		return err
	case body.Start == "latest":
		config.Start = client.QueueFromNew
	case body.Start != "" && body.Start != "earliest":
		return invalid("start=%.40q is neither earliest nor latest", body.Start)
	}
	return c.doneUnless(c.queues().PutQueue(c.Context(), client.QueueName{Topic: body.Topic, Name: body.Name}, config, client.QueueCreate))
}

// alterQueue keeps the settings that the body leaves out.
func (c call) alterQueue() error {
	d, err := c.queues().DescribeQueue(c.Context(), c.queueName(), 0)
	if err != nil {
		return err
	}
	body := struct {
		Settings queueSettings `json:"settings"`
	}{queueSettingsOf(d.Config)}
	if err := c.Decode(&body, `{"settings":{"max_deliveries":5}}`); err != nil {
		return err
	}
	config, err := body.Settings.config()
	if err != nil {
		return err
	}
	return c.doneUnless(c.queues().PutQueue(c.Context(), c.queueName(), config, client.QueueUpdate))
}

func (c call) deleteQueue() error {
	return c.doneUnless(c.queues().DeleteQueue(c.Context(), c.queueName()))
}

func (c call) pauseQueue() error {
	var body struct {
		ForMs int64 `json:"for_ms"`
	}
	if err := c.Decode(&body, `{"for_ms":60000}`); err != nil {
		return err
	}
	pause, err := durationOf("for_ms", cmp.Or(body.ForMs, maxDurationMs))
	if err != nil {
		return err
	}
	return c.doneUnless(c.queues().PauseQueue(c.Context(), c.queueName(), c.Now().Add(pause)))
}

func (c call) resumeQueue() error {
	return c.doneUnless(c.queues().PauseQueue(c.Context(), c.queueName(), time.Time{}))
}

// resetQueue moves the ack floors as resetGroup moves committed offsets. Workers may keep running.
func (c call) resetQueue() error {
	var body struct {
		To         router.Word                   `json:"to"`
		Partitions router.List[record.Partition] `json:"partitions"`
		Execute    bool                          `json:"execute"`
	}
	if err := c.Decode(&body, `{"to":"earliest","execute":false}`); err != nil {
		return err
	}
	d, err := c.queues().DescribeQueue(c.Context(), c.queueName(), 0)
	if err != nil {
		return err
	}
	if err := partitionError(d); err != nil {
		return err
	}
	floors := map[broker.PartitionName]broker.CommitOffset{}
	for _, p := range d.Partitions {
		if p.Err == nil {
			floors[broker.PartitionName{Topic: d.Topic, Partition: p.Partition}] = broker.CommitOffset{Offset: p.Floor}
		}
	}
	moves, err := c.planReset(d.Name, resetBody{To: body.To, Topic: d.Topic, Partitions: body.Partitions}, floors)
	if err == nil && body.Execute {
		err = c.queues().ResetQueue(c.Context(), d.QueueName, mapped(moves, func(m move) client.QueueReset {
			return client.QueueReset{Partition: m.Partition, Offset: m.To}
		}))
	}
	if err != nil {
		return err
	}
	return c.JSON(http.StatusOK, map[string]any{"done": body.Execute, "offsets": moves})
}
