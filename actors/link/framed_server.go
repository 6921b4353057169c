package link

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"
)

// serveLane serves one framed lane until it ends. The handshake deadline applies until the greeting has arrived.
func (t *transport) serveLane(c *laneConn) {
	defer c.close()
	v := t.admitLane(c)
	if v == nil {
		return
	}
	c.expectBatches()
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	run := func(f func() error) { wg.Go(func() { v.End(f()) }) }
	run(func() error { return c.takeAll(v, t.o.maxBatchBytes()) })
	run(func() error { return c.keepAlive(ctx, t.pace.after) })
	run(func() error { return c.socket.watch(ctx, t.pace.after, t.pace.wait) })
	<-v.Done()
	c.writeEnd(v.Err())
	cancel()
	c.close()
	wg.Wait()
}

// admitLane exchanges the greetings. It returns nil if the lane has ended.
func (t *transport) admitLane(c *laneConn) *InboundLane {
	from := c.socket.RemoteAddr().String()
	var theirs *Greeting
	kind, err := c.in.next(0)
	if err == nil && kind != frameGreeting {
		err = errNoGreeting
	}
	if err == nil {
		theirs, err = c.readGreeting()
	}
	if err != nil {
		if c.in.broken == nil { // otherwise one side simply closed
			t.in.Refused(from, err)
			c.writeEnd(err)
		}
		return nil
	}
	v, mine, err := t.in.Greet(theirs, from)
	if err != nil {
		c.writeEnd(err)
		return nil
	}
	if err = c.writeGreeting(mine); err == nil {
		err = c.socket.SetDeadline(time.Time{})
	}
	if err != nil {
		v.End(fmt.Errorf("greet: %w", err))
		return nil
	}
	return v
}

// writeEnd sends the dialer the reason why the lane ends, as a best effort.
func (c *laneConn) writeEnd(why error) {
	kind, text := frameEnd, why.Error()
	if errors.As(why, new(notAdmitted)) {
		kind = frameDenied
	}
	if c.socket.SetWriteDeadline(time.Now().Add(rejectLinger)) == nil {
		_ = c.write(kind, []byte(text[:min(len(text), maxPlainBytes)]))
	}
}

// takeAll delivers the batches of a lane, and returns why the lane has ended.
func (c *laneConn) takeAll(v *InboundLane, maxBatch int) error {
	for taken := 0; ; {
		switch kind, err := c.in.next(maxBatch); {
		case err != nil:
			return v.blame(&c.in, err)
		case kind == frameAlive:
			continue
		case kind != frameBatch:
			return v.refuse(unexpected(kind))
		}
		taken += c.in.Remaining()
		if err := v.takeFrame(&c.in); err != nil {
			return err
		}
		if taken >= takenAfter {
			if err := c.write(frameTaken, binary.BigEndian.AppendUint32(nil, uint32(taken))); err != nil {
				return err
			}
			taken = 0
		}
	}
}
