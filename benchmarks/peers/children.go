package main

import (
	"os"
	"os/signal"
	"slices"
	"sync"
	"syscall"
)

// children are the processes and directories of a run, which must not outlive it.
type children struct {
	mu   sync.Mutex
	ends []func()
}

// begin starts a child and registers its cleanup, atomically with respect to an interrupt. end may be called early; it runs once.
func (c *children) begin(start func() (end func(), err error)) (end func(), err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if end, err = start(); err != nil {
		return nil, err
	}
	end = sync.OnceFunc(end)
	c.ends = append(c.ends, end)
	return end, nil
}

// directory makes a new directory below parent.
func (c *children) directory(parent string) (dir string, end func(), err error) {
	end, err = c.begin(func() (_ func(), err error) {
		dir, err = os.MkdirTemp(parent, "peers-")
		return func() { _ = os.RemoveAll(dir) }, err
	})
	return dir, end, err
}

// endAll ends the remaining children, newest first.
func (c *children) endAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.end()
}

func (c *children) end() {
	for _, end := range slices.Backward(c.ends) {
		end()
	}
}

// endOnSignal makes an interrupt end the children and then the program, until stop is called. Trials are not cancelled, because a
// client may wait forever for a server that got the same interrupt.
func (c *children) endOnSignal() (stop func()) {
	interrupted := make(chan os.Signal, 1)
	signal.Notify(interrupted, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	var watching sync.WaitGroup
	watching.Go(func() {
		if _, ok := <-interrupted; ok {
			c.mu.Lock() // never unlocked: every trial blocks at its next child
			c.end()
			os.Exit(1)
		}
	})
	return func() {
		signal.Stop(interrupted)
		close(interrupted)
		watching.Wait()
	}
}
