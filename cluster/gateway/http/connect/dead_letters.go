package connect

import (
	"github.com/millstream-io/millstream/cluster/worker"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/fault"
)

var errNoDeadLetters = fault.New(fault.InvalidRequest, "this node takes no requests for dead letters")

func (c *call) deadLetters() (any, error) {
	api, ok := c.api.(worker.DeadLetterAPI)
	if !ok {
		return nil, errNoDeadLetters
	}
	return api.DeadLetters(c.Context(), c.Who, c.name())
}

// resend rejects unknown fields, because a misspelled "offsets" would select all dead letters.
func (c *call) resend() (any, error) {
	api, ok := c.api.(worker.DeadLetterAPI)
	if !ok {
		return nil, errNoDeadLetters
	}
	var r report.Resend
	if err := c.Decode(&r, `{"partition":0,"offsets":[3,4],"execute":true}`); err != nil {
		return nil, err
	}
	if r.Offsets != nil && len(r.Offsets) == 0 {
		return nil, fault.New(fault.InvalidRequest, "offsets is empty").WithHint("leave it out to send all that were not sent yet")
	}
	return api.Resend(c.Context(), c.Who, c.name(), r)
}
