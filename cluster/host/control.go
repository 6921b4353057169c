package host

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/host/assignor"
	"github.com/millstream-io/millstream/cluster/observe/jobreport"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
)

const (
	// exchangeTime is the timeout of a request on the control connection.
	exchangeTime = jobreport.PollTime + 2*time.Second
	// finalStatusTime is how long a run that has ended tries to say so. If it cannot, the cluster shows it as dead.
	finalStatusTime = 3 * time.Second
	// rejectedPause is the wait after a coordinator has rejected a status, or has not understood it.
	rejectedPause = 5 * time.Second
	// statusGap is the shortest time between two statuses.
	statusGap = 50 * time.Millisecond
)

// errNoControl comes from a node of an earlier build.
var errNoControl = errors.New("the coordinator has no commands for jobs")

// control makes one run an application of a Millstream cluster: it sends the run's status to the group coordinator, and polls for
// commands. It has its own connection, so that no heartbeat waits behind a poll, and opens none to Apache Kafka.
type control struct {
	h       *Host
	graph   *plan.Graph
	group   *membership
	to      *coordinator
	run     uint64
	began   time.Time
	sending sync.Mutex // keeps statuses in their order

	accepted chan struct{} // signals that the coordinator has taken a status
	cancel   context.CancelFunc
	work     sync.WaitGroup
}

// startControl returns nil with Config.NoReports.
func (h *Host) startControl(g *plan.Graph, group *membership) (*control, error) {
	if h.c.NoReports {
		return nil, nil
	}
	to, err := h.groups.coordinatorOf(g.App)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(context.Background())
	c := &control{
		h: h, graph: g, group: group, to: to, run: rand.Uint64(), began: time.Now(), accepted: make(chan struct{}, 1), cancel: cancel,
	}
	c.work.Go(func() { c.sendStatuses(ctx) })
	c.work.Go(func() { c.poll(ctx) })
	return c, nil
}

// stop ends the commands in progress, and reports how the run has ended. failure is nil after a requested stop.
func (c *control) stop(failure error) {
	if c == nil {
		return
	}
	defer c.to.client.Close()
	c.cancel()
	c.work.Wait()
	if !c.group.admitted.Load() || !c.group.to.reporter.everAccepted.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), finalStatusTime)
	defer cancel()
	last := jobreport.Message{Status: encodeStatus(c.finalStatus(failure))}
	for {
		if _, err := c.exchange(ctx, last); !fault.CodeOf(err).Retryable() || backoff.Sleep(ctx, assignor.Beat) != nil {
			return
		}
	}
}

// sendStatuses sends a status at every interval, and sooner when the tasks change, because the coordinator routes by them.
func (c *control) sendStatuses(ctx context.Context) {
	warned := false
	for backoff.Sleep(ctx, statusGap) == nil {
		wait := jobreport.StatusInterval
		switch settled, err := c.sendStatus(ctx); {
		case err == nil && settled:
		case err == nil, fault.CodeOf(err).Retryable():
			wait = assignor.Beat
		default:
			if wait = rejectedPause; !warned && !errors.Is(err, errNoControl) {
				warned = true
				c.h.c.Logger.Warn("the cluster does not list this instance", "app", c.graph.App, "err", err)
			}
		}
		select {
		case <-time.After(wait - statusGap):
		case <-c.group.reassigned:
		case <-ctx.Done():
		}
	}
}

// sendStatus also reports whether the state is likely to stay. It sends nothing unless the group has admitted the run, on Millstream.
func (c *control) sendStatus(ctx context.Context) (settled bool, err error) {
	if is := c.group.to.reporter.coordinator.Load(); is != acceptsReports || !c.group.admitted.Load() {
		return is == noReports, nil
	}
	c.sending.Lock()
	defer c.sending.Unlock()
	s, running := c.status()
	if !running {
		return false, nil
	}
	if _, err := c.exchange(ctx, jobreport.Message{Status: encodeStatus(s)}); err != nil {
		return false, err
	}
	signal(c.accepted)
	return !inTransition(s.Report), nil
}

// poll fetches commands and starts them. After an error it waits until a status has got through again.
func (c *control) poll(ctx context.Context) {
	for {
		select {
		case <-c.accepted:
		case <-ctx.Done():
			return
		}
		for {
			began := time.Now()
			commands, err := c.exchange(ctx, jobreport.Message{})
			if err != nil || time.Since(began) > exchangeTime { // a process that was frozen must not carry out old commands
				break
			}
			for _, command := range commands {
				c.work.Go(func() { c.serve(ctx, command) })
			}
		}
	}
}

// exchange sends one message, and returns the commands in its response.
func (c *control) exchange(ctx context.Context, m jobreport.Message) ([]jobreport.Command, error) {
	m.Instance, m.Run = c.h.ID(), c.run
	text, err := json.Marshal(m)
	if err != nil {
		return nil, fmt.Errorf("encode a message to the coordinator: %w", err)
	}
	q := kmsg.NewPtrHeartbeatRequest()
	q.Group, q.Generation = c.graph.App, -1
	q.UnknownTags.Set(jobreport.ControlTag, text)
	a, err := ask[*kmsg.HeartbeatResponse](ctx, c.to, exchangeTime, q)
	if err != nil {
		return nil, err
	}
	var r jobreport.Response
	err = errNoControl
	a.UnknownTags.Each(func(tag uint32, text []byte) {
		if tag == jobreport.ControlTag {
			err = json.Unmarshal(text, &r)
		}
	})
	if err == nil {
		err = jobreport.Err(r.Error)
	}
	if err != nil {
		c.to.at.Store(nil) // the coordinator may have moved
	}
	return r.Commands, err
}

// signal wakes the receiver of a channel with room for one value, without blocking.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
