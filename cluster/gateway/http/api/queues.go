package api

import (
	"context"
	"errors"
	"net/http"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/queues"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// oldestShown is how many unfinished records of each partition a queue's description has.
const oldestShown = 20

type listedQueue struct {
	Topic string `json:"topic"`
	Name  string `json:"name"`
	State string `json:"state"` // active, idle, paused, or unknown with Error
	queueCounts
	Hold  string `json:"hold"`
	Error string `json:"error,omitempty"` // why the counts lack some or all partitions
}

// queueCounts has the fields of client.QueueCounts.
type queueCounts struct {
	Waiting     int64 `json:"backlog"`
	Delayed     int64 `json:"delayed"`
	Out         int64 `json:"in_flight"`
	Redelivered int64 `json:"redelivered"`
	GivenUp     int64 `json:"given_up"`
	Takers      int64 `json:"waiting_workers"`
	Dropped     int64 `json:"dropped"`
	Removed     int64 `json:"removed"`
}

var unknownQueueCounts = queueCounts{-1, -1, -1, -1, -1, -1, -1, -1}

type shownQueue struct {
	listedQueue
	CreatedMs     int64              `json:"created_ms"`
	PausedUntilMs int64              `json:"paused_until_ms"`
	AckPolicy     string             `json:"ack_policy"`
	Settings      queueSettings      `json:"settings"`
	Partitions    []queuePartition   `json:"partitions"`
	Records       []unfinishedRecord `json:"records"`
}

type queuePartition struct {
	Partition record.Partition `json:"partition"`
	AckFloor  record.Offset    `json:"ack_floor"`
	queueCounts
	Hold  string `json:"hold"`
	Error string `json:"error,omitempty"`
}

type unfinishedRecord struct {
	Partition   record.Partition `json:"partition"`
	Offset      record.Offset    `json:"offset"`
	Deliveries  int              `json:"deliveries"`
	DeliveredMs int64            `json:"delivered_ms"`
	DueMs       int64            `json:"due_ms"`
	Worker      string           `json:"worker"`
}

var ackPolicies = map[client.QueueAcks]string{
	client.QueueAcksExplicit: "explicit", client.QueueAcksAll: "all", client.QueueAcksNone: "none",
}

func (c call) queues() queues.Caller { return queues.Caller{Port: c.Port, Who: c.Who, Now: c.Now} }

func (c call) queueName() client.QueueName {
	return client.QueueName{Topic: c.PathValue("topic"), Name: c.PathValue("queue")}
}

// partitionError is the first error of a partition, other than that it was added after the queue's last take.
func partitionError(d client.QueueDescription) error {
	for _, p := range d.Partitions {
		if p.Err != nil && !errors.Is(p.Err, fault.UnknownQueue) {
			return p.Err
		}
	}
	return nil
}

func summarizeQueue(d client.QueueDescription) listedQueue {
	s := listedQueue{Topic: d.Topic, Name: d.Name, State: "idle", queueCounts: queueCounts(d.QueueCounts), Hold: d.Hold}
	switch err := partitionError(d); {
	case err != nil:
		s.State, s.Error = "unknown", err.Error()
	case !d.PausedUntil.IsZero():
		s.State = "paused"
	case d.Takers > 0 || d.Out > 0:
		s.State = "active"
	}
	return s
}

func (c call) listQueues() error {
	names, err := c.queues().ListQueues(c.Context())
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.Context(), lookupTimeout)
	defer cancel()
	text := func(q client.QueueName) string { return q.Name + " " + q.Topic }
	return respondWithPage(c, "queues", names, text, func(q client.QueueName) listedQueue {
		d, err := c.queues().DescribeQueue(ctx, q, 0)
		if err != nil {
			return listedQueue{Topic: q.Topic, Name: q.Name, State: "unknown", queueCounts: unknownQueueCounts, Error: err.Error()}
		}
		return summarizeQueue(d)
	})
}

func (c call) showQueue() error {
	d, err := c.queues().DescribeQueue(c.Context(), c.queueName(), oldestShown)
	if err != nil {
		return err
	}
	s := shownQueue{
		listedQueue: summarizeQueue(d), CreatedMs: unixMs(d.Created), PausedUntilMs: unixMs(d.PausedUntil), AckPolicy: ackPolicies[d.Acks],
		Settings: queueSettingsOf(d.Config), Partitions: mapped(d.Partitions, showQueuePartition), Records: []unfinishedRecord{},
	}
	for _, p := range d.Partitions {
		for _, r := range p.Oldest {
			s.Records = append(s.Records, unfinishedRecord{p.Partition, r.Offset, r.Deliveries, unixMs(r.Since), unixMs(r.Due), r.Holder})
		}
	}
	return c.JSON(http.StatusOK, s)
}

func showQueuePartition(p client.QueuePartition) queuePartition {
	s := queuePartition{Partition: p.Partition, AckFloor: -1, queueCounts: unknownQueueCounts}
	switch {
	case errors.Is(p.Err, fault.UnknownQueue):
		s.Hold = "it joins the queue at the next take"
	case p.Err != nil:
		s.Error = p.Err.Error()
	default:
		s.AckFloor, s.queueCounts, s.Hold = p.Floor, queueCounts(p.QueueCounts), p.Hold
	}
	return s
}
