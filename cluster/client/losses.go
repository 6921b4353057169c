package client

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Loss is records that a recovery or a restore has given up, or may have. Its texts are for people.
type Loss struct {
	Number       uint64           `json:"number"`
	Topic        string           `json:"topic"`
	Partition    record.Partition `json:"partition"` // -1: any partition of the topic
	Offsets      string           `json:"offsets"`   // such as "10 to 19, from 50 on"
	Cause        string           `json:"cause"`
	Time         time.Time        `json:"time"`
	Consequence  string           `json:"consequence"`
	Acknowledged bool             `json:"acknowledged"`
}

// lossTransport is a Transport that reviews losses, without retries.
type lossTransport interface {
	ReviewLosses(ctx context.Context, acknowledge []uint64) ([]Loss, error)
}

// ReviewLosses acknowledges the losses with these numbers, so that health no longer warns of them, and lists all by number. It ignores
// unknown numbers. Error: fault.UnsupportedVersion from a node of release 0.3.0 or earlier.
func (c *Client) ReviewLosses(ctx context.Context, acknowledge ...uint64) (all []Loss, err error) {
	t, ok := c.t.(lossTransport)
	if !ok {
		return nil, fault.New(fault.UnsupportedVersion, "the transport of this client cannot list losses")
	}
	err = c.retry(ctx, func() (err error) {
		all, err = t.ReviewLosses(ctx, acknowledge)
		return err
	})
	return all, err
}
