package listener

import (
	"context"
	"errors"
	"net"
	"time"
)

// The pause after a listener's error doubles between these.
const (
	acceptPauseMin = 5 * time.Millisecond
	acceptPauseMax = time.Second
)

// Accept gives the connections of l to open until ctx ends or l is closed, and closes l. Other errors, such as a lack of file
// descriptors, may pass: failed hears of each, and of the pause that follows.
func Accept(ctx context.Context, l net.Listener, open func(net.Conn), failed func(err error, pause time.Duration)) {
	defer Close(l)
	defer context.AfterFunc(ctx, func() { Close(l) })()
	pause := acceptPauseMin
	for {
		c, err := l.Accept()
		if err == nil {
			pause = acceptPauseMin
			open(c)
			continue
		}
		if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		failed(err, pause)
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		pause = min(2*pause, acceptPauseMax)
	}
}
