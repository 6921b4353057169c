package link

import "github.com/millstream-io/millstream/proto/record"

// Observer receives a link's metrics. Any of its functions may be nil. They are called often, on many goroutines, and must not
// block.
type Observer struct {
	// Sent counts a batch sent to a node.
	Sent func(to record.MemberID, l Lane, messages, bytes int)
	// Received counts a received batch.
	Received func(from record.MemberID, l Lane, messages, bytes int)
	// Dropped counts a message that was not sent.
	Dropped func(to record.MemberID, l Lane, why Drop)
	// Stalled counts a lane that waits because earlier messages are not Done.
	Stalled func(from record.MemberID, l Lane)
	// Dialled counts each attempt to reach a node; err is nil on success.
	Dialled func(to record.MemberID, err error)
}

func (o *Observer) sent(to record.MemberID, l Lane, messages, bytes int) {
	if o.Sent != nil {
		o.Sent(to, l, messages, bytes)
	}
}

func (o *Observer) received(from record.MemberID, l Lane, messages, bytes int) {
	if o.Received != nil {
		o.Received(from, l, messages, bytes)
	}
}

func (o *Observer) dropped(to record.MemberID, l Lane, why Drop) {
	if o.Dropped != nil {
		o.Dropped(to, l, why)
	}
}

func (o *Observer) stalled(from record.MemberID, l Lane) {
	if o.Stalled != nil {
		o.Stalled(from, l)
	}
}

func (o *Observer) grpcConn(to record.MemberID, err error) {
	if o.Dialled != nil {
		o.Dialled(to, err)
	}
}
