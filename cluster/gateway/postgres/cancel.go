package postgres

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"
)

// Drivers compare these messages with PostgreSQL's.
var (
	errCanceled = errorf(queryCanceled, "canceling statement due to user request")
	errTimedOut = errorf(queryCanceled, "canceling statement due to statement timeout")
)

// cancelStatement does nothing between statements. Any goroutine may call it.
func (c *conn) cancelStatement() {
	if cancel := c.running.Load(); cancel != nil {
		(*cancel)(errCanceled)
	}
}

// interruptible runs work, and meanwhile lets a cancel request, statement_timeout or a disconnect end ctx.
func (c *conn) interruptible(ctx context.Context, cancel context.CancelCauseFunc, work func() error) error {
	c.running.Store(&cancel)
	defer c.running.Store(nil)
	if timeout := c.settings.current.statementTimeout; timeout > 0 {
		defer time.AfterFunc(timeout, func() { cancel(errTimedOut) }).Stop()
	}
	c.startWatch()
	defer c.stopWatch()
	err := work()
	if err != nil && ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// call is interruptible for work that is not resumed later.
func (c *conn) call(work func(context.Context) error) error {
	ctx, cancel := c.statementContext()
	defer cancel(nil)
	return c.interruptible(ctx, cancel, func() error { return work(ctx) })
}

// watchDelay is how long a statement runs before a second goroutine watches its socket. Short statements need none.
const watchDelay = 500 * time.Millisecond

// disconnectWatch notices that a client has gone while its statement runs. A push query without rows would otherwise stay.
type disconnectWatch struct {
	timer *time.Timer
	done  sync.WaitGroup
}

// startWatch lends c.in to the watch until stopWatch.
func (c *conn) startWatch() {
	_ = c.socket.SetReadDeadline(time.Time{})
	c.watch.done.Add(1)
	if c.watch.timer == nil {
		c.watch.timer = time.AfterFunc(watchDelay, c.readAhead)
	} else {
		c.watch.timer.Reset(watchDelay)
	}
}

func (c *conn) stopWatch() {
	if c.watch.timer.Stop() {
		c.watch.done.Done()
		return
	}
	_ = c.socket.SetReadDeadline(longAgo)
	c.watch.done.Wait()
}

// readAhead fills the read buffer, and consumes nothing. Once that is full, only the kernel can tell of a disconnect.
func (c *conn) readAhead() {
	defer c.watch.done.Done()
	_, err := c.in.Peek(readBufferBytes)
	if err == nil && awaitHangUp(c.socket) || err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
		c.end(errClientClosed)
	}
}
