package listener

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
)

// acceptBackoff applies after an error of Accept.
var acceptBackoff = backoff.Policy{Min: 5 * time.Millisecond, Max: time.Second}

// Accept passes the connections of l to open until ctx ends or l is closed, and closes l. It retries other errors, such as a lack
// of file descriptors, and reports each to failed with the backoff that follows.
func Accept(ctx context.Context, l net.Listener, open func(net.Conn), failed func(err error, delay time.Duration)) {
	defer Close(l)
	defer context.AfterFunc(ctx, func() { Close(l) })()
	var delay time.Duration
	for {
		c, err := l.Accept()
		if err == nil {
			delay = 0
			open(c)
			continue
		}
		if ctx.Err() != nil || errors.Is(err, net.ErrClosed) {
			return
		}
		delay = acceptBackoff.Next(delay)
		failed(err, delay)
		if backoff.Sleep(ctx, delay) != nil {
			return
		}
	}
}
