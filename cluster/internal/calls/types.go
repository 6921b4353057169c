package calls

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

const (
	maxAppNameBytes = 249
	// statusTime is how long a running job is assumed to keep running, and how long its coordinator may take to respond.
	statusTime = time.Second
)

// ActorTypes implements call.Caller. The types are found by the names of their mailboxes.
func (c Session) ActorTypes(ctx context.Context, app string) ([]call.Type, error) {
	if err := c.s.refreshTopics(ctx); err != nil {
		return nil, err
	}
	types := c.visibleTypes(app)
	if app != "" && len(types) == 0 {
		return nil, unknownApp(app)
	}
	for i, t := range types {
		is := c.s.status(ctx, t.App)
		types[i].Status, types[i].Job = is.status, is.job
	}
	c.s.countBlocked(ctx, types)
	c.s.addMethods(types)
	return types, nil
}

// addMethods finds the methods in the reports of the applications. A job tells them only for its own.
func (s *Service) addMethods(types []call.Type) {
	if s.c.Apps == nil || !slices.ContainsFunc(types, func(t call.Type) bool { return t.Status != call.Stopped }) {
		return
	}
	methods := map[call.Address]call.Methods{}
	for _, r := range s.c.Apps(self) {
		for _, o := range r.Operators {
			if o.Methods != "" {
				methods[call.Address{App: r.Name, Type: o.Node}] = o.Methods
			}
		}
	}
	for i, t := range types {
		types[i].Methods = methods[call.Address{App: t.App, Type: t.Name}]
	}
}

func (s *Service) refreshTopics(ctx context.Context) error {
	if s.c.RefreshTopics == nil {
		return nil
	}
	return s.c.RefreshTopics(ctx)
}

func (c Session) visibleTypes(only string) []call.Type {
	types := []call.Type{}
	for _, topic := range c.s.c.Log.TopicNames(self) {
		app, name, ok := mailbox.ParseTopic(topic)
		if !ok || only != "" && app != only || !c.sees(app, name) {
			continue
		}
		if t, ok := c.s.lookUp(app, name); ok {
			types = append(types, t)
		}
	}
	slices.SortFunc(types, func(a, b call.Type) int { return cmp.Or(cmp.Compare(a.App, b.App), cmp.Compare(a.Name, b.Name)) })
	return types
}

// lookUp finds a type whose topics both exist. It leaves the status empty.
func (s *Service) lookUp(app, name string) (call.Type, bool) {
	box, hasMailbox := s.c.Log.Topic(self, mailbox.Topic(app, name))
	_, hasReplies := s.c.Log.Topic(self, mailbox.RepliesTopic(app, name))
	return call.Type{App: app, Name: name, Partitions: box.Partitions}, hasMailbox && hasReplies
}

// resolve authorizes an operation on a type, and then finds it, so that a denial does not reveal what exists.
func (c Session) resolve(ctx context.Context, app, name string, op access.Operation) (call.Type, error) {
	if app == "" || len(app) > maxAppNameBytes {
		return call.Type{}, fault.New(fault.InvalidRequest, "the application's name has %d bytes, and must have 1 to %d",
			len(app), maxAppNameBytes)
	}
	if err := mailbox.CheckType(name); err != nil {
		return call.Type{}, err
	}
	if c.acls != nil {
		if err := c.acls.Authorize(c.who, op, resource(app, name, op)); err != nil {
			return call.Type{}, err
		}
	}
	if t, ok := c.s.lookUp(app, name); ok {
		return t, nil
	}
	if err := c.s.refreshTopics(ctx); err != nil {
		return call.Type{}, err
	}
	var others []string
	for _, t := range c.visibleTypes(app) {
		if t.Name == name {
			return t, nil
		}
		others = append(others, t.Name)
	}
	if others == nil {
		return call.Type{}, unknownApp(app)
	}
	return call.Type{}, fault.New(fault.UnknownActorType, "application %q has no actor type %q", app, name).
		WithHint("it has: %s", strings.Join(others, ", "))
}

func unknownApp(app string) error {
	return fault.New(fault.UnknownApp, "there is no application %.250q with actors", app).
		WithHint("start it; `millstream actor types` lists those that have run")
}

type appStatus struct {
	status    call.Status
	job       bool
	queryable bool // it runs on the nodes, so Config.Stores is sure to reach it
}

type cachedStatus struct {
	appStatus
	until time.Time
}

// status finds out whether an application runs. It only serves to fail early, so in doubt the application counts as running.
func (s *Service) status(ctx context.Context, app string) appStatus {
	if s.c.NodeStatus != nil {
		if status := s.c.NodeStatus(app); status != call.Stopped {
			return appStatus{status: status, queryable: true}
		}
	}
	s.mu.Lock()
	cached := s.groups[app]
	s.mu.Unlock()
	if s.c.Now().Before(cached.until) {
		return cached.appStatus
	}
	ctx, cancel := context.WithTimeout(ctx, statusTime)
	defer cancel()
	status, job, err := s.c.GroupStatus(ctx, app)
	if err == nil && status != call.Running {
		return appStatus{status: status, job: job}
	}
	now, is := s.c.Now(), appStatus{status: call.Running, job: job || err != nil}
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.groups, func(_ string, c cachedStatus) bool { return c.until.Before(now) })
	s.groups[app] = cachedStatus{is, now.Add(statusTime)}
	return is
}

func checkRunning(app string, status call.Status) error {
	switch status {
	case call.Stopped:
		return fault.New(fault.AppNotRunning, "application %q is stopped", app).WithHint("start it, and retry")
	case call.Paused:
		return fault.New(fault.AppNotRunning, "application %q is paused", app).WithHint("run `millstream app resume %s`, and retry", app)
	case call.Waiting:
		return fault.New(fault.AppNotRunning, "application %q has no worker", app).WithHint("start one, and retry")
	}
	return nil
}
