package security

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/query"
)

// application is the resource that stands for an application in ACLs: the topic "APP-". So a prefixed ACL that covers its
// internal topics covers the application too. Describe on an application shows its whole topology, with the names of the topics
// that it reads and writes.
func application(name string) access.Resource { return topicNamed(name + "-") }

// changelog is the resource that stands for a state store in ACLs, whether or not the store has a changelog topic.
func changelog(t query.Target) access.Resource {
	return topicNamed(t.App + "-" + t.Store + "-changelog")
}

// ListApps lists the applications that the caller may describe.
func (g *Guard) ListApps(who broker.Who) []app.Listing {
	a := g.authorization(who)
	if a.out != nil {
		return nil
	}
	return only(g.port.ListApps(who), func(l app.Listing) bool { return a.may(access.Describe, application(l.Name)) })
}

// Apps reports on the applications that the caller may describe.
func (g *Guard) Apps(who broker.Who) []app.Report {
	a := g.authorization(who)
	if a.out != nil {
		return []app.Report{}
	}
	return only(g.port.Apps(who), func(r app.Report) bool { return a.may(access.Describe, application(r.Name)) })
}

// App needs Describe on the application.
func (g *Guard) App(who broker.Who, name string) (app.Report, error) {
	if err := g.authorization(who).need(access.Describe, application(name)); err != nil {
		return app.Report{}, err
	}
	return g.port.App(who, name)
}

// DescribeApp needs Describe on the application.
func (g *Guard) DescribeApp(ctx context.Context, who broker.Who, name string, countRows bool) (app.Description, error) {
	if err := g.authorization(who).need(access.Describe, application(name)); err != nil {
		return app.Description{}, err
	}
	d, err := g.port.DescribeApp(ctx, who, name, countRows)
	d.Workers = g.authorization(who).redactFailures(d.Workers)
	return d, err
}

// DrawApp needs Describe on the application.
func (g *Guard) DrawApp(who broker.Who, name, form string) (string, error) {
	if err := g.authorization(who).need(access.Describe, application(name)); err != nil {
		return "", err
	}
	return g.port.DrawApp(who, name, form)
}

// PauseApp needs Alter on the application.
func (g *Guard) PauseApp(ctx context.Context, who broker.Who, name string, paused bool) error {
	a := g.authorization(who)
	if err := a.need(access.Alter, application(name)); err != nil {
		return err
	}
	err, operation := g.port.PauseApp(ctx, who, name, paused), "resume application"
	if paused {
		operation = "pause application"
	}
	a.changed(change{operation, "application", name, ""}, err)
	return err
}

// ForgetJob needs Alter on the application.
func (g *Guard) ForgetJob(ctx context.Context, who broker.Who, name string) error {
	a := g.authorization(who)
	if err := a.need(access.Alter, application(name)); err != nil {
		return err
	}
	err := g.port.ForgetJob(ctx, who, name)
	a.changed(change{"forget job", "application", name, ""}, err)
	return err
}

// needOffsets checks the permissions to move an application's committed offsets. They belong to the group of its name, which
// could also be an ordinary consumer group.
func (a authorization) needOffsets(name string) error {
	if err := a.need(access.Alter, application(name)); err != nil {
		return err
	}
	return a.need(access.Read, groupNamed(name))
}

// needReset adds Delete on the application and on each topic that would be deleted.
func (a authorization) needReset(name string) error {
	if err := a.needOffsets(name); err != nil {
		return err
	}
	own := application(name)
	if err := a.need(access.Delete, own); err != nil {
		return err
	}
	for topic := range a.table.Topics {
		goes := strings.HasPrefix(topic, own.Name) && (strings.HasSuffix(topic, "-changelog") || strings.HasSuffix(topic, "-repartition"))
		if goes && !a.may(access.Delete, topicNamed(topic)) {
			return a.forbid(access.Delete, own, fmt.Sprintf("user %q may not delete all topics of application %.300q", a.who.Principal.Name, name),
				fmt.Sprintf("it needs an ACL for the prefix %.300q, and none that denies one of them", own.Name))
		}
	}
	return nil
}

// ResetApp needs Alter and Delete on the application, Delete on its topics, and Read on the group of its name.
func (g *Guard) ResetApp(ctx context.Context, who broker.Who, name string, execute bool) (app.Reset, error) {
	a := g.authorization(who)
	if err := a.needReset(name); err != nil {
		return app.Reset{}, err
	}
	r, err := g.port.ResetApp(ctx, who, name, execute)
	if execute {
		a.changed(change{"reset application", "application", name, strings.Join(r.Topics, " ")}, err)
	}
	r.Offsets = only(r.Offsets, func(o app.Offset) bool { return a.sees(o.Topic) })
	return r, err
}

// WipeRows needs the same as ResetApp.
func (g *Guard) WipeRows(who broker.Who, name string, execute bool) ([]string, error) {
	a := g.authorization(who)
	if err := a.needReset(name); err != nil {
		return nil, err
	}
	tasks, err := g.port.WipeRows(who, name, execute)
	if execute {
		a.changed(change{"wipe rows", "application", name, strings.Join(tasks, " ")}, err)
	}
	return tasks, err
}

// SkipRecord needs Alter on the application, and Read on the group of its name and on the topic: the record is copied to another
// topic.
func (g *Guard) SkipRecord(
	ctx context.Context, who broker.Who, name, topic string, p record.Partition, at record.Offset, execute bool,
) (app.Skip, error) {
	a := g.authorization(who)
	err := a.needOffsets(name)
	if err == nil {
		err = a.need(access.Read, topicNamed(topic))
	}
	if err != nil {
		return app.Skip{}, err
	}
	s, err := g.port.SkipRecord(ctx, who, name, topic, p, at, execute)
	if execute {
		a.changed(change{"skip record", "application", name, fmt.Sprintf("%s/%d, offset %d", topic, p, at)}, err)
	}
	return s, err
}

// QueryRow needs Read on the store's changelog.
func (g *Guard) QueryRow(ctx context.Context, who broker.Who, get query.Get) (query.Got, error) {
	if err := g.authorization(who).need(access.Read, changelog(get.Target)); err != nil {
		return query.Got{}, err
	}
	return g.port.QueryRow(ctx, who, get)
}

// QueryRows needs Read on the store's changelog. If one query is denied, all are: the port may use the target of one for all.
func (g *Guard) QueryRows(ctx context.Context, who broker.Who, gets []query.Get) iter.Seq[[]query.Answer] {
	a := g.authorization(who)
	err := a.authenticated(access.Topic)
	for i := 0; err == nil && i < len(gets); i++ {
		if i == 0 || gets[i].Target != gets[i-1].Target {
			err = a.need(access.Read, changelog(gets[i].Target))
		}
	}
	if err == nil {
		return g.port.QueryRows(ctx, who, gets)
	}
	answers := make([]query.Answer, len(gets))
	for i := range answers {
		answers[i] = query.Answer{Index: i, Err: err}
	}
	return slices.Chunk(answers, query.MaxGets)
}

// QueryPage needs Read on the store's changelog.
func (g *Guard) QueryPage(ctx context.Context, who broker.Who, s query.Scan) (query.Page, error) {
	if err := g.authorization(who).need(access.Read, changelog(s.Target)); err != nil {
		return query.Page{}, err
	}
	return g.port.QueryPage(ctx, who, s)
}
